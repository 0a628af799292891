"""Deploys an ensemble, updates it without losing quorum, and lists its revisions."""
