"""`zktui where`: print what is unfinished, who holds it, which nodes are cordoned, and what to do next."""

from __future__ import annotations

import shlex
from collections.abc import Iterable

from zktui.cli.handlers.output import TextColumn, echo, echo_json, format_table
from zktui.cli.handlers.unfinished import UnfinishedOverview, read_overview
from zktui.core import command_hints
from zktui.core.kube.objects import Node
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import RUN_ANNOTATION, JsonValue, NodeStep, RunStatus, UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.operations.drills.storage_recovery import INSTRUCTIONS_FILE, DrillRecovery
from zktui.session import Session
from zktui.util.text import format_age, format_datetime, sanitize

Document = dict[str, JsonValue]


async def run_where(session: Session, output: str = "text") -> int:
    """Print the overview. Return 0 if nothing is unfinished, 3 if something is, and 4 if a permission is missing."""
    overview = await read_overview(session)
    if output == "json":
        echo_json(build_overview_document(overview), indent=2)
    else:
        echo(format_overview(overview, session.clock.timestamp()))
    return overview.exit_code


def format_overview(overview: UnfinishedOverview, timestamp: float) -> str:
    """Format the whole overview. `timestamp` is the current time in seconds since the epoch."""
    blocks = [f"context {sanitize(overview.context.context)}"]
    blocks += [format_unfinished_drill(drill) for drill in overview.drills]
    blocks += [describe_run(run, timestamp) for run in overview.runs]
    blocks += [format_journal_run(run, timestamp) for run in overview.journal_runs]
    blocks += [_format_remote_drill(drill) for drill in overview.drills_elsewhere]
    if not overview.has_unfinished:
        blocks.append(
            "No unfinished runs." if not overview.read_failures else "Cannot tell whether any run is unfinished."
        )
    if overview.read_failures:
        blocks.append(format_read_failures(overview.read_failures))
    if overview.cordoned:
        blocks.append(
            format_table(
                overview.cordoned,
                TextColumn("CORDONED", lambda node: node.name),
                TextColumn("BY", lambda node: _describe_cordon_owner(node, overview)),
            )
        )
    if overview.out_of_service:
        blocks.append(
            format_table(
                overview.out_of_service,
                TextColumn("OUT OF SERVICE", lambda outage: outage.node),
                TextColumn("BY", lambda outage: outage.tainted_by),
                TextColumn("READY", lambda outage: "yes" if outage.ready else "no"),
                TextColumn("TO RETURN TO SERVICE", lambda outage: outage.manual_command),
            )
        )
    return "\n\n".join(blocks)


def format_read_failures(failures: Iterable[ReadFailure]) -> str:
    """Format the failed reads, each with the server's message, which names any missing permission."""
    return "\n".join(["Some data could not be read:", *(f"  ? {sanitize(str(failure))}" for failure in failures)])


def format_unfinished_drill(drill: DrillRecovery) -> str:
    """Describe an unfinished storage drill, and how to finish it."""
    state = "is running on this machine" if drill.is_running else "was interrupted"
    lines = [
        f"A storage drill of {sanitize(drill.namespace)}/{sanitize(drill.name)} {state}.",
        f"To finish it: {drill.finish_command}",
        "Or manually, if the StatefulSet is missing:",
        *(f"  {sanitize(line)}" for line in drill.format_manual_commands()),
        f"Instructions: {sanitize(str(drill.folder / INSTRUCTIONS_FILE))}",
    ]
    return "\n".join(lines)


def format_journal_run(run: JournaledRun, timestamp: float) -> str:
    """Describe a run whose Lease cannot be read from here: its last known state, and the command that shows it."""
    last_state = f"{run.status.value}; cordoned: {', '.join(run.cordoned) or 'none'}"
    lines = [f"Run {run.run_id}: unfinished, according to its local journal"]
    lines.append(f"  Last update {_format_time_and_age(run.last_event_time, timestamp)}: {last_state}")
    if run.in_progress:
        lines.append(f"  Still running on this machine ({run.holder})")
    if run.in_this_cluster:
        lines.append("  Current state unknown. See the errors below.")
        return "\n".join(sanitize(line) for line in lines)
    if run.context is None:
        lines.append("  Belongs to another cluster, which the journal does not name")
    else:
        lines.append(f"  Belongs to context {run.context.context} ({run.context.server})")
    lines.append(f"  To see it:     {run.connection_flags.format_zktui('where', namespace=run.namespace)}")
    lines.append(f"  To forget it:  {shlex.join(['touch', str(run.ended_marker)])}")
    return "\n".join(sanitize(line) for line in lines)


def _format_remote_drill(drill: DrillRecovery) -> str:
    name = f"{drill.namespace}/{drill.name}"
    lines = [f"A storage drill of {name} was interrupted in another cluster: {drill.server}"]
    command = drill.connection_flags.format_zktui("drill", "storage", "--finish", namespace=drill.namespace)
    lines.append(f"  To finish it: {command}")
    return "\n".join(sanitize(line) for line in lines)


def _build_drill_document(drill: DrillRecovery) -> Document:
    """Return the JSON document of an unfinished storage drill of this machine."""
    return {
        "namespace": drill.namespace,
        "name": drill.name,
        "folder": str(drill.folder),
        "underWay": drill.is_running,
        "byHand": list(drill.format_manual_commands()),
    }


def _describe_cordon_owner(node: Node, overview: UnfinishedOverview) -> str:
    run_id = node.annotations.get(RUN_ANNOTATION, "")
    if not run_id:
        return "not zktui"
    if any(run.run_id == run_id for run in (*overview.runs, *overview.journal_runs)):
        return f"run {run_id}"
    return f"run {run_id}, {'ended' if not overview.read_failures else 'state unknown'}"


def describe_run(run: UnfinishedRun, timestamp: float) -> str:
    """Describe a run: its holder, its progress, its next step, and the commands that finish it manually."""
    lines = [f"Run {sanitize(run.run_id)}: {format_headline(run)}"]
    holder = f" by {sanitize(run.holder)}" if run.holder else ""
    lines.append(f"  Started {_format_time_and_age(run.started, timestamp)}{holder}")
    lines.append(f"  {describe_lease(run, timestamp)}")
    if run.note:
        lines.append(f"  Note: {sanitize(run.note)}")
    if run.message:
        lines.append(f"  Last message: {sanitize(run.message)}")
    if run.nodes:
        listing = format_table(
            run.nodes,
            TextColumn("NODE", lambda node: node.name),
            TextColumn("STEP", lambda node: node.step.value),
            TextColumn("CORDONED", lambda node: "by this run" if node.name in run.cordoned else ""),
        )
        lines += ["", *(f"  {line}" for line in listing.splitlines())]
    if run.members_down:
        lines += ["", f"  Not confirmed to have rejoined: {sanitize(', '.join(run.members_down))}"]
    lines += ["", *(f"  {line}" for line in format_next_steps(run))]
    lines += ["  Manual steps:", *(f"    {sanitize(line)}" for line in run.manual_commands)]
    return "\n".join(lines)


def format_headline(run: UnfinishedRun) -> str:
    """Summarize the run's state in a few words."""
    if run.status in (RunStatus.FAILED, RunStatus.ABORTED):
        return f"{run.status.value}; still cordoned: {sanitize(', '.join(run.cordoned))}"
    if not run.nodes:
        return "unfinished; its saved state is unreadable"
    current = next((node for node in run.nodes if not node.step.is_finished), None)
    if current is None:
        return "all nodes are done, but the run was not closed"
    return f"unfinished, {_STEP_PHRASES.get(current.step, current.step.value)} {sanitize(current.name)}"


_STEP_PHRASES = {
    NodeStep.PENDING: "before",
    NodeStep.ACQUIRE: "before",
    NodeStep.CORDON: "cordoning",
    NodeStep.DRAIN: "draining",
    NodeStep.DRAINED: "after draining",
    NodeStep.HOLD: "holding",
    NodeStep.UNCORDON: "uncordoning",
    NodeStep.REJOIN: "waiting for members to rejoin after",
    NodeStep.STOPPED: "stopped at",
}


def describe_lease(run: UnfinishedRun, timestamp: float) -> str:
    """Describe whether the run's holder is still active, and when it last renewed the Lease."""
    renewed = f"last heartbeat {format_age(max(0.0, timestamp - run.renewed))} ago"
    if not run.holder:
        return "Owner: none"
    if run.free and not run.confirmation:
        return "Its process on this machine has exited"
    if run.wait is None:
        return f"Still running on this machine ({sanitize(run.holder)})"
    if run.free:
        return f"Its owner has stopped ({renewed})"
    return f"May still be running ({renewed}). Checking takes {run.wait:.0f}s."


def format_next_steps(run: UnfinishedRun) -> list[str]:
    """Return lines that give the next safe command and its effect."""
    if run.wait is None:
        return ["Use the terminal in which it is running."]
    run_args = ("--take-over", run.run_id) if run.confirmation else (run.run_id,)
    lines: list[str] = []
    if run.blocking_reason:
        lines.append(sanitize(run.blocking_reason))
    else:
        lines += [f"Next: {sanitize(run.next_step)}", f"To continue: {_format_command('resume', run_args, run)}"]
    if run.status.has_ended:
        names = sanitize(", ".join(run.cordoned))
        return [*lines, f"The run has ended. To clean up, uncordon {names}."]
    return [*lines, f"To discard:  {_format_command('abort', run_args, run)}"]


def _format_command(verb: str, run_args: tuple[str, ...], run: UnfinishedRun) -> str:
    return sanitize(command_hints.format_zktui(verb, *run_args, namespace=run.namespace))


def _format_time_and_age(then: float, now: float) -> str:
    time_text = format_datetime(then)
    return f"{time_text} ({format_age(max(0.0, now - then))} ago)"


def build_overview_document(overview: UnfinishedOverview) -> Document:
    """Return the JSON document of `zktui where -o json`. Its keys are stable."""
    cordoned = overview.cordoned
    return {
        "apiVersion": "zktui/v1",
        "kind": "Where",
        "context": overview.context.context,
        "runs": [_build_run_document(run) for run in overview.runs],
        "remembered": [_build_journal_run_document(run) for run in overview.journal_runs],
        "cordoned": None
        if cordoned is None
        else [{"node": n.name, "uid": n.uid, "run": n.annotations.get(RUN_ANNOTATION)} for n in cordoned],
        "outOfService": [
            {
                "node": outage.node,
                "uid": outage.uid,
                "by": outage.tainted_by,
                "ready": outage.ready,
                "byHand": outage.manual_command,
            }
            for outage in overview.out_of_service
        ],
        "notRead": [
            {"what": failure.resource, "message": failure.reason, "denied": failure.denied}
            for failure in overview.read_failures
        ],
        "drills": [_build_drill_document(drill) for drill in (*overview.drills, *overview.drills_elsewhere)],
    }


def _build_journal_run_document(run: JournaledRun) -> Document:
    context = run.context
    return {
        "run": run.run_id,
        "status": run.status.value,
        "context": context.context if context is not None else None,
        "server": context.server if context is not None else None,
        "here": run.in_this_cluster,
        "namespace": run.namespace,
        "cordoned": list(run.cordoned),
        "underWay": run.in_progress,
        "written": run.last_event_time,
        "command": run.connection_flags.format_zktui("where", namespace=run.namespace),
    }


def _build_run_document(run: UnfinishedRun) -> Document:
    return {
        "run": run.run_id,
        "namespace": run.namespace,
        "status": run.status.value,
        "holder": run.holder or None,
        "started": run.started,
        "renewed": run.renewed,
        "free": run.free,
        "wait": run.wait,
        "takeOver": run.confirmation or None,
        "note": run.note or None,
        "message": run.message or None,
        "nodes": [
            {"node": n.name, "uid": n.uid, "step": n.step.value, "cordoned": n.name in run.cordoned} for n in run.nodes
        ],
        "cordoned": list(run.cordoned),
        "away": list(run.members_down),
        "next": run.next_step or None,
        "refused": run.blocking_reason or None,
        "byHand": list(run.manual_commands),
    }
