"""Finds an ensemble's problems. `diagnose` decides, and front ends only render."""
