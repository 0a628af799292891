"""Restarts one member by evicting its pod."""
