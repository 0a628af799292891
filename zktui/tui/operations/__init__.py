"""The screens for deploys, rolling updates and drills."""
