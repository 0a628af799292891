"""Pod specifications and selectors, from the wire to `core.kube.objects`.

What a pod's status comes down to in one word, as `kubectl get pods` puts it in STATUS.

The rules are those of kubectl's pod printer as users know them: the first init container that is not through, else the
last container that waits or has ended, speaks for the pod. Added: a pod that no node can take says Unschedulable.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.scalars import millicores, whole
from zktui.core.kube.labels import NO_LABELS, Labels, Requirement, Selector
from zktui.core.kube.objects import AffinityTerm, Container, HostPort, PodSpec, SpreadConstraint, Toleration

DEFAULT_GRACE = 30
"""terminationGracePeriodSeconds where the API server's default is not in the object."""


def pod_spec(spec: structs.PodSpec, labels: Labels = NO_LABELS, pod: str = "") -> PodSpec:
    """`labels` and `pod` are the pod's own: spread constraints (matchLabelKeys) and ephemeral claims refer to them."""
    containers = spec.containers or ()
    volumes = spec.volumes or ()
    claim_volumes = tuple((v.name, claim) for v in volumes if (claim := _claim_of(v, pod)))
    affinity = spec.affinity or structs.Affinity()
    grace = spec.termination_grace_period_seconds
    return PodSpec(
        containers=tuple(container(c) for c in containers),
        tolerations=tuple(Toleration(t.key, t.operator or "Equal", t.value, t.effect) for t in spec.tolerations or ()),
        node_selector=spec.node_selector or NO_LABELS,
        node_affinity=_required_nodes(affinity.node_affinity),
        anti_affinity=_pod_terms(affinity.pod_anti_affinity),
        affinity=_pod_terms(affinity.pod_affinity),
        spread=_spread(spec.topology_spread_constraints or (), labels),
        cpu=_request(spec, "cpu"),
        memory=_request(spec, "memory"),
        other_requests=_more(spec),
        host_ports=_host_ports(spec),
        claims=tuple(claim for _, claim in claim_volumes),
        empty_dirs=tuple(v.name for v in volumes if v.empty_dir is not None),
        host_paths=tuple(v.name for v in volumes if v.host_path is not None),
        mounts=tuple((m.name, m.mount_path) for c in containers for m in c.volume_mounts or ()),
        claim_volumes=claim_volumes,
        durable_volumes=tuple(v.name for v in volumes if _lasts(v)),
        grace_period=DEFAULT_GRACE if grace is None else grace,
        sidecars=tuple(container(c) for c in spec.init_containers or () if c.restart_policy == "Always"),
    )


def container(item: structs.Container) -> Container:
    return Container(
        name=item.name,
        image=item.image,
        command=(*(item.command or ()), *(item.args or ())),
        ports=tuple((p.name, p.container_port) for p in item.ports or ()),
        env=tuple((e.name, e.value) for e in item.env or () if e.value),
        readiness=_probe(item.readiness_probe),
        mounts=tuple((m.name, m.mount_path) for m in item.volume_mounts or ()),
        has_exec_probe=any(
            probe is not None and probe.exec is not None
            for probe in (item.startup_probe, item.readiness_probe, item.liveness_probe)
        ),
    )


def selector(item: structs.LabelSelector | None) -> Selector | None:
    """None stays None (it matches nothing); an empty selector matches everything (meta/v1 LabelSelector)."""
    if item is None:
        return None
    equal = Selector.from_labels(item.match_labels or {})
    return Selector((*equal.requirements, *_requirements(item.match_expressions)))


def node_terms(item: structs.NodeSelector | None) -> tuple[tuple[Requirement, ...], ...] | None:
    """Alternatives of requirements. A term without any requirement matches no node (core/v1 NodeSelectorTerm).

    A `matchFields` entry, which can only be about metadata.name, becomes a requirement on NODE_NAME_FIELD.
    """
    if item is None:
        return None
    terms = (
        (*_requirements(term.match_expressions), *_requirements(term.match_fields))
        for term in item.node_selector_terms or ()
    )
    return tuple(term for term in terms if term)


def _requirements(items: Iterable[structs.Expression] | None) -> tuple[Requirement, ...]:
    return tuple(Requirement(e.key, e.operator, tuple(e.values or ())) for e in items or ())


def _required_nodes(item: structs.NodeAffinity | None) -> tuple[tuple[Requirement, ...], ...] | None:
    return None if item is None else node_terms(item.required_during_scheduling_ignored_during_execution)


def _pod_terms(item: structs.PodAffinity | None) -> tuple[AffinityTerm, ...]:
    required = (item.required_during_scheduling_ignored_during_execution if item else None) or ()
    return tuple(_pod_term(term) for term in required)


def _pod_term(term: structs.PodTerm) -> AffinityTerm:
    spaces = selector(term.namespace_selector)
    every = spaces is not None and not spaces.requirements
    chosen = selector(term.label_selector)
    return AffinityTerm(term.topology_key, chosen, tuple(term.namespaces or ()), every, None if every else spaces)


def _spread(items: Iterable[structs.Spread], labels: Labels) -> tuple[SpreadConstraint, ...]:
    """Hard constraints only; matchLabelKeys adds the pod's own values to the selector, as the scheduler does."""
    found: list[SpreadConstraint] = []
    for item in items:
        if item.when_unsatisfiable != "DoNotSchedule":
            continue
        chosen = selector(item.label_selector)
        own = {key: labels[key] for key in item.match_label_keys or () if key in labels}
        if chosen is not None and own:
            chosen = Selector((*chosen.requirements, *Selector.from_labels(own).requirements))
        found.append(
            SpreadConstraint(
                item.max_skew,
                item.topology_key,
                chosen,
                item.min_domains or 1,
                honours_affinity=item.node_affinity_policy != "Ignore",
                honours_taints=item.node_taints_policy == "Honor",
            )
        )
    return tuple(found)


def _host_ports(spec: structs.PodSpec) -> tuple[HostPort, ...]:
    """Those of containers that run all the time: an init container's are free again by then."""
    running = (*(spec.containers or ()), *(c for c in spec.init_containers or () if c.restart_policy == "Always"))
    taken = (port for item in running for port in item.ports or () if port.host_port)
    return tuple(HostPort(p.host_port, p.protocol or "TCP", p.host_ip or HostPort(0).ip) for p in taken)


def _more(spec: structs.PodSpec) -> tuple[tuple[str, int], ...]:
    """Requests for anything but CPU and memory."""
    names = {
        name
        for item in (spec, *(spec.containers or ()), *(spec.init_containers or ()))
        if item.resources is not None
        for name in item.resources.requests or ()
    }
    names.update(spec.overhead or ())
    wanted = ((name, _request(spec, name)) for name in sorted(names - {"cpu", "memory"}))
    return tuple((name, amount) for name, amount in wanted if amount)


def _request(spec: structs.PodSpec, resource: str) -> int:
    """What the scheduler reserves: containers and sidecars together, or the largest moment of the init phase.

    Requests of the pod as a whole, where given, replace that sum; overhead comes on top (PodRequests).
    """
    parse = millicores if resource == "cpu" else whole
    if spec.resources and (at_pod := (spec.resources.requests or {}).get(resource)):
        total = parse(at_pod)
    else:
        total = sum(_of(c, resource) for c in spec.containers or ())
        sidecars = peak = 0
        for init in spec.init_containers or ():
            if init.restart_policy == "Always":
                sidecars += _of(init, resource)
                peak = max(peak, sidecars)
            else:
                peak = max(peak, sidecars + _of(init, resource))
        total = max(total + sidecars, peak)
    return total + parse((spec.overhead or {}).get(resource, "0"))


def _of(item: structs.Container, resource: str) -> int:
    if item.resources is None or item.resources.requests is None:
        return 0
    text = item.resources.requests.get(resource, "0")
    return millicores(text) if resource == "cpu" else whole(text)


def _claim_of(volume: structs.PodVolume, pod: str) -> str:
    if volume.persistent_volume_claim is not None:
        return volume.persistent_volume_claim.claim_name
    # The claim of a generic ephemeral volume is named after the pod and the volume.
    return f"{pod}-{volume.name}" if volume.ephemeral is not None and pod else ""


def _lasts(volume: structs.PodVolume) -> bool:
    shown = (volume.config_map, volume.secret, volume.projected, volume.downward, volume.image)
    return all(source is None for source in (volume.empty_dir, volume.ephemeral, *shown))


def _probe(item: structs.Probe | None) -> str:
    if item is None:
        return ""
    if item.exec is not None:
        text = " ".join(item.exec.command or ())
    elif item.http_get is not None:
        text = f"GET {item.http_get.path or '/'} on port {item.http_get.port}"
    elif item.tcp_socket is not None:
        text = f"TCP port {item.tcp_socket.port}"
    elif item.grpc is not None:
        text = f"gRPC port {item.grpc.port}"
    else:
        return ""
    return f"{' '.join(text.split())} every {item.period_seconds} s"


def reason_and_message(pod: structs.Pod) -> tuple[str, str]:
    """The word (empty when it says no more than the phase), and the sentence that goes with it (or empty)."""
    status = pod.status
    word, message = status.reason, status.message
    scheduled = condition(status.conditions, "PodScheduled")
    if scheduled is not None and scheduled.status == "False" and scheduled.reason:
        word, message = scheduled.reason, scheduled.message or ""
    through = condition(status.conditions, "Initialized")
    init = None if through is not None and through.status == "True" else _initialising(pod)
    if init is not None:
        return init
    found = _containers(status.container_statuses or ())
    if found is not None:
        word, message = found
        if word == "Completed" and _any_running(status.container_statuses or ()):
            ready = condition(status.conditions, "Ready")
            word = "" if ready is not None and ready.status == "True" else "NotReady"
    return ("" if word == status.phase else word), message


def condition(items: Sequence[structs.Condition] | None, kind: str) -> structs.Condition | None:
    for item in items or ():
        if item.type == kind:
            return item
    return None


def _initialising(pod: structs.Pod) -> tuple[str, str] | None:
    statuses = pod.status.init_container_statuses or ()
    sidecars = {c.name for c in pod.spec.init_containers or () if c.restart_policy == "Always"}
    for number, item in enumerate(statuses):
        state = item.state or structs.ContainerState()
        if item.name in sidecars and item.started:
            continue
        if (ended := state.terminated) is not None:
            if ended.exit_code == 0:
                continue
            return f"Init:{ended.reason or _exit(ended)}", ended.message
        if (waiting := state.waiting) is not None and waiting.reason not in ("", "PodInitializing"):
            return f"Init:{waiting.reason}", waiting.message
        return f"Init:{number}/{len(pod.spec.init_containers or statuses)}", ""
    return None


def _containers(statuses: Sequence[structs.ContainerStatus]) -> tuple[str, str] | None:
    """The first container in the pod's order that waits or has ended."""
    for item in statuses:
        state = item.state or structs.ContainerState()
        if (waiting := state.waiting) is not None and waiting.reason:
            return waiting.reason, waiting.message
        if (ended := state.terminated) is not None:
            return ended.reason or _exit(ended), ended.message
    return None


def _exit(ended: structs.Terminated) -> str:
    return f"Signal:{ended.signal}" if ended.signal else f"ExitCode:{ended.exit_code}"


def _any_running(statuses: Sequence[structs.ContainerStatus]) -> bool:
    return any(item.ready and item.state is not None and item.state.running is not None for item in statuses)
