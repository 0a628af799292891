"""The dashboard, which shows how an ensemble is doing now, and who is loading it."""
