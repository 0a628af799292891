"""The preconditions for stopping a member, and the test for whether it has rejoined."""
