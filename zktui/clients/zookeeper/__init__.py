"""The ZooKeeper clients: member status, znode sessions and the client probe. No other package imports kazoo."""
