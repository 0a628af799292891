"""The checks of the tutorial's chapters."""
