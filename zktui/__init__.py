"""A terminal UI that drains Kubernetes nodes under ZooKeeper without losing quorum, and records the evidence."""

__version__ = "0.7.0"
