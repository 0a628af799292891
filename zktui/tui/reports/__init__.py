"""The screen for past runs and their reports."""
