"""Takes the readings from which `core.load` derives the load, and finds the clients behind it."""
