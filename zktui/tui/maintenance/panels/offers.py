"""The commands that the user can give to a run in its current state."""

from msgspec import Struct

from zktui.maintenance.model.node_work import WaitKind, WorkChoice
from zktui.maintenance.model.run import NodeStep, PodStep, Run
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.gate import Gate, GateStatus
from zktui.tui.maintenance.panels.safety import find_gated_pod

ACTION_KEYS = {ActionKind.UNCORDON: "u", ActionKind.OVERRIDE: "o", ActionKind.ABORT: "a"}
"""The actions that have a key of their own. All others use `REMEDIATE_KEY`."""
REMEDIATE_KEY = "f"
CHOICE_KEYS = {
    WorkChoice.RETRY: ("r", "retry"),
    WorkChoice.CONTINUE: ("c", "continue"),
    WorkChoice.LEAVE: ("L", "leave cordoned"),
}
"""The key and the label of each choice."""
UNSKIPPABLE_STEPS = (NodeStep.UNCORDON, NodeStep.REJOIN, NodeStep.VERIFIED, NodeStep.LEFT_CORDONED)
"""The steps from which the node is released anyway."""


class Offers(Struct, frozen=True):
    """What the keys do now. The key bar, the hints in the panes and the key handlers all use this."""

    actions: frozenset[str]
    """The names of the screen's actions that are available."""
    gate: Gate | None = None
    """The gate that an override would skip."""
    uncordon: Action | None = None
    """A blocked gate's offer to uncordon another node."""
    remediation: Action | None = None
    choices: tuple[WorkChoice, ...] = ()
    is_routine: bool = False
    """Whether the run is in a wait that usually ends within seconds. Its override then works, but is not shown."""
    keeps_cordon: bool = False
    """Whether the held node was cordoned before the run, and stays so when the hold ends."""


def find_offers(run: Run, *, can_uncordon_leftovers: bool) -> Offers:
    """Return the commands that the engine would accept now, or those for an ended run."""
    if run.status.has_ended:
        return _find_final_offers(run, can_uncordon_leftovers=can_uncordon_leftovers)
    if run.aborting:
        return Offers(frozenset({"back", "note"}))

    offered = [gate.action for gate in run.blocked_gates if gate.action is not None]
    uncordon = next((action for action in offered if action.kind is ActionKind.UNCORDON), None)
    remediation = next((action for action in offered if action.kind not in ACTION_KEYS), None)
    gate = _find_overridable_gate(run)

    is_paused = run.status is RunStatus.PAUSED
    is_halted = is_paused or run.pausing
    is_held = run.node is not None and run.node.is_held
    actions = {"back", "note", "abort"}
    actions.add("resume" if is_halted else "pause")
    if (is_held or uncordon is not None) and not is_paused:
        actions.add("uncordon")
    if gate is not None or (run.awaiting_node and not is_paused):
        actions.add("override")
    if remediation is not None:
        actions.add("remediate")
    if _can_skip_node(run):
        actions.add("skip")

    return Offers(
        actions=frozenset(actions),
        gate=gate,
        uncordon=uncordon,
        remediation=remediation,
        choices=() if is_halted else _list_choices(run),
        is_routine=_is_routine_wait(run),
        keeps_cordon=is_held and run.keeps_foreign_cordon,
    )


def _find_final_offers(run: Run, *, can_uncordon_leftovers: bool) -> Offers:
    actions = {"close", "report"}
    if can_uncordon_leftovers:
        actions.add("uncordon")
    if run.outcome is not None and run.outcome.is_resumable:
        actions.add("reopen")
    return Offers(frozenset(actions))


def _can_skip_node(run: Run) -> bool:
    node = run.node
    if node is None or node.is_held or run.has_running_command:
        return False
    return node.step not in UNSKIPPABLE_STEPS


def _list_choices(run: Run) -> tuple[WorkChoice, ...]:
    if run.check_wait is not None:
        return (WorkChoice.CONTINUE,)
    work = run.node.active_work if run.node is not None else None
    return work.choices if work is not None else ()


def _is_routine_wait(run: Run) -> bool:
    if run.check_wait is not None:
        return not run.check_wait.is_overdue
    if run.awaiting_node:
        return run.is_wait_routine
    work = run.node.active_work if run.node is not None else None
    return work is not None and work.wait_kind is WaitKind.HEARTBEAT


def _find_overridable_gate(run: Run) -> Gate | None:
    """Prefer a gate that offers an override, then a blocked gate, then a waiting one. A final gate never qualifies."""
    pod = find_gated_pod(run)
    if pod is None or pod.step is not PodStep.GATE:
        return None
    if not pod.member and pod.unknown_server is None:
        return None

    closed = [gate for gate in run.gates if not gate.is_open and not gate.final]
    offered = [gate for gate in closed if gate.action is not None and gate.action.kind is ActionKind.OVERRIDE]
    blocked = [gate for gate in closed if gate.status is GateStatus.BLOCKED]
    candidates = offered or blocked or closed
    return candidates[0] if candidates else None
