"""Sockets, proxies and connection pools."""
