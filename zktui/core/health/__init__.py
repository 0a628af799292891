"""Judges what a quorum does not show: whether the members have the same data, and whether their clients suffer."""
