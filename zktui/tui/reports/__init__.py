"""Past runs and their reports."""
