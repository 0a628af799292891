"""Finding and resuming unfinished runs."""
