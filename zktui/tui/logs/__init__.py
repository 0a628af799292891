"""The members' logs as one stream."""
