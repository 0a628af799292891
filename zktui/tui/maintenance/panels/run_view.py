"""The one state from which every panel of the run screen is drawn. `build_run_view` is a pure function."""

from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.interfaces import ProbeSummary
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import EnsembleKey, Member
from zktui.maintenance.model.node_work import ExecOutput
from zktui.maintenance.model.run import BudgetSample, NodeStep, Run
from zktui.maintenance.state.node_annotations import may_have_run_cordon
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.maintenance.panels.ensemble_state import (
    EnsembleState,
    build_ensemble_state,
    discount_evicted_members,
    merge_member_reports,
)
from zktui.tui.maintenance.panels.move_state import Move, MoveStatus, list_moves
from zktui.tui.maintenance.panels.node_state import NodeState, build_node_states
from zktui.tui.maintenance.panels.offers import Offers, find_offers
from zktui.tui.maintenance.panels.safety import ClusterFacts, Headline, build_run_headline

NOTICE_SECONDS = 6.0
NO_OUTPUT = ExecOutput()


class Notice(Struct, frozen=True):
    """The answer to a key press. It is dropped after a few seconds, or as soon as the run leaves that step."""

    text: str
    at: float
    step: tuple[bool, int, NodeStep | None]


class RunInputs(Struct, frozen=True):
    """Everything that the run screen knows at the monotonic time `now`, which is `timestamp` since the epoch."""

    run: Run
    cluster: ClusterView
    now: float
    timestamp: float
    members: tuple[Member, ...] = ()
    """The members as the engine last read them."""
    timeline: tuple[BudgetSample, ...] = ()
    probe: ProbeSummary | None = None
    output: ExecOutput = NO_OUTPUT
    timeout_started: float | None = None
    """The result of `find_timeout_start` for the journal so far."""
    notice: Notice | None = None
    read_only: bool = False


class BudgetState(Struct, frozen=True):
    status: BudgetSample | None
    """The PDB's latest status, or None if there is no PDB or it is unknown."""
    samples: tuple[BudgetSample, ...] = ()
    is_known: bool = True


class RunView(Struct, frozen=True):
    """What the run screen shows. Panels take `run` for recorded facts, and the other fields for what is true now."""

    run: Run
    now: float
    timestamp: float
    headline: Headline
    ensembles: tuple[EnsembleState, ...]
    nodes: tuple[NodeState, ...]
    moves: tuple[Move, ...]
    cordoned: tuple[Node, ...]
    """The nodes that still have this run's cordon."""
    budget: BudgetState
    offers: Offers
    ensemble_key: EnsembleKey | None
    """The ensemble of the PDB pane and the logs: that of the current node's first member, or else the plan's first."""
    probe: ProbeSummary | None
    output: ExecOutput
    time_left: float | None
    """The seconds until --hold-timeout expires, or None if it is not counting down."""
    notice: str

    @property
    def current(self) -> NodeState | None:
        """The node that the run is working on, or at which it ended."""
        return self.nodes[min(self.run.current, len(self.nodes) - 1)] if self.nodes else None

    @property
    def followed_move(self) -> Move | None:
        """The member whose events and log are of interest."""
        if self.run.status.has_ended:
            return next((move for move in self.moves if move.is_missing), None)
        return next((move for move in self.moves if move.status is not MoveStatus.REJOINED), None)

    @property
    def shows_output(self) -> bool:
        """Whether the output of --exec is of more interest than any pod."""
        node = self.run.node
        if node is None or node.name != self.output.node:
            return False
        return self.run.status is not RunStatus.DONE and node.step is not NodeStep.REJOIN

    @property
    def progress(self) -> float:
        return sum(node.fraction for node in self.nodes) / len(self.nodes) if self.nodes else 0.0

    @property
    def start_timestamp(self) -> float:
        if self.run.started_at is None:
            return self.timestamp
        return self.timestamp - (self.now - self.run.started_at)

    @property
    def elapsed(self) -> float:
        if self.run.started_at is None:
            return 0.0
        end = self.now if self.run.ended_at is None else self.run.ended_at
        return end - self.run.started_at


def identify_step(run: Run) -> tuple[bool, int, NodeStep | None]:
    """Return a value that changes whenever the run moves to another step or node, or ends."""
    step = run.node.step if run.node is not None else None
    return run.status.has_ended, run.current, step


def find_timeout_start(events: Iterable[JournalEvent]) -> float | None:
    """Return the timestamp of the last event with which the engine restarts --hold-timeout, if there is one."""
    kinds = (JournalKind.HOLD, JournalKind.EXEC, JournalKind.RESUME, JournalKind.CHECK)
    starts = (event for event in events if event.seq == 1 or event.kind in kinds or "choice" in event.data)
    return max((event.timestamp for event in starts), default=None)


def build_run_view(inputs: RunInputs) -> RunView:
    run = inputs.run
    cluster = inputs.cluster
    now = inputs.now
    watched = {
        view.key: discount_evicted_members(merge_member_reports(view, inputs.members, now), run, now)
        for view in cluster.ensembles
        if view.key in run.plan.ensembles
    }
    moves = list_moves(run, {key: view.members for key, view in watched.items()}, now)
    ensembles = tuple(
        build_ensemble_state(key, watched.get(key), run=run, moves=moves, cluster=cluster, now=now)
        for key in run.plan.ensembles
    )

    cordoned = _list_cordoned(run, cluster)
    cordoned_names = tuple(node.name for node in cordoned)
    worst = min(ensembles, key=rank_ensemble, default=None)
    facts = ClusterFacts(
        moves=moves,
        cordoned=cordoned_names,
        quorum_advice=worst.advice if worst is not None else "",
        foreign_cordons=_list_foreign(run, cluster, cordoned_names),
    )

    leaders = {view.quorum.leader for view in watched.values()}
    key = _choose_ensemble(run)
    return RunView(
        run=run,
        now=now,
        timestamp=inputs.timestamp,
        headline=build_run_headline(run, worst.quorum if worst is not None else None, now, facts),
        ensembles=ensembles,
        nodes=build_node_states(run, moves, cordoned=cordoned_names, leaders=leaders, now=now),
        moves=moves,
        cordoned=cordoned,
        budget=_build_budget_state(watched.get(key) if key is not None else None, inputs),
        offers=find_offers(run, can_uncordon_leftovers=bool(cordoned) and not inputs.read_only),
        ensemble_key=key,
        probe=inputs.probe,
        output=inputs.output,
        time_left=_compute_time_left(inputs),
        notice=_get_current_notice(inputs),
    )


def _get_current_notice(inputs: RunInputs) -> str:
    notice = inputs.notice
    if notice is None or notice.step != identify_step(inputs.run):
        return ""
    return notice.text if inputs.now - notice.at < NOTICE_SECONDS else ""


def rank_ensemble(state: EnsembleState) -> tuple[int, int]:
    """Return a sort key that puts the least healthy ensemble first."""
    if state.quorum is None:
        return 3, 0
    order = (QuorumHealth.NO_QUORUM, QuorumHealth.UNKNOWN, QuorumHealth.QUORUM)
    return order.index(state.quorum.health), state.quorum.failure_tolerance


def _choose_ensemble(run: Run) -> EnsembleKey | None:
    pods = run.node.pods if run.node is not None else ()
    members = [pod for pod in pods if pod.member and pod.ensemble]
    if not members:
        return next(iter(run.plan.ensembles), None)

    # Of several members on one node, the one that is moving comes first, and then the next to move.
    members.sort(key=lambda pod: (not pod.step.is_possibly_down, not pod.gates))
    return members[0].ensemble


def _is_live(cluster: ClusterView, kind: SourceKind) -> bool:
    return kind in cluster.sources and cluster.sources[kind].state is SourceState.LIVE


def _list_cordoned(run: Run, cluster: ClusterView) -> tuple[Node, ...]:
    """Return the run's cordons. Once it has ended, its record is outdated, so the watched nodes decide if they can."""
    watched = {node.uid: node for node in cluster.nodes} if run.cordoned else {}
    nodes = [watched.get(node.uid) or Node(node.name, node.uid) for node in run.nodes if node.cordoned_by_us]
    if run.status.has_ended and _is_live(cluster, SourceKind.NODES):
        return tuple(node for node in nodes if may_have_run_cordon(node, run.id))
    return tuple(nodes)


def _list_foreign(run: Run, cluster: ClusterView, own: Collection[str]) -> tuple[str, ...]:
    """Return the nodes of an ended run that have a cordon which is not known to be its own."""
    if not run.status.has_ended:
        return ()
    if not _is_live(cluster, SourceKind.NODES):
        return tuple(node.name for node in run.plan.nodes if node.was_cordoned)

    uids = {node.uid for node in run.nodes}
    cordoned = [node.name for node in cluster.nodes if node.uid in uids and node.unschedulable]
    return tuple(name for name in cordoned if name not in own)


def _build_budget_state(view: EnsembleView | None, inputs: RunInputs) -> BudgetState:
    """Prefer the watched PDB. Without a working watch, use the run's last read."""
    timeline = inputs.timeline
    is_live = _is_live(inputs.cluster, SourceKind.BUDGETS)
    if view is None or not is_live:
        if not timeline:
            return BudgetState(status=None, is_known=not inputs.run.plan.ensembles)
        last = timeline[-1]
        return BudgetState(last, _select_samples(timeline, last.budget))

    budget = min(view.budgets, key=lambda budget: budget.disruptions_allowed, default=None)
    if budget is None:
        return BudgetState(status=None)

    status = BudgetSample(
        at=inputs.now,
        allowed=budget.disruptions_allowed,
        current=budget.current_healthy,
        desired=budget.desired_healthy,
        expected=budget.expected_pods,
        budget=f"{budget.namespace}/{budget.name}",
    )
    samples = _select_samples(timeline, status.budget)
    return BudgetState(status, samples if inputs.run.status.has_ended else (*samples, status))


def _select_samples(timeline: Sequence[BudgetSample], name: str) -> tuple[BudgetSample, ...]:
    return tuple(sample for sample in timeline if sample.budget == name)


def _compute_time_left(inputs: RunInputs) -> float | None:
    run = inputs.run
    limit = inputs.run.plan.options.hold_timeout
    work = run.node.active_work if run.node is not None else None
    if work is None or work.problem or not limit or run.status is not RunStatus.RUNNING:
        return None
    if inputs.timeout_started is None:
        return None
    elapsed = inputs.timestamp - inputs.timeout_started
    return max(0.0, limit - elapsed)
