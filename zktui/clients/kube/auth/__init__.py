"""Credentials for the API server: tokens, exec plugins, OIDC and TLS."""
