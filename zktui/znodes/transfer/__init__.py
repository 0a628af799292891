"""Exports subtrees to files, and compares subtrees."""
