"""The warnings and stops that the review of a rollout shows."""

from collections.abc import Collection, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.kube.required_objects import RequiredObject, iter_required_objects
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_objects, get_strings, get_text
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.operations.rollout.snapshot import RolloutClients, RolloutSnapshot
from zktui.safety.gates.changed_files import CONFIG_MAP_CHANGED_CODE, JAAS_CHANGED_CODE
from zktui.safety.gates.restart_checks import check_restart_facts, check_restarts, describe_restart_cost
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.monitor.member_monitor import create_monitor
from zktui.safety.snapshot.admission import NO_CHANGE, TemplateChange
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.dependencies import Restart
from zktui.safety.snapshot.liveness import LIVENESS_CODES, check_liveness_change, find_liveness_command
from zktui.safety.snapshot.restart_facts import InspectionClients, RestartFacts, can_inspect, read_restart_facts
from zktui.util.structs import replace


async def review_replacements(
    clients: RolloutClients,
    snapshot: RolloutSnapshot,
    partition: int,
    revision: str = "",
    *,
    template: Unstructured | None = None,
    patch: Unstructured | None = None,
    applied: Collection[RequiredObject] = (),
    services: Sequence[Unstructured] = (),
    repairs: Collection[str] = (),
) -> tuple[Finding, ...]:
    """Check the members that the rollout replaces: those at or above `partition` that do not run `revision` yet.

    `template` is the pod template that replaces the current one, or else `patch` changes it. `applied` are the objects
    that come with it, and `services` are the Services as they will then be. The stops with a code in `repairs` only
    warn, because the change may remove their cause.
    """
    min_ordinal = snapshot.statefulset.first_ordinal + partition
    pods = [member.pod for member in reversed(snapshot.members)]
    released = [pod for pod in pods if parse_ordinal(pod.name) >= min_ordinal]
    replaced = [pod for pod in released if not revision or pod.revision != revision]
    if not replaced:
        return ()

    cluster_snapshot = snapshot.cluster_snapshot
    ensemble = snapshot.ensemble
    if template:
        required = [item for item in iter_required_objects(template) if item not in applied]
        cluster_snapshot = _assume_template(snapshot, template, required)
    findings = await _review_restarts(
        clients,
        snapshot=cluster_snapshot,
        ensemble=ensemble,
        pods=replaced,
        change=TemplateChange(template, patch),
        services=services,
    )
    probe_findings = await _review_probe_change(clients, snapshot, replaced, template)
    if probe_findings is not None:
        others = (finding for finding in findings if finding.code not in LIVENESS_CODES)
        findings = (*probe_findings, *others)
    return tuple(_to_warning(finding) if finding.code in repairs else finding for finding in findings)


async def _review_probe_change(
    clients: RolloutClients, snapshot: RolloutSnapshot, replaced: Sequence[Pod], template: Unstructured | None
) -> list[Finding] | None:
    """Return the warnings about the old and the new liveness probe, or None if its command stays the same."""
    ensemble = snapshot.ensemble
    new_command = _find_new_liveness_command(snapshot, template)
    changed = {pod.uid for pod in replaced if find_liveness_command(pod.spec, ensemble.container) != new_command}
    if new_command is None or not changed:
        return None

    cluster = snapshot.cluster_snapshot
    running = [pod for pod in cluster.get_member_pods(ensemble) if can_inspect(cluster.reports, pod)]
    return await check_liveness_change(
        clients.executor,
        ensemble,
        unchanged=[pod for pod in running if pod.uid not in changed],
        changed=[pod for pod in running if pod.uid in changed],
        new_command=new_command,
        four_letter=clients.members,
    )


def _find_new_liveness_command(snapshot: RolloutSnapshot, template: Unstructured | None) -> tuple[str, ...] | None:
    name = snapshot.ensemble.container
    if not template:
        return find_liveness_command(snapshot.statefulset.template, name)
    container = _find_container(template, name)
    if container is None:
        return None
    return tuple(get_strings(container, "livenessProbe", "exec", "command"))


def _find_container(template: Unstructured, name: str) -> Unstructured | None:
    containers = (*get_objects(template, "spec", "containers"), *get_objects(template, "spec", "initContainers"))
    return next((container for container in containers if get_text(container, "name") == name), None)


def _to_warning(finding: Finding) -> Finding:
    return Finding(FindingLevel.WARN, finding.text, code=finding.code)


async def read_restart_cost(clients: RolloutClients, ensemble: Ensemble) -> str:
    """Return what it costs now to restart the members of any kind of workload without checks, or ""."""
    snapshot = await create_monitor(clients, ensemble).poll()
    findings = await _review_restarts(clients, snapshot, ensemble, snapshot.get_member_pods(ensemble))
    return describe_restart_cost(snapshot.list_members(ensemble), snapshot.get_config(ensemble), findings)


async def _review_restarts(
    clients: RolloutClients,
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pods: Sequence[Pod],
    change: TemplateChange = NO_CHANGE,
    services: Sequence[Unstructured] = (),
) -> tuple[Finding, ...]:
    inspection = InspectionClients(
        cluster=clients.cluster,
        members=clients.members,
        clock=clients.clock,
        executor=clients.executor,
        logs=clients.logs,
        objects=clients.objects,
        read_only=clients.read_only,
    )
    facts = await read_restart_facts(inspection, snapshot, ensemble, change=change)
    facts = _assume_services(facts, ensemble.namespace, services)
    findings = (
        *check_restarts(facts.add_to(snapshot), ensemble, reversed(pods)),
        *check_restart_facts(snapshot, ensemble, facts, pods, restart=Restart.UPDATE),
    )

    # To apply a changed file is what a rollout is for.
    kept = (finding for finding in findings if finding.code != CONFIG_MAP_CHANGED_CODE)
    return tuple(_to_warning(finding) if finding.code == JAAS_CHANGED_CODE else finding for finding in kept)


def _assume_services(facts: RestartFacts, namespace: str, services: Sequence[Unstructured]) -> RestartFacts:
    assumed = dict(facts.services)
    for service in services:
        assumed[namespace, get_text(service, "metadata", "name")] = Observation(value=service, reason="")
    return replace(facts, services=assumed)


def _assume_template(
    snapshot: RolloutSnapshot, template: Unstructured, required: Collection[RequiredObject]
) -> ClusterSnapshot:
    """Give the StatefulSet the parts of the new template that decide whether a member starts and rejoins."""
    current = snapshot.statefulset
    namespace = snapshot.ensemble.namespace
    name = snapshot.ensemble.container
    container = _find_container(template, name)
    readiness = get_mapping(container, "readinessProbe")
    variables = ((get_text(item, "name"), get_text(item, "value")) for item in get_objects(container, "env"))
    server = replace(
        current.template.get_container(name),
        command=(*get_strings(container, "command"), *get_strings(container, "args")),
        env=tuple(variable for variable in variables if variable[1]),
        readiness_command=tuple(get_strings(readiness, "exec", "command")),
        readiness_path=get_text(readiness, "httpGet", "path") or None,
    )
    containers = tuple(server if item.name == name else item for item in current.template.containers)
    spec = replace(current.template, containers=containers, required_objects=tuple(required))
    changed = replace(current, template=spec, generation=current.generation + 1)
    statefulsets = replace(snapshot.cluster_snapshot.statefulsets[namespace], value=(changed,))
    return replace(snapshot.cluster_snapshot, statefulsets={namespace: statefulsets})
