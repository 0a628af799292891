"""Ensembles, their members, nodes and budgets, and the banner above them."""
