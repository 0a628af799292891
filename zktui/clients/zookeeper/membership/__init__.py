"""Finds each server's id, voter list and other settings."""
