"""A terminal UI that drains Kubernetes nodes under ZooKeeper without losing quorum, and records the evidence."""

__version__ = "0.8.0.dev0"
