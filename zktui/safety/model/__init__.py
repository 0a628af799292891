"""The types of findings, gates and options, and of what clients experience."""
