"""Polls the members of an ensemble, for the screen and for the gates."""
