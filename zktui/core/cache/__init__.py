"""The immutable views of watched objects and member status."""
