"""The types for the options, plans and runs of a maintenance."""
