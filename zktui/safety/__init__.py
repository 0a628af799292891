"""Whether a member may be stopped now, in a given way, and whether it will come back."""
