"""Gathers the facts for the diagnosis from a session: once for `status`, and continuously for the UI and --plain."""
