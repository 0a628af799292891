"""Takes the readings that `core.health` judges."""
