"""The planner, which orders the nodes, estimates the cost and simulates the run step by step."""
