"""Programs that the Makefile runs before the virtual environment exists."""
