"""The storage, validation and mutation of Kubernetes objects in the demo cluster."""
