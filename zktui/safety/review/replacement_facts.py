"""Reads the facts that predict a failed restart, as they will be once the operation has made its change."""

from collections.abc import Sequence

from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import get_text
from zktui.safety.model.finding import Finding
from zktui.safety.model.ways import Restart
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.review.request import Replacement, ReviewClients, StopRequest
from zktui.safety.snapshot.cluster_snapshot import Observation
from zktui.safety.snapshot.liveness import LIVENESS_CODES, check_liveness_change, find_liveness_command
from zktui.safety.snapshot.next_revision import assume_template
from zktui.safety.snapshot.restart_facts import InspectionClients, RestartFacts, list_inspectable, read_restart_facts
from zktui.util.structs import replace


async def read_replacement_facts(
    clients: ReviewClients, monitor: MemberMonitor, request: StopRequest, pods: Sequence[Pod], *, read_only: bool
) -> RestartFacts:
    """Return the facts for stopping these pods of the monitor's latest snapshot."""
    if not pods:
        return RestartFacts()

    ensemble = monitor.ensemble
    replacement = request.replacement
    inspection = InspectionClients(
        cluster=clients.cluster,
        members=clients.members,
        clock=clients.clock,
        executor=clients.executor,
        logs=clients.logs,
        objects=clients.objects,
        read_only=read_only,
    )
    snapshot = assume_template(monitor.snapshot, ensemble, replacement.template)
    if request.way.restart is Restart.CONTAINER:
        return await read_restart_facts(inspection, snapshot, ensemble, moving_nodes=(), change=None)

    nodes = [pod.node for pod in pods]
    facts = await read_restart_facts(inspection, snapshot, ensemble, moving_nodes=nodes, change=replacement.change)
    facts = _assume_objects(facts, ensemble.namespace, replacement)

    probe_findings = await _check_probe_change(clients, monitor, pods, replacement) if request.way.is_rollout else None
    if probe_findings is None:
        return facts
    others = (finding for finding in facts.findings if finding.code not in LIVENESS_CODES)
    return replace(facts, findings=(*probe_findings, *others))


def _assume_objects(facts: RestartFacts, namespace: str, replacement: Replacement) -> RestartFacts:
    services = dict(facts.services)
    for service in replacement.services:
        services[namespace, get_text(service, "metadata", "name")] = Observation(value=service, reason="")

    applied = {(namespace, required) for required in replacement.applied}
    dependencies = {**facts.dependencies, **dict.fromkeys(applied, Observation(value=True, reason=""))}
    return replace(facts, services=services, dependencies=dependencies, failed_mounts=facts.failed_mounts - applied)


async def _check_probe_change(
    clients: ReviewClients, monitor: MemberMonitor, replaced: Sequence[Pod], replacement: Replacement
) -> list[Finding] | None:
    """Return the warnings about the old and the new liveness probe, or None if its command stays the same."""
    ensemble = monitor.ensemble
    template = replacement.template.spec if replacement.template is not None else ensemble.statefulset.template
    new_command = find_liveness_command(template, ensemble.container)
    changed = {pod.uid for pod in replaced if find_liveness_command(pod.spec, ensemble.container) != new_command}
    if new_command is None or not changed:
        return None

    snapshot = monitor.snapshot
    running = list_inspectable(snapshot.reports, snapshot.get_member_pods(ensemble))
    return await check_liveness_change(
        clients.executor,
        ensemble,
        unchanged=[pod for pod in running if pod.uid not in changed],
        changed=[pod for pod in running if pod.uid in changed],
        new_command=new_command,
        four_letter=clients.members,
    )
