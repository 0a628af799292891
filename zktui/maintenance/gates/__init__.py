"""The preconditions for stopping a member, and the remedies for a closed gate."""
