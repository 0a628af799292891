"""Detects and renders the formats of znode values."""
