"""A run from its first cordon to its end: the state machine, and the engine that carries it out."""
