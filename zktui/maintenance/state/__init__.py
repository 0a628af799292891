"""What is kept of a run: its state, its journal on disk, and its Lease."""
