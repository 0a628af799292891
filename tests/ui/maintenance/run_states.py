"""Fixed run states, one for each situation that the wizard can show, and a fake engine that serves them."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager

from msgspec.structs import replace

from tests.ui.fakes import NOW, TIMESTAMP
from zktui.core.interfaces import ProbeSession, ProbeSummary
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.maintenance.model.node_work import ExecOutput
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.outcome import EnsembleCondition, RunOutcome, UnplannedEvent, UnplannedKind
from zktui.maintenance.model.plan import DrainAction, NodePlan, Plan, PlanStep, PlanStepKind, PodDrainVerdict
from zktui.maintenance.model.run import BudgetSample, NodeRun, NodeStep, PodRun, PodStep, Run, RunCommand, UnfinishedRun
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import Journal
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.client_impact import ClientImpact
from zktui.safety.model.client_sessions import SessionCount, StepExpiries
from zktui.safety.model.finding import POWERED_OFF_CONFIRMATION, Action, ActionKind, Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.placement import Placement, PlannedMember

ENSEMBLE_KEY = EnsembleKey("default", "zk", "sts-zk")
ZK_PODS = [PodKey("default", f"zk-{n}", f"uid-zk-{n}") for n in range(3)]
APP_PODS = [PodKey("shop", f"web-{n}", f"uid-web-{n}") for n in range(2)]
STARTED_AT = NOW - 192.0
"""The run started 3 min 12 s before `NOW`."""


class FakeEngine:
    """An engine whose run the test replaces with `set_run`. `commands` records the commands that the screen sent."""

    def __init__(self, run: Run, timeline: tuple[BudgetSample, ...] = (), members: tuple[Member, ...] = ()) -> None:
        self.run = run
        self.timeline = timeline
        self.members = members
        self.journal = Journal()
        self.probe: ProbeSummary | None = None
        self.exec_output = ExecOutput()
        self.commands: list[RunCommand] = []
        self.is_question_open = False
        self._subscribers: set[asyncio.Event] = set()

    def send_command(self, command: RunCommand) -> None:
        self.commands.append(command)

    def set_question_open(self, *, is_open: bool) -> None:
        self.is_question_open = is_open

    def set_run(self, run: Run) -> None:
        self.run = run
        for subscriber in self._subscribers:
            subscriber.set()

    @asynccontextmanager
    async def subscribe(self) -> AsyncGenerator[asyncio.Event]:
        event = asyncio.Event()
        self._subscribers.add(event)
        try:
            yield event
        finally:
            self._subscribers.discard(event)


def make_member(
    ordinal: int, mode: ServerMode = ServerMode.FOLLOWER, candidate_nodes: tuple[str, ...] = ("node-4",)
) -> PlannedMember:
    client_counts = (9 + 11 * ordinal, 3 * ordinal or None, ordinal or None)
    return PlannedMember(ENSEMBLE_KEY, ZK_PODS[ordinal], mode, True, Placement(candidate_nodes), 1, (), *client_counts)


def make_plan(options: Options | None = None, findings: tuple[Finding, ...] = ()) -> Plan:
    """Return a plan for four nodes, with the empty node first and the leader's node last."""
    others = (
        PodDrainVerdict(APP_PODS[0], DrainAction.EVICT),
        PodDrainVerdict(APP_PODS[1], DrainAction.EVICT),
        PodDrainVerdict(PodKey("kube-system", "proxy-x1", "uid-proxy"), DrainAction.SKIP),
    )
    return Plan(
        (ENSEMBLE_KEY,),
        (
            NodePlan("node-4", "uid-node-4", False, (), ()),
            NodePlan("node-3", "uid-node-3", False, (make_member(2),), others),
            NodePlan("node-1", "uid-node-1", False, (make_member(0, candidate_nodes=("node-3",)),), ()),
            NodePlan("node-2", "uid-node-2", False, (make_member(1, ServerMode.LEADER, ("node-1",)),), ()),
        ),
        options or Options(ignore_daemonsets=True),
        findings,
        3,
        1,
        (
            "node-4 carries no member and takes the first that moves",
            "zk-1 leads, so node-2 goes last: one election instead of two",
        ),
        make_steps(),
        "This order takes 2 evictions and 1 election less than the order given.",
        ClientImpact(("zk-0", "zk-1", "zk-2")),
        6.0,
    )


def make_steps() -> tuple[PlanStep, ...]:
    """Return the simulated steps of `make_plan`."""
    steps = [
        PlanStep("node-4", PlanStepKind.CORDON),
        PlanStep("node-4", PlanStepKind.HOLD),
        PlanStep("node-4", PlanStepKind.UNCORDON),
        PlanStep("node-3", PlanStepKind.CORDON),
        PlanStep("node-3", PlanStepKind.EVICT, "web-0", "shop"),
        PlanStep("node-3", PlanStepKind.EVICT, "web-1", "shop", allowed_before=0, allowed_after=0, waits_for_pdb=True),
    ]
    for node, ordinal, target_node in (("node-3", 2, "node-4"), ("node-1", 0, "node-3"), ("node-2", 1, "node-1")):
        eviction = PlanStep(node, PlanStepKind.EVICT, f"zk-{ordinal}", "default", True, ENSEMBLE_KEY, 1, 0, 2, 2)
        if node != "node-3":
            steps.append(PlanStep(node, PlanStepKind.CORDON))
        steps += [
            eviction,
            replace(eviction, node=target_node, kind=PlanStepKind.REJOIN, allowed_before=0, allowed_after=1, serving=3),
            PlanStep(node, PlanStepKind.HOLD),
            PlanStep(node, PlanStepKind.UNCORDON),
        ]
    return tuple(steps)


NO_BUDGET_FINDING = Finding(
    FindingLevel.WARN,
    "No budget covers zk: the server says yes to every eviction",
    "kubectl create poddisruptionbudget zk --selector app=zk --max-unavailable 1",
    "no-budget",
    needs_acknowledgment=True,
    action=Action(ActionKind.CREATE_BUDGET, "default/zk", "create a budget for zk: maxUnavailable 1"),
)


def make_review_plan(level: FindingLevel | None = None) -> Plan:
    """Return a plan to review.

    The plan has no findings by default, a warning for `WARN`, a warning that must be acknowledged for `INFO`, and a
    blocking finding for `STOP`.
    """
    if level is None:
        return make_plan()
    warning = Finding(
        FindingLevel.WARN,
        "zk-hs lists Ready pods only: a member that comes back is resolved late.",
        "publishNotReadyAddresses: true on the Service zk-hs",
        "not-ready-addresses",
    )
    if level is FindingLevel.WARN:
        return make_plan(findings=(warning,))
    if level is FindingLevel.INFO:
        return make_plan(findings=(NO_BUDGET_FINDING,))
    stop = Finding(FindingLevel.STOP, "web-0 uses emptyDir volumes (cache).", "--delete-emptydir-data", "emptydir")
    base = make_plan(findings=(warning,))
    nodes = list(base.nodes)
    refused = PodDrainVerdict(APP_PODS[0], DrainAction.REFUSE, (stop,))
    nodes[1] = replace(nodes[1], others=(refused, *nodes[1].others[1:]))
    nodes[3] = replace(nodes[3], members=(make_member(1, ServerMode.LEADER, ()),))
    unschedulable = Placement((), (("node-1", "anti-affinity: zk-0 is there"), ("node-4", "cordoned by this plan")))
    nodes[3] = replace(nodes[3], members=(replace(nodes[3].members[0], placement=unschedulable),))
    return replace(base, nodes=tuple(nodes))


def make_gate(name: GateName, status: GateStatus = GateStatus.OK, evidence: str = "", **changes: object) -> Gate:
    evidence_text = (
        evidence
        or {
            GateName.BUDGET: "PDB allows 1 disruption (3 healthy, minimum 2)",
            GateName.QUORUM: "2/3 up without zk-2 (quorum needs 2)",
            GateName.NO_ROLLOUT: "No rollout in progress",
            GateName.SCHEDULABLE: "Can be scheduled on node-4",
            GateName.SETTLED: "No member has moved yet",
            GateName.ALONE: "No other drain or eviction in progress",
        }[name]
    )
    return Gate(name, status, evidence_text, NOW - 0.4, **changes)  # pyright: ignore[reportArgumentType]  # fields by name


def make_gates(*overrides: Gate) -> tuple[Gate, ...]:
    """Return all six gates, open except for those in `overrides`."""
    by_name = {gate.name: gate for gate in overrides}
    return tuple(by_name.get(name) or make_gate(name) for name in GateName)


DURATIONS = ((NodeStep.ACQUIRE, 0.1), (NodeStep.CORDON, 0.2))
SESSIONS = SessionCount(
    "default/zk",
    (StepExpiries("hold", "node-4", 2, TIMESTAMP - 170),),
    has_source=True,
    is_pending=True,
    ephemerals_before=12,
    ephemerals_after=10,
)
NODE_4_DONE = NodeRun(
    "node-4",
    "uid-node-4",
    NodeStep.VERIFIED,
    durations=((NodeStep.ACQUIRE, 0.3), (NodeStep.CORDON, 0.2), (NodeStep.HOLD, 31.0)),
)


def make_run_at_node_3(
    step: NodeStep, pods: tuple[PodRun, ...] | None = None, *, cordoned: bool = True, **changes: object
) -> Run:
    """Return the run at its second node. `changes` override fields of the `Run`."""
    pod_runs = pods if pods is not None else (*make_drained_pods(), make_zk2_run(PodStep.GATE, gates=make_gates()))
    durations = {
        NodeStep.ACQUIRE: (),
        NodeStep.CORDON: DURATIONS[:1],
        NodeStep.DRAIN: DURATIONS,
        NodeStep.DRAINED: (*DURATIONS, (NodeStep.DRAIN, 9.3)),
        NodeStep.HOLD: (*DURATIONS, (NodeStep.DRAIN, 9.3), (NodeStep.DRAINED, 12.4)),
        NodeStep.UNCORDON: (*DURATIONS, (NodeStep.DRAIN, 9.3), (NodeStep.DRAINED, 12.4), (NodeStep.HOLD, 41.0)),
        NodeStep.REJOIN: (*DURATIONS, (NodeStep.DRAIN, 9.3), (NodeStep.HOLD, 41.0), (NodeStep.UNCORDON, 0.2)),
        NodeStep.STOPPED: (*DURATIONS, (NodeStep.DRAIN, 9.3), (NodeStep.DRAINED, 12.4)),
    }.get(step, DURATIONS)
    node = NodeRun("node-3", "uid-node-3", step, pod_runs, cordoned, NOW - 9.3, durations)
    pending_nodes = (NodeRun("node-1", "uid-node-1"), NodeRun("node-2", "uid-node-2"))
    run = Run(
        "20260921-141008-k7",
        make_plan(),
        RunStatus.RUNNING,
        (NODE_4_DONE, node, *pending_nodes),
        1,
        STARTED_AT,
        message=f"Working on node-3: {step.value}.",
        sessions=(SESSIONS,),
    )
    return replace(run, **changes)  # pyright: ignore[reportArgumentType]  # fields by name


def make_zk2_run(step: PodStep, **changes: object) -> PodRun:
    return PodRun(ZK_PODS[2], True, step, ENSEMBLE_KEY, **changes)  # pyright: ignore[reportArgumentType]  # fields by name


def make_drained_pods() -> tuple[PodRun, ...]:
    """Return the non-member pods of node-3: the deleted application pods and an ignored proxy."""
    proxy = PodKey("kube-system", "proxy-x1", "uid-proxy")
    return (*(PodRun(pod, False, PodStep.DELETED) for pod in APP_PODS), PodRun(proxy, False, PodStep.IGNORED))


def make_blocked_run(name: GateName) -> Run:
    """Return a run whose member is blocked by the named gate, with messages like the engine's."""
    details: dict[GateName, tuple[str, str, Action | None]] = {
        GateName.BUDGET: (
            "PDB allows 0 disruptions (2 healthy, minimum 2)",
            "Waiting for zk-0 to become Ready",
            Action(ActionKind.OVERRIDE, "zk-2", "send the eviction anyway"),
        ),
        GateName.QUORUM: (
            "Evicting zk-2 would lose quorum: zk-0 is unreachable",
            "Waiting for zk-0 to rejoin",
            Action(ActionKind.OVERRIDE, "zk-2", "evict zk-2 anyway"),
        ),
        GateName.NO_ROLLOUT: (
            "Rolling update in progress (1/3 updated)",
            "Waiting for the rollout to finish: kubectl rollout status statefulset/zk",
            Action(ActionKind.ABORT, "", "abort the run"),
        ),
        GateName.SCHEDULABLE: (
            "No node fits zk-2: node-4 is cordoned by ann; zk-0 and zk-1 are on node-1 and node-2",
            "Uncordon node-4",
            Action(ActionKind.UNCORDON, "node-4", "uncordon node-4 so that zk-2 can be scheduled"),
        ),
        GateName.SETTLED: (
            "zk-0 has not rejoined yet: it is looking for a leader",
            "Waiting for zk-0 to rejoin",
            Action(ActionKind.OVERRIDE, "zk-2", "continue without zk-0"),
        ),
        GateName.ALONE: (
            "bob@bastion holds Lease default/zktui-maintenance (renewed 1s ago)",
            "Waiting for that run to finish, or its Lease to expire",
            Action(ActionKind.ABORT, "", "abort the run"),
        ),
    }
    evidence, remedy, action = details[name]
    closed_gate = make_gate(name, GateStatus.BLOCKED, evidence, remedy=remedy, action=action, closed_since=NOW - 47)
    return make_run_at_gate(closed_gate)


def make_run_at_gate(closed_gate: Gate) -> Run:
    """Return a run whose member is held by `closed_gate`."""
    member = make_zk2_run(PodStep.GATE, gates=make_gates(closed_gate))
    return make_run_at_node_3(NodeStep.DRAIN, (*make_drained_pods(), member))


def make_run_blocked_by_own_cordon() -> Run:
    """Return a run whose member fits on no node, because the run has cordoned one ahead."""
    action = Action(ActionKind.UNCORDON, "node-1", "uncordon node-1 so that zk-2 can be scheduled")
    closed_gate = make_gate(
        GateName.SCHEDULABLE, GateStatus.BLOCKED, "No node fits zk-2", action=action, closed_since=NOW - 5
    )
    run = make_run_at_gate(closed_gate)
    nodes = list(run.nodes)
    nodes[2] = replace(nodes[2], cordoned_by_us=True)
    return replace(run, nodes=tuple(nodes))


def make_run_blocked_without_override() -> Run:
    """Return a run that is blocked by a gate that no confirmation can override."""
    closed_gate = make_gate(
        GateName.NO_ROLLOUT, GateStatus.BLOCKED, "The data of zk-2 is in an emptyDir, and zk-0 is down", final=True
    )
    return make_run_at_gate(closed_gate)


OUT_OF_SERVICE = Action(
    ActionKind.OUT_OF_SERVICE,
    "node-3",
    "mark node-3 out of service to release its pods (only if it is powered off)",
    POWERED_OFF_CONFIRMATION,
)


def make_dead_node_run() -> Run:
    """Return a run that is blocked by a dead node. The offered remediation requires a confirmation."""
    reason = "zk-2 is still terminating after 1m15s (grace period 30s): node-3 is NotReady"
    remedy = OUT_OF_SERVICE.text
    closed_gate = make_gate(
        GateName.NO_ROLLOUT, GateStatus.BLOCKED, reason, remedy=remedy, action=OUT_OF_SERVICE, closed_since=NOW - 15
    )
    return make_member_down_run(PodStep.TERMINATING, gates=(closed_gate,))


def make_stuck_run() -> Run:
    """Return a run whose evicted member is stuck terminating."""
    reason = "zk-2 is still terminating after 1m15s (grace period 30s)"
    closed_gate = make_gate(
        GateName.NO_ROLLOUT,
        GateStatus.BLOCKED,
        reason,
        remedy="zktui does not force-delete pods. Inspect the pod: kubectl describe pod zk-2",
        closed_since=NOW - 15,
    )
    return make_member_down_run(PodStep.TERMINATING, gates=(closed_gate,))


def make_waiting_run() -> Run:
    settled = make_gate(
        GateName.SETTLED,
        GateStatus.WAITING,
        "zk-0 is in its stabilization period",
        progress=(4.2, 10.0),
        closed_since=NOW - 4.2,
    )
    return make_run_at_gate(settled)


def make_member_down_run(step: PodStep, **changes: object) -> Run:
    fields: dict[str, object] = {"evicted_at": NOW - 8.0}
    if step in (PodStep.DELETED, PodStep.SCHEDULED, PodStep.UNSCHEDULABLE):
        fields["deleted_at"] = NOW - 5.5
    if step is PodStep.SCHEDULED:
        fields |= {"successor": PodKey("default", "zk-2", "uid-new"), "successor_node": "node-4"}
    return make_run_at_node_3(
        NodeStep.DRAINED if step.is_deleted else NodeStep.DRAIN,
        (*make_drained_pods(), make_zk2_run(step, **(fields | changes))),
        degraded_since=NOW - 7.0,
        spare=0,
    )


def make_rejoined_pod() -> PodRun:
    successor = PodKey("default", "zk-2", "uid-new")
    times = {"evicted_at": NOW - 60.0, "deleted_at": NOW - 57.0, "rejoined_at": NOW - 45.0}
    return make_zk2_run(PodStep.REJOINED, successor=successor, successor_node="node-4", **times)


def make_hold_run(*, unschedulable: bool = False) -> Run:
    pod = (
        make_zk2_run(PodStep.UNSCHEDULABLE, evicted_at=NOW - 60.0, deleted_at=NOW - 57.0, note="Pending: no node fits")
        if unschedulable
        else make_rejoined_pod()
    )
    run = make_run_at_node_3(NodeStep.HOLD, (*make_drained_pods(), pod))
    note = "The cluster autoscaler may delete this node (--keep-node prevents that)"
    run = replace(run, note="swapping the disk, ann, back at 15:00")
    if unschedulable:
        run = replace(run, degraded_since=NOW - 59.0, spare=0)
    return replace(run, nodes=(run.nodes[0], replace(run.nodes[1], note=note), *run.nodes[2:]))


HEALTHY = EnsembleCondition("zk", "3/3 up, leader zk-1")


def add_outcome(run: Run, condition: EnsembleCondition = HEALTHY) -> Run:
    remaining = tuple(node.name for node in run.nodes if not node.step.is_finished)
    outcome = RunOutcome(
        run.message,
        finished=tuple(node.name for node in run.nodes if node.is_maintained),
        remaining=remaining,
        cordoned=run.cordoned,
        ensembles=(condition,),
        unplanned=run.unplanned,
        is_degraded=condition.is_degraded and run.status is RunStatus.DONE,
        is_resumable=bool(remaining),
        namespace="default",
        sessions=run.sessions,
    )
    return replace(run, outcome=outcome)


def make_ended_run(status: RunStatus) -> Run:
    return add_outcome(_make_last_state(status))


def make_degraded_run() -> Run:
    """Return a run that finished all nodes, but lost quorum on the way and ends with a member down."""
    unplanned = (
        UnplannedEvent(UnplannedKind.OUTAGE, "zk", count=1, seconds=50.0),
        UnplannedEvent(UnplannedKind.MEMBER_DOWN, names=("zk-0",)),
    )
    condition = EnsembleCondition("zk", "2/3 up, leader zk-1; not up: zk-0", is_degraded=True)
    return add_outcome(replace(_make_last_state(RunStatus.DONE), unplanned=unplanned), condition)


def _make_last_state(status: RunStatus) -> Run:
    if status is RunStatus.DONE:
        verified = NodeRun(
            "node-3",
            "uid-node-3",
            NodeStep.VERIFIED,
            (*make_drained_pods(), make_rejoined_pod()),
            False,
            NOW,
            DURATIONS,
        )
        pods = (
            PodRun(
                ZK_PODS[1],
                True,
                PodStep.REJOINED,
                ENSEMBLE_KEY,
                successor_node="node-1",
                evicted_at=NOW - 30,
                rejoined_at=NOW - 9,
            ),
        )
        last = NodeRun(
            "node-2", "uid-node-2", NodeStep.VERIFIED, pods, False, NOW, (*DURATIONS, (NodeStep.DRAIN, 31.0))
        )
        first = NodeRun("node-1", "uid-node-1", NodeStep.VERIFIED, (), False, NOW, DURATIONS)
        base = make_run_at_node_3(NodeStep.DRAIN)
        nodes = (NODE_4_DONE, verified, first, last)
        return replace(
            base,
            status=status,
            nodes=nodes,
            current=3,
            ended_at=NOW,
            message="Done: 4/4 nodes, all uncordoned.",
        )
    if status is RunStatus.ABORTED:
        return make_run_at_node_3(
            NodeStep.STOPPED,
            (*make_drained_pods(), make_rejoined_pod()),
            status=status,
            ended_at=NOW,
            message="Aborted. Still cordoned: node-3.",
            reason="Aborted",
        )
    pod = make_zk2_run(PodStep.SCHEDULED, evicted_at=NOW - 300, deleted_at=NOW - 290, note="looking for a leader")
    reason = "zk-2 did not rejoin within --timeout 5m"
    return make_run_at_node_3(
        NodeStep.STOPPED, (*make_drained_pods(), pod), status=status, ended_at=NOW, message=f"{reason}.", reason=reason
    )


STATES: dict[str, Callable[[], Run]] = {
    "acquire": lambda: make_run_at_node_3(NodeStep.ACQUIRE, cordoned=False),
    "cordon": lambda: make_run_at_node_3(NodeStep.CORDON, (), in_flight="PATCH node-3: unschedulable"),
    "gates": lambda: make_run_at_node_3(NodeStep.DRAIN),
    "waiting": make_waiting_run,
    "evict": lambda: make_run_at_node_3(
        NodeStep.DRAIN,
        (*make_drained_pods(), make_zk2_run(PodStep.EVICT, attempts=1)),
        in_flight="POST eviction of zk-2 (uid-zk-2)",
    ),
    "terminating": lambda: make_member_down_run(PodStep.TERMINATING),
    "stuck": make_stuck_run,
    "dead-node": make_dead_node_run,
    "deleted": lambda: make_member_down_run(PodStep.DELETED),
    "scheduled": lambda: make_member_down_run(PodStep.SCHEDULED, note="starting: no leader yet"),
    "drained": lambda: make_run_at_node_3(NodeStep.DRAINED, (*make_drained_pods(), make_rejoined_pod())),
    "hold": make_hold_run,
    "hold-unschedulable": lambda: make_hold_run(unschedulable=True),
    "uncordon": lambda: make_run_at_node_3(NodeStep.UNCORDON, (*make_drained_pods(), make_rejoined_pod())),
    "rejoin": lambda: make_run_at_node_3(
        NodeStep.REJOIN, make_member_down_run(PodStep.SCHEDULED).nodes[1].pods, cordoned=False
    ),
    **{f"blocked-{name.value}": (lambda name=name: make_blocked_run(name)) for name in GateName},
    "blocked-final": make_run_blocked_without_override,
    "blocked-ahead": make_run_blocked_by_own_cordon,
    "paused": lambda: replace(make_waiting_run(), status=RunStatus.PAUSED, message="Paused"),
    "hold-paused": lambda: replace(make_hold_run(), status=RunStatus.PAUSED, message="Paused"),
    "pausing": lambda: replace(STATES["evict"](), pausing=True),
    "aborting": lambda: replace(STATES["evict"](), aborting=True),
    "done": lambda: make_ended_run(RunStatus.DONE),
    "degraded": make_degraded_run,
    "aborted": lambda: make_ended_run(RunStatus.ABORTED),
    "failed": lambda: make_ended_run(RunStatus.FAILED),
}


def make_budget_timeline() -> tuple[BudgetSample, ...]:
    """Return PDB samples with one dip for the first member's move, and a second dip that is still in progress."""
    samples = ((0, 1, 3), (60, 0, 3), (62, 0, 2), (95, 1, 3), (184, 0, 2))
    return tuple(
        BudgetSample(STARTED_AT + offset, allowed, current, 2, 3, "default/zk-pdb")
        for offset, allowed, current in samples
    )


def make_engine(run: Run) -> FakeEngine:
    """Return an engine for the run, with a PDB history and a journal that includes untrusted text resembling markup."""
    engine = FakeEngine(run, make_budget_timeline())
    sessions = tuple(ProbeSession("default", pod.name, pod.name, 1920, 0, 0.1, 0, writes=640) for pod in ZK_PODS)
    engine.probe = ProbeSummary(5760, 0, 0.1, {pod.name: 0.1 for pod in ZK_PODS}, sessions)
    entries = (
        ("plan", "4 nodes: node-4, node-3, node-1, node-2"),
        ("cordon", "Cordoning node-3"),
        ("evict", "Evicting web-0"),
        ("gone", "Pod web-0 deleted"),
        (
            "reply",
            "Eviction of zk-2 rejected: it would violate the pod's disruption budget. [/needs] 2 healthy",
        ),
        ("budget", "PDB allows 0 disruptions (2 healthy, minimum 2)"),
    )
    for index, (kind, text) in enumerate(entries):
        engine.journal.append(JournalEvent(0, TIMESTAMP - 180 + 20 * index, kind, text))
    return engine


def make_unfinished_run(**changes: object) -> UnfinishedRun:
    """Return a run that was killed on this machine at its second node. It can be resumed without a confirmation."""
    run = make_member_down_run(PodStep.UNSCHEDULABLE)
    base = UnfinishedRun(
        run.id,
        "default",
        "ann@desk/4242",
        TIMESTAMP - 7200,
        TIMESTAMP - 620,
        RunStatus.RUNNING,
        "zk-2 is Pending until node-3 is uncordoned",
        run.nodes,
        ("node-3",),
        ("zk-2",),
        "swapping the disk, ann, back at 15:00",
        Options(),
        free=True,
        wait=0.0,
        confirmation="",
        next_step="Wait for zk-2 to rejoin, then continue the hold on node-3",
        manual_commands=(
            "kubectl uncordon node-3",
            "kubectl wait --for=condition=Ready pod/zk-2 -n default --timeout=10m",
        ),
    )
    return replace(base, **changes)  # pyright: ignore[reportArgumentType]  # fields by name


UNFINISHED: dict[str, Callable[[], UnfinishedRun]] = {
    "own": make_unfinished_run,
    "held": lambda: make_unfinished_run(
        holder="bob@bastion/77", renewed=TIMESTAMP - 6, free=False, wait=9.0, confirmation="w"
    ),
    "renewing": lambda: make_unfinished_run(renewed=TIMESTAMP - 3, free=False, wait=None, confirmation="w"),
    "expired": lambda: make_unfinished_run(holder="bob@bastion/77", confirmation="20260921-141008-k7"),
    "released": lambda: make_unfinished_run(
        holder="", status=RunStatus.FAILED, members_down=(), message="zk-2 did not rejoin", note=""
    ),
    "not-resumable": lambda: make_unfinished_run(
        blocking_reason="its record was written by a newer zktui", nodes=(), next_step=""
    ),
}
