"""Explains why a member is down, from its pod, its Events and its log."""
