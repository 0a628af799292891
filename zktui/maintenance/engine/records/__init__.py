"""What a run records for others: Kubernetes Events, expired sessions and the data for its report."""
