"""Kubernetes objects as zktui models them, and Kubernetes' rules about them."""
