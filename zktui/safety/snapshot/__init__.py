"""The fresh reads of nodes, pods and members behind each decision."""
