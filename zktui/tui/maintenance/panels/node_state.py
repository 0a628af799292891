"""The state of each node of a run: its phase, its members, its elapsed time, and the steps that apply to it."""

import enum
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec import Struct

from zktui.maintenance.model.node_checks import CheckStatus, CheckWait
from zktui.maintenance.model.node_work import WaitKind, WorkOutcome
from zktui.maintenance.model.options import CheckPhase, HoldKind, NodeCheck, Options, Until
from zktui.maintenance.model.plan import DrainAction, NodePlan
from zktui.maintenance.model.run import NodeRun, NodeStep, PodStep, Run
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.placement import PendingUntil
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
    leaves_last_node = run.plan.options.hold.kind is HoldKind.LEAVE

    states: list[NodeState] = []
    for index, node in enumerate(nodes):
        is_in_progress = node.step in STEP_ORDER[1:-1]
        builder = _StepBuilder(
            node=node,
            plan=plans.get(node.name) or NodePlan(node.name, node.uid, was_cordoned=False, members=(), others=()),
            options=run.plan.options,
            moves=tuple(move for move in moves if move.node == node.name),
            running=end - node.since if is_in_progress and node.since is not None else 0.0,
            is_current=index == run.current and not run.status.has_ended and node.step in PHASES,
            is_cordoned=node.name in cordoned,
        )
        stays_cordoned = leaves_last_node and index == len(nodes) - 1
        states.append(_build_node_state(run, builder, leaders, stays_cordoned=stays_cordoned))
    return tuple(states)


def _build_node_state(run: Run, builder: _StepBuilder, leaders: Collection[str], *, stays_cordoned: bool) -> NodeState:
    node = builder.node
    if builder.is_current:
        status, phase = _describe_current(run, node)
    else:
        status, phase = _describe_other(run, node, is_cordoned=builder.is_cordoned)

    members = _list_member_names(node, builder.plan)
    unmoved = set(members) - {move.name for move in builder.moves}
    steps = list(builder.iter_steps(has_members=bool(members), stays_cordoned=stays_cordoned))

    elapsed = sum(seconds for _, seconds in node.durations) + builder.running
    has_started = node.step is not NodeStep.PENDING and (elapsed or builder.is_current)
    return NodeState(
        node=node,
        status=status,
        phase=phase,
        members=members,
        moves=builder.moves,
        elapsed=elapsed if has_started else None,
        steps=_add_node_checks(steps, run, node),
        has_leader=not node.step.is_finished and any(name in leaders for name in unmoved),
    )


def _list_member_names(node: NodeRun, plan: NodePlan) -> tuple[str, ...]:
    """Return the members that the run has found on the node, or the planned ones until it has listed the pods."""
    if not node.pods and not node.step.is_finished:
        return tuple(member.pod.name for member in plan.members)
    return tuple(pod.key.name for pod in node.pods if pod.member)


def _add_node_checks(steps: list[Step], run: Run, node: NodeRun) -> tuple[Step, ...]:
    """Put the node checks between the steps. While the run waits for one, the step that it holds up has yet to come."""
    wait = run.check_wait if node is run.node else None
    positions = {step.kind: index for index, step in enumerate(steps)}
    returns_to_service = StepKind.UNCORDON in positions and run.plan.options.until is not Until.REPLACED

    checks_before: dict[int, list[Step]] = {}
    if wait is not None and wait.node != node.name:  # the previous node's check holds this one up
        checks_before[0] = [_build_check_step(wait.check, _get_wait_status(run))]
    for check in NodeCheck:
        position = _place_check(check, node, positions, wait)
        is_expected = _is_check_expected(check, steps[position:], returns_to_service=returns_to_service)
        status = _get_check_status(check, run, node, is_expected=is_expected)
        if status is not None:
            checks_before.setdefault(position, []).append(_build_check_step(check, status))

    merged: list[Step] = []
    for position, step in enumerate(steps):
        merged += checks_before.get(position, ())
        is_held_up = wait is not None and step.status is Status.ACTIVE
        merged.append(_to_pending(step) if is_held_up else step)
    merged += checks_before.get(len(steps), ())
    return tuple(merged)


def _is_check_expected(check: NodeCheck, later_steps: Sequence[Step], *, returns_to_service: bool) -> bool:
    # A plan does not say which nodes belong to the control plane, or will still have agents.
    if check is NodeCheck.CONTROL_PLANE:
        return False
    if check.spec.phase is CheckPhase.BEFORE_UNCORDON and not returns_to_service:
        return False
    return all(step.status is not Status.DONE for step in later_steps)


def _to_pending(step: Step) -> Step:
    return Step(step.kind, step.label, Status.PENDING, seconds=None)


def _place_check(
    check: NodeCheck, node: NodeRun, positions: Mapping[StepKind | NodeCheck, int], wait: CheckWait | None
) -> int:
    """Return the position of the step that the check comes before. `wait` is set while it holds up this node."""
    work = positions.get(StepKind.WORK, 0)
    end = len(positions)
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
    return Step(check, check.replace("-", " ").capitalize(), status, seconds=None)


def _get_wait_status(run: Run) -> Status:
    return Status.STOPPED if run.status.has_ended else Status.ACTIVE


def _get_check_status(check: NodeCheck, run: Run, node: NodeRun, *, is_expected: bool) -> Status | None:
    """Return None for a check that does not apply, or whose result is unknown because the run was resumed."""
    result = node.get_check(check)
    wait = run.check_wait
    if wait is not None and (wait.node, wait.check) == (node.name, check):
        return _get_wait_status(run)

    if result is not None:
        statuses = {CheckStatus.PASSED: Status.DONE, CheckStatus.DEFERRED: Status.PENDING}
        return None if result.is_moot else statuses.get(result.status, Status.WARNING)

    is_open = not node.step.is_finished or node.baseline is not None
    return Status.PENDING if check in run.plan.node_checks and is_expected and is_open else None


def _is_held_by_checks(node: NodeRun) -> bool:
    """Return whether a member's checks are failing. They run before the cordon, and again before each eviction."""
    for pod in node.pods:
        if pod.member and pod.step is PodStep.GATE and any(not gate.is_open for gate in pod.gates):
            return True
    return False


def _describe_current(run: Run, node: NodeRun) -> tuple[Status, str]:
    if run.aborting:
        return Status.WARNING, "aborting"
    if run.status is RunStatus.PAUSED:
        return Status.WARNING, "paused"
    if run.check_wait is not None:
        return Status.ACTIVE, "waiting"
    if run.blocked_gates:
        return Status.STOPPED, "blocked"

    if (work := node.active_work) is not None:
        if work.problem:
            return Status.STOPPED, "needs input"
        if work.wait_kind is WaitKind.NOT_REBOOTING:
            return Status.WARNING, "still up"
        if work.is_running:
            return Status.ACTIVE, "--exec"
        waits = {None: "--exec", Until.REBOOTED: "rebooting", Until.REPLACED: "replacing"}
        return Status.ACTIVE, waits[run.plan.options.node_condition]

    if run.awaiting_node:
        return Status.ACTIVE, "waiting"
    if _is_held_by_checks(node):
        return Status.ACTIVE, PHASES[NodeStep.ACQUIRE]
    return Status.ACTIVE, PHASES[node.step]


def _describe_other(run: Run, node: NodeRun, *, is_cordoned: bool) -> tuple[Status, str]:
    if is_cordoned:
        is_queued = node.step is NodeStep.PENDING and not run.status.has_ended
        status = Status.PENDING if is_queued else Status.WARNING
        return status, "cordoned"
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
        node = self.node
        hold = self.options.hold
        has_own_cordon = not self.plan.was_cordoned or node.cordoned_by_us
        has_hold = hold.kind is not HoldKind.SECONDS or bool(hold.seconds)
        syncs_after_uncordon = self._is_sync_after_uncordon()
        is_checking = _is_held_by_checks(node) and self._position is NodeStep.DRAIN

        if has_members:
            yield self._build_step(StepKind.CHECKS, "Checks", NodeStep.DRAIN if is_checking else NodeStep.ACQUIRE)
        if has_own_cordon:
            yield self._build_step(StepKind.CORDON, "Cordon", NodeStep.CORDON)
        if has_members or self._has_pods_to_drain():
            drain = self._build_drain_step()
            yield _to_pending(drain) if is_checking else drain
        if has_members and not syncs_after_uncordon:
            yield self._build_sync_step(NodeStep.DRAINED)

        if self.options.has_work:
            yield self._build_work_step()
        if has_hold and not stays_cordoned:
            yield self._build_hold_step()

        if has_own_cordon and not stays_cordoned:
            yield self._build_uncordon_step()
        if has_members and syncs_after_uncordon:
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

    def _list_seconds(self, step: NodeStep) -> list[float]:
        """Return the duration of each of the node's stays in this step, including the current one."""
        parts = [seconds for visited, seconds in self.node.durations if visited is step]
        if self.node.step is step:
            parts.append(self.running)
        return parts

    def _sum_seconds(self, step: NodeStep) -> float | None:
        parts = self._list_seconds(step)
        return sum(parts) if parts else None

    def _build_step(self, kind: StepKind, label: str, step: NodeStep, *, is_skipped: bool = False) -> Step:
        return Step(kind, label, Status.SKIPPED if is_skipped else self._get_status(step), self._sum_seconds(step))

    def _has_pods_to_drain(self) -> bool:
        if self.node.pods:
            return any(pod.step is not PodStep.IGNORED for pod in self.node.pods)
        return any(other.action is not DrainAction.SKIP for other in self.plan.others)

    def _build_drain_step(self) -> Step:
        pods = self.node.pods
        is_over = self._get_status(NodeStep.DRAIN) is Status.DONE
        has_left_pods = is_over and any(not pod.step.is_finished for pod in pods)
        is_skipped = has_left_pods or any(pod.step is PodStep.SKIPPED for pod in pods)
        return self._build_step(StepKind.DRAIN, "Drain", NodeStep.DRAIN, is_skipped=is_skipped)

    def _is_sync_after_uncordon(self) -> bool:
        if any(move.pod.step is PodStep.UNSCHEDULABLE and not move.pod.awaits_new_node for move in self.moves):
            return True
        if STEP_ORDER.index(self._position) <= STEP_ORDER.index(NodeStep.DRAINED):
            waiting = (member for member in self.plan.members if member.placement.needs_uncordon)
            return not self.moves and any(member.pending_until is not PendingUntil.NEW_NODE for member in waiting)

        is_waiting = any(move.status is not MoveStatus.REJOINED for move in self.moves)
        return is_waiting or any(step is NodeStep.REJOIN and seconds > 0 for step, seconds in self.node.durations)

    def _build_sync_step(self, step: NodeStep) -> Step:
        status = self._get_status(step)
        statuses = {move.status for move in self.moves}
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
        work = self.node.work
        parts = self._list_seconds(NodeStep.HOLD)
        if not parts:
            return None, None
        if work is None:
            return None, sum(parts)
        if work.outcome is None:
            return sum(parts), None

        *work_parts, hold_seconds = parts
        work_seconds = sum(work_parts) if work_parts else None
        return work_seconds, hold_seconds

    def _build_work_step(self) -> Step:
        work = self.node.work
        status = self._get_status(NodeStep.HOLD)
        if work is not None and work.outcome is not None:
            status = Status.DONE if work.outcome is WorkOutcome.COMPLETED else Status.WARNING
        elif status is Status.DONE:
            status = Status.SKIPPED
        work_seconds, _ = self._split_hold_seconds()
        return Step(StepKind.WORK, WORK_LABELS[self.options.node_condition], status, work_seconds)

    def _build_hold_step(self) -> Step:
        status = self._get_status(NodeStep.HOLD)
        visited = self._visited
        if self.node.work is not None and self.node.work.outcome is None:
            status = Status.PENDING
        elif status is Status.DONE and NodeStep.HOLD not in visited and NodeStep.DRAIN in visited:
            status = Status.SKIPPED
        _, hold_seconds = self._split_hold_seconds()
        return Step(StepKind.HOLD, "Hold", status, hold_seconds)

    def _build_uncordon_step(self) -> Step:
        status = self._get_status(NodeStep.UNCORDON)
        if self.node.cordoned_by_us and not self.is_cordoned:  # uncordoned after the run
            status = Status.DONE
        elif self.node.step is NodeStep.LEFT_CORDONED or (self.is_cordoned and status is Status.DONE):
            status = Status.SKIPPED
        return Step(StepKind.UNCORDON, "Uncordon", status, self._sum_seconds(NodeStep.UNCORDON))
