"""Describes a pod, node or PDB like `kubectl describe`, with the facts that matter to a member first."""

from collections.abc import Iterable, Iterator, Sequence

from zktui.core.diagnosis.exits import ExitKind, judge_exit
from zktui.core.kube.container_status import ContainerStatus, decode_container_status, find_container_status
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import FIELD_MANAGER, ContainerExit, Pod
from zktui.core.kube.redact_object import redact_object
from zktui.core.kube.unstructured import (
    Unstructured,
    get_bool,
    get_int,
    get_mapping,
    get_message,
    get_nested,
    get_objects,
    get_strings,
    get_text,
)
from zktui.maintenance.state.node_annotations import ANONYMOUS_MANAGERS
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.redact import redact_command
from zktui.util.text import format_age, join_names, parse_timestamp

MAX_EVENTS = 30
"""The number of Events shown, newest first."""
NODE_LABELS = (
    ("topology.kubernetes.io/region", "region"),
    ("topology.kubernetes.io/zone", "zone"),
    ("node.kubernetes.io/instance-type", "instance type"),
)
PROBE_FIELDS = (("startupProbe", "startup"), ("readinessProbe", "readiness"), ("livenessProbe", "liveness"))
_LABEL_WIDTH = 14


def describe_pod(
    pod: Unstructured, events: Sequence[ObservedEvent], node: Unstructured | None, owners: Sequence[str], now: float
) -> list[PageRow]:
    """Describe a pod. `node` is its node, if that could be read, and `owners` is its chain of controllers."""
    return [
        *_iter_pod_rows(pod, node, owners, now),
        *_iter_all_container_rows(pod, events, now),
        *_iter_volume_rows(pod),
        *_iter_condition_rows(pod, now),
        *_iter_event_rows(events, now),
    ]


def describe_node(
    node: Unstructured, events: Sequence[ObservedEvent], pods: Sequence[Pod] | str, now: float
) -> list[PageRow]:
    """Describe a node. `pods` holds the pods on it, or the reason why they are unknown."""
    return [
        *_iter_node_rows(node, now),
        *_iter_node_pod_rows(pods),
        *_iter_condition_rows(node, now),
        *_iter_event_rows(events, now),
    ]


def describe_budget(
    budget: Unstructured, events: Sequence[ObservedEvent], members: Sequence[Pod], now: float
) -> list[PageRow]:
    """Describe a PDB. `members` are the member pods that it covers."""
    return [
        *_iter_budget_rows(budget, members, now),
        *_iter_condition_rows(budget, now),
        *_iter_event_rows(events, now),
    ]


def _iter_budget_rows(budget: Unstructured, members: Sequence[Pod], now: float) -> Iterator[PageRow]:
    spec = get_mapping(budget, "spec")
    status = get_mapping(budget, "status")
    yield build_heading("PodDisruptionBudget")
    for rule in ("minAvailable", "maxUnavailable"):
        if rule in spec:
            yield build_field(rule, str(spec[rule]))

    allowed = get_int(status, "disruptionsAllowed") or 0
    noun = "disruption" if allowed == 1 else "disruptions"
    yield build_field("allows", Span(f"{allowed} {noun}", Tone.SAFE if allowed else Tone.WAITING))
    if get_int(status, "observedGeneration") != get_int(budget, "metadata", "generation"):
        yield build_field("", Span("Status is stale. Evictions are rejected until it updates.", Tone.WAITING))

    current = get_int(status, "currentHealthy") or 0
    desired = get_int(status, "desiredHealthy") or 0
    expected = get_int(status, "expectedPods") or 0
    yield build_field("pods", f"{current} healthy, minimum {desired}, {expected} expected")
    yield build_field("unready pods", get_text(spec, "unhealthyPodEvictionPolicy") or "IfHealthyBudget")

    member_labels = [pod.name if pod.ready else f"{pod.name} (not ready)" for pod in members]
    yield build_field("members", join_names(member_labels))
    for name, evicted_at in get_mapping(status, "disruptedPods").items():
        yield build_field("evicted", f"{name}, {_format_ago(str(evicted_at), now)}")


def sanitize_document(document: Unstructured) -> Unstructured:
    """Return the document without managed fields and the last-applied annotation, and with secrets redacted."""
    metadata = {key: value for key, value in get_mapping(document, "metadata").items() if key != "managedFields"}
    annotations = {
        key: value
        for key, value in get_mapping(document, "metadata", "annotations").items()
        if key != "kubectl.kubernetes.io/last-applied-configuration"
    }
    if "annotations" in metadata:
        metadata["annotations"] = annotations
    return redact_object({**document, "metadata": metadata} if "metadata" in document else document)


# -- pods and nodes


def _iter_pod_rows(
    pod: Unstructured, node: Unstructured | None, owners: Sequence[str], now: float
) -> Iterator[PageRow]:
    yield build_heading("Pod")
    phase = get_text(pod, "status", "phase")
    status = [Span(phase or "unknown", Tone.PLAIN if phase == "Running" else Tone.WAITING)]
    if parse_timestamp(get_text(pod, "metadata", "deletionTimestamp")) is not None:
        status.append(Span("  terminating", Tone.WAITING))
    yield build_field("status", *status)
    if reason := _describe_reason(get_mapping(pod, "status")):
        yield build_field("", Span(reason, Tone.WAITING))

    topology = ""
    if node is not None:
        region_and_zone = [label for label, _ in NODE_LABELS[:2]]
        topology = _join_fields(get_mapping(node, "metadata", "labels"), region_and_zone, ", ")
    node_name = get_text(pod, "spec", "nodeName") or "not scheduled"
    yield build_field("node", node_name, Span(f"  {topology}", Tone.DIM))

    yield build_field("IP", get_text(pod, "status", "podIP") or "none")
    yield build_field("owner", " ← ".join(owners) or "none (the pod is not recreated if deleted)")
    yield build_field("created", _format_ago(get_text(pod, "metadata", "creationTimestamp"), now))


def _iter_node_rows(node: Unstructured, now: float) -> Iterator[PageRow]:
    yield build_heading("Node")
    if get_bool(node, "spec", "unschedulable"):
        yield build_field("cordoned", Span(describe_cordon(node, now), Tone.WAITING))

    labels = get_mapping(node, "metadata", "labels")
    for label, name in NODE_LABELS:
        if value := get_text(labels, label):
            yield build_field(name, value)
    for taint in get_objects(node, "spec", "taints"):
        value = f"={get_text(taint, 'value')}" if get_text(taint, "value") else ""
        yield build_field("taint", Span(f"{get_text(taint, 'key')}{value}:{get_text(taint, 'effect')}", Tone.WAITING))

    allocatable = get_mapping(node, "status", "allocatable")
    quantities = [f"{name} {get_text(allocatable, name)}" for name in ("cpu", "memory", "pods") if name in allocatable]
    yield build_field("allocatable", ", ".join(quantities))

    node_info = get_mapping(node, "status", "nodeInfo")
    version_fields = ("kubeletVersion", "containerRuntimeVersion", "osImage", "kernelVersion")
    yield build_field("versions", _join_fields(node_info, version_fields, ", "))

    addresses = [get_text(address, "address") for address in get_objects(node, "status", "addresses")]
    yield build_field("addresses", ", ".join(dict.fromkeys(addresses)) or "none")
    yield build_field("created", _format_ago(get_text(node, "metadata", "creationTimestamp"), now))


def describe_cordon(node: Unstructured, now: float) -> str:
    """Describe which field manager cordoned the node and when, and for which maintenance run, if any."""
    run_id = get_text(node, "metadata", "annotations", RUN_ANNOTATION)
    for entry in get_objects(node, "metadata", "managedFields"):
        if get_nested(entry, "fieldsV1", "f:spec", "f:unschedulable") is None:
            continue

        manager = get_text(entry, "manager")
        if manager in ANONYMOUS_MANAGERS:
            return f"by an unknown user, perhaps maintenance {run_id}" if run_id else "by an unknown user"
        ago = _format_ago(get_text(entry, "time"), now)
        if run_id and manager == FIELD_MANAGER:
            return f"by {manager}, maintenance {run_id}, {ago}"
        return f"by {manager}, {ago}"
    return f"by maintenance {run_id}" if run_id else "by an unknown user"


def _iter_node_pod_rows(pods: Sequence[Pod] | str) -> Iterator[PageRow]:
    yield build_heading("Pods")
    if isinstance(pods, str):
        yield build_field("", Span(f"Cannot list pods: {pods}", Tone.WAITING))
        return
    if not pods:
        yield build_field("", "none")

    for pod in sorted(pods, key=lambda pod: (pod.namespace, pod.name)):
        healthy = pod.ready or pod.status in ("Succeeded", "Completed")
        yield build_field(pod.namespace, pod.name, Span(f"  {pod.status}", Tone.DIM if healthy else Tone.WAITING))


# -- containers and volumes


def _iter_all_container_rows(pod: Unstructured, events: Sequence[ObservedEvent], now: float) -> Iterator[PageRow]:
    for kind, label in (("initContainers", "Init container"), ("containers", "Container")):
        for spec in get_objects(pod, "spec", kind):
            name = get_text(spec, "name")
            yield build_heading(f"{label} {name}")
            yield build_field("image", get_text(spec, "image"))
            yield from _iter_state_rows(find_container_status(pod, name) or {}, events, now)
            yield from _iter_setting_rows(spec)


def _iter_state_rows(document: Unstructured, events: Sequence[ObservedEvent], now: float) -> Iterator[PageRow]:
    status = decode_container_status(document)
    if running := get_mapping(document, "state", "running"):
        yield build_field("state", f"running for {_format_elapsed(get_text(running, 'startedAt'), now)}")
    else:
        yield build_field("state", _format_stopped_state(status, events, now))

    yield build_field("restarts", Span(str(status.restarts), Tone.WAITING if status.restarts else Tone.PLAIN))
    if status.previous_exit is not None:
        yield build_field("last exit", Span(_describe_exit(status.previous_exit, events, now), Tone.WAITING))


def _iter_setting_rows(spec: Unstructured) -> Iterator[PageRow]:
    for kind in ("requests", "limits"):
        quantities = get_mapping(spec, "resources", kind)
        yield build_field(kind, ", ".join(f"{name} {quantities[name]}" for name in sorted(quantities)) or "none")
    for field, name in PROBE_FIELDS:
        if probe := get_mapping(spec, field):
            yield build_field(name, _describe_probe(probe))


def _format_stopped_state(status: ContainerStatus, events: Sequence[ObservedEvent], now: float) -> Span:
    if status.terminated is not None:
        tone = Tone.DIM if status.terminated.code == 0 else Tone.BLOCKED
        return Span(f"exited: {_describe_exit(status.terminated, events, now)}", tone)
    if status.wait is not None:
        reason = ": ".join(filter(None, (status.wait.reason, status.wait.message)))
        return Span(f"waiting: {reason}", Tone.WAITING)
    return Span("not started", Tone.WAITING)


def _describe_exit(ended: ContainerExit, events: Sequence[ObservedEvent], now: float) -> str:
    verdict = judge_exit(ended, events)
    ago = f"{format_age(now - ended.finished_at)} ago" if ended.finished_at else "at an unknown time"
    summary = f"{verdict.summarize()}, {ago}"
    is_message_in_summary = verdict.kind is ExitKind.START_ERROR
    if not ended.message or is_message_in_summary:
        return summary
    return f"{summary}: {ended.message}"


def _describe_probe(probe: Unstructured) -> str:
    """Describe a probe's action and timing."""
    if command := get_strings(probe, "exec", "command"):
        action = redact_command(" ".join(command))
    elif http := get_mapping(probe, "httpGet"):
        scheme = get_text(http, "scheme") or "HTTP"
        action = f"{scheme} {http.get('port')}{get_text(http, 'path')}"
    else:
        port = get_nested(probe, "tcpSocket", "port") or get_nested(probe, "grpc", "port")
        action = f"port {port}"

    period = get_int(probe, "periodSeconds") or 10
    timeout = get_int(probe, "timeoutSeconds") or 1
    threshold = get_int(probe, "failureThreshold") or 3
    return f"{action}  period {period}s, timeout {timeout}s, failure threshold {threshold}"


def _iter_volume_rows(pod: Unstructured) -> Iterator[PageRow]:
    volumes = get_objects(pod, "spec", "volumes")
    if not volumes:
        return

    yield build_heading("Volumes")
    for volume in volumes:
        if claim := get_text(volume, "persistentVolumeClaim", "claimName"):
            yield build_field(get_text(volume, "name"), f"PVC {claim}")
            continue
        kind = next((key for key in volume if key != "name"), "")
        if kind == "emptyDir":
            yield build_field(get_text(volume, "name"), Span("emptyDir (deleted with the pod)", Tone.WAITING))
        elif kind != "projected":
            source = (
                get_text(volume, kind, "name") or get_text(volume, kind, "secretName") or get_text(volume, kind, "path")
            )
            yield build_field(get_text(volume, "name"), f"{kind} {source}".strip())


# -- conditions and Events


def _iter_condition_rows(document: Unstructured, now: float) -> Iterator[PageRow]:
    conditions = get_objects(document, "status", "conditions")
    if conditions:
        yield build_heading("Conditions")

    for condition in conditions:
        kind = get_text(condition, "type")
        status = get_text(condition, "status")
        # Pressure and disruption conditions are bad when true. Readiness conditions are bad when not true.
        bad_if_true = kind.endswith(("Pressure", "Unavailable")) or kind == "DisruptionTarget"
        healthy = status == ("False" if bad_if_true else "True")
        reason = "" if healthy else _describe_reason(condition)
        elapsed = _format_elapsed(get_text(condition, "lastTransitionTime"), now)
        yield build_field(
            kind,
            Span(status, Tone.PLAIN if healthy else Tone.WAITING),
            Span(f"  for {elapsed}", Tone.DIM),
            Span(f"  {reason}" if reason else "", Tone.WAITING),
        )


def _iter_event_rows(events: Sequence[ObservedEvent], now: float) -> Iterator[PageRow]:
    yield build_heading("Events")
    if not events:
        yield build_field("", "none (Events usually expire after 1h)")

    newest_first = sorted(events, key=lambda event: event.last_seen or 0.0, reverse=True)
    for event in newest_first[:MAX_EVENTS]:
        age = "?" if event.last_seen is None else format_age(now - event.last_seen)
        tone = Tone.WAITING if event.is_warning else Tone.PLAIN
        repeats = f"  (x{event.count})" if event.count > 1 else ""
        yield build_field(age, Span(f"{event.reason}: {event.message}", tone), Span(repeats, Tone.DIM))


# -- formatting


def build_heading(title: str) -> PageRow:
    return build_row(Span(title, Tone.STRONG))


def build_field(name: str, *body: Span | str) -> PageRow:
    return build_row(Span(f"  {name:<{_LABEL_WIDTH}} ", Tone.DIM), body)


def _join_fields(document: Unstructured, keys: Iterable[str], separator: str) -> str:
    """Join the texts of the document's fields, leaving out the missing and empty ones."""
    texts = (get_text(document, key) for key in keys)
    return separator.join(text for text in texts if text)


def _describe_reason(status: Unstructured) -> str:
    return " ".join(filter(None, (get_text(status, "reason"), get_message(status))))


def _format_elapsed(time_text: str, now: float) -> str:
    at = parse_timestamp(time_text)
    return "?" if at is None else format_age(now - at)


def _format_ago(time_text: str, now: float) -> str:
    return f"{_format_elapsed(time_text, now)} ago" if parse_timestamp(time_text) is not None else "at an unknown time"
