"""The controllers, each of which reconciles one kind of object with its spec from any starting state."""
