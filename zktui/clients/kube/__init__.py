"""The Kubernetes client. `connect` is its entry point."""
