"""The checks, as pure functions of an inventory. Most modules cover one chapter of the tutorial."""
