"""The limits and the advice for a pod that may be able to leave a node only after its members."""

MEMBERS_FIRST_AFTER = 15.0
"""The seconds for which only single-pod PDBs must hold up a drain before the members go first."""
STRANDED_TIMEOUT = 120.0
"""The seconds for which a member that fits on no other node may then be down, before the node is given back."""
MEMBER_FIRST_CODE = "member-first"
MEMBER_NEEDS_NODE_CODE = "member-needs-node"


def describe_remedy(budget: str) -> str:
    """Say what to do about a single-pod PDB. Relaxing it can take the disk from under a running server."""
    return f"PDB {budget} may protect storage that is in use. Only if it does not, relax it or move its pod"
