"""The current load of an ensemble and who causes it. `core.health` derives its warnings from it."""
