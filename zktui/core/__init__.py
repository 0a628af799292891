"""The ensemble's model and its rules. It does no I/O, and depends on no library but msgspec."""
