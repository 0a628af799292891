"""The names of the Lease and of the annotations and Events that zktui writes."""

LEASE_NAME = "zktui-maintenance"
"""The name of the Lease that makes runs mutually exclusive. There is one in the namespace of each affected ensemble."""

RUN_ANNOTATION = "zktui/run"
"""Holds the run's id, on the Lease and on the nodes that the run has cordoned."""
STATE_ANNOTATION = "zktui/state"
"""Holds the state that cannot be read from the cluster, as JSON, on the primary Lease (see `lease.run_header`)."""
PRIMARY_NAMESPACE_ANNOTATION = "zktui/home"
"""Names the namespace whose Lease holds the state, on the run's other Leases."""

SAVED_AUTOSCALER_ANNOTATION = "zktui/kept"
"""Holds the previous values of the autoscalers' annotations, as JSON, on a node that is protected from removal."""

REASON_CORDONED = "ZktuiCordoned"
REASON_DRAINED = "ZktuiDrained"
REASON_EVICTED = "ZktuiEvicted"
"""Written on the pod of a member that `zktui restart` has evicted."""
REASON_UNCORDONED = "ZktuiUncordoned"
REASON_VERIFIED = "ZktuiVerified"
REASON_STOPPED = "ZktuiStopped"
"""A warning that the run has ended and left the node cordoned."""
