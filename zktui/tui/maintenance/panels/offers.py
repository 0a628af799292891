"""The commands that the user can give to a run in its current state."""

from __future__ import annotations

from msgspec import Struct

from zktui.maintenance.model.node_work import WaitKind, WorkChoice
from zktui.maintenance.model.plan import Action, ActionKind, Gate, GateStatus
from zktui.maintenance.model.run import NodeStep, PodStep, Run, RunStatus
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


def find_offers(run: Run, *, can_uncordon_leftovers: bool) -> Offers:
    """Return the commands that the engine would accept now, or those for an ended run."""
    if run.status.has_ended:
        is_resumable = run.outcome is not None and run.outcome.is_resumable
        return Offers(
            frozenset(["close", "report"] + ["uncordon"] * can_uncordon_leftovers + ["reopen"] * is_resumable)
        )
    if run.aborting:
        return Offers(frozenset({"back", "note"}))
    node, is_paused = run.node, run.status is RunStatus.PAUSED
    is_halted, is_held = is_paused or run.pausing, node is not None and node.is_held
    offered = [gate.action for gate in run.blocked_gates if gate.action is not None]
    uncordon = next((action for action in offered if action.kind is ActionKind.UNCORDON), None)
    remediation = next((action for action in offered if action.kind not in ACTION_KEYS), None)
    gate, work = _find_overridable_gate(run), node.active_work if node is not None else None
    available = {
        "resume" if is_halted else "pause": True,
        "uncordon": (is_held or uncordon is not None) and not is_paused,
        "override": gate is not None or (bool(run.awaiting_node) and not is_paused),
        "remediate": remediation is not None,
        "skip": node is not None and node.step not in UNSKIPPABLE_STEPS and not is_held and not run.has_running_command,
    }
    actions = frozenset({"back", "note", "abort", *(name for name, is_available in available.items() if is_available)})
    choices = (WorkChoice.CONTINUE,) if run.check_wait is not None else work.choices if work is not None else ()
    return Offers(actions, gate, uncordon, remediation, () if is_halted else choices, _is_routine_wait(run))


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
    if pod is None or pod.step is not PodStep.GATE or not (pod.member or pod.unknown_server is not None):
        return None
    closed = [gate for gate in run.gates if not gate.is_open and not gate.final]
    offered = [gate for gate in closed if gate.action is not None and gate.action.kind is ActionKind.OVERRIDE]
    blocked = [gate for gate in closed if gate.status is GateStatus.BLOCKED]
    return next(iter((*offered, *blocked, *closed)), None)
