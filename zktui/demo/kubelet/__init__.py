"""The node components: the kubelet, containers, volumes, networking, and the ZooKeeper servers in the pods."""
