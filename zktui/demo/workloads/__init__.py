"""The demo's client pods. They are pause pods, whose ZooKeeper sessions the demo process holds."""
