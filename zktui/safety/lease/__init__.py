"""The Lease, which lets only one operation in a namespace stop members at a time."""
