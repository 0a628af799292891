"""Reads what lies between the clients and the members: Services, and the certificates of TLS ports."""
