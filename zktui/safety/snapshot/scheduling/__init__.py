"""A model of the Kubernetes scheduler, which predicts where a replacement pod fits."""
