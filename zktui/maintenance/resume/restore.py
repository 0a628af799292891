"""Pure reconstruction of a run's state from its record and a fresh snapshot.

The snapshot takes precedence over the record. It cannot show whether an announced change was sent and may still arrive.
Such an eviction is in doubt, and no member is evicted until it is resolved.
"""

from collections.abc import Callable, Mapping, Sequence

from msgspec import Struct

from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.node_work import NodeCommandResult
from zktui.maintenance.model.options import HoldKind, Options
from zktui.maintenance.model.plan import NodePlan, Plan
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run
from zktui.maintenance.model.single_pod_budgets import MEMBER_NEEDS_NODE_CODE
from zktui.maintenance.resume.restore_work import describe_next_work, restore_finished_work, restore_work
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.journal import EvictionStatus
from zktui.maintenance.state.lease_record import LeaseRecord
from zktui.maintenance.state.node_annotations import get_unproven_run_id, may_have_run_cordon
from zktui.maintenance.state.past_evictions import PastEviction
from zktui.maintenance.state.run_state import (
    CordonState,
    DrainState,
    LeaseState,
    MachineState,
    ObservedState,
    StartState,
    UserRequests,
)
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.eviction_result import KUBECTL_RETRY_DELAY
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace
from zktui.util.text import format_duration, join_names

IN_DOUBT_TIMEOUT = 60.0
"""Seconds to wait for an eviction that may have been sent, before the pod counts as not evicted.

The API server abandons a request after this time (kube-apiserver --request-timeout, one minute by default).
"""
_IN_DOUBT_NOTE = "eviction may have been sent; checking the pod first"


class ResumeInput(Struct, frozen=True):
    """Everything besides the record that is needed to resume a run."""

    ensembles: tuple[Ensemble, ...]
    snapshot: ClusterSnapshot
    plan: Plan
    """A new plan for the unfinished nodes. `merge_plan` adds the finished ones."""
    holder: str
    now: float
    eviction_status: Callable[[str], EvictionStatus] = lambda _: EvictionStatus.UNKNOWN
    """Looks up a pod UID in the run's local journal. Without that journal, every status is UNKNOWN."""
    takeover_versions: Mapping[str, str] = {}
    dead_holder: str = ""
    expected_records: Mapping[str, str] = {}
    message: str = ""
    """The first message of the new journal, which states where the run is resumed from."""
    abandoning: bool = False
    past_evictions: Mapping[str, PastEviction] = {}
    """The evictions by the run's earlier processes, by pod UID, if the journal is local."""
    same_clock: bool = False
    """Whether the record was written on this machine, so that its times can be trusted."""
    events: Sequence[JournalEvent] = ()
    """The run's journal if the record's writer kept it on this machine, else empty."""

    def to_monotonic(self, timestamp: float) -> float:
        """Convert epoch seconds to this process's monotonic time. A time in the future becomes `now`."""
        current_timestamp = self.snapshot.timestamp + (self.now - self.snapshot.at)
        return self.now - max(0.0, current_timestamp - timestamp)


def restore_state(record: LeaseRecord, inputs: ResumeInput) -> MachineState:
    """Return the state of the resumed run before its `StartInput`."""
    nodes = tuple(_restore_node(record, index, node, inputs) for index, node in enumerate(record.nodes))
    nodes = restore_finished_work(nodes, inputs.events)
    run = Run(
        id=record.run_id,
        plan=merge_plan(record, inputs.plan, nodes),
        status=RunStatus.READY,
        nodes=nodes,
        current=record.current,
        started_at=inputs.to_monotonic(record.started),
        note=record.note,
        unplanned=record.unplanned,
    )

    message = inputs.message or f"Run {record.run_id} resumed"
    return MachineState(
        run,
        inputs.ensembles,
        inputs.holder,
        wait_started=_start_pod_waits(run.node, inputs.now),
        start=StartState(
            timestamp=record.started,
            part=record.part + 1,
            resume_message=message,
            abandoning=inputs.abandoning,
            continued_node=_find_continued_node(run),
            failed_paths=record.failed_paths,
        ),
        leases=LeaseState(
            takeover_versions=inputs.takeover_versions,
            dead_holder=inputs.dead_holder,
            expected_records=inputs.expected_records,
        ),
        cordon=_restore_cordon_state(record, run, inputs.snapshot),
        drain=DrainState(evicted=_list_possibly_evicted(record, inputs), overrides=record.overrides),
        requests=UserRequests(skipping=record.skipping, extra_uncordons=record.uncordoning),
        observed=ObservedState(up_at_start=record.up_at_start, pools=record.pools),
    )


def _find_continued_node(run: Run) -> str:
    """Return the current node's name if an earlier process may have announced it as ready, or else ""."""
    node = run.node
    if node is None:
        return ""
    is_drain_open = node.cordoned_by_us and not node.step.is_untouched
    return node.name if is_drain_open or node.health is not None else ""


def _restore_cordon_state(record: LeaseRecord, run: Run, snapshot: ClusterSnapshot) -> CordonState:
    unconfirmed = _list_cordons_in_flight(record)
    assumed = frozenset[str]()
    if snapshot.nodes.value is None:
        assumed = frozenset(run.cordoned)
    else:
        unconfirmed -= {node.name for node in run.nodes if node.cordoned_by_us}  # just read with the run's id on them

    return CordonState(
        unconfirmed=frozenset(unconfirmed),
        assumed=assumed,
        accepted_uncordon=run.node.name if run.node is not None and not run.node.cordoned_by_us else "",
    )


def _list_cordons_in_flight(record: LeaseRecord) -> set[str]:
    """Return the nodes whose cordon was announced or sent, and has no recorded reply."""
    names: set[str] = set()
    intent = record.intent
    if intent is not None and intent.verb == IntentVerb.CORDON and intent.target:
        names.add(intent.target)
    for index, node in enumerate(record.nodes):
        if index == record.current and record.get_step(node) is NodeStep.CORDON:
            names.add(node.name)
    return names


def _start_pod_waits(node: NodeRun | None, now: float) -> dict[WaitKey, float]:
    """Start the time limit of each pod that is under way. The wait for an eviction in doubt does not count."""
    if node is None:
        return {}
    pods = (pod for pod in node.pods if pod.step.is_possibly_down)
    return {WaitKey(Awaited.POD_STEP, pod.key.uid): pod.retry_at or now for pod in pods}


def _list_possibly_evicted(record: LeaseRecord, inputs: ResumeInput) -> frozenset[str]:
    """Return the UIDs of the pods whose eviction was announced, unless the journal shows that it was not sent."""
    announced = set(record.evicted)
    if record.intent is not None and record.intent.verb == IntentVerb.EVICT:
        announced.add(record.intent.target)
    return frozenset(uid for uid in announced if inputs.eviction_status(uid) is not EvictionStatus.NOT_SENT)


def _restore_node(record: LeaseRecord, index: int, node: NodeRun, inputs: ResumeInput) -> NodeRun:
    """Restore one node. On another machine its step timer restarts, because clocks may differ by minutes.

    A hold that ends too late does no harm.
    """
    since = inputs.now
    if node.since is not None and (inputs.same_clock or node.step.is_finished):
        since = inputs.to_monotonic(node.since)

    cluster_nodes = inputs.snapshot.nodes.value
    observed = next((other for other in cluster_nodes or () if other.uid == node.uid), None)
    has_unknown_cordon = observed is not None and get_unproven_run_id(observed) == record.run_id
    is_schedulable = observed is not None and not observed.unschedulable

    step = _choose_resumed_step(record.get_step(node) if index == record.current else node.step)
    restored = replace(
        node,
        step=step,
        since=since,
        cordoned_by_us=may_be_cordoned_by_run(record, node, cluster_nodes) and not has_unknown_cordon,
        has_unknown_cordon=has_unknown_cordon,
        uncordoned=step.is_finished and is_schedulable,
        pods=tuple(_restore_pod(pod, record, inputs) for pod in node.pods),
        work=restore_work(record, node, inputs.events),
    )
    return replace(restored, pods=_merge_past_evictions(restored, record, inputs))


def _choose_resumed_step(recorded: NodeStep) -> NodeStep:
    if recorded is NodeStep.STOPPED:
        return NodeStep.DRAIN  # the record lacks the step, so a read decides what to evict
    if recorded is NodeStep.ACQUIRE:
        return NodeStep.PENDING
    return recorded


def may_be_cordoned_by_run(record: LeaseRecord, node: NodeRun, nodes: Sequence[Node] | None) -> bool:
    """Return whether the node may still have this run's cordon.

    The cordon and the run's id are written in one request, so any other cordon is someone else's. If the nodes
    could not be read, a possible cordon counts as the run's, so that none goes unreported.
    """
    is_announced = record.intent == Intent(IntentVerb.CORDON, node.name)
    if not (node.cordoned_by_us or is_announced or node.step is NodeStep.CORDON):
        return False
    if nodes is None:
        return True

    observed = next((n for n in nodes if n.name == node.name and n.uid == node.uid), None)
    return observed is not None and may_have_run_cordon(observed, record.run_id)


def _restore_pod(pod: PodRun, record: LeaseRecord, inputs: ResumeInput) -> PodRun:
    """Restore one pod. If its eviction may be in flight, it waits out `IN_DOUBT_TIMEOUT` unless a read resolves it."""
    is_about_to_go = pod.step is PodStep.PENDING and _is_announced(record, pod)
    if pod.step is not PodStep.EVICT and not is_about_to_go:
        return pod

    match inputs.eviction_status(pod.key.uid):
        case EvictionStatus.REFUSED if not pod.is_server:
            # Its retries are not journaled, so one may have been on its way.
            return replace(pod, step=PodStep.EVICT, retry_at=inputs.now + KUBECTL_RETRY_DELAY, note=_IN_DOUBT_NOTE)
        case EvictionStatus.NOT_SENT | EvictionStatus.REFUSED:
            return replace(pod, step=PodStep.PENDING)
        case EvictionStatus.GRANTED:
            return replace(pod, step=PodStep.TERMINATING, note="terminating")
        case EvictionStatus.UNKNOWN:
            return replace(pod, step=PodStep.EVICT, retry_at=inputs.now + IN_DOUBT_TIMEOUT, note=_IN_DOUBT_NOTE)


def _is_announced(record: LeaseRecord, pod: PodRun) -> bool:
    return record.intent == Intent(IntentVerb.EVICT, pod.key.uid)


def _merge_past_evictions(node: NodeRun, record: LeaseRecord, inputs: ResumeInput) -> tuple[PodRun, ...]:
    """Return the node's pods with the evictions by earlier processes, which the run's final summary counts.

    The record keeps only the members of a finished node, so its other evicted pods come from the journal.
    """
    pods = tuple(_restore_times(pod, record, inputs) for pod in node.pods)
    if not node.step.is_finished:
        return pods

    known = {pod.key.uid for pod in pods}
    others: list[PodRun] = []
    for uid, eviction in inputs.past_evictions.items():
        if eviction.node == node.name and uid not in known and eviction.deleted_at is not None:
            deleted = PodRun(eviction.pod, member=False, step=PodStep.DELETED)
            others.append(_restore_times(deleted, record, inputs))
    return (*others, *pods)


def _restore_times(pod: PodRun, record: LeaseRecord, inputs: ResumeInput) -> PodRun:
    past = inputs.past_evictions.get(pod.key.uid)
    has_left = pod.step is PodStep.TERMINATING or pod.step.is_deleted
    if not has_left or (past is None and pod.key.uid not in record.evicted):
        return pod
    if past is None:
        # It was evicted from another machine, at an unknown time.
        return replace(pod, attempts=max(1, pod.attempts), was_unwatched=True)

    def to_monotonic(at: float | None) -> float | None:
        return inputs.to_monotonic(at) if at is not None else None

    return replace(
        pod,
        attempts=max(1, pod.attempts),
        evicted_at=to_monotonic(past.evicted_at),
        deleted_at=to_monotonic(past.deleted_at),
        rejoined_at=to_monotonic(past.rejoined_at),
        was_unwatched=past.spans_resume or past.rejoined_at is None,
    )


def merge_plan(record: LeaseRecord, new_plan: Plan, nodes: Sequence[NodeRun]) -> Plan:
    """Return the new plan in the run's node order, with the finished nodes added and its own cordons recognized."""
    replanned = {node.name: node for node in new_plan.nodes}
    node_plans: list[NodePlan] = []
    for node in nodes:
        plan = replanned.get(node.name)
        if plan is None:
            plan = NodePlan(name=node.name, uid=node.uid, was_cordoned=False, members=(), others=())
        elif node.cordoned_by_us:
            findings = tuple(f for f in plan.findings if f.code not in ("was-cordoned", MEMBER_NEEDS_NODE_CODE))
            plan = replace(plan, was_cordoned=False, findings=findings)
        # Keep the originally planned UID, so that another node of the same name is never touched.
        node_plans.append(replace(plan, uid=node.uid))

    keys = tuple(dict.fromkeys((*record.ensembles, *new_plan.ensembles)))
    return replace(new_plan, ensembles=keys, nodes=tuple(node_plans), options=record.options)


def build_empty_plan(options: Options) -> Plan:
    """Return the plan for a run that is resumed only to be ended."""
    return Plan(ensembles=(), nodes=(), options=options, findings=(), evictions=0, elections=0)


def list_remaining_nodes(record: LeaseRecord) -> tuple[str, ...]:
    """Return the names of the nodes that the run has not finished, in order."""
    return tuple(node.name for node in record.nodes[record.current :] if not node.step.is_finished)


def list_members_down(record: LeaseRecord) -> tuple[str, ...]:
    """Return the names of the members that were or may have been evicted and are not known to have rejoined."""
    return _list_members_down_on(record, record.nodes)


def _list_members_down_on(record: LeaseRecord, nodes: Sequence[NodeRun]) -> tuple[str, ...]:
    names: list[str] = []
    for node in nodes:
        for pod in node.pods:
            if pod.member and (pod.step.is_possibly_down or _is_announced(record, pod)):
                names.append(pod.key.name)
    return tuple(dict.fromkeys(names))


def describe_next_step(record: LeaseRecord, command: NodeCommandResult | None = None) -> str:
    """Describe in one sentence what the run would do next if it were resumed."""
    if record.current >= len(record.nodes):
        return "Finish the run. All nodes are complete."

    node = record.nodes[record.current]
    if record.get_step(node) is NodeStep.HOLD and (next_work := describe_next_work(record, node, command)):
        return next_work
    for previous in record.nodes[: record.current]:
        if previous.baseline is not None:
            return f"Wait until the cluster has recovered from {previous.name}, then start {node.name}."

    template = _NEXT_STEP_TEMPLATES.get(record.get_step(node), "Check the state of {node}, then continue.")
    pods = _describe_pods(record, node) or "the evicted members"
    return template.format(node=node.name, pods=pods, hold=_describe_hold(record.options))


_NEXT_STEP_TEMPLATES = {
    NodeStep.PENDING: "Run the pre-eviction checks, then cordon {node}.",
    NodeStep.ACQUIRE: "Run the pre-eviction checks, then cordon {node}.",
    NodeStep.CORDON: "Check whether {node} is cordoned, then drain it.",
    NodeStep.DRAIN: "Continue draining {node}: {pods}.",
    NodeStep.DRAINED: "Wait for {pods} to be in sync, then hold {node}.",
    NodeStep.HOLD: "Hold {node} {hold}, then uncordon it.",
    NodeStep.UNCORDON: "Uncordon {node}.",
    NodeStep.REJOIN: "Wait for {pods} to be in sync, then complete {node}.",
}


def _describe_pods(record: LeaseRecord, node: NodeRun) -> str:
    if record.get_step(node) is not NodeStep.DRAIN:
        return join_names(_list_members_down_on(record, (node,)), empty="")
    if node.remaining_ordinary_pods:
        return "evict the pods that are still on it"

    for pod in node.pods:
        if pod.step is PodStep.EVICT or _is_announced(record, pod):
            return f"check whether {pod.key.name} was evicted"
        if pod.step is PodStep.TERMINATING:
            return f"wait for {pod.key.name} to terminate"

    remaining = [pod.key.name for pod in node.pods if pod.step in (PodStep.PENDING, PodStep.GATE)]
    return f"evict {remaining[0]} once its checks pass" if remaining else "check for remaining pods"


def _describe_hold(options: Options) -> str:
    if options.hold.kind is HoldKind.SECONDS:
        return f"for {format_duration(options.hold.seconds)}"
    return "until you confirm"
