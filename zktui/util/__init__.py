"""General-purpose helpers that know nothing about Kubernetes or ZooKeeper clusters."""
