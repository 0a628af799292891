"""Connects a drill's ports to the checks that it shares with maintenance and rollouts."""

from __future__ import annotations

from zktui.core.absences import CauseFinder
from zktui.core.zookeeper import Ensemble
from zktui.drills.model import DrillPorts
from zktui.maintenance.facts.certificates import check_certificates
from zktui.maintenance.model.run import Finding
from zktui.maintenance.run.monitor import MemberMonitor


def create_monitor(ports: DrillPorts, ensemble: Ensemble) -> MemberMonitor:
    causes = CauseFinder(ports.logs, ports.objects, ports.cluster) if ports.logs is not None else None
    return MemberMonitor(ports.cluster, ports.members, ports.clock, ensemble, causes)


async def review_certificates(ports: DrillPorts, monitor: MemberMonitor) -> tuple[Finding, ...]:
    """Check the quorum certificates of the pods in the monitor's latest survey."""
    pods = monitor.facts.members_pods(monitor.ensemble)
    return await check_certificates(ports.executor, ports.logs, monitor.ensemble, pods, ports.clock.wall())
