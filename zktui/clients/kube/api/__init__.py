"""Typed and dynamic requests, watches, Events and pod logs."""
