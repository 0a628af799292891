"""The execution of a run: the pure state machine, and the engine that carries out its effects."""
