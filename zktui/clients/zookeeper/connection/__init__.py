"""Opens connections to members, within each member's `maxClientCnxns`."""
