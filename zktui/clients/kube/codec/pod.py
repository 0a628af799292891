"""Converts pod specs and selectors to `core.kube.objects`, and derives the STATUS that `kubectl get pods` shows.

The status follows kubectl's pod printer. It comes from the first unfinished init container, or else from the first
container that is waiting or terminated. Unlike in kubectl, a pod that no node can take is shown as Unschedulable.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.container_states import decode_exit
from zktui.clients.kube.codec.requests import decode_requests
from zktui.core.kube.labels import NO_LABELS, Labels, Requirement, Selector
from zktui.core.kube.objects import (
    AffinityTerm,
    Container,
    HostPort,
    InitContainer,
    PodSpec,
    PodTemplate,
    ProbeTiming,
    SpreadConstraint,
    Toleration,
    UnmetGate,
)
from zktui.core.kube.required_objects import RequiredObject, iter_required_objects
from zktui.util.text import parse_timestamp

DEFAULT_GRACE_SECONDS = 30
"""The API server's default for terminationGracePeriodSeconds, used if the object lacks the field."""
_DEFAULT_HOST_IP = HostPort(0).ip
_NO_STATUS = structs.PodStatus()


def decode_pod_spec(
    spec: structs.PodSpec, labels: Labels | None = None, pod_name: str = "", status: structs.PodStatus = _NO_STATUS
) -> PodSpec:
    """Convert a pod spec.

    A template lacks the other arguments. Spread constraints (matchLabelKeys) need the pod's labels, ephemeral PVCs its
    name, and requests its status.
    """
    requests, total = decode_requests(spec, status)
    containers = tuple(decode_container(container) for container in spec.containers or ())
    volumes = spec.volumes or ()
    claim_volumes = _list_claim_volumes(volumes, pod_name)
    affinity = spec.affinity or structs.Affinity()
    grace = spec.termination_grace_period_seconds

    return PodSpec(
        containers=containers,
        tolerations=tuple(_decode_toleration(toleration) for toleration in spec.tolerations or ()),
        node_selector=spec.node_selector or NO_LABELS,
        node_affinity=_decode_node_affinity(affinity.node_affinity),
        anti_affinity=_decode_pod_affinity(affinity.pod_anti_affinity),
        affinity=_decode_pod_affinity(affinity.pod_affinity),
        spread=_decode_spread_constraints(spec.topology_spread_constraints or (), labels),
        cpu=total.cpu,
        memory=total.memory,
        other_requests=total.other,
        requests=requests,
        host_ports=_decode_host_ports(spec),
        claims=tuple(claim for _, claim in claim_volumes),
        empty_dirs=tuple(volume.name for volume in volumes if volume.empty_dir is not None),
        host_paths=tuple(volume.name for volume in volumes if volume.host_path is not None),
        mounts=tuple(mount for container in containers for mount in container.mounts or ()),
        claim_volumes=claim_volumes,
        durable_volumes=tuple(volume.name for volume in volumes if _outlives_pod(volume)),
        grace_period=DEFAULT_GRACE_SECONDS if grace is None else grace,
        sidecars=tuple(decode_container(sidecar) for sidecar in _list_sidecars(spec)),
        required_objects=_list_required_objects(spec),
        config_map_volumes=tuple(
            (volume.name, str(volume.config_map.get("name", ""))) for volume in volumes if volume.config_map
        ),
        priority=spec.priority or 0,
        priority_class=spec.priority_class_name or None,
        can_preempt=spec.preemption_policy != "Never",
        host_network=spec.host_network,
        restart_policy=spec.restart_policy or "Always",
    )


def decode_template(item: structs.PodTemplateSpec) -> PodTemplate:
    """Convert a template, with the defaults that the API server gives only to the pods that are made from it."""
    spec = item.spec
    for container in (*(spec.init_containers or ()), *(spec.containers or ())):
        _set_container_defaults(container, host_network=spec.host_network)
    return PodTemplate(item.metadata.labels or NO_LABELS, decode_pod_spec(spec))


def _set_container_defaults(container: structs.Container, *, host_network: bool) -> None:
    resources = container.resources
    if resources is not None and resources.limits:
        resources.requests = resources.limits | (resources.requests or {})
    if host_network:
        for port in container.ports or ():
            port.host_port = port.container_port


def _list_sidecars(spec: structs.PodSpec) -> list[structs.Container]:
    return [container for container in spec.init_containers or () if container.restart_policy == "Always"]


def _decode_toleration(item: structs.Toleration) -> Toleration:
    return Toleration(item.key, item.operator or "Equal", item.value, item.effect)


def _list_claim_volumes(volumes: Iterable[structs.PodVolume], pod_name: str) -> tuple[tuple[str, str], ...]:
    """Return the name of each volume that has a PVC, with the name of that PVC."""
    claim_volumes: list[tuple[str, str]] = []
    for volume in volumes:
        if claim := _get_claim_name(volume, pod_name):
            claim_volumes.append((volume.name, claim))
    return tuple(claim_volumes)


def _list_required_objects(spec: structs.PodSpec) -> tuple[RequiredObject, ...]:
    """Return the ConfigMaps and Secrets that the pod's volumes and environment need."""
    mounted: set[str] = set()
    env_sources: list[dict[str, Any]] = []
    for container in (*(spec.init_containers or ()), *(spec.containers or ())):
        for mount in container.volume_mounts or ():
            mounted.add(mount.name)
        env_sources += _list_env_sources(container)

    volume_sources: list[dict[str, Any]] = []
    for volume in spec.volumes or ():
        # The kubelet skips a volume that no container mounts. Every new pod gets a service account volume of its own.
        if volume.name not in mounted or volume.name.startswith("kube-api-access-"):
            continue
        if volume.config_map or volume.secret or volume.projected:
            volume_sources.append(
                {"configMap": volume.config_map, "secret": volume.secret, "projected": volume.projected}
            )
    return tuple(dict.fromkeys(iter_required_objects(*volume_sources, *env_sources)))


def _list_env_sources(item: structs.Container) -> list[dict[str, Any]]:
    sources = list(item.env_from or ())
    for variable in item.env or ():
        if variable.value_from and "fieldRef" not in variable.value_from:
            sources.append(variable.value_from)
    return sources


def decode_container(item: structs.Container) -> Container:
    liveness = item.liveness_probe.exec if item.liveness_probe is not None else None
    readiness = item.readiness_probe or structs.Probe()
    probes = (item.startup_probe, item.readiness_probe, item.liveness_probe)
    return Container(
        name=item.name,
        image=item.image,
        command=(*(item.command or ()), *(item.args or ())),
        ports=tuple((port.name, port.container_port) for port in item.ports or ()),
        env=tuple((variable.name, variable.value) for variable in item.env or () if variable.value),
        readiness=_describe_probe(item.readiness_probe),
        mounts=tuple((mount.name, mount.mount_path) for mount in item.volume_mounts or ()),
        has_exec_probe=any(probe is not None and probe.exec is not None for probe in probes),
        liveness_command=tuple(liveness.command or ()) if liveness is not None else (),
        readiness_command=tuple(readiness.exec.command or ()) if readiness.exec is not None else (),
        readiness_path=readiness.http_get.path if readiness.http_get is not None else None,
        required_objects=tuple(iter_required_objects(*_list_env_sources(item))),
        readiness_timing=_decode_probe_timing(item.readiness_probe),
        startup_timing=_decode_probe_timing(item.startup_probe),
        has_stop_hook=item.lifecycle is not None and bool(item.lifecycle.pre_stop),
    )


def _decode_probe_timing(item: structs.Probe | None) -> ProbeTiming | None:
    if item is None:
        return None
    return ProbeTiming(item.initial_delay_seconds, item.period_seconds, item.success_threshold)


def list_unmet_gates(pod: structs.Pod) -> tuple[UnmetGate, ...]:
    unmet: list[UnmetGate] = []
    for gate in pod.spec.readiness_gates or ():
        condition = find_condition(pod.status.conditions, gate.condition_type)
        if condition is None or condition.status != "True":
            unmet.append(UnmetGate(gate.condition_type, has_condition=condition is not None))
    return tuple(unmet)


def decode_selector(item: structs.LabelSelector | None) -> Selector | None:
    """Convert a meta/v1 LabelSelector. None stays None and matches nothing. An empty selector matches everything."""
    if item is None:
        return None
    by_labels = Selector.from_labels(item.match_labels or {})
    return Selector((*by_labels.requirements, *_decode_requirements(item.match_expressions)))


def decode_node_terms(item: structs.NodeSelector | None) -> tuple[tuple[Requirement, ...], ...] | None:
    """Convert a node selector to alternative sets of requirements.

    An empty term is dropped, because it matches no node (core/v1 NodeSelectorTerm). A `matchFields` entry, which can
    only refer to metadata.name, becomes a requirement on `NODE_NAME_FIELD`.
    """
    if item is None:
        return None
    terms: list[tuple[Requirement, ...]] = []
    for term in item.node_selector_terms or ():
        requirements = _decode_requirements(term.match_expressions) + _decode_requirements(term.match_fields)
        if requirements:
            terms.append(requirements)
    return tuple(terms)


def _decode_requirements(items: Iterable[structs.SelectorRequirement] | None) -> tuple[Requirement, ...]:
    return tuple(Requirement(item.key, item.operator, tuple(item.values or ())) for item in items or ())


def _decode_node_affinity(item: structs.NodeAffinity | None) -> tuple[tuple[Requirement, ...], ...] | None:
    return None if item is None else decode_node_terms(item.required_during_scheduling_ignored_during_execution)


def _decode_pod_affinity(item: structs.PodAffinity | None) -> tuple[AffinityTerm, ...]:
    if item is None:
        return ()
    required = item.required_during_scheduling_ignored_during_execution or ()
    return tuple(_decode_affinity_term(term) for term in required)


def _decode_affinity_term(term: structs.PodAffinityTerm) -> AffinityTerm:
    namespace_selector = decode_selector(term.namespace_selector)
    all_namespaces = namespace_selector is not None and not namespace_selector.requirements
    return AffinityTerm(
        topology_key=term.topology_key,
        selector=decode_selector(term.label_selector),
        namespaces=tuple(term.namespaces or ()),
        all_namespaces=all_namespaces,
        namespace_selector=None if all_namespaces else namespace_selector,
        match_label_keys=tuple(term.match_label_keys or ()),
        mismatch_label_keys=tuple(term.mismatch_label_keys or ()),
    )


def _decode_spread_constraints(
    items: Iterable[structs.TopologySpreadConstraint], labels: Labels | None
) -> tuple[SpreadConstraint, ...]:
    """Convert the hard constraints only. As in the scheduler, matchLabelKeys adds the pod's labels to the selector."""
    constraints: list[SpreadConstraint] = []
    for item in items:
        if item.when_unsatisfiable != "DoNotSchedule":
            continue
        constraint = SpreadConstraint(
            max_skew=item.max_skew,
            topology_key=item.topology_key,
            selector=decode_selector(item.label_selector),
            min_domains=item.min_domains or 1,
            honors_affinity=item.node_affinity_policy != "Ignore",
            honors_taints=item.node_taints_policy == "Honor",
            match_label_keys=tuple(item.match_label_keys or ()),
        )
        constraints.append(constraint if labels is None else constraint.with_own_labels(labels))
    return tuple(constraints)


def _decode_host_ports(spec: structs.PodSpec) -> tuple[HostPort, ...]:
    """Return the host ports of the containers and sidecars. Other init containers release theirs when they exit."""
    host_ports: list[HostPort] = []
    for container in (*(spec.containers or ()), *_list_sidecars(spec)):
        for port in container.ports or ():
            if port.host_port:
                host_ports.append(HostPort(port.host_port, port.protocol or "TCP", port.host_ip or _DEFAULT_HOST_IP))
    return tuple(host_ports)


def _get_claim_name(volume: structs.PodVolume, pod_name: str) -> str:
    if volume.persistent_volume_claim is not None:
        return volume.persistent_volume_claim.claim_name
    # The PVC of a generic ephemeral volume is named after the pod and the volume.
    return f"{pod_name}-{volume.name}" if volume.ephemeral is not None and pod_name else ""


def _outlives_pod(volume: structs.PodVolume) -> bool:
    read_only_sources = (volume.config_map, volume.secret, volume.projected, volume.downward, volume.image)
    return all(source is None for source in (volume.empty_dir, volume.ephemeral, *read_only_sources))


def _describe_probe(item: structs.Probe | None) -> str:
    if item is None:
        return ""
    if item.exec is not None:
        text = " ".join(item.exec.command or ())
    elif item.http_get is not None:
        path = item.http_get.path or "/"
        text = f"GET {path} on port {item.http_get.port}"
    elif item.tcp_socket is not None:
        text = f"TCP port {item.tcp_socket.port}"
    elif item.grpc is not None:
        text = f"gRPC port {item.grpc.port}"
    else:
        return ""
    one_line = " ".join(text.split())
    return f"{one_line} every {item.period_seconds}s"


def summarize_status(pod: structs.Pod) -> tuple[str, str]:
    """Return the pod's status reason and message. The reason is "" if it only repeats the phase."""
    status = pod.status
    is_initialized = find_true_condition(status.conditions, "Initialized") is not None
    if not is_initialized and (init_summary := _summarize_init_containers(pod)) is not None:
        return init_summary

    reason = status.reason
    message = status.message
    scheduled = find_condition(status.conditions, "PodScheduled")
    if scheduled is not None and scheduled.status == "False" and scheduled.reason:
        reason = scheduled.reason
        message = scheduled.message or ""

    container_summary = _summarize_containers(status.container_statuses or ())
    if container_summary is not None:
        reason, message = container_summary
        if reason == "Completed" and _has_ready_container(status.container_statuses or ()):
            is_ready = find_true_condition(status.conditions, "Ready") is not None
            reason = "" if is_ready else "NotReady"

    if reason == status.phase:
        reason = ""
    return reason, message


def find_condition(conditions: Sequence[structs.Condition] | None, condition_type: str) -> structs.Condition | None:
    for condition in conditions or ():
        if condition.type == condition_type:
            return condition
    return None


def find_true_condition(
    conditions: Sequence[structs.Condition] | None, condition_type: str
) -> structs.Condition | None:
    condition = find_condition(conditions, condition_type)
    return condition if condition is not None and condition.status == "True" else None


def _summarize_init_containers(pod: structs.Pod) -> tuple[str, str] | None:
    """Return the reason and message of the first unfinished init container, if there is one."""
    statuses = pod.status.init_container_statuses or ()
    sidecars = {sidecar.name for sidecar in _list_sidecars(pod.spec)}
    for index, status in enumerate(statuses):
        state = status.state or structs.ContainerState()
        if status.name in sidecars and status.started:
            continue
        if (terminated := state.terminated) is not None:
            if terminated.exit_code == 0:
                continue
            return f"Init:{_format_exit_status(terminated)}", terminated.message
        if (waiting := state.waiting) is not None and waiting.reason not in ("", "PodInitializing"):
            return f"Init:{waiting.reason}", waiting.message
        total = len(pod.spec.init_containers or statuses)
        return f"Init:{index}/{total}", ""
    return None


def find_unfinished_init_container(pod: structs.Pod) -> InitContainer | None:
    """Return the init container that holds up the pod, if it has run and so has a log."""
    if not pod.status.init_container_statuses:
        return None
    sidecars = {sidecar.name for sidecar in _list_sidecars(pod.spec)}
    for status in pod.status.init_container_statuses:
        state = status.state or structs.ContainerState()
        if status.name in sidecars:
            is_done = status.started or pod.status.phase != "Pending"
        else:
            is_done = state.terminated is not None and state.terminated.exit_code == 0
        if is_done:
            continue

        last_exit = decode_exit(pod.spec, status.name, state) or decode_exit(pod.spec, status.name, status.last_state)
        if state.running is None and last_exit is None:
            return None
        running_since = parse_timestamp(state.running.started_at) if state.running is not None else None
        return InitContainer(status.name, status.restart_count, running_since, last_exit)
    return None


def _summarize_containers(statuses: Sequence[structs.ContainerStatus]) -> tuple[str, str] | None:
    """Return the reason and message of the first waiting or terminated container, in the pod's order."""
    for status in statuses:
        state = status.state or structs.ContainerState()
        if (waiting := state.waiting) is not None and waiting.reason:
            return waiting.reason, waiting.message
        if (terminated := state.terminated) is not None:
            return _format_exit_status(terminated), terminated.message
    return None


def _format_exit_status(terminated: structs.ContainerStateTerminated) -> str:
    if terminated.reason:
        return terminated.reason
    return f"Signal:{terminated.signal}" if terminated.signal else f"ExitCode:{terminated.exit_code}"


def _has_ready_container(statuses: Sequence[structs.ContainerStatus]) -> bool:
    return any(status.ready and status.state is not None and status.state.running is not None for status in statuses)
