"""A pod, a node or a budget as a page: what `kubectl describe` shows, with what matters to a member first."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import cast

from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import (
    Document,
    get_bool,
    get_int,
    get_mapping,
    get_nested,
    get_objects,
    get_strings,
    get_text,
)
from zktui.maintenance.model.run import RUN_ANNOTATION
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, row
from zktui.util.redact import REDACTED, redact_secrets
from zktui.util.text import format_age, format_count, join_names, parse_timestamp

EVENTS = 30
"""The newest ones are shown."""
LABELS = (
    ("topology.kubernetes.io/region", "region"),
    ("topology.kubernetes.io/zone", "zone"),
    ("node.kubernetes.io/instance-type", "machine"),
)
PROBES = (("startupProbe", "startup"), ("readinessProbe", "readiness"), ("livenessProbe", "liveness"))
SECRET = re.compile(r"pass|secret|token|credential|key", re.IGNORECASE)
_ASSIGNED = re.compile(r"""(?i)((?:password|passwd|secret|token|digest|user_\w{1,64})\s?=\s?)("[^"]*"|'[^']*'|\S+)""")
"""Within a value or a command: the JVM's options, a line of zoo.cfg or of JAAS."""
_LABEL = 14


def pod_rows(
    pod: Document, events: Sequence[Document], node: Document | None, owners: Sequence[str], now: float
) -> list[Row]:
    """`node`: where it runs, as far as that could be read. `owners`: its controller, and that one's, and so on."""
    own = (*_pod(pod, node, owners, now), *_containers(pod, now), *_volumes(pod))
    return [*own, *_conditions(pod, now), *_events(events, now)]


def node_rows(node: Document, events: Sequence[Document], pods: Sequence[Pod] | str, now: float) -> list[Row]:
    """`pods` on it, or why they are not known."""
    return [*_node(node, now), *_pods(pods), *_conditions(node, now), *_events(events, now)]


def budget_rows(budget: Document, events: Sequence[Document], members: Sequence[Pod], now: float) -> list[Row]:
    """`members` that it covers."""
    spec, status = get_mapping(budget, "spec"), get_mapping(budget, "status")
    allowed, current, desired, expected = (
        get_int(status, name) or 0
        for name in ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
    )
    rows = [_heading("PodDisruptionBudget")]
    rows += [_field(rule, str(spec[rule])) for rule in ("minAvailable", "maxUnavailable") if rule in spec]
    rows.append(_field("allows", Piece(format_count(allowed, "disruption"), Tone.SAFE if allowed else Tone.WAITING)))
    if get_int(status, "observedGeneration") != get_int(budget, "metadata", "generation"):
        rows.append(_field("", Piece("its status is older than its spec: evictions are refused", Tone.WAITING)))
    rows.append(_field("pods", f"{current} healthy, {desired} needed, {expected} expected"))
    rows.append(_field("unready pods", get_text(spec, "unhealthyPodEvictionPolicy") or "IfHealthyBudget"))
    rows.append(_field("members", join_names(pod.name if pod.ready else f"{pod.name} (not ready)" for pod in members)))
    rows += [
        _field("evicted", f"{name}, {_ago(str(at), now)}") for name, at in get_mapping(status, "disruptedPods").items()
    ]
    return [*rows, *_conditions(budget, now), *_events(events, now)]


def without_noise(document: Document) -> Document:
    """As people read it: without managed fields and what kubectl applied last, and without values that are secret."""
    about = {key: value for key, value in get_mapping(document, "metadata").items() if key != "managedFields"}
    notes = {
        key: value
        for key, value in get_mapping(document, "metadata", "annotations").items()
        if key != "kubectl.kubernetes.io/last-applied-configuration"
    }
    if "annotations" in about:
        about["annotations"] = notes
    return {key: _hidden(about if key == "metadata" else value) for key, value in document.items()}


def _hidden(value: object) -> object:
    """Without the values of variables whose name says that they are secret, and without passwords within others."""
    if isinstance(value, str):
        return _ASSIGNED.sub(rf"\g<1>{REDACTED}", redact_secrets(value))
    if isinstance(value, list):
        return [_hidden(each) for each in cast("list[object]", value)]
    if not isinstance(value, dict):
        return value
    found = {key: _hidden(each) for key, each in cast("dict[str, object]", value).items()}
    if found.get("value") and SECRET.search(get_text(found, "name")):
        found["value"] = REDACTED
    return found


# -- what it is


def _pod(pod: Document, node: Document | None, owners: Sequence[str], now: float) -> Iterator[Row]:
    status, leaving = get_text(pod, "status", "phase"), parse_timestamp(get_text(pod, "metadata", "deletionTimestamp"))
    yield _heading("Pod")
    told = Piece(status or "unknown", Tone.PLAIN if status == "Running" else Tone.WAITING)
    yield _field("status", told, *([Piece("  terminating", Tone.WAITING)] if leaving is not None else []))
    why = " ".join(filter(None, (get_text(pod, "status", "reason"), get_text(pod, "status", "message"))))
    if why:
        yield _field("", Piece(why, Tone.WAITING))
    where = get_text(pod, "spec", "nodeName")
    place = [get_text(node, "metadata", "labels", label) for label, _ in LABELS[:2]] if node is not None else []
    yield _field("node", where or "none yet", Piece(f"  {', '.join(filter(None, place))}", Tone.DIM))
    yield _field("address", get_text(pod, "status", "podIP") or "none yet")
    yield _field("owner", " ← ".join(owners) or "none: nothing creates it again")
    yield _field("created", _ago(get_text(pod, "metadata", "creationTimestamp"), now))


def _node(node: Document, now: float) -> Iterator[Row]:
    yield _heading("Node")
    if get_bool(node, "spec", "unschedulable"):
        yield _field("cordoned", Piece(whose_cordon(node, now), Tone.WAITING))
    labels = get_mapping(node, "metadata", "labels")
    for label, name in LABELS:
        if value := get_text(labels, label):
            yield _field(name, value)
    for taint in get_objects(node, "spec", "taints"):
        value = f"={get_text(taint, 'value')}" if get_text(taint, "value") else ""
        yield _field("taint", Piece(f"{get_text(taint, 'key')}{value}:{get_text(taint, 'effect')}", Tone.WAITING))
    room = get_mapping(node, "status", "allocatable")
    yield _field(
        "room", ", ".join(f"{name} {get_text(room, name)}" for name in ("cpu", "memory", "pods") if name in room)
    )
    info = get_mapping(node, "status", "nodeInfo")
    told = ("kubeletVersion", "containerRuntimeVersion", "osImage", "kernelVersion")
    yield _field("runs", ", ".join(filter(None, (get_text(info, name) for name in told))))
    addresses = [get_text(one, "address") for one in get_objects(node, "status", "addresses")]
    yield _field("addresses", ", ".join(dict.fromkeys(addresses)) or "none")
    yield _field("created", _ago(get_text(node, "metadata", "creationTimestamp"), now))


def whose_cordon(node: Document, now: float) -> str:
    """By which program and when, as the API server keeps it; by which maintenance, if it was one of ours."""
    run = get_text(node, "metadata", "annotations", RUN_ANNOTATION)
    for entry in get_objects(node, "metadata", "managedFields"):
        if get_nested(entry, "fieldsV1", "f:spec", "f:unschedulable") is not None:
            who = f"by {get_text(entry, 'manager')}" + (f", maintenance {run}" if run else "")
            return f"{who}, {_ago(get_text(entry, 'time'), now)}"
    return f"by maintenance {run}" if run else "by whom is not known"


def _pods(pods: Sequence[Pod] | str) -> Iterator[Row]:
    yield _heading("Pods on it")
    if isinstance(pods, str):
        yield _field("", Piece(f"not known: {pods}", Tone.WAITING))
        return
    if not pods:
        yield _field("", "none")
    for pod in sorted(pods, key=lambda each: (each.namespace, each.name)):
        well = pod.ready or pod.status in ("Succeeded", "Completed")
        yield _field(pod.namespace, pod.name, Piece(f"  {pod.status}", Tone.DIM if well else Tone.WAITING))


# -- what runs in it


def _containers(pod: Document, now: float) -> Iterator[Row]:
    known = {
        get_text(one, "name"): one
        for kind in ("initContainerStatuses", "containerStatuses")
        for one in get_objects(pod, "status", kind)
    }
    for kind in ("initContainers", "containers"):
        for spec in get_objects(pod, "spec", kind):
            name = get_text(spec, "name")
            yield _heading(f"{'Init container' if kind == 'initContainers' else 'Container'} {name}")
            yield from _container(spec, known.get(name, {}), now)


def _container(spec: Document, status: Document, now: float) -> Iterator[Row]:
    yield _field("image", get_text(spec, "image"))
    yield _field("state", *_state(get_mapping(status, "state"), now))
    restarts = get_int(status, "restartCount") or 0
    yield _field("restarts", Piece(str(restarts), Tone.WAITING if restarts else Tone.PLAIN))
    if last := get_mapping(status, "lastState", "terminated"):
        yield _field("last exit", Piece(_exit(last, now), Tone.WAITING))
    for kind in ("requests", "limits"):
        given = get_mapping(spec, "resources", kind)
        yield _field(kind, ", ".join(f"{name} {given[name]}" for name in sorted(given)) or "none")
    for field, name in PROBES:
        if probe := get_mapping(spec, field):
            yield _field(name, _probe(probe))


def _state(state: Document, now: float) -> Iterator[Piece]:
    if running := get_mapping(state, "running"):
        yield Piece(f"running for {_since(get_text(running, 'startedAt'), now)}")
    elif ended := get_mapping(state, "terminated"):
        yield Piece(f"ended: {_exit(ended, now)}", Tone.DIM if get_int(ended, "exitCode") == 0 else Tone.BLOCKED)
    else:
        why = (get_text(state, "waiting", "reason"), get_text(state, "waiting", "message"))
        yield Piece(f"waiting: {': '.join(filter(None, why))}" if any(why) else "not started", Tone.WAITING)


def _exit(ended: Document, now: float) -> str:
    code = get_int(ended, "exitCode")
    words = f"{get_text(ended, 'reason') or 'ended'}, exit code {code}, {_ago(get_text(ended, 'finishedAt'), now)}"
    return f"{words}: {get_text(ended, 'message')}" if get_text(ended, "message") else words


def _probe(probe: Document) -> str:
    """What it asks, and how often."""
    if command := get_strings(probe, "exec", "command"):
        what = " ".join(command)
    elif http := get_mapping(probe, "httpGet"):
        what = f"{get_text(http, 'scheme') or 'HTTP'} {http.get('port')}{get_text(http, 'path')}"
    else:
        what = f"port {get_nested(probe, 'tcpSocket', 'port') or get_nested(probe, 'grpc', 'port')}"
    every, patience = get_int(probe, "periodSeconds") or 10, get_int(probe, "timeoutSeconds") or 1
    return f"{what}  every {every} s, {patience} s to answer, {get_int(probe, 'failureThreshold') or 3} failures"


def _volumes(pod: Document) -> Iterator[Row]:
    found = get_objects(pod, "spec", "volumes")
    if not found:
        return
    yield _heading("Volumes")
    for volume in found:
        if claim := get_text(volume, "persistentVolumeClaim", "claimName"):
            yield _field(get_text(volume, "name"), f"claim {claim}")
            continue
        kind = next((key for key in volume if key != "name"), "")
        if kind == "emptyDir":
            yield _field(get_text(volume, "name"), Piece("emptyDir: lost with the pod", Tone.WAITING))
        elif kind != "projected":
            what = (
                get_text(volume, kind, "name") or get_text(volume, kind, "secretName") or get_text(volume, kind, "path")
            )
            yield _field(get_text(volume, "name"), f"{kind} {what}".strip())


# -- what is said of it


def _conditions(document: Document, now: float) -> Iterator[Row]:
    found = get_objects(document, "status", "conditions")
    if found:
        yield _heading("Conditions")
    for one in found:
        kind, status = get_text(one, "type"), get_text(one, "status")
        # Pressure and disruption are bad when they are true; readiness of any kind when it is not.
        feared = kind.endswith(("Pressure", "Unavailable")) or kind == "DisruptionTarget"
        good = status == ("False" if feared else "True")
        why = " ".join(filter(None, (get_text(one, "reason"), get_text(one, "message")))) if not good else ""
        pieces = [Piece(status, Tone.PLAIN if good else Tone.WAITING)]
        pieces.append(Piece(f"  for {_since(get_text(one, 'lastTransitionTime'), now)}", Tone.DIM))
        yield _field(kind, *pieces, Piece(f"  {why}" if why else "", Tone.WAITING))


def _events(events: Sequence[Document], now: float) -> Iterator[Row]:
    yield _heading("Events")
    if not events:
        yield _field("", "none are kept: clusters forget them after an hour")
    for one in newest(events)[:EVENTS]:
        times = get_int(one, "series", "count") or get_int(one, "count") or 1
        warning = get_text(one, "type") == "Warning"
        said = Piece(f"{get_text(one, 'reason')}: {get_text(one, 'message')}", Tone.WAITING if warning else Tone.PLAIN)
        yield _field(_since(_told_at(one), now), said, Piece(f"  {times} times" if times > 1 else "", Tone.DIM))


def newest(events: Iterable[Document]) -> list[Document]:
    return sorted(events, key=lambda one: parse_timestamp(_told_at(one)) or 0.0, reverse=True)


def _told_at(event: Document) -> str:
    return (
        get_text(event, "series", "lastObservedTime")
        or get_text(event, "lastTimestamp")
        or get_text(event, "eventTime")
    )


# -- words


def _heading(words: str) -> Row:
    return row(Piece(words, Tone.STRONG))


def _field(name: str, *body: Piece | str) -> Row:
    return row(Piece(f"  {name:<{_LABEL}} ", Tone.DIM), body)


def _since(written: str, now: float) -> str:
    at = parse_timestamp(written)
    return "?" if at is None else format_age(now - at)


def _ago(written: str, now: float) -> str:
    return f"{_since(written, now)} ago" if parse_timestamp(written) is not None else "at an unknown time"
