"""The in-memory cache of watched objects and member status, and its immutable views."""
