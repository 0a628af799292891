"""Gathers facts from running members, mostly with commands in their containers."""
