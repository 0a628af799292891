"""The maintenance engine. It depends on `core` and msgspec only, never on the UI or an adapter."""
