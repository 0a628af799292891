"""The state of a run in memory, in its journal on disk, and in its Lease."""
