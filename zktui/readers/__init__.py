"""Reads from the cluster and the servers, once or continuously, for the rules in `core`."""
