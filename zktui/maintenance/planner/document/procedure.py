"""Says in plain sentences what a run does with each node, and when it waits for the user."""

from collections.abc import Iterator

from zktui.maintenance.model.options import NO_HOLD, Hold, HoldKind, NodeCheck, Options, Until
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.planner.document.work import build_work_blocks
from zktui.util.document import Block, Paragraph, Section, Styled, TextStyle, build_section
from zktui.util.text import format_duration, join_names, summarize_names

MAX_COMMANDS = 4
_AWAITED = {
    NodeCheck.CONTROL_PLANE: "the other control-plane nodes",
    NodeCheck.VOLUMES: "volumes to detach",
    NodeCheck.AGENTS: "agents (DaemonSet pods) to be Ready",
    NodeCheck.CAPACITY: "new capacity",
    NodeCheck.WORKLOADS: "workloads to recover",
}
"""What each node check waits for, with the name that --no-wait-for accepts."""


def describe_procedure(plan: Plan, *, explain: bool) -> Iterator[Block]:
    options = plan.options
    if not plan.nodes:
        return

    yield Paragraph(_describe_drain(plan))
    if options.exec is not None:
        yield Paragraph("It then runs your command on this machine, and waits for you if that fails:")
    names = [node.name for node in plan.nodes]
    yield from build_work_blocks(options, names, limit=None if explain else MAX_COMMANDS)

    ending = _describe_hold(plan)
    if plan.node_checks:
        ending += f" It also waits for {join_names(_AWAITED[check] for check in plan.node_checks)}."
    yield Paragraph(ending)
    yield from _advise_on_node_checks(plan)


def build_brief_procedure(plan: Plan) -> Section:
    """Describe a run with --exec or --until in few lines, so that its printed plan fits a small terminal."""
    options = plan.options
    title = "After each drain"
    if options.exec is not None:
        title += " (the command runs on this machine)"

    work = build_work_blocks(options, [node.name for node in plan.nodes], limit=MAX_COMMANDS)
    hold = Paragraph(_describe_hold(plan)) if options.hold != NO_HOLD else None
    checks = Paragraph(f"It also waits for {join_names(plan.node_checks)}.") if plan.node_checks else None
    return build_section(title, work, hold, checks, _advise_on_node_checks(plan))


def format_hold(hold: Hold) -> str:
    """Return the hold as --hold accepts it."""
    if hold.kind is not HoldKind.SECONDS:
        return hold.kind.value
    return format_duration(hold.seconds).replace(" ", "") if hold.seconds else "0"


def _describe_drain(plan: Plan) -> str:
    if all(node.was_cordoned for node in plan.nodes):
        drain = "zktui evicts the node's pods." if len(plan.nodes) == 1 else "zktui drains one node at a time."
    elif len(plan.nodes) == 1:
        drain = "zktui cordons the node and evicts its pods."
    else:
        drain = "zktui cordons one node at a time and evicts its pods."

    if not any(node.members for node in plan.nodes):
        return drain
    if plan.options.accept_outage:
        return f"{drain} It evicts a member even if the ensemble cannot keep quorum without it."
    return f"{drain} It evicts a member only while the others keep quorum, and otherwise waits."


def _describe_hold(plan: Plan) -> str:
    cordoned = [node.name for node in plan.nodes if node.was_cordoned]
    if not cordoned or plan.options.until is Until.REPLACED or plan.options.hold.kind is HoldKind.LEAVE:
        return _describe_own_hold(plan.options, node_count=len(plan.nodes))
    if len(cordoned) < len(plan.nodes):
        own = _describe_own_hold(plan.options, node_count=len(plan.nodes))
        return f"{own} It does not uncordon {summarize_names(cordoned)}."

    hold = plan.options.hold
    flag = f"--hold={format_hold(hold)}"
    if hold == NO_HOLD:
        return f"It then goes on without asking ({flag}), and leaves the node cordoned."
    awaited = "you" if hold.kind is HoldKind.ASK else "a fixed time"
    return f"It then waits for {awaited} ({flag}), and leaves the node cordoned."


def _describe_own_hold(options: Options, *, node_count: int) -> str:
    hold = options.hold
    flag = f"--hold={format_hold(hold)}"
    if hold == NO_HOLD and options.until is Until.REPLACED:
        return f"It then goes on without asking ({flag})."
    if hold == NO_HOLD:
        return f"It then uncordons the node without asking ({flag})."
    if hold.kind is HoldKind.SECONDS:
        return f"It then keeps the node cordoned for a fixed time ({flag}), and uncordons it without asking."
    if hold.kind is HoldKind.ASK:
        return f"It then waits for you: the node stays cordoned until you release it ({flag})."
    if node_count == 1:
        return f"It then ends, and leaves the node cordoned ({flag})."
    return f"It waits for you to release each node but the last, which it leaves cordoned ({flag})."


def _advise_on_node_checks(plan: Plan) -> Iterator[Paragraph]:
    if off := [check for check in NodeCheck if check in plan.options.no_wait_for]:
        yield Paragraph(Styled(f"It does not wait for {join_names(off, conjunction='or')}.", TextStyle.WARNING))
    if any(node.needs_replacement for node in plan.nodes[:-1]):
        yield Paragraph("It waits for a new node after each deletion. If none will come, add --no-wait-for capacity.")
