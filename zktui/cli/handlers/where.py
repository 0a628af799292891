"""`zktui where`: for a person in a hurry. What is unfinished, whose it is, what is cordoned, and what to do next."""

from __future__ import annotations

import shlex
from collections.abc import Iterable

from zktui.cli.handlers.output import TextColumn, say, say_json, table
from zktui.cli.handlers.unfinished import Overview, overview
from zktui.core import command_hints
from zktui.core.kube.objects import Node
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import RUN_ANNOTATION, JsonValue, NodeStep, RunStatus, UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.operations.drills.storage_recovery import INSTRUCTIONS_FILE, DrillRecovery
from zktui.session import Session
from zktui.util.text import format_age, format_datetime, sanitize

Document = dict[str, JsonValue]


async def where(session: Session, output: str = "text") -> int:
    """Print it and return the exit code: 0 nothing is unfinished, 3 something is, 4 a right is missing to know it."""
    found = await overview(session)
    if output == "json":
        say_json(document(found), indent=2)
    else:
        say(text(found, session.clock.timestamp()))
    return found.exit_code


def text(found: Overview, wall: float) -> str:
    """All of it for people. `wall` is now, in seconds since the epoch."""
    blocks = [f"context {sanitize(found.place.context)}"]
    blocks += [left_words(each) for each in found.drills]
    blocks += [describe(each, wall) for each in found.runs]
    blocks += [told_by_journal(each, wall) for each in found.remembered]
    blocks += [_drill_elsewhere(each) for each in found.drills_elsewhere]
    if not found.known:
        blocks.append("Nothing is unfinished." if not found.unread else "Whether anything is unfinished is not known.")
    if found.unread:
        blocks.append(not_read(found.unread))
    if found.cordoned:
        blocks.append(
            table(
                found.cordoned,
                TextColumn("CORDONED", lambda node: node.name),
                TextColumn("BY", lambda node: _by(node, found)),
            )
        )
    if found.out_of_service:
        blocks.append(
            table(
                found.out_of_service,
                TextColumn("OUT OF SERVICE", lambda outage: outage.node),
                TextColumn("BY", lambda outage: outage.tainted_by),
                TextColumn("READY AGAIN", lambda outage: "yes" if outage.ready else "no"),
                TextColumn("TO PUT IT BACK", lambda outage: outage.manual_command),
            )
        )
    return "\n\n".join(blocks)


def not_read(unread: Iterable[ReadFailure]) -> str:
    """What could not be seen, each with the right that is missing, in the server's words."""
    return "\n".join(["Not everything could be read:", *(f"  ? {sanitize(str(each))}" for each in unread)])


def left_words(which: DrillRecovery) -> str:
    """What a person needs who finds a drill cut off."""
    state = "is under way on this machine" if which.is_running else "was interrupted"
    lines = [
        f"A storage drill of {sanitize(which.namespace)}/{sanitize(which.name)} {state}.",
        f"To finish it: {which.finish_command}; or by hand, where the StatefulSet is not there:",
        *(f"  {sanitize(line)}" for line in which.format_manual_commands()),
        f"The same, explained: {sanitize(str(which.folder / INSTRUCTIONS_FILE))}",
    ]
    return "\n".join(lines)


def told_by_journal(run: JournaledRun, wall: float) -> str:
    """A run whose lease can't be asked from here: how it stood, and the command that leads to it."""
    stood = f"{run.status.value}, and {', '.join(run.cordoned) or 'nothing'} cordoned by it"
    lines = [f"Run {run.run_id}: unfinished, by its journal on this machine"]
    lines.append(f"  last written {_moment(run.last_event_time, wall)}: {stood}")
    if run.in_progress:
        lines.append(f"  it is under way: {run.holder} is alive on this machine")
    if run.in_this_cluster:
        lines.append("  what became of it since could not be read: see below")
        return "\n".join(sanitize(line) for line in lines)
    if run.context is None:
        lines.append("  it is not of this cluster, and its journal does not say of which")
    else:
        lines.append(f"  it is of context {run.context.context} ({run.context.server})")
    lines.append(f"  To see it:     {run.connection_flags.format_zktui('where', namespace=run.namespace)}")
    lines.append(f"  To forget it:  {shlex.join(['touch', str(run.ended_marker)])}")
    return "\n".join(sanitize(line) for line in lines)


def _drill_elsewhere(which: DrillRecovery) -> str:
    who = f"{which.namespace}/{which.name}"
    lines = [f"A storage drill of {who} was interrupted, in another cluster: {which.server}"]
    lines.append(
        f"  To finish it: {which.connection_flags.format_zktui('drill', 'storage', '--finish', namespace=which.namespace)}"
    )
    return "\n".join(sanitize(line) for line in lines)


def _drill(which: DrillRecovery) -> Document:
    """A storage drill of this machine that was cut off."""
    return {
        "namespace": which.namespace,
        "name": which.name,
        "folder": str(which.folder),
        "underWay": which.is_running,
        "byHand": list(which.format_manual_commands()),
    }


def _by(node: Node, found: Overview) -> str:
    run = node.annotations.get(RUN_ANNOTATION, "")
    if not run:
        return "someone else, not by zktui"
    if any(each.run_id == run for each in (*found.runs, *found.remembered)):
        return f"run {run}"
    return f"run {run}, {'which is over' if not found.unread else 'of which nothing else is known'}"


def describe(run: UnfinishedRun, wall: float) -> str:
    """One run: whose it is and where it stands, what would come next, and the lines to finish it by hand."""
    lines = [f"Run {sanitize(run.run_id)}: {headline(run)}"]
    lines.append(f"  begun {_moment(run.started, wall)} by {sanitize(run.holder) or 'someone who has released it'}")
    lines.append(f"  {standing(run, wall)}")
    if run.note:
        lines.append(f"  note: {sanitize(run.note)}")
    if run.message:
        lines.append(f"  it said: {sanitize(run.message)}")
    if run.nodes:
        listing = table(
            run.nodes,
            TextColumn("NODE", lambda node: node.name),
            TextColumn("STEP", lambda node: node.step.value),
            TextColumn("CORDONED", lambda node: "by this run" if node.name in run.cordoned else ""),
        )
        lines += ["", *(f"  {line}" for line in listing.splitlines())]
    if run.members_down:
        lines += ["", f"  Not known to be back: {sanitize(', '.join(run.members_down))}"]
    lines += ["", *(f"  {line}" for line in what_to_do(run))]
    lines += ["  By hand:", *(f"    {sanitize(line)}" for line in run.manual_commands)]
    return "\n".join(lines)


def headline(run: UnfinishedRun) -> str:
    """How it stands, in a few words."""
    if run.status in (RunStatus.FAILED, RunStatus.ABORTED):
        return f"{run.status.value}, and {sanitize(', '.join(run.cordoned))} is left cordoned"
    if not run.nodes:
        return "unfinished, and what it has written can't be used"
    at = next((node for node in run.nodes if not node.step.is_finished), None)
    if at is None:
        return "every node is done, and it was not ended"
    return f"unfinished, {_WORDS.get(at.step, at.step.value)} {sanitize(at.name)}"


_WORDS = {
    NodeStep.PENDING: "before",
    NodeStep.ACQUIRE: "before",
    NodeStep.CORDON: "cordoning",
    NodeStep.DRAIN: "draining",
    NodeStep.DRAINED: "with the members back from",
    NodeStep.HOLD: "holding",
    NodeStep.UNCORDON: "uncordoning",
    NodeStep.REJOIN: "awaiting the members of",
    NodeStep.STOPPED: "stopped at",
}


def standing(run: UnfinishedRun, wall: float) -> str:
    """Whether somebody is at it, and since when not."""
    renewed = f"its lease was renewed {format_age(max(0.0, wall - run.renewed))} ago by its holder's clock"
    if not run.holder:
        return "its lease was released"
    if run.free and not run.confirmation:
        return "its process, on this machine, is gone"
    if run.wait is None:
        return f"it is under way: {sanitize(run.holder)} is alive on this machine"
    if run.free:
        return f"its lease is no longer renewed: {renewed}"
    return f"checking whether it is still active takes {run.wait:.0f} s: {renewed}"


def what_to_do(run: UnfinishedRun) -> list[str]:
    """The next safe command, and what it would do."""
    if run.wait is None:
        return ["Go to the terminal where it runs."]
    take = ("--take-over", run.run_id) if run.confirmation else (run.run_id,)
    lines: list[str] = []
    if run.blocking_reason:
        lines.append(sanitize(run.blocking_reason))
    else:
        lines += [f"Next: {sanitize(run.next_step)}", f"To continue: {_typed('resume', take, run)}"]
    if run.status.has_ended:
        names = sanitize(", ".join(run.cordoned))
        return [*lines, f"It is over. Once uncordoned, as below, it leaves nothing: {names}"]
    return [*lines, f"To end it:   {_typed('abort', take, run)}"]


def _typed(verb: str, take: tuple[str, ...], run: UnfinishedRun) -> str:
    return sanitize(command_hints.format_zktui(verb, *take, namespace=run.namespace))


def _moment(at: float, wall: float) -> str:
    clock = format_datetime(at)
    return f"{clock} ({format_age(max(0.0, wall - at))} ago)"


def document(found: Overview) -> Document:
    """The JSON document of `zktui where -o json`; its keys are stable."""
    cordoned = found.cordoned
    return {
        "apiVersion": "zktui/v1",
        "kind": "Where",
        "context": found.place.context,
        "runs": [_run(run) for run in found.runs],
        "remembered": [_remembered(run) for run in found.remembered],
        "cordoned": None
        if cordoned is None
        else [{"node": n.name, "uid": n.uid, "run": n.annotations.get(RUN_ANNOTATION)} for n in cordoned],
        "outOfService": [
            {
                "node": each.node,
                "uid": each.uid,
                "by": each.tainted_by,
                "ready": each.ready,
                "byHand": each.manual_command,
            }
            for each in found.out_of_service
        ],
        "notRead": [{"what": each.resource, "message": each.reason, "denied": each.denied} for each in found.unread],
        "drills": [_drill(each) for each in (*found.drills, *found.drills_elsewhere)],
    }


def _remembered(run: JournaledRun) -> Document:
    place = run.context
    return {
        "run": run.run_id,
        "status": run.status.value,
        "context": place.context if place is not None else None,
        "server": place.server if place is not None else None,
        "here": run.in_this_cluster,
        "namespace": run.namespace,
        "cordoned": list(run.cordoned),
        "underWay": run.in_progress,
        "written": run.last_event_time,
        "command": run.connection_flags.format_zktui("where", namespace=run.namespace),
    }


def _run(run: UnfinishedRun) -> Document:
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
