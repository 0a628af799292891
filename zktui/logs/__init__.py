"""Parses the members' logs, groups the lines into events, and searches and merges them for both front ends."""
