"""Checks that follow the chapters of the Kubernetes ZooKeeper tutorial.

An inventory is collected once, and pure rules evaluate it into checks with evidence.
"""
