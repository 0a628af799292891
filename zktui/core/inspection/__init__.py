"""Interprets what running members and their containers show."""
