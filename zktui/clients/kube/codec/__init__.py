"""Decodes the API server's JSON into the types of `core.kube`."""
