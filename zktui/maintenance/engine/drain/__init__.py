"""The eviction of a node's pods, and giving the node back if the drain cannot go on."""
