"""Turns the timeline into the lines that people read. The JSON output has the events themselves."""
