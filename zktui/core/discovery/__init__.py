"""Finds ZooKeeper servers among the pods, and groups them into ensembles."""
