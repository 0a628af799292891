"""ZooKeeper's client protocol, on top of kazoo."""
