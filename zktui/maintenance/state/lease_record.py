"""The record of a run in its Lease: the state that cannot be read from the cluster, as one line of JSON.

The record is written before each change and names that change, so that a process that resumes the run on any machine
can tell what may have happened. It has to fit in an annotation, and Kubernetes allows 256 KiB of annotations.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any, get_type_hints

from msgspec import Struct, ValidationError, convert, to_builtins
from msgspec.structs import replace

from zktui.core.kube.objects import Lease, PodKey
from zktui.core.zookeeper.data_watermark import Watermark
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus, PoolRecord, Workload
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.model.run import (
    PRIMARY_NAMESPACE_ANNOTATION,
    RUN_ANNOTATION,
    STATE_ANNOTATION,
    DrainAction,
    GateName,
    Hold,
    HoldKind,
    JsonValue,
    NodeRun,
    NodeStep,
    Options,
    PodDrainVerdict,
    PodRun,
    PodStep,
    RunStatus,
)
from zktui.maintenance.model.unknown_servers import ReplacementTracker
from zktui.maintenance.state import work_record
from zktui.maintenance.state.run_state import Intent, MachineState
from zktui.maintenance.state.stored_ensemble import owner_groups_to_json

RECORD_VERSION = 1
WORK_RECORD_VERSION = 2
"""The version of an unfinished run with --exec or --until, which zktui 0.1 must not resume without that work."""
CHECKS_RECORD_VERSION = 3
"""The version of an unfinished run that owes a node check, which zktui 0.2 would skip if it resumed the run."""
MAX_RECORD_BYTES = 200_000
MAX_RECORDED_UNPLANNED = 20
"""The most unplanned events, and names in each, that a record keeps. The journal has all."""
PLACEHOLDER_UID = "00000000-0000-0000-0000-000000000000"


class LeaseRecordError(Exception):
    """The annotation is not a valid record, or comes from a newer zktui. The message is one sentence."""


class NewerRecordError(LeaseRecordError):
    """The record was written by a newer zktui, so only that version may continue the run."""


class LeaseRecord(Struct, frozen=True):
    """A record decoded by `decode_record`. Times are seconds since the epoch."""

    run_id: str
    holder: str
    """The holder that wrote the record."""
    started: float
    status: RunStatus
    options: Options
    ensembles: tuple[EnsembleKey, ...]
    nodes: tuple[NodeRun, ...]
    """The nodes in order. Here `since` is epoch time, and a finished node lists only its ZooKeeper servers."""
    current: int
    stopped_step: NodeStep | None = None
    """The step at which the current node was stopped, if the run failed or was aborted."""
    evicted: frozenset[str] = frozenset()
    """The UIDs of the pods whose eviction was sent or was about to be."""
    overrides: frozenset[tuple[str, GateName]] = frozenset()
    intent: Intent | None = None
    """The change that was about to be sent."""
    skipping: str = ""
    """The node that the user skipped and that is not uncordoned yet."""
    note: str = ""
    message: str = ""
    part: int = 1
    """The number of times that the run was started or resumed."""
    owner_groups: tuple[Any, ...] = ()
    """The result of `owner_groups_to_json` for each ensemble, in order. Empty if each is a single StatefulSet."""
    discarded: bool = False
    """Whether `zktui abort` has ended the run."""
    up_at_start: Mapping[EnsembleKey, frozenset[str]] = {}
    unplanned: tuple[UnplannedEvent, ...] = ()
    pools: PoolRecord | None = None

    def get_step(self, node: NodeRun) -> NodeStep:
        """Return the node's step, or the step at which it was stopped."""
        return self.stopped_step if node.step is NodeStep.STOPPED and self.stopped_step is not None else node.step


def encode_record(state: MachineState, *, comparable: bool = False) -> str:
    """Encode the state as one line of JSON. `comparable` omits messages and times, so that records can be compared."""
    run = state.run
    status = state.closing or run.status
    has_work = run.plan.options.has_work and status is not RunStatus.DONE
    document: dict[str, JsonValue] = {
        "v": _choose_version(state),
        "run": run.id,
        "who": state.holder,
        "started": round(state.start.timestamp, 1) if not comparable else 0,
        "status": status.value,
        "at": run.current,
        "ensembles": [list(e.key) for e in state.ensembles],
        "nodes": [_encode_node(state, node, comparable=comparable) for node in run.nodes],
        "options": _encode_options(run.plan.options),
    }
    recorded_uids = {pod.pod.uid for node in run.nodes for pod in _select_recorded_pods(node)}
    owner_groups = [owner_groups_to_json(ensemble) for ensemble in state.ensembles]
    optional: dict[str, JsonValue] = {
        "crews": [*owner_groups] if any(owner_groups) else None,
        "work": work_record.work_options_to_json(run.plan.options) if has_work else None,
        "checks": work_record.checks_to_json(run.plan.options, state.observed.pools)
        if status is not RunStatus.DONE
        else None,
        "sent": [*sorted(state.drain.evicted & recorded_uids)],
        "overrides": [[uid, gate.value] for uid, gate in sorted(state.drain.overrides)],
        "doing": list(state.intent) if state.intent is not None else None,
        "skipping": state.requests.skipping,
        "note": run.note,
        "part": state.start.part if state.start.part > 1 else None,
        "message": run.message if not comparable else "",
        "discarded": state.start.abandoning,
        "up": [[*sorted(state.observed.up_at_start.get(e.key, ()))] for e in state.ensembles]
        if state.observed.up_at_start
        else None,
        "unplanned": _encode_unplanned(run.unplanned, comparable=comparable),
    }
    document.update((key, value) for key, value in optional.items() if value)
    return json.dumps(document, ensure_ascii=False, separators=(",", ":"))


def _encode_unplanned(events: Sequence[UnplannedEvent], *, comparable: bool) -> JsonValue:
    return [
        to_builtins(
            replace(e, names=e.names[:MAX_RECORDED_UNPLANNED], seconds=0.0 if comparable else round(e.seconds, 1))
        )
        for e in events[:MAX_RECORDED_UNPLANNED]
    ]


def _choose_version(state: MachineState) -> int:
    """Return the lowest version whose readers can resume the run safely."""
    options = state.run.plan.options
    if (state.closing or state.run.status) is RunStatus.DONE or not _is_unfinished(state):
        return RECORD_VERSION
    if any(_owes_check(node, has_work=options.has_work) for node in state.run.nodes) or (
        state.observed.pools is not None and not state.run.is_on_last_node
    ):
        return CHECKS_RECORD_VERSION
    return WORK_RECORD_VERSION if options.has_work else RECORD_VERSION


def _owes_check(node: NodeRun, *, has_work: bool) -> bool:
    """Return whether a check of the node is unmet, or has yet to show that the node's work broke nothing."""
    is_open = node.baseline is not None or not node.step.is_finished
    is_unmet = is_open and any(result.status is CheckStatus.UNMET for result in node.checks)
    return is_unmet or (
        has_work and node.baseline is not None and bool(node.baseline.agents or node.baseline.workloads)
    )


def _is_unfinished(state: MachineState) -> bool:
    """Return whether the run can be resumed, and has not been ended for good by `zktui abort`."""
    return not (state.closing or state.run.status).has_ended or (
        bool(state.run.cordoned) and not state.start.abandoning
    )


def _select_recorded_pods(node: NodeRun) -> tuple[PodRun, ...]:
    """Return the pods to record.

    Ignored pods are classified again on resume, and a finished node keeps only its ZooKeeper servers.
    """
    pods = (p for p in node.pods if p.member or p.unknown_server is not None or not node.step.is_finished)
    return tuple(p for p in pods if p.step is not PodStep.IGNORED)


def _encode_node(state: MachineState, node: NodeRun, *, comparable: bool) -> JsonValue:
    fields: dict[str, JsonValue] = {"node": node.name, "uid": node.uid, "step": node.step.value}
    if node.cordoned_by_us:
        fields["cordoned"] = True
    if node.since is not None and node.step is not NodeStep.PENDING and not comparable:
        fields["since"] = round(state.to_timestamp(node.since), 1)
    if node.step is NodeStep.STOPPED and node.durations:
        fields["stopped"] = node.durations[-1][0].value
    if node.note and not comparable:
        fields["note"] = node.note
    if node.finished_by:
        fields["finishedBy"] = node.finished_by
    if node.health is not None and not node.step.is_finished:
        fields["before"] = work_record.node_info_to_json(node.health.before)
    if node.work is not None and not node.step.is_finished:
        fields["work"] = work_record.work_to_json(node.work)
    if node.baseline is not None:
        fields["baseline"] = work_record.to_json(node.baseline)
    pods: list[JsonValue] = [_encode_pod(state, pod, comparable=comparable) for pod in _select_recorded_pods(node)]
    if pods:
        fields["pods"] = pods
    return fields


def _encode_pod(state: MachineState, pod: PodRun, *, comparable: bool) -> JsonValue:
    fields: dict[str, JsonValue] = {"ns": pod.pod.namespace, "pod": pod.pod.name, "uid": pod.pod.uid}
    # Gates are always evaluated again on a fresh snapshot.
    fields["step"] = (PodStep.PENDING if pod.step is PodStep.GATE else pod.step).value
    if pod.member:
        fields["ensemble"] = next((i for i, e in enumerate(state.ensembles) if e.key == pod.ensemble), -1)
    if pod.successor is not None:
        fields["successor"] = pod.successor.uid
        fields["on"] = pod.successor_node
        if pod.successor.name != pod.pod.name:
            fields["called"] = pod.successor.name
    if pod.unknown_server is not None:
        fields["server"] = _encode_tracker(pod.unknown_server)
    if pod.tracker is not None:
        fields["line"] = _encode_tracker(pod.tracker)
    if pod.outage_accepted:
        fields["outage"] = True
    if pod.watermark is not None and not comparable:
        fields["zxid"], fields["znodes"] = pod.watermark.zxid, pod.watermark.znodes
    return fields


def _encode_tracker(tracker: ReplacementTracker) -> JsonValue:
    siblings: list[JsonValue] = [*sorted(tracker.siblings)]
    return {"owner": tracker.owner_uid, "maker": tracker.workload_name, "kin": siblings, "answers": tracker.responds}


def _encode_options(options: Options) -> JsonValue:
    """Encode the options that differ from their defaults."""
    fields: dict[str, JsonValue] = {}
    defaults = Options()
    for name in Options.__struct_fields__:
        value: JsonValue | Hold | frozenset[str] = getattr(options, name)
        if name in work_record.WORK_OPTIONS or value == getattr(defaults, name):
            continue
        if isinstance(value, Hold):
            fields[name] = [value.kind.value, value.seconds]
        elif isinstance(value, frozenset):
            fields[name] = [*sorted(value)]
        else:
            fields[name] = value
    return fields


def build_lease_annotations(state: MachineState, lease: Lease) -> dict[str, str]:
    """Return the Lease's annotations for this run. The primary Lease holds the state, and the others point to it."""
    others = {k: v for k, v in lease.annotations.items() if k not in (PRIMARY_NAMESPACE_ANNOTATION, STATE_ANNOTATION)}
    entry = (
        (STATE_ANNOTATION, encode_record(state))
        if lease.namespace == state.primary_namespace
        else (PRIMARY_NAMESPACE_ANNOTATION, state.primary_namespace)
    )
    return {**others, RUN_ANNOTATION: state.run.id, entry[0]: entry[1]}


def find_plan_size_error(state: MachineState) -> str:
    """Return why the run's record could outgrow a Lease, or "" if it fits even in the worst case."""
    worst_case: list[NodeRun] = []
    fullest_node = max(
        ((n.name, len(n.others)) for n in state.run.plan.nodes), key=lambda item: item[1], default=("", 0)
    )
    for node in state.run.plan.nodes:
        pods = [
            PodRun(m.pod, True, PodStep.REJOINED, m.ensemble, successor=PodKey(*m.pod[:2], PLACEHOLDER_UID), note="")
            for m in node.members
        ]
        to_evict = (o for o in node.others if o.action is DrainAction.EVICT and node.name == fullest_node[0])
        pods += [PodRun(o.pod, False, PodStep.PENDING) for o in to_evict]
        run = NodeRun(node.name, node.uid, NodeStep.DRAIN, tuple(pods), cordoned_by_us=True, since=0.0)
        has_baseline = node.name == fullest_node[0] and state.run.plan.options.node_checks
        worst_case.append(replace(run, baseline=_build_largest_baseline(node.others)) if has_baseline else run)
    evicted = frozenset(pod.pod.uid for node in worst_case for pod in node.pods)
    worst_state = replace(state.with_nodes(tuple(worst_case)), drain=replace(state.drain, evicted=evicted))
    return find_record_size_error(encode_record(worst_state), len(worst_case))


def _build_largest_baseline(others: Sequence[PodDrainVerdict]) -> Baseline:
    """Return a baseline in which each pod that stays is an agent, and each evicted one has an owner of its own."""
    staying, evicted = ([o.pod for o in others if (o.action is DrainAction.SKIP) == stays] for stays in (True, False))
    return Baseline(
        tuple(Agent(pod.namespace, pod.name, True, PLACEHOLDER_UID * 2, PLACEHOLDER_UID) for pod in staying),
        workloads=tuple(Workload(pod.namespace, "StatefulSet", pod.name, True, 100) for pod in evicted),
    )


def find_record_size_error(text: str, node_count: int) -> str:
    """Return why the encoded record does not fit in a Lease, or "" if it fits."""
    size = len(text.encode())
    if size <= MAX_RECORD_BYTES:
        return ""
    return (
        f"the state of {node_count} nodes needs {size // 1000} kB, and the limit of a Lease is "
        f"{MAX_RECORD_BYTES // 1000} kB"
    )


# --- decoding ---------------------------------------------------------------------------------------------------------


def decode_record(text: str) -> LeaseRecord:
    """Decode the state annotation. Any invalid content raises `LeaseRecordError`."""
    try:
        document: Any = json.loads(text)
        version = document["v"]
        if isinstance(version, int) and version > CHECKS_RECORD_VERSION:
            raise NewerRecordError(
                f"it was written by a newer zktui (state version {version}; supported up to {CHECKS_RECORD_VERSION})"
            )
        is_complete = version == WORK_RECORD_VERSION and "work" in document
        if version not in (RECORD_VERSION, CHECKS_RECORD_VERSION) and not is_complete:
            raise LeaseRecordError(f"unsupported version {version!r}")
        return _decode_document(document)
    except LeaseRecordError as error:
        raise type(error)(f"Cannot load the run's state: {error}.") from error
    except (ValueError, ValidationError, KeyError, TypeError, IndexError, AttributeError, RecursionError) as error:
        reason = f"{type(error).__name__}: {error}"
        raise LeaseRecordError(f"The run's state is corrupted ({reason[:80]}).") from error


def _decode_document(document: Mapping[str, Any]) -> LeaseRecord:
    ensembles = tuple(EnsembleKey(*_expect_strings(key, 3)) for key in document["ensembles"])
    nodes = tuple(_decode_node(node, ensembles) for node in document["nodes"])
    current = _expect_int(document["at"])
    if not 0 <= current <= len(nodes):
        raise LeaseRecordError(f"node index {current} is out of range ({len(nodes)} nodes)")
    stopped = document["nodes"][current].get("stopped") if current < len(nodes) else None
    intent = _expect_strings(document["doing"], 2) if "doing" in document else None
    options = _decode_options(document["options"])
    options = work_record.add_work_options(options, document["work"]) if "work" in document else options
    options, pools = work_record.checks_from_json(options, document.get("checks", {}))
    return LeaseRecord(
        _expect_str(document["run"]),
        _expect_str(document["who"]),
        _expect_number(document["started"]),
        RunStatus(document["status"]),
        options,
        ensembles,
        nodes,
        current,
        NodeStep(stopped) if stopped is not None else None,
        frozenset(_expect_strings(document.get("sent", []))),
        frozenset((_expect_str(uid), GateName(gate)) for uid, gate in document.get("overrides", [])),
        (intent[0], intent[1]) if intent is not None else None,
        _expect_str(document.get("skipping", "")),
        _expect_str(document.get("note", "")),
        _expect_str(document.get("message", "")),
        _expect_int(document.get("part", 1)),
        tuple(document.get("crews", ())),
        discarded=document.get("discarded") is True,
        up_at_start={
            key: frozenset(_expect_strings(names))
            for key, names in zip(ensembles, document.get("up", ()), strict=False)
        },
        unplanned=tuple(
            convert(event, UnplannedEvent)
            for event in document.get("unplanned", ())
            if event["kind"] in tuple(UnplannedKind)  # a later release may add kinds
        ),
        pools=pools,
    )


def _decode_node(fields: Mapping[str, Any], ensembles: Sequence[EnsembleKey]) -> NodeRun:
    since = fields.get("since")
    return NodeRun(
        _expect_str(fields["node"]),
        _expect_str(fields["uid"]),
        NodeStep(fields["step"]),
        tuple(_decode_pod(pod, ensembles) for pod in fields.get("pods", [])),
        cordoned_by_us=fields.get("cordoned", False) is True,
        since=_expect_number(since) if since is not None else None,
        note=_expect_str(fields.get("note", "")),
        health=work_record.health_from_json(fields["before"]) if "before" in fields else None,
        work=work_record.work_from_json(fields["work"]) if "work" in fields else None,
        finished_by=_expect_str(fields.get("finishedBy", "")),
        baseline=convert(fields["baseline"], Baseline) if "baseline" in fields else None,
    )


def _decode_pod(fields: Mapping[str, Any], ensembles: Sequence[EnsembleKey]) -> PodRun:
    namespace, name = _expect_str(fields["ns"]), _expect_str(fields["pod"])
    successor = fields.get("successor")
    ensemble = fields.get("ensemble")
    return PodRun(
        PodKey(namespace, name, _expect_str(fields["uid"])),
        ensemble is not None,
        PodStep(fields["step"]),
        ensembles[_expect_index(ensemble, len(ensembles))] if ensemble is not None else None,
        successor=PodKey(namespace, _expect_str(fields.get("called", name)), _expect_str(successor))
        if successor
        else None,
        successor_node=_expect_str(fields.get("on", "")),
        unknown_server=_decode_tracker(fields["server"]) if "server" in fields else None,
        tracker=_decode_tracker(fields["line"]) if "line" in fields else None,
        watermark=_decode_watermark(fields) if "zxid" in fields else None,
        outage_accepted=fields.get("outage") is True,
    )


def _decode_watermark(pod: Mapping[str, Any]) -> Watermark:
    znodes = pod.get("znodes")
    return Watermark(_expect_int(pod["zxid"]), _expect_int(znodes) if znodes is not None else None)


def _decode_tracker(fields: Mapping[str, Any]) -> ReplacementTracker:
    siblings = frozenset(_expect_strings(fields["kin"]))
    return ReplacementTracker(
        _expect_str(fields["owner"]), _expect_str(fields["maker"]), siblings, fields["answers"] is True
    )


def _decode_options(fields: Mapping[str, Any]) -> Options:
    """Decode the options. An unknown option is an error, because ignoring it could change what the run may do."""
    types = get_type_hints(Options)
    values: dict[str, Any] = {}
    for name, value in fields.items():
        option_type = types.get(name)
        if option_type is None or name in work_record.WORK_OPTIONS:
            raise LeaseRecordError(f"unknown option {name!r}")
        if option_type is Hold:
            values[name] = Hold(HoldKind(value[0]), _expect_number(value[1]))
        elif isinstance(value, list):
            values[name] = frozenset(_expect_strings(value))
        elif option_type is not bool and isinstance(value, bool):
            raise LeaseRecordError(f"invalid value {value} for option {name}")
        elif option_type in (bool, str, int, int | None) and not isinstance(value, option_type):
            raise LeaseRecordError(f"invalid value {value!r} for option {name}")
        elif option_type in (float, float | None):
            values[name] = _expect_number(value) if value is not None else None
        else:
            values[name] = value
    return Options(**values)


def _expect_str(value: Any) -> str:
    if not isinstance(value, str):
        raise LeaseRecordError(f"expected a string, got {str(value)[:40]!r}")
    return value


def _expect_strings(value: Any, length: int | None = None) -> list[str]:
    strings = [_expect_str(item) for item in value]
    if isinstance(value, str) or (length is not None and len(strings) != length):
        raise LeaseRecordError(f"expected a list, got {str(value)[:40]!r}")
    return strings


def _expect_number(value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise LeaseRecordError(f"expected a number, got {str(value)[:40]!r}")
    return float(value)


def _expect_int(value: Any) -> int:
    if isinstance(value, bool) or not isinstance(value, int):
        raise LeaseRecordError(f"expected an integer, got {str(value)[:40]!r}")
    return value


def _expect_index(value: Any, length: int) -> int:
    index = _expect_int(value)
    if not 0 <= index < length:
        raise LeaseRecordError(f"ensemble index {index} is out of range")
    return index
