"""Runs commands in the members' containers."""
