"""The warnings and stops that the review of a rollout shows."""

from __future__ import annotations

from msgspec.structs import replace

from zktui.core.zookeeper.types import parse_ordinal
from zktui.maintenance.gates.disk_space import DISK_SPACE_CODE
from zktui.maintenance.gates.restart_checks import check_restart_facts, check_restarts
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.snapshot.restart_facts import InspectionClients, read_restart_facts
from zktui.operations.rollout.snapshot import RolloutClients, RolloutSnapshot


async def review_replacements(
    clients: RolloutClients, snapshot: RolloutSnapshot, partition: int, revision: str = "", *, rollback: bool = False
) -> tuple[Finding, ...]:
    """Check the members that the rollout replaces: those at or above `partition` that do not run `revision` yet.

    Disk space does not stop a `rollback`, because the template that it removes may be the greater danger.
    """
    min_ordinal = snapshot.statefulset.first_ordinal + partition
    pods = [member.pod for member in snapshot.members]
    replaced = [
        pod for pod in pods if parse_ordinal(pod.name) >= min_ordinal and (not revision or pod.revision != revision)
    ]
    if not replaced:
        return ()
    inspection = InspectionClients(clients.members, clients.clock, clients.executor, clients.logs)
    facts = await read_restart_facts(inspection, snapshot.cluster_snapshot, snapshot.ensemble)
    inspected = replace(snapshot.cluster_snapshot, storage=facts.storage)
    findings = (
        *check_restarts(inspected, snapshot.ensemble, replaced),
        *check_restart_facts(inspected, snapshot.ensemble, facts),
    )
    return tuple(
        Finding(FindingLevel.WARN, f.text, code=f.code) if rollback and f.code == DISK_SPACE_CODE else f
        for f in findings
    )
