"""The warnings and stops that the review of a rollout shows."""

from __future__ import annotations

from zktui.core.zookeeper.types import parse_ordinal
from zktui.maintenance.gates.blockers import check_restarts
from zktui.maintenance.model.run import Finding
from zktui.maintenance.snapshot.certificates import check_certificates
from zktui.operations.rollout.snapshot import Ports, Snapshot


async def review_replacements(
    ports: Ports, reading: Snapshot, partition: int, revision: str = ""
) -> tuple[Finding, ...]:
    """Check the members that the rollout replaces: those at or above `partition` that do not run `revision` yet."""
    lowest = reading.statefulset.first_ordinal + partition
    pods = [member.pod for member in reading.members]
    replaced = [pod for pod in pods if parse_ordinal(pod.name) >= lowest and (not revision or pod.revision != revision)]
    findings = check_restarts(reading.facts, reading.ensemble, replaced)
    if not replaced or ports.executor is None:
        return findings
    return (
        *findings,
        *await check_certificates(ports.executor, ports.logs, reading.ensemble, pods, ports.clock.timestamp()),
    )
