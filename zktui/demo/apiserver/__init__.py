"""The Kubernetes API over HTTP: requests, watches, evictions, logs, exec and port-forward."""
