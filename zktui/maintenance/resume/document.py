"""An unfinished run as a document, which the commands and the unfinished-run screen share."""

import enum
import shlex
from collections.abc import Collection, Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView
from zktui.maintenance.engine.ensembles.quorum_tracker import describe_quorum
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.safety.lease.holder import LEASE_SECONDS, RENEW_INTERVAL, parse_holder
from zktui.safety.lease.run_header import RunStatus
from zktui.util.document import (
    WARNING,
    Block,
    Command,
    Document,
    Fields,
    Hint,
    Paragraph,
    Section,
    Styled,
    Table,
    TableColumn,
    Text,
    TextStyle,
    build_section,
)
from zktui.util.redact import redact_command
from zktui.util.text import format_age, format_datetime, format_duration, join_names, summarize_names

SILENCE_SECONDS = 1.5 * RENEW_INTERVAL
"""Seconds without a renewal after which the owner of a Lease has probably stopped."""
MAX_CLOCK_SKEW = 300.0
_MAX_NAMES_IN_SUMMARY = 2
_NODE_STEPS = {
    NodeStep.PENDING: Styled("not started", TextStyle.MUTED),
    NodeStep.ACQUIRE: Styled("starting", TextStyle.STRONG),
    NodeStep.CORDON: Styled("cordoning", TextStyle.STRONG),
    NodeStep.DRAIN: Styled("draining", TextStyle.STRONG),
    NodeStep.DRAINED: Styled("drained", TextStyle.STRONG),
    NodeStep.HOLD: Styled("on hold", TextStyle.STRONG),
    NodeStep.UNCORDON: Styled("uncordoning", TextStyle.STRONG),
    NodeStep.REJOIN: Styled("verifying", TextStyle.STRONG),
    NodeStep.VERIFIED: Styled("complete", TextStyle.GOOD),
    NodeStep.LEFT_CORDONED: Styled("left cordoned", TextStyle.WARNING),
    NodeStep.SKIPPED: Styled("skipped", TextStyle.MUTED),
    NodeStep.STOPPED: Styled("stopped", TextStyle.BAD),
}
_POD_STEPS = {
    PodStep.EVICT: "evicting",
    PodStep.TERMINATING: "terminating",
    PodStep.DELETED: "deleted",
    PodStep.SCHEDULED: "scheduled",
    PodStep.REJOINED: "rejoined",
    PodStep.UNSCHEDULABLE: "unschedulable",
}


class UnfinishedState(enum.Enum):
    """What can be done with an unfinished run. Each value is the label that the screen shows."""

    ACTIVE = "ACTIVE"
    """Its process is alive on this machine."""
    LOCKED = "LOCKED"
    """Its Lease has not expired yet."""
    NOT_RESUMABLE = "CANNOT RESUME"
    INTERRUPTED = "INTERRUPTED"
    ABORTED = "ABORTED"
    FAILED = "FAILED"


def get_unfinished_state(run: UnfinishedRun) -> UnfinishedState:
    if not run.free:
        return UnfinishedState.ACTIVE if run.wait is None else UnfinishedState.LOCKED
    if run.blocking_reason:
        return UnfinishedState.NOT_RESUMABLE
    ended = {RunStatus.ABORTED: UnfinishedState.ABORTED, RunStatus.FAILED: UnfinishedState.FAILED}
    return ended.get(run.status, UnfinishedState.INTERRUPTED)


def seems_active(run: UnfinishedRun, now: float) -> bool:
    """Return whether the run's owner is alive, or its Lease has not been watched for long enough to doubt that."""
    if run.free:
        return False
    if run.wait is None:
        return True
    return run.wait > LEASE_SECONDS - SILENCE_SECONDS and now - run.renewed < MAX_CLOCK_SKEW


def summarize_run(run: UnfinishedRun) -> str:
    """Describe the run's state in one or two sentences, whose length does not depend on the number of nodes."""
    state = get_unfinished_state(run)
    if state is UnfinishedState.ACTIVE:
        return f"Run is active on this machine ({get_owner(run)}). Use the terminal that runs it."
    if state is UnfinishedState.LOCKED:
        expiry = f"Its Lease expires in {format_duration(run.wait or 0)} unless renewed."
        return f"Run may still be active ({get_owner(run)}). {expiry}"
    outcome = "cannot be resumed" if state is UnfinishedState.NOT_RESUMABLE else _describe_outcome(run.status)
    return f"Run {outcome}; {_describe_cordons(run.cordoned)}."


def get_step_label(step: NodeStep) -> str:
    return _NODE_STEPS[step].text


def get_owner(run: UnfinishedRun) -> str:
    return parse_holder(run.holder).identity or "none"


def _list_members_up(run: UnfinishedRun, view: ClusterView) -> frozenset[str]:
    """Return the run's members that are up now. The run's record knows only their state when it was last written."""
    up: set[tuple[str, str]] = set()
    for ensemble in view.ensembles:
        for member in ensemble.members:
            if member.report.is_serving(view.at) and not member.pod.is_terminating:
                up.add((member.pod.namespace, member.pod.name))

    moved = {(pod.key.namespace, pod.key.name) for node in run.nodes for pod in node.pods if pod.member}
    # Members of two ensembles can have one name. It counts as up only if both are.
    names = {name for namespace, name in up if namespace == run.namespace or (namespace, name) in moved}
    return frozenset(names - {name for _, name in moved - up})


def build_unfinished_document(
    run: UnfinishedRun, now: float, view: ClusterView | None = None, *, with_actions: bool = True
) -> Document:
    """Build the run's description. Its first section holds only the summary, which a screen shows in its banner.

    The state and the actions precede everything that grows with the number of nodes. `view` has the current state of
    the members. Without `with_actions`, and for a run that seems active, nothing suggests a key or a command.
    """
    members_up = _list_members_up(run, view) if view is not None else frozenset[str]()
    state = tuple(_iter_state_rows(run, members_up))
    if view is not None:
        state += tuple(_iter_quorum_rows(run, view))

    with_actions = with_actions and not seems_active(run, now)
    manual = (
        Paragraph(Styled(line, TextStyle.MUTED)) if line.startswith("#") else Command(line)
        for line in run.manual_commands
    )
    return (
        build_section("", Paragraph(Styled(summarize_run(run), TextStyle.STRONG))),
        build_section("", Fields(state), _iter_hints(run) if with_actions else None),
        build_section("Run", Fields(tuple(_iter_detail_rows(run, now)))),
        _build_nodes_section(run.nodes, run.cordoned, members_up),
        build_section("To finish manually", manual if with_actions else None),
    )


def build_journaled_document(run: JournaledRun, now: float, *, can_forget: bool = False) -> Document:
    """Describe a run that is known only from its journal on this machine.

    With `can_forget`, also give the command that stops listing it, for a run whose cluster may no longer exist.
    """
    outcome = "is active on this machine" if run.in_progress else _describe_outcome(run.status)
    summary = f"Run {run.run_id} {outcome}; {_describe_cordons(run.cordoned)}."

    rows: list[tuple[str, Text]] = [
        ("Source", f"local journal, last written {_format_time_and_age(run.last_event_time, now)}"),
        ("Context", f"{run.context.name} ({run.context.server})" if run.context is not None else "unknown"),
        ("Owner", parse_holder(run.holder).identity or "none"),
    ]
    if len(run.cordoned) > _MAX_NAMES_IN_SUMMARY:
        rows.append(("Cordoned", summarize_names(run.cordoned)))

    hints: list[Hint] = []
    if run.in_this_cluster:
        rows.append(("Current state", "unknown (its Lease cannot be read)"))
    else:
        where = run.connection_flags.format_zktui("where", namespace=run.namespace)
        hints.append(Hint("see its current state", command=where))
    if can_forget:
        hints.append(Hint("stop listing it", command=shlex.join(["touch", str(run.ended_marker)])))
    return (build_section("", Paragraph(Styled(summary, TextStyle.STRONG)), Fields(tuple(rows)), hints),)


def build_resume_confirmation(run: UnfinishedRun) -> Document:
    summary = Paragraph(Styled(f"Next step: {run.next_step}", TextStyle.STRONG)) if run.next_step else None
    remaining = sum(not node.step.is_finished for node in run.nodes)
    progress = Paragraph(f"Nodes remaining: {remaining} of {len(run.nodes)}. Evicted pods are not evicted again.")
    return (build_section("", summary, _build_takeover_warning(run), progress),)


def build_discard_confirmation(run: UnfinishedRun) -> Document:
    blocks: list[Block | None] = [
        Paragraph(Styled("Marks the run as aborted and releases its Lease.", TextStyle.STRONG)),
        _build_takeover_warning(run),
    ]
    if run.options.exec is not None:
        blocks.append(Paragraph("If the --exec command is still running on this machine, it is stopped.", WARNING))
    if run.cordoned:
        verb = "stay" if len(run.cordoned) > 1 else "stays"
        blocks.append(Paragraph(f"{summarize_names(run.cordoned)} {verb} cordoned.", WARNING))
    return (build_section("", *blocks),)


def _build_takeover_warning(run: UnfinishedRun) -> Paragraph | None:
    if not run.confirmation:
        return None
    owner = parse_holder(run.holder).identity or "Another user"
    return Paragraph(f"{owner} may still be running it. If so, their run stops before its next change.", WARNING)


def _describe_outcome(status: RunStatus) -> str:
    return status.value if status.has_ended else "interrupted"


def _describe_cordons(nodes: Sequence[str]) -> str:
    if not nodes:
        return "no nodes are cordoned"
    subject = join_names(nodes) if len(nodes) <= _MAX_NAMES_IN_SUMMARY else f"{len(nodes)} nodes"
    verb = "are" if len(nodes) > 1 else "is"
    return f"{subject} {verb} still cordoned"


def _iter_state_rows(run: UnfinishedRun, members_up: Collection[str]) -> Iterator[tuple[str, Text]]:
    if run.cordoned:
        names = (f"{name} (NotReady)" if name in run.not_ready else name for name in run.cordoned)
        yield "Cordoned", Styled(summarize_names(names), TextStyle.WARNING)
    else:
        yield "Cordoned", Styled("none", TextStyle.GOOD)

    if down := [name for name in run.members_down if name not in members_up]:
        yield "Evicted", Styled(f"{summarize_names(down)} (rejoin not confirmed)", TextStyle.BAD)
    if up := [name for name in run.members_down if name in members_up]:
        yield "Evicted", Styled(f"{summarize_names(up)} (up now)", TextStyle.GOOD)

    if run.blocking_reason:
        yield "Cannot resume", Styled(run.blocking_reason, TextStyle.BAD)
    elif run.next_step:
        yield "Next step", run.next_step


def _iter_quorum_rows(run: UnfinishedRun, view: ClusterView) -> Iterator[tuple[str, Text]]:
    for ensemble_view in view.ensembles:
        if (ensemble_view.key.namespace, ensemble_view.key.name) in run.workloads:
            yield "Ensemble", f"{ensemble_view.ensemble.name}: {describe_quorum(ensemble_view.quorum)}"


def _iter_hints(run: UnfinishedRun) -> Iterator[Hint]:
    """Yield the possible actions. A command can wait for the Lease to expire, but a key works only afterwards."""
    args = ("--take-over", run.run_id) if run.confirmation else (run.run_id,)
    if not run.blocking_reason:
        resume = command_hints.format_zktui("resume", *args, namespace=run.namespace)
        yield Hint("resume the run", key="r" if run.free else "", command=resume)
    if run.holder or not run.status.has_ended:
        abort = command_hints.format_zktui("abort", *args, namespace=run.namespace)
        yield Hint("discard the run (nodes stay cordoned)", key="a" if run.free else "", command=abort)


def _iter_detail_rows(run: UnfinishedRun, now: float) -> Iterator[tuple[str, Text]]:
    yield "ID", (run.run_id, Styled(f" in namespace {run.namespace}", TextStyle.MUTED))
    yield "Owner", (get_owner(run), Styled(_describe_lease(run, now), TextStyle.MUTED))
    yield "Started", _format_time_and_age(run.started, now) if run.started else "unknown"
    if run.note:
        yield "Note", Styled(run.note, TextStyle.STRONG)
    if run.message and run.message not in run.blocking_reason:
        yield "Last status", run.message
    yield from _iter_work_rows(run.options)


def _iter_work_rows(options: Options) -> Iterator[tuple[str, Text]]:
    if options.exec is not None:
        yield (
            "Command",
            redact_command(options.exec.template) or Styled("not stored on this machine", TextStyle.WARNING),
        )
    if options.until is not None:
        yield "Wait until", options.until.value
    if options.no_wait_for:
        yield "Checks off", Styled(", ".join(sorted(options.no_wait_for)), TextStyle.WARNING)


def _describe_lease(run: UnfinishedRun, now: float) -> str:
    if not run.holder or (run.free and run.status.has_ended):  # the process that ended it may still be running
        return ""
    if run.free and not run.confirmation:
        return " (process exited)"
    return f" (Lease renewed {format_age(now - run.renewed)} ago)" if run.renewed else ""


def _format_time_and_age(timestamp: float, now: float) -> str:
    return f"{format_datetime(timestamp)} ({format_age(now - timestamp)} ago)"


def _build_nodes_section(nodes: Sequence[NodeRun], cordoned: Collection[str], members_up: Collection[str]) -> Section:
    if not nodes:
        return build_section("Nodes")

    rows: list[tuple[Text, ...]] = []
    for node in nodes:
        step = Styled(node.note, TextStyle.GOOD) if node.finished_by else _NODE_STEPS[node.step]
        cordon = Styled("yes", TextStyle.WARNING) if node.name in cordoned else ""
        members = ", ".join(_describe_member(pod, members_up) for pod in node.pods if pod.member)
        rows.append((node.name, step, cordon, members))

    finished = sum(node.step.is_finished for node in nodes)
    columns = tuple(TableColumn(title) for title in ("Node", "Step", "Cordoned", "Member"))
    return build_section(f"Nodes ({finished}/{len(nodes)} finished)", Table(columns, tuple(rows)))


def _describe_member(pod: PodRun, members_up: Collection[str]) -> str:
    state = "up" if pod.step.is_possibly_down and pod.key.name in members_up else _POD_STEPS.get(pod.step, "")
    return f"{pod.key.name} {state}".rstrip()
