"""Deploys, rolling updates and drills."""
