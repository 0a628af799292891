"""The report of a run, built from its journal alone."""
