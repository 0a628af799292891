"""Kubernetes objects as the rehearsal cluster stores, checks and changes them."""
