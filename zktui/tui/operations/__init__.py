"""The screens for restarts, deploys, rolling updates and drills."""
