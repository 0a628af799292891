"""The embedded demo cluster, an imitation of Kubernetes. Of zktui, it imports only a few modules of `util`."""
