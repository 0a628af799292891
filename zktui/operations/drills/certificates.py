"""Runs the certificate check of maintenance for a drill."""

from __future__ import annotations

from zktui.maintenance.engine.monitor import MemberMonitor
from zktui.maintenance.model.run import Finding
from zktui.maintenance.snapshot.certificates import check_certificates
from zktui.operations.drills.model import DrillClients


async def review_certificates(clients: DrillClients, monitor: MemberMonitor) -> tuple[Finding, ...]:
    """Check the quorum certificates of the pods in the monitor's latest snapshot."""
    pods = monitor.snapshot.get_member_pods(monitor.ensemble)
    return await check_certificates(clients.executor, clients.logs, monitor.ensemble, pods, clients.clock.timestamp())
