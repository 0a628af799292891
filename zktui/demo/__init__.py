"""The embedded demo cluster, an imitation of Kubernetes. Of zktui, it imports only `util/spdy.py`."""
