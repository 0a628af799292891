"""The rules of the diagnosis. Each is a pure function from `Facts` to the problems that it finds."""
