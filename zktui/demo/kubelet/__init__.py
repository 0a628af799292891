"""What runs on nodes: kubelet, containers, volumes, networks, and the ZooKeeper servers in them."""
