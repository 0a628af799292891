"""What a run knows of its nodes: their cordons, pods, health and protection from autoscalers."""
