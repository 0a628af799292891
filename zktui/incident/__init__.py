"""Builds an ensemble's incident timeline from its logs, Kubernetes Events and maintenance runs."""
