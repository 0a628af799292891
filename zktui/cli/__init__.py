"""The command line: argument parsing, the commands, their output, and the composition root."""
