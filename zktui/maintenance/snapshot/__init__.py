"""What is read for one decision: nodes, pods and members, and where a pod finds room."""
