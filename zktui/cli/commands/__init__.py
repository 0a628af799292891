"""One module for each command, with its help and its flags. `cli.registry` finds the modules by name."""
