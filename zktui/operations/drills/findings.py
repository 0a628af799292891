"""The findings of a drill that restarts members."""

from __future__ import annotations

from collections.abc import Iterable

from zktui.core.kube.objects import Pod
from zktui.maintenance.engine.monitor import MemberMonitor
from zktui.maintenance.gates.restart_checks import check_restart_facts, check_restarts
from zktui.maintenance.model.plan import Finding
from zktui.maintenance.snapshot.restart_facts import InspectionClients, RestartFacts, read_restart_facts
from zktui.operations.drills.model import DrillClients


def check_latest_poll(monitor: MemberMonitor, pods: Iterable[Pod], *, replaces_pod: bool) -> tuple[Finding, ...]:
    """Return the findings that are evaluated again at each poll: data loss and disk space."""
    snapshot, ensemble = monitor.snapshot, monitor.ensemble
    return (
        *check_restarts(snapshot, ensemble, pods, replaces_pod=replaces_pod),
        *check_restart_facts(snapshot, ensemble, RestartFacts(snapshot.storage)),
    )


async def review_certificates(clients: DrillClients, monitor: MemberMonitor) -> tuple[Finding, ...]:
    """Check the quorum certificates of the pods in the monitor's latest snapshot."""
    inspection = InspectionClients(clients.members, clients.clock, clients.executor, clients.logs)
    return (await read_restart_facts(inspection, monitor.snapshot, monitor.ensemble)).certificates
