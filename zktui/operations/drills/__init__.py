"""Drills, which cause one deliberate and recoverable failure and measure the recovery."""
