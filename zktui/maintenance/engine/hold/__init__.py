"""The time between a node's drain and its uncordon: --exec, --until and the node checks."""
