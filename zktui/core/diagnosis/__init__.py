"""Finds an ensemble's problems. `diagnose` decides, `lookups` reads what it needs, and front ends only render."""
