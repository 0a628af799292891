"""The summary of an ended run: what is left to do, and what became of each member and node."""

from collections.abc import Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.model.run import NodeStep, PodRun, Run
from zktui.maintenance.state.next_steps import list_next_steps
from zktui.safety.gates.phrases import describe_sync_state
from zktui.safety.model.client_sessions import SessionCount
from zktui.tui.maintenance.panels.gates import build_key_row
from zktui.tui.maintenance.panels.move_state import Move, MoveStatus
from zktui.tui.maintenance.panels.node_health import SEPARATOR, format_versions, has_new_versions
from zktui.tui.maintenance.panels.node_state import NodeState
from zktui.tui.maintenance.panels.run_view import RunView
from zktui.tui.maintenance.panels.work import format_outcome
from zktui.tui.support.format import OK_MARK, STOP_MARK
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.document import Hint
from zktui.util.structs import replace
from zktui.util.text import format_count


def build_final_rows(view: RunView) -> list[PageRow]:
    """Build the rows for an ended run, with what needs the user first."""
    run = view.run
    names = [node.name for node in view.cordoned]
    outcome = run.outcome or RunOutcome("")
    # The user can uncordon on this screen, which also ends the protection.
    uncordoned = set(outcome.cordoned).difference(names)
    protected = {name: restored for name, restored in outcome.protected.items() if name not in uncordoned}
    outcome = replace(outcome, cordoned=tuple(names), protected=protected)

    rows: list[PageRow] = []
    if "reopen" in view.offers.actions:
        rows.append(build_key_row("R", "Resume the run"))
    if "uncordon" in view.offers.actions:
        subject = format_count(len(names), "node") if len(names) > 1 else names[0]
        rows.append(build_key_row("u", f"Uncordon {subject}"))

    rows += build_unplanned_rows(run)
    rows += [_build_warning_row(text) for text in outcome.not_back]
    rows += [_build_warning_row(f"{node.describe()}.") for node in outcome.crowded]
    rows += _iter_command_rows(run)
    rows += map(_build_session_row, outcome.sessions, outcome.describe_sessions(), strict=True)

    missing_first = sorted(view.moves, key=lambda move: not move.is_missing)
    rows += [build_move_row(move) for move in missing_first]
    for node in view.nodes:
        rows += build_outcome_rows(node, run)
    rows += build_rows(run)

    steps = list_next_steps(run.id, outcome, command_hints.get_connection_flags())
    return [*rows, *_iter_step_rows(steps)]


def _build_warning_row(text: str) -> PageRow:
    return build_row([Span(" ! ", Tone.WAITING)], text, shorten=True)


def _iter_step_rows(steps: Sequence[Hint]) -> Iterator[PageRow]:
    for step in steps:
        yield build_row(" ", [Span(f"To {step.action}:", Tone.DIM)])
        yield build_row("   ", step.command)


def build_unplanned_rows(run: Run) -> list[PageRow]:
    return [_build_warning_row(f"{event.describe()}.") for event in run.unplanned]


def _build_session_row(count: SessionCount, text: str) -> PageRow:
    return _build_warning_row(text) if count.expired else build_row(" ", text, shorten=True)


def _iter_command_rows(run: Run) -> Iterator[PageRow]:
    node = run.node
    work = node.work if node is not None else None
    if node is None or work is None or work.outcome is not None:
        return
    if work.result.status in (ExecStatus.RUNNING, ExecStatus.UNKNOWN):
        yield _build_warning_row(f"The outcome of the command for {node.name} is unknown. Remote work may continue.")


def build_move_row(move: Move) -> PageRow:
    """Build a row on where an evicted member stands now."""
    pod = move.pod
    location = f" on {move.destination}" if move.destination else ""
    match move.status:
        case MoveStatus.REJOINED:
            mark = OK_MARK
            tone = Tone.SAFE
            state = describe_sync_state(is_compared=move.is_compared)
            text = f"{move.label} rejoined{location}, {state}{pod.describe_downtime()}"
        case MoveStatus.UP:
            mark = "●"
            tone = Tone.SAFE
            text = f"{move.label} is up{location}. The run ended before it was verified."
        case MoveStatus.DOWN:
            cause = f": {pod.cause}" if pod.cause else ""
            mark = STOP_MARK
            tone = Tone.BLOCKED
            text = f"{move.label} was evicted and has not rejoined{cause}"
        case MoveStatus.UNKNOWN:
            mark = "?"
            tone = Tone.WAITING
            text = f"{move.label} was evicted. Its current state is unknown."
        case MoveStatus.EVICTING:
            mark = "?"
            tone = Tone.WAITING
            text = f"The eviction of {move.label} was sent. Its outcome is unknown."
    return build_row([Span(f" {mark} ", tone)], text, shorten=True)


def build_outcome_rows(state: NodeState, run: Run) -> list[PageRow]:
    """Build a row on how the node's --exec or --until ended, with its versions if they have changed."""
    outcome = format_outcome(state.node, run.plan.options)
    health = state.node.health
    if outcome is None and run.plan.options.has_work and state.node.step is NodeStep.VERIFIED:
        outcome = Span("finished before the resume", Tone.SAFE)  # on another machine, which has the journal
    if outcome is None:
        return []

    spans = [Span(f"{state.name}: "), outcome]
    if health is not None and not health.gone and has_new_versions(health):
        spans += [SEPARATOR, *format_versions(health)]
    mark = OK_MARK if outcome.tone is Tone.SAFE else "!"
    return [build_row([Span(f" {mark} ", outcome.tone)], spans, shorten=True)]


def _was_evicted(pod: PodRun) -> bool:
    """Return whether this run evicted the pod. An eviction made on another machine has no recorded time."""
    return pod.evicted_at is not None or (pod.attempts > 0 and pod.step.is_deleted)


def build_rows(run: Run) -> list[PageRow]:
    """Build the row that counts the run's evictions, unless each of them has a row of its own."""
    evicted: list[PodRun] = []
    for node in run.nodes:
        evicted += filter(_was_evicted, node.pods)
    members = sum(pod.member for pod in evicted)
    if evicted and members == len(evicted):
        return []

    counts = ((members, "member"), (len(evicted) - members, "other pod"))
    subject = " and ".join(format_count(count, noun) for count, noun in counts if count) or "No pods"
    return [build_row(" ", [Span(f"{subject} evicted.", Tone.DIM)])]
