"""Builds the commands and the warnings that several features show to the user."""
