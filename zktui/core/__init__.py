"""The domain model and its rules. This package does no I/O."""
