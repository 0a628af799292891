"""Ensembles and members as zktui models them, and ZooKeeper's quorum rules."""
