"""Loads and merges kubeconfig files by kubectl's rules."""
