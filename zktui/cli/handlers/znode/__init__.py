"""Runs the `zktui znode` subcommands."""
