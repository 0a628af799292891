"""The gate for other maintenance: this operation holds the Lease, and nobody else disrupts the members."""

from zktui.core.kube.objects import Lease
from zktui.safety.gates.foreign_disruptions import find_foreign_disruptions
from zktui.safety.gates.request import GateInput, build_unknown_gate
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace
from zktui.util.text import format_duration


def evaluate_alone_gate(snapshot: ClusterSnapshot, request: GateInput, now: float) -> Gate:
    """Require a fresh read to show that this run holds every Lease, and that nobody else is disrupting members."""
    name = GateName.ALONE
    at = snapshot.at
    for namespace in sorted(snapshot.leases):
        observation = snapshot.leases[namespace]
        if not observation.is_fresh(now):
            return replace(build_unknown_gate(name, observation, "Lease"), final=True)

        lease = observation.value
        own_lease = request.leases.get(namespace)
        if lease is not None and lease.holder and lease.holder != request.holder:
            return _build_lease_held_gate(lease, snapshot.timestamp, observation.at)
        if lease is None or own_lease is None or lease.holder != request.holder:
            evidence = f"Acquiring the Lease in {namespace}"
            return Gate(name, GateStatus.WAITING, evidence, observation.at, final=True)
        at = min(at, observation.at)

    found = find_foreign_disruptions(snapshot, request.ensemble, request.evicted, waived=request.waived_nodes)
    disruptions = [reason for reason in found if reason.subject not in request.accepted_disruptions]
    if disruptions:
        evidence = "; ".join(reason.text for reason in disruptions)
        return Gate(name, GateStatus.BLOCKED, evidence, at, remedy="Wait for the other disruption to end")
    return Gate(name, GateStatus.OK, "No other maintenance or disruption found", at)


def _build_lease_held_gate(lease: Lease, timestamp: float, at: float) -> Gate:
    ago = _describe_renewal_time(lease, timestamp)
    lease_name = f"{lease.namespace}/{lease.name}"
    if lease.is_expired(timestamp):
        reason = f"Taking over expired Lease {lease_name} from {lease.holder} (last renewed {ago})"
        return Gate(GateName.ALONE, GateStatus.WAITING, reason, at, final=True)
    reason = f"{lease.holder} holds Lease {lease_name} (renewed {ago})"
    return Gate(GateName.ALONE, GateStatus.BLOCKED, reason, at, remedy=f"Wait for {lease.holder} to finish", final=True)


def _describe_renewal_time(lease: Lease, timestamp: float) -> str:
    if lease.renewed_at is None:
        return "at an unknown time"
    return f"{format_duration(timestamp - lease.renewed_at)} ago"
