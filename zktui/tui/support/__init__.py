"""Themes, text formatting, repainting and other helpers that are not widgets."""
