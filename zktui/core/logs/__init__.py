"""Parses the servers' logs, groups their lines into events, and selects the lines to quote."""
