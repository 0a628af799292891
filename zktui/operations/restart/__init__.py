"""Restarts one member by evicting its pod, under the gates of a maintenance."""
