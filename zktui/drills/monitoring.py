"""Runs the certificate check of maintenance for a drill."""

from __future__ import annotations

from zktui.drills.model import DrillPorts
from zktui.maintenance.facts.certificates import check_certificates
from zktui.maintenance.model.run import Finding
from zktui.maintenance.run.monitor import MemberMonitor


async def review_certificates(ports: DrillPorts, monitor: MemberMonitor) -> tuple[Finding, ...]:
    """Check the quorum certificates of the pods in the monitor's latest survey."""
    pods = monitor.facts.members_pods(monitor.ensemble)
    return await check_certificates(ports.executor, ports.logs, monitor.ensemble, pods, ports.clock.wall())
