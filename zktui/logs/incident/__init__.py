"""What happened to an ensemble, told from its logs, from Kubernetes' Events and from maintenances."""
