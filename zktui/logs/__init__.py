"""Searches, filters and merges the members' logs for both front ends. `core.logs` parses them."""
