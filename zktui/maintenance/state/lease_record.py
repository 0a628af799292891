"""The record of a run in its Lease: the state that cannot be read from the cluster, as one line of JSON.

The record is written before each change and names that change, so that a process that resumes the run on any machine
can tell what may have happened. It has to fit in an annotation, and Kubernetes allows 256 KiB of annotations.
"""

import json
import math
from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import UNSET, Struct, convert, to_builtins
from msgspec.structs import asdict, astuple

from zktui.core.kube.objects import Lease, NodeInfo, PodKey
from zktui.core.zookeeper.data_watermark import Watermark
from zktui.core.zookeeper.peer_paths import PathResult, PathResults, PathStatus, PeerPath
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.node_checks import Agent, Baseline, PoolRecord
from zktui.maintenance.model.node_work import NodeCommandResult, NodeHealth, NodeWork
from zktui.maintenance.model.options import ExecCommand, Hold, Options
from zktui.maintenance.model.outcome import UnplannedEvent
from zktui.maintenance.model.plan import DrainAction, NodePlan, PodDrainVerdict
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep
from zktui.maintenance.state.intent import Intent
from zktui.maintenance.state.lease_format import (
    StoredChecks,
    StoredNode,
    StoredNodeInfo,
    StoredOptions,
    StoredPod,
    StoredRun,
    StoredTracker,
    StoredWork,
)
from zktui.maintenance.state.migrate import upgrade_record
from zktui.maintenance.state.run_state import MachineState
from zktui.maintenance.state.stored_ensemble import owner_groups_to_json
from zktui.safety.lease.run_header import (
    RECORD_VERSION,
    LeaseRecordError,
    RunStatus,
    decode_state,
)
from zktui.safety.model.gate import GateName
from zktui.safety.model.object_names import PRIMARY_NAMESPACE_ANNOTATION, RUN_ANNOTATION, STATE_ANNOTATION
from zktui.safety.model.unknown_servers import ReplacementTracker
from zktui.safety.model.workload import Workload
from zktui.util.structs import replace
from zktui.util.text import format_size

MAX_RECORD_BYTES = 200_000
MAX_RECORDED_UNPLANNED = 20
"""The most unplanned events, and names in each, that a record keeps. The journal has all."""
MAX_RECORDED_PATHS = 60
"""The most failed election paths that a record keeps. Five voters have no more."""
PLACEHOLDER_UID = "00000000-0000-0000-0000-000000000000"


class LeaseRecord(Struct, frozen=True, kw_only=True):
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
    uncordoning: tuple[str, ...] = ()
    """The nodes other than the current one whose cordon the run has yet to lift."""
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
    failed_paths: PathResults = {}
    """The election paths whose last test failed. Each is due to be tested again."""

    def get_step(self, node: NodeRun) -> NodeStep:
        """Return the node's step, or the step at which it was stopped."""
        return self.stopped_step if node.step is NodeStep.STOPPED and self.stopped_step is not None else node.step


def encode_record(state: MachineState, *, comparable: bool = False) -> str:
    """Encode the state as one line of JSON. `comparable` omits messages and times, so that records can be compared."""
    run = state.run
    status = state.closing or state.run.status
    owner_groups = tuple(map(owner_groups_to_json, state.ensembles))
    stored = StoredRun(
        v=RECORD_VERSION,
        run=run.id,
        who=state.holder,
        started=0 if comparable else round(state.start.timestamp, 1),
        status=status,
        current=run.current,
        ensembles=tuple(e.key for e in state.ensembles),
        nodes=tuple(_encode_node(state, node, comparable=comparable) for node in run.nodes),
        options=_encode_options(run.plan.options),
        owner_groups=owner_groups if any(owner_groups) else (),
        evicted=_list_sent_uids(state, comparable=comparable),
        overrides=tuple(sorted(state.drain.overrides)),
        intent=state.intent or UNSET,
        skipping=state.requests.skipping,
        uncordoning=tuple(name for name in state.requests.extra_uncordons if name in run.cordoned),
        note=run.note,
        part=state.start.part,
        message="" if comparable else run.message,
        discarded=state.start.abandoning,
        up=_encode_up_at_start(state),
        unplanned=tuple(_encode_unplanned(e, comparable=comparable) for e in run.unplanned[:MAX_RECORDED_UNPLANNED]),
    )

    if status is not RunStatus.DONE:
        stored.failed_paths = _encode_failed_paths(state)
        if state.observed.pools is not None:
            stored.checks = StoredChecks(state.observed.pools)
    document = to_builtins(stored, order="deterministic")  # so that equal records have equal text
    return json.dumps(document, ensure_ascii=False, separators=(",", ":"))


def _encode_failed_paths(state: MachineState) -> tuple[tuple[PeerPath, str], ...]:
    results = state.snapshot.paths if state.snapshot is not None else state.start.failed_paths
    failures = [(path, result.reason) for path, result in results.items() if result.status is PathStatus.FAILED]
    return tuple(failures[-MAX_RECORDED_PATHS:])


def _encode_up_at_start(state: MachineState) -> tuple[tuple[str, ...], ...]:
    up = state.observed.up_at_start
    if not up:
        return ()
    return tuple(tuple(sorted(up.get(ensemble.key, ()))) for ensemble in state.ensembles)


def _encode_unplanned(event: UnplannedEvent, *, comparable: bool) -> UnplannedEvent:
    seconds = 0.0 if comparable else round(event.seconds, 1)
    return replace(event, names=event.names[:MAX_RECORDED_UNPLANNED], seconds=seconds)


def _select_recorded_pods(node: NodeRun) -> tuple[PodRun, ...]:
    """Return the pods to record.

    Ignored pods are classified again on resume, and a finished node keeps only its ZooKeeper servers.
    """
    pods = (pod for pod in node.pods if pod.is_server or not node.step.is_finished)
    return tuple(pod for pod in pods if pod.step is not PodStep.IGNORED)


def _list_sent_uids(state: MachineState, *, comparable: bool) -> tuple[str, ...]:
    """Return the UIDs of the recorded pods whose eviction may have been sent."""
    uids: set[str] = set()
    for node in state.run.nodes:
        for pod in _select_recorded_pods(node):
            if pod.key.uid in state.drain.evicted or _is_announced(state, pod, comparable=comparable):
                uids.add(pod.key.uid)
    return tuple(sorted(uids))


def _is_announced(state: MachineState, pod: PodRun, *, comparable: bool) -> bool:
    """Return whether the pod is recorded as being evicted, because that can happen without another Lease write.

    A resume reads the batch's progress from the cluster, so that progress makes no difference between two records.
    """
    if pod.key.uid not in state.drain.batch:
        return False
    return comparable or (pod.step.awaits_eviction and state.closing is None)


def _encode_node(state: MachineState, node: NodeRun, *, comparable: bool) -> StoredNode:
    pods = tuple(_encode_pod(state, pod, comparable=comparable) for pod in _select_recorded_pods(node))
    stored = StoredNode(node.name, node.uid, node.step, node.cordoned_by_us, finished_by=node.finished_by, pods=pods)

    if not comparable:
        stored.note = node.note
        if node.since is not None and node.step is not NodeStep.PENDING:
            stored.since = round(state.to_timestamp(node.since), 1)
        if node.protection is not None:
            stored.protection = dict(node.protection)
    if node.step is NodeStep.STOPPED and node.durations:
        stored.stopped, _ = node.durations[-1]

    if node.health is not None and not node.step.is_finished:
        stored.before = StoredNodeInfo(*astuple(node.health.before))
    if (work := node.work) is not None and not node.step.is_finished:
        stored.work = StoredWork(
            work.result.status,
            boot_id=work.boot_id,
            attempts=work.attempts,
            exit_code=work.result.exit_code,
            reason=work.result.reason,
            failure_accepted=work.failure_accepted,
            outcome=work.outcome,
        )
    if node.baseline is not None:
        stored.baseline = node.baseline
    return stored


def _encode_pod(state: MachineState, pod: PodRun, *, comparable: bool) -> StoredPod:
    step = PodStep.PENDING if pod.step is PodStep.GATE else pod.step  # gates are always evaluated again
    if _is_announced(state, pod, comparable=comparable):
        step = PodStep.EVICT
    stored = StoredPod(
        *pod.key,
        step,
        outage=pod.outage_accepted,
        late=pod.is_late,
        new_node=pod.awaits_new_node,
        was_down=pod.was_down,
    )

    if pod.unknown_server is not None:
        stored.server = _encode_tracker(pod.unknown_server)
    if pod.tracker is not None:
        stored.tracker = _encode_tracker(pod.tracker)
    if pod.member:
        indexes = (index for index, ensemble in enumerate(state.ensembles) if ensemble.key == pod.ensemble)
        stored.ensemble = next(indexes, -1)

    if pod.successor is not None:
        stored.successor = pod.successor.uid
        stored.successor_node = pod.successor_node
        stored.successor_name = pod.successor.name if pod.successor.name != pod.key.name else None
    if pod.watermark is not None and not comparable:
        stored.zxid = int(pod.watermark.zxid)
        stored.znodes = pod.watermark.znodes
    return stored


def _encode_tracker(tracker: ReplacementTracker) -> StoredTracker:
    return StoredTracker(
        owner=tracker.owner_uid,
        workload_name=tracker.workload_name,
        siblings=tuple(sorted(tracker.siblings)),
        responds=tracker.responds,
    )


def _encode_options(options: Options) -> StoredOptions:
    """Encode the options. msgspec omits a default only if it is the same object, so equal values are not passed."""
    values = asdict(options)
    values.update(hold=astuple(options.hold), exec=options.exec is not None)
    defaults = asdict(StoredOptions())
    return StoredOptions(**{name: value for name, value in values.items() if value != defaults[name]})


def build_lease_annotations(state: MachineState, lease: Lease) -> dict[str, str]:
    """Return the Lease's annotations for this run. The primary Lease holds the state, and the others point to it."""
    replaced = (PRIMARY_NAMESPACE_ANNOTATION, STATE_ANNOTATION)
    result = {key: value for key, value in lease.annotations.items() if key not in replaced}
    result[RUN_ANNOTATION] = state.run.id
    if lease.namespace == state.primary_namespace:
        result[STATE_ANNOTATION] = encode_record(state)
    else:
        result[PRIMARY_NAMESPACE_ANNOTATION] = state.primary_namespace
    return result


def find_plan_size_error(state: MachineState) -> str:
    """Return why the run's record could outgrow a Lease, or "" if it fits even in the worst case."""
    plan = state.run.plan
    fullest = max(plan.nodes, key=lambda node: len(node.others), default=None)
    worst_case = [_build_largest_node(node, plan.options, is_current=node is fullest) for node in plan.nodes]

    evicted = frozenset(pod.key.uid for node in worst_case for pod in node.pods)
    worst_state = replace(state.with_nodes(tuple(worst_case)), drain=replace(state.drain, evicted=evicted))
    return find_record_size_error(encode_record(worst_state), len(worst_case))


def _build_largest_node(node: NodePlan, options: Options, *, is_current: bool) -> NodeRun:
    """Return the node with all of its members moved. The current node also records its other pods and a baseline."""
    pods: list[PodRun] = []
    for member in node.members:
        successor = PodKey(member.pod.namespace, member.pod.name, PLACEHOLDER_UID)
        pods.append(
            PodRun(member.pod, member=True, step=PodStep.REJOINED, ensemble=member.ensemble, successor=successor)
        )

    baseline = None
    if is_current:
        to_evict = [other.pod for other in node.others if other.action is DrainAction.EVICT]
        pods += [PodRun(pod, member=False, step=PodStep.PENDING) for pod in to_evict]
        if options.node_checks:
            baseline = _build_largest_baseline(node.others)
    return NodeRun(node.name, node.uid, NodeStep.DRAIN, tuple(pods), cordoned_by_us=True, since=0.0, baseline=baseline)


def _build_largest_baseline(others: Sequence[PodDrainVerdict]) -> Baseline:
    """Return a baseline in which each pod that stays is an agent, and each evicted one has an owner of its own."""
    agents: list[Agent] = []
    workloads: list[Workload] = []
    for verdict in others:
        pod = verdict.pod
        if verdict.action is DrainAction.SKIP:
            agent = Agent(
                namespace=pod.namespace,
                name=pod.name,
                is_static=True,
                container_id=PLACEHOLDER_UID * 2,
                boot_id=PLACEHOLDER_UID,
                started_at=2e9,
                exits_after=2e9,
            )
            agents.append(agent)
        else:
            workloads.append(Workload(pod.namespace, "StatefulSet", pod.name, is_replicated=True, ready=100))
    return Baseline(agents=tuple(agents), workloads=tuple(workloads))


def find_record_size_error(text: str, node_count: int) -> str:
    """Return why the encoded record does not fit in a Lease, or "" if it fits."""
    size = len(text.encode())
    if size <= MAX_RECORD_BYTES:
        return ""
    return (
        f"the state of {node_count} nodes needs {format_size(size)}, and the limit of a Lease is "
        f"{format_size(MAX_RECORD_BYTES)}"
    )


# --- decoding ---------------------------------------------------------------------------------------------------------


def decode_record(text: str) -> LeaseRecord:
    """Decode the state annotation. Any invalid content raises `LeaseRecordError`."""
    return decode_state(text, lambda document: _decode_run(convert(upgrade_record(document), StoredRun)))


def _decode_run(stored: StoredRun) -> LeaseRecord:
    if not 0 <= stored.current <= len(stored.nodes):
        raise LeaseRecordError(f"node index {stored.current} is out of range ({len(stored.nodes)} nodes)")
    return LeaseRecord(
        run_id=stored.run,
        holder=stored.who,
        started=stored.started,
        status=stored.status,
        options=_decode_options(stored.options),
        ensembles=stored.ensembles,
        failed_paths={path: PathResult(PathStatus.FAILED, reason, -math.inf) for path, reason in stored.failed_paths},
        nodes=tuple(_decode_node(node, stored.ensembles) for node in stored.nodes),
        current=stored.current,
        stopped_step=stored.nodes[stored.current].stopped if stored.current < len(stored.nodes) else None,
        evicted=frozenset(stored.evicted),
        overrides=frozenset(stored.overrides),
        intent=stored.intent if stored.intent is not UNSET else None,
        skipping=stored.skipping,
        uncordoning=stored.uncordoning,
        note=stored.note,
        message=stored.message,
        part=stored.part,
        owner_groups=stored.owner_groups,
        discarded=stored.discarded,
        up_at_start={key: frozenset(names) for key, names in zip(stored.ensembles, stored.up, strict=False)},
        unplanned=stored.unplanned,
        pools=stored.checks.pools if stored.checks is not UNSET else None,
    )


def _decode_options(stored: StoredOptions) -> Options:
    """Decode the options, with an empty command."""
    values = asdict(stored)
    values.update(hold=Hold(*stored.hold), exec=ExecCommand() if stored.exec else None)
    return Options(**values)


def _decode_node(stored: StoredNode, ensembles: Sequence[EnsembleKey]) -> NodeRun:
    info = NodeInfo(**asdict(stored.before)) if stored.before is not UNSET else None
    return NodeRun(
        stored.node,
        stored.uid,
        stored.step,
        pods=tuple(_decode_pod(pod, ensembles) for pod in stored.pods),
        cordoned_by_us=stored.cordoned,
        since=stored.since,
        note=stored.note,
        health=NodeHealth(info, info, read_error="not read since the run was resumed") if info else None,
        work=_decode_work(stored.work) if stored.work is not UNSET else None,
        finished_by=stored.finished_by,
        protection=stored.protection if stored.protection is not UNSET else None,
        baseline=stored.baseline if stored.baseline is not UNSET else None,
    )


def _decode_work(stored: StoredWork) -> NodeWork:
    result = NodeCommandResult(stored.status, stored.exit_code, stored.reason)
    return NodeWork(
        boot_id=stored.boot_id,
        attempts=stored.attempts,
        result=result,
        failure_accepted=stored.failure_accepted,
        outcome=stored.outcome,
    )


def _decode_pod(stored: StoredPod, ensembles: Sequence[EnsembleKey]) -> PodRun:
    if stored.ensemble is not None and not 0 <= stored.ensemble < len(ensembles):
        raise LeaseRecordError(f"ensemble index {stored.ensemble} is out of range")

    successor = None
    if stored.successor:
        successor = PodKey(stored.ns, stored.successor_name or stored.name, stored.successor)
    znodes = None if stored.znodes is UNSET else stored.znodes
    return PodRun(
        PodKey(stored.ns, stored.name, stored.uid),
        member=stored.ensemble is not None,
        step=stored.step,
        ensemble=ensembles[stored.ensemble] if stored.ensemble is not None else None,
        successor=successor,
        successor_node=stored.successor_node or "",
        unknown_server=_decode_tracker(stored.server) if stored.server is not UNSET else None,
        tracker=_decode_tracker(stored.tracker) if stored.tracker is not UNSET else None,
        watermark=Watermark(stored.zxid, znodes) if stored.zxid is not UNSET else None,
        outage_accepted=stored.outage,
        is_late=stored.late,
        awaits_new_node=stored.new_node,
        was_down=stored.was_down,
    )


def _decode_tracker(stored: StoredTracker) -> ReplacementTracker:
    return ReplacementTracker(
        owner_uid=stored.owner,
        workload_name=stored.workload_name,
        siblings=frozenset(stored.siblings),
        responds=stored.responds,
    )
