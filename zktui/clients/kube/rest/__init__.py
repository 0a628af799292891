"""HTTP requests to the API server, through the official client."""
