"""Collects the facts that the checks evaluate."""
