"""Polls an ensemble while members are stopped, and counts elections, outages and expired sessions."""
