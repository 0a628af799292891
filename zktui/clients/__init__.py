"""The clients for Kubernetes and ZooKeeper. They implement the protocols in `core.interfaces`."""
