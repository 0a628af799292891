"""The state of each node of a run: its phase, its members, its elapsed time, and the steps that apply to it."""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec import Struct

from zktui.maintenance.model.node_checks import CheckStatus, CheckWait
from zktui.maintenance.model.node_work import WaitKind, WorkOutcome
from zktui.maintenance.model.options import CheckPhase, HoldKind, NodeCheck, Options, Until
from zktui.maintenance.model.plan import DrainAction, NodePlan
from zktui.maintenance.model.run import NodeRun, NodeStep, PodStep, Run, RunStatus
from zktui.tui.maintenance.panels.move_state import Move, MoveStatus
from zktui.tui.maintenance.panels.safety import is_unverified


class Status(enum.Enum):
    """The status of a node or of one of its steps."""

    PENDING = enum.auto()
    ACTIVE = enum.auto()
    DONE = enum.auto()
    SKIPPED = enum.auto()
    WARNING = enum.auto()
    """Over, but not verified, or with something left for the user to do."""
    STOPPED = enum.auto()


class StepKind(enum.Enum):
    CHECKS = enum.auto()
    CORDON = enum.auto()
    DRAIN = enum.auto()
    SYNC = enum.auto()
    WORK = enum.auto()
    HOLD = enum.auto()
    UNCORDON = enum.auto()


class Step(Struct, frozen=True):
    kind: StepKind | NodeCheck
    label: str
    status: Status
    seconds: float | None


class NodeState(Struct, frozen=True):
    node: NodeRun
    status: Status
    phase: str
    members: tuple[str, ...]
    moves: tuple[Move, ...]
    elapsed: float | None
    steps: tuple[Step, ...]
    has_leader: bool = False
    """Whether one of the members that have yet to be evicted is the leader."""

    @property
    def name(self) -> str:
        return self.node.name

    @property
    def fraction(self) -> float:
        """How much of the node's maintenance is over, from 0 to 1."""
        if self.node.step.is_finished:
            return 1.0
        return sum(step.status is Status.DONE for step in self.steps) / (len(self.steps) + 1)


STEP_ORDER = (
    NodeStep.PENDING,
    NodeStep.ACQUIRE,
    NodeStep.CORDON,
    NodeStep.DRAIN,
    NodeStep.DRAINED,
    NodeStep.HOLD,
    NodeStep.UNCORDON,
    NodeStep.REJOIN,
    NodeStep.VERIFIED,
)
PHASES = {
    NodeStep.PENDING: "queued",
    NodeStep.ACQUIRE: "checking",
    NodeStep.CORDON: "cordoning",
    NodeStep.DRAIN: "draining",
    NodeStep.DRAINED: "rejoining",
    NodeStep.HOLD: "drained",
    NodeStep.UNCORDON: "uncordoning",
    NodeStep.REJOIN: "rejoining",
}
WORK_LABELS = {None: "Command", Until.REBOOTED: "Reboot", Until.REPLACED: "Replace node"}


def build_node_states(
    run: Run, moves: Sequence[Move], cordoned: Collection[str], leaders: Collection[str], now: float
) -> tuple[NodeState, ...]:
    """Describe the nodes in the run's order. `cordoned` and `leaders` hold the names that apply now."""
    plans = {plan.name: plan for plan in run.plan.nodes}
    nodes = run.nodes or tuple(NodeRun(plan.name, plan.uid) for plan in run.plan.nodes)
    end = run.ended_at if run.ended_at is not None else now
    states: list[NodeState] = []
    for index, node in enumerate(nodes):
        plan = plans.get(node.name) or NodePlan(node.name, node.uid, False, (), ())
        own_moves = tuple(move for move in moves if move.node == node.name)
        members = [pod.pod.name for pod in node.pods if pod.member]
        if not node.pods and not node.step.is_finished:
            members = [member.pod.name for member in plan.members]
        is_current = index == run.current and not run.status.has_ended and node.step in PHASES
        is_cordoned = node.name in cordoned
        running = end - node.since if node.since is not None and node.step in STEP_ORDER[1:-1] else 0.0
        total = sum(seconds for _, seconds in node.durations) + running
        stays_cordoned = index == len(nodes) - 1 and run.plan.options.hold.kind is HoldKind.LEAVE
        builder = _StepBuilder(
            node, plan, run.plan.options, own_moves, running, is_current=is_current, is_cordoned=is_cordoned
        )
        steps = list(builder.iter_steps(has_members=bool(members), stays_cordoned=stays_cordoned))
        moved = {move.name for move in own_moves}
        phase = _describe_current(run, node) if is_current else _describe_other(run, node, is_cordoned=is_cordoned)
        state = NodeState(
            node,
            *phase,
            members=tuple(members),
            moves=own_moves,
            elapsed=total if node.step is not NodeStep.PENDING and (total or is_current) else None,
            steps=_add_node_checks(steps, run, node),
            has_leader=not node.step.is_finished and any(name in leaders and name not in moved for name in members),
        )
        states.append(state)
    return tuple(states)


def _add_node_checks(steps: list[Step], run: Run, node: NodeRun) -> tuple[Step, ...]:
    """Put the node checks between the steps. While the run waits for one, the step that it holds up has yet to come."""
    wait, positions = run.check_wait, {step.kind: index for index, step in enumerate(steps)}
    is_waiting = wait is not None and node is run.node
    uncordon, end = positions.get(StepKind.UNCORDON), len(steps)
    places = {check: _place_check(check, node, positions, wait if is_waiting else None) for check in NodeCheck}
    returns_to_service = uncordon is not None and run.plan.options.until is not Until.REPLACED
    merged: list[Step] = []
    if is_waiting and wait is not None and wait.node != node.name:  # the previous node's check holds this one up
        merged.append(_build_check_step(wait.check, _get_wait_status(run)))
    for index in range(end + 1):
        for check in (check for check, place in places.items() if place == index):
            is_ahead = all(step.status is not Status.DONE for step in steps[index:])
            # A plan does not say which nodes belong to the control plane, or will still have agents.
            is_moot = check.spec.phase is CheckPhase.BEFORE_UNCORDON and not returns_to_service
            may_skip = check is NodeCheck.CONTROL_PLANE or is_moot
            if (status := _get_check_status(check, run, node, is_expected=is_ahead and not may_skip)) is not None:
                merged.append(_build_check_step(check, status))
        merged += [
            Step(step.kind, step.label, Status.PENDING, None) if is_waiting and step.status is Status.ACTIVE else step
            for step in steps[index : index + 1]
        ]
    return tuple(merged)


def _place_check(
    check: NodeCheck, node: NodeRun, positions: Mapping[StepKind | NodeCheck, int], wait: CheckWait | None
) -> int:
    """Return the position of the step that the check comes before. `wait` is set while it holds up this node."""
    work, end = positions.get(StepKind.WORK, 0), len(positions)
    match check.spec.phase:
        case CheckPhase.BEFORE_CORDON:
            return work if wait is not None and node.step is NodeStep.HOLD else 0
        case CheckPhase.BEFORE_COMMAND:
            return work
        case CheckPhase.BEFORE_UNCORDON:
            is_deferred = node.baseline is not None and node.baseline.agents_deferred
            return end if is_deferred else positions.get(StepKind.UNCORDON, end)
        case CheckPhase.BEFORE_NEXT_NODE:  # what it compares with is read before the drain
            is_counting = wait is not None and wait.check is check and node.step is NodeStep.DRAIN
            return positions.get(StepKind.DRAIN, 0) if is_counting else end


def _build_check_step(check: NodeCheck, status: Status) -> Step:
    return Step(check, check.replace("-", " ").capitalize(), status, None)


def _get_wait_status(run: Run) -> Status:
    return Status.STOPPED if run.status.has_ended else Status.ACTIVE


def _get_check_status(check: NodeCheck, run: Run, node: NodeRun, *, is_expected: bool) -> Status | None:
    """Return None for a check that does not apply, or whose result is unknown because the run was resumed."""
    result, wait = node.get_check(check), run.check_wait
    if wait is not None and (wait.node, wait.check) == (node.name, check):
        return _get_wait_status(run)
    if result is not None:
        statuses = {CheckStatus.PASSED: Status.DONE, CheckStatus.DEFERRED: Status.PENDING}
        return None if result.is_moot else statuses.get(result.status, Status.WARNING)
    is_open = not node.step.is_finished or node.baseline is not None
    return Status.PENDING if check in run.plan.node_checks and is_expected and is_open else None


def _is_held_by_checks(node: NodeRun) -> bool:
    """Return whether a member's checks are failing. They run before the cordon, and again before each eviction."""
    gated = (pod for pod in node.pods if pod.member and pod.step is PodStep.GATE)
    return any(not gate.is_open for pod in gated for gate in pod.gates)


def _describe_current(run: Run, node: NodeRun) -> tuple[Status, str]:
    work = node.active_work
    if run.aborting or run.status is RunStatus.PAUSED:
        return Status.WARNING, "aborting" if run.aborting else "paused"
    if run.check_wait is not None:
        return Status.ACTIVE, "waiting"
    if run.blocked_gates:
        return Status.STOPPED, "blocked"
    if work is not None and work.problem:
        return Status.STOPPED, "needs input"
    if work is not None and work.wait_kind is WaitKind.NOT_REBOOTING:
        return Status.WARNING, "still up"
    if work is not None:
        waits = {None: "--exec", Until.REBOOTED: "rebooting", Until.REPLACED: "replacing"}
        return Status.ACTIVE, "--exec" if work.is_running else waits[run.plan.options.until]
    if run.awaiting_node:
        return Status.ACTIVE, "waiting"
    if _is_held_by_checks(node):
        return Status.ACTIVE, PHASES[NodeStep.ACQUIRE]
    return Status.ACTIVE, PHASES[node.step]


def _describe_other(run: Run, node: NodeRun, *, is_cordoned: bool) -> tuple[Status, str]:
    if is_cordoned:
        is_queued = node.step is NodeStep.PENDING and not run.status.has_ended
        return Status.PENDING if is_queued else Status.WARNING, "cordoned"
    if is_unverified(node) and node.step.is_finished:
        return Status.WARNING, "unverified"
    match node.step:
        case NodeStep.VERIFIED | NodeStep.LEFT_CORDONED:
            return Status.DONE, "done"
        case NodeStep.SKIPPED:
            return Status.SKIPPED, "skipped"
        case NodeStep.PENDING:
            return Status.PENDING, "not started" if run.status.has_ended else "queued"
        case _:
            return Status.STOPPED, "stopped"


class _StepBuilder(Struct, frozen=True):
    """Derives a node's steps from their results. That the run has left a step does not mean that it succeeded."""

    node: NodeRun
    plan: NodePlan
    options: Options
    moves: tuple[Move, ...]
    running: float
    """The seconds spent in the node's current step so far."""
    is_current: bool
    is_cordoned: bool

    def iter_steps(self, *, has_members: bool, stays_cordoned: bool) -> Iterator[Step]:
        node, hold = self.node, self.options.hold
        has_own_cordon = not self.plan.was_cordoned or node.cordoned_by_us
        is_late = self._is_sync_after_uncordon()
        is_checking = _is_held_by_checks(node) and self._position is NodeStep.DRAIN
        if has_members:
            yield self._build_step(StepKind.CHECKS, "Checks", NodeStep.DRAIN if is_checking else NodeStep.ACQUIRE)
        if has_own_cordon:
            yield self._build_step(StepKind.CORDON, "Cordon", NodeStep.CORDON)
        others = [pod.step is not PodStep.IGNORED for pod in node.pods]
        if has_members or any(others or [other.action is not DrainAction.SKIP for other in self.plan.others]):
            is_over = self._get_status(NodeStep.DRAIN) is Status.DONE
            is_skipped = any(p.step is PodStep.SKIPPED or (is_over and not p.step.is_finished) for p in node.pods)
            drain = self._build_step(StepKind.DRAIN, "Drain", NodeStep.DRAIN, is_skipped=is_skipped)
            yield Step(drain.kind, drain.label, Status.PENDING, None) if is_checking else drain
        if has_members and not is_late:
            yield self._build_sync_step(NodeStep.DRAINED)
        if self.options.has_work:
            yield self._build_work_step()
        if not stays_cordoned and (hold.kind is not HoldKind.SECONDS or hold.seconds):
            yield self._build_hold_step()
        if has_own_cordon and not stays_cordoned:
            yield self._build_uncordon_step()
        if has_members and is_late:
            yield self._build_sync_step(NodeStep.REJOIN)

    @property
    def _visited(self) -> list[NodeStep]:
        return [step for step, _ in self.node.durations if step in STEP_ORDER]

    @property
    def _position(self) -> NodeStep:
        """The step that the node is in, or in which the run left it."""
        match self.node.step:
            case NodeStep.LEFT_CORDONED:
                return NodeStep.UNCORDON
            case NodeStep.STOPPED | NodeStep.SKIPPED:
                return self._visited[-1] if self._visited else NodeStep.PENDING
            case step:
                return step

    def _get_status(self, step: NodeStep) -> Status:
        offset = STEP_ORDER.index(self._position) - STEP_ORDER.index(step)
        if offset > 0:
            return Status.DONE
        if self.node.step is NodeStep.SKIPPED:
            return Status.SKIPPED
        if offset < 0:
            return Status.PENDING
        return Status.ACTIVE if self.is_current else Status.STOPPED

    def _sum_seconds(self, *steps: NodeStep) -> float | None:
        parts = [seconds for step, seconds in self.node.durations if step in steps]
        parts += [self.running] if self.node.step in steps else []
        return sum(parts) if parts else None

    def _build_step(self, kind: StepKind, label: str, step: NodeStep, *, is_skipped: bool = False) -> Step:
        return Step(kind, label, Status.SKIPPED if is_skipped else self._get_status(step), self._sum_seconds(step))

    def _is_sync_after_uncordon(self) -> bool:
        if any(move.pod.step is PodStep.UNSCHEDULABLE for move in self.moves):
            return True
        if STEP_ORDER.index(self._position) <= STEP_ORDER.index(NodeStep.DRAINED):
            return not self.moves and any(member.placement.needs_uncordon for member in self.plan.members)
        is_waiting = any(move.status is not MoveStatus.REJOINED for move in self.moves)
        return is_waiting or any(step is NodeStep.REJOIN and seconds > 0 for step, seconds in self.node.durations)

    def _build_sync_step(self, step: NodeStep) -> Step:
        status, statuses = self._get_status(step), {move.status for move in self.moves}
        members = [pod for pod in self.node.pods if pod.member and pod.step is not PodStep.SKIPPED]
        if statuses == {MoveStatus.REJOINED} and len(members) == len(self.moves):
            status = Status.DONE
        elif self.moves and not self.is_current:
            status = Status.STOPPED if any(move.is_missing for move in self.moves) else Status.WARNING
        elif status is Status.DONE:
            status = Status.PENDING if self.moves else Status.SKIPPED
        return Step(StepKind.SYNC, "Member in sync", status, self._sum_seconds(step))

    def _split_hold_seconds(self) -> tuple[float | None, float | None]:
        """Return the seconds of the work and of the hold. Both are recorded as HOLD, and the hold comes last."""
        node = self.node
        parts = [seconds for step, seconds in node.durations if step is NodeStep.HOLD]
        parts += [self.running] if node.step is NodeStep.HOLD else []
        if node.work is None:
            return None, sum(parts) if parts else None
        if node.work.outcome is None:
            return sum(parts) if parts else None, None
        return sum(parts[:-1]) if parts[1:] else None, parts[-1] if parts else None

    def _build_work_step(self) -> Step:
        work, status = self.node.work, self._get_status(NodeStep.HOLD)
        if work is not None and work.outcome is not None:
            status = Status.DONE if work.outcome is WorkOutcome.COMPLETED else Status.WARNING
        elif status is Status.DONE:
            status = Status.SKIPPED
        return Step(StepKind.WORK, WORK_LABELS[self.options.until], status, self._split_hold_seconds()[0])

    def _build_hold_step(self) -> Step:
        status, visited = self._get_status(NodeStep.HOLD), self._visited
        if self.node.work is not None and self.node.work.outcome is None:
            status = Status.PENDING
        elif status is Status.DONE and NodeStep.HOLD not in visited and NodeStep.DRAIN in visited:
            status = Status.SKIPPED
        return Step(StepKind.HOLD, "Hold", status, self._split_hold_seconds()[1])

    def _build_uncordon_step(self) -> Step:
        status = self._get_status(NodeStep.UNCORDON)
        if self.node.cordoned_by_us and not self.is_cordoned:  # uncordoned after the run
            status = Status.DONE
        elif self.node.step is NodeStep.LEFT_CORDONED or (self.is_cordoned and status is Status.DONE):
            status = Status.SKIPPED
        return Step(StepKind.UNCORDON, "Uncordon", status, self._sum_seconds(NodeStep.UNCORDON))
