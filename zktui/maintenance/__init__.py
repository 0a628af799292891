"""Node maintenance. This package depends only on `core` and msgspec, never on the UI or a client."""
