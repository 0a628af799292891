"""Widgets and helpers that the panes and screens share."""
