"""Exec and port-forward, over WebSocket or SPDY."""
