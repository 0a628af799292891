"""The fresh reads of nodes, pods and members behind each decision, and the rules for pod placement."""
