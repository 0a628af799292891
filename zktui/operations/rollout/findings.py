"""The warnings and stops that the review of a rollout shows."""

from __future__ import annotations

from zktui.core.zookeeper.types import parse_ordinal
from zktui.maintenance.gates.restart_checks import check_restarts
from zktui.maintenance.model.run import Finding
from zktui.maintenance.snapshot.certificates import check_certificates
from zktui.operations.rollout.snapshot import RolloutClients, RolloutSnapshot


async def review_replacements(
    clients: RolloutClients, snapshot: RolloutSnapshot, partition: int, revision: str = ""
) -> tuple[Finding, ...]:
    """Check the members that the rollout replaces: those at or above `partition` that do not run `revision` yet."""
    min_ordinal = snapshot.statefulset.first_ordinal + partition
    pods = [member.pod for member in snapshot.members]
    replaced = [
        pod for pod in pods if parse_ordinal(pod.name) >= min_ordinal and (not revision or pod.revision != revision)
    ]
    findings = check_restarts(snapshot.cluster_snapshot, snapshot.ensemble, replaced)
    if not replaced or clients.executor is None:
        return findings
    timestamp = clients.clock.timestamp()
    return (*findings, *await check_certificates(clients.executor, clients.logs, snapshot.ensemble, pods, timestamp))
