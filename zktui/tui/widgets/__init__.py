"""Widgets and helpers that every pane and screen is built of."""
