"""Reads the Events and the logs of members that fail."""
