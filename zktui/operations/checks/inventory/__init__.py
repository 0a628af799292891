"""Collection of the inventory that the checks evaluate."""
