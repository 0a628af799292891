"""The domain model and its rules. This package does no I/O, and depends on no library except msgspec."""
