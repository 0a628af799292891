"""What holds up or ends a whole run: its Leases, its pauses, and its outcome."""
