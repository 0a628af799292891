"""The findings of a drill that restarts members."""

from collections.abc import Sequence

from zktui.core.kube.objects import Pod
from zktui.operations.drills.model import DrillClients
from zktui.safety.gates.restart_checks import check_restart_facts, check_restarts
from zktui.safety.gates.splits import FINAL_SPLIT_CODES
from zktui.safety.model.finding import Finding
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.snapshot.dependencies import Restart
from zktui.safety.snapshot.restart_facts import InspectionClients, RestartFacts, read_restart_facts


def check_latest_poll(
    monitor: MemberMonitor, pods: Sequence[Pod], restart: Restart, facts: RestartFacts | None = None
) -> tuple[Finding, ...]:
    """Return the findings on the latest poll. Without a review's `facts`, those that are read only once are missing."""
    snapshot = monitor.snapshot
    ensemble = monitor.ensemble
    findings = (
        *check_restarts(snapshot, ensemble, pods, replaces_pod=restart is not Restart.CONTAINER),
        *check_restart_facts(snapshot, ensemble, facts=facts or RestartFacts(), pods=pods, restart=restart),
    )
    return tuple(finding for finding in findings if finding.code not in FINAL_SPLIT_CODES)  # Those block the drill.


async def review_restarts(
    clients: DrillClients, monitor: MemberMonitor, pods: Sequence[Pod], restart: Restart
) -> tuple[Finding, ...]:
    """Return all findings about the pods in the monitor's latest snapshot."""
    inspection = InspectionClients(
        cluster=clients.cluster,
        members=clients.members,
        clock=clients.clock,
        executor=clients.executor,
        logs=clients.logs,
        objects=clients.objects,
        read_only=clients.read_only,
    )
    if restart is Restart.CONTAINER:
        facts = await read_restart_facts(inspection, monitor.snapshot, monitor.ensemble, moving_nodes=(), change=None)
    else:
        facts = await read_restart_facts(inspection, monitor.snapshot, monitor.ensemble)
    return check_latest_poll(monitor, pods, restart, facts)
