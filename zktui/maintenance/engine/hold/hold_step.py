"""The HOLD step of a drained node: the work of --exec and --until, if there is any, and then the hold itself."""

from zktui.maintenance.engine.hold import node_work
from zktui.maintenance.engine.nodes import node_health
from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.options import NO_HOLD, HoldKind, Until
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.run_state import StepContext, describe_gone_node, is_node_gone
from zktui.safety.journal.event import JournalKind
from zktui.util.text import format_duration, summarize_names

REPEAT_GUARD = 5.0
"""Seconds after the user has released one node in which a release of the next is taken for a repeated key press."""
MIN_VISIBLE_HOLD = 2.0
"""Seconds for which each later hold lasts at least, because a press before that was meant for the previous node."""


def enter_hold(ctx: StepContext) -> None:
    """Begin to hold the drained node, unless it only has to stay cordoned."""
    name = ctx.node.name
    options = ctx.run.plan.options
    if _stays_cordoned(ctx) and not options.has_work:
        _leave_cordoned(ctx)
        return

    ctx.enter_node_step(NodeStep.HOLD, _describe_hold(ctx))
    node_work.begin_work(ctx)

    text = ctx.node.note if is_node_gone(ctx) else _join(f"{name} is ready for maintenance", ctx.node.note)
    awaits_person = options.exec is None and (options.hold != NO_HOLD or options.node_condition is not None)
    ctx.record(JournalKind.HOLD, text, routine=not awaits_person)


def advance_hold(ctx: StepContext, *, has_leases: bool) -> None:
    """Advance the work and then the hold. At its end, the node is either in UNCORDON or left cordoned."""
    if ctx.node.work is None:
        node_work.begin_work(ctx)  # a resume can add --exec or --until
    if ctx.node.active_work is not None:
        node_work.advance_work(ctx, has_leases=has_leases)
    if not ctx.node.is_held:
        return

    node = ctx.node
    hold = ctx.run.plan.options.hold
    elapsed = ctx.now - node.since if node.since is not None else 0.0
    is_work_given_up = node.work is not None and node.work.outcome is WorkOutcome.LEFT_CORDONED
    if _stays_cordoned(ctx) or is_work_given_up:
        node_health.record_health(ctx)
        _leave_cordoned(ctx)
    elif hold.kind is HoldKind.SECONDS and elapsed >= hold.seconds:
        ctx.enter_node_step(NodeStep.UNCORDON)
    else:
        is_timed = hold.kind is HoldKind.SECONDS
        remaining = f"for another {format_duration(round(hold.seconds - elapsed))}" if is_timed else "until released"
        ctx.set_message(_join(f"Holding {node.name} {remaining}", _describe_hold(ctx)))


def _stays_cordoned(ctx: StepContext) -> bool:
    return ctx.run.is_on_last_node and ctx.run.plan.options.hold.kind is HoldKind.LEAVE


def _leave_cordoned(ctx: StepContext) -> None:
    ctx.enter_node_step(NodeStep.LEFT_CORDONED)
    text = describe_gone_node(ctx) if is_node_gone(ctx) else f"{ctx.node.name} stays cordoned, as requested"
    ctx.record(JournalKind.NOTE if ctx.node.work is not None else JournalKind.DRAINED, text)
    ctx.move_to_next_node()


def get_release_delay(ctx: StepContext) -> float:
    """Return the seconds until the user can release the held node, or 0 if that is possible now."""
    node = ctx.run.node
    released_at = ctx.state.hold.released_at
    if node is None or not node.is_held or node.since is None or released_at is None:
        return 0.0
    return max(0.0, released_at + REPEAT_GUARD - ctx.now, node.since + MIN_VISIBLE_HOLD - ctx.now)


def _describe_hold(ctx: StepContext) -> str:
    """Describe the state of the held node, including members that wait for it."""
    waiting = [ctx.name_pod(pod.key) for pod in ctx.node.pods if pod.step is PodStep.UNSCHEDULABLE]
    verb = "is" if len(waiting) == 1 else "are"
    pending = f"{summarize_names(waiting)} {verb} Pending"

    options = ctx.run.plan.options
    if is_node_gone(ctx):
        gone = describe_gone_node(ctx)
        return f"{gone}. {pending} until a node has room" if waiting else gone
    if options.until is Until.REPLACED and not options.keep_node:
        return f"{pending} until a node has room" if waiting else "Its deletion is expected"

    return f"{pending} until the uncordon" if waiting else ""


def _join(*sentences: str | None) -> str:
    return ". ".join(filter(None, sentences))
