"""Runs the commands against a session, and prints the results as text or JSON."""
