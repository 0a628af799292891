"""The znode browser."""
