"""`zktui where`: print what is unfinished, who holds it, which nodes are cordoned, and what to do next."""

from collections.abc import Iterable

from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import TextColumn, echo, echo_json, format_table, warn
from zktui.cli.handlers.status_json import build_problem_document
from zktui.cli.handlers.status_text import format_problems
from zktui.cli.handlers.unfinished import LEASE_POLL_INTERVAL, UnfinishedOverview, read_overview
from zktui.core.cache.view import ClusterView
from zktui.core.kube.objects import Node
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.resume.document import (
    SILENCE_SECONDS,
    build_journaled_document,
    build_unfinished_document,
    get_owner,
    seems_active,
)
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.maintenance.state.node_annotations import get_cordon_run_id, get_unproven_run_id
from zktui.operations.drills.storage_recovery import INSTRUCTIONS_FILE, DrillRecovery
from zktui.safety.journal.event import JsonValue
from zktui.session import Session
from zktui.util.text import format_duration, sanitize, summarize_names

JsonObject = dict[str, JsonValue]


async def run_where(session: Session, output: str = "text") -> int:
    """Print the overview. Return 0 if nothing is unfinished, 3 if something is, and 4 if a permission is missing."""
    overview = await read_overview(session)
    if output == "json":
        echo_json(build_overview_document(overview), indent=2)
    else:
        overview = await _watch_leases(session, overview)
        echo(format_overview(overview, session.clock.timestamp(), session.store.get_view()))
    return overview.exit_code


async def _watch_leases(session: Session, overview: UnfinishedOverview) -> UnfinishedOverview:
    """Wait until the owner of each other machine's run renews its Lease or misses a renewal. One read cannot tell."""
    clock = session.clock
    unknown = {
        run.run_id: run for run in overview.runs if run.wait is not None and seems_active(run, clock.timestamp())
    }
    if not unknown:
        return overview
    owners = summarize_names(map(get_owner, unknown.values()))
    warn(sanitize(f"Checking for up to {format_duration(SILENCE_SECONDS)} whether {owners} is still active…"))

    deadline = clock.now() + SILENCE_SECONDS
    while unknown and clock.now() <= deadline:
        await clock.sleep(LEASE_POLL_INTERVAL)
        latest = await session.maintenance.list_unfinished()
        unknown = {
            run.run_id: run for run in latest if run.run_id in unknown and run.renewed == unknown[run.run_id].renewed
        }
    return await read_overview(session)


def format_overview(overview: UnfinishedOverview, timestamp: float, view: ClusterView | None = None) -> str:
    """Format the whole overview. `timestamp` is the current Unix time, and `view` tells which members are up."""
    blocks = [f"context {sanitize(overview.context.name)}"]
    blocks += [format_unfinished_drill(drill) for drill in overview.drills]
    for run in overview.runs:
        blocks.append(format_for_stdout(build_unfinished_document(run, timestamp, view)))
    for journal_run in overview.journal_runs:
        document = build_journaled_document(journal_run, timestamp, can_forget=not journal_run.in_this_cluster)
        blocks.append(format_for_stdout(document))
    blocks += [_format_remote_drill(drill) for drill in overview.drills_elsewhere]
    blocks += [format_problems([rollout]) for rollout in overview.rollouts.values()]

    if not overview.has_unfinished:
        if overview.read_failures:
            blocks.append("Cannot tell whether any run is unfinished.")
        elif not overview.rollouts:
            blocks.append("No unfinished runs.")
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


def _format_remote_drill(drill: DrillRecovery) -> str:
    name = f"{drill.namespace}/{drill.name}"
    lines = [f"A storage drill of {name} was interrupted in another cluster: {drill.server}"]
    command = drill.format_finish_command(drill.connection_flags)
    lines.append(f"  To finish it: {command}")
    return "\n".join(sanitize(line) for line in lines)


def _build_drill_document(drill: DrillRecovery) -> JsonObject:
    """Return the JSON document of an unfinished storage drill of this machine."""
    return {
        "namespace": drill.namespace,
        "name": drill.name,
        "folder": str(drill.folder),
        "underWay": drill.is_running,
        "byHand": list(drill.format_manual_commands()),
    }


def _describe_cordon_owner(node: Node, overview: UnfinishedOverview) -> str:
    run_id = get_cordon_run_id(node)
    if not run_id:
        return "unknown" if get_unproven_run_id(node) else "not zktui"
    if any(run.run_id == run_id for run in (*overview.runs, *overview.journal_runs)):
        return f"run {run_id}"
    state = "state unknown" if overview.read_failures else "ended"
    return f"run {run_id}, {state}"


def build_overview_document(overview: UnfinishedOverview) -> JsonObject:
    """Return the JSON document of `zktui where -o json`. Its keys are stable."""
    cordoned = overview.cordoned
    return {
        "apiVersion": "zktui/v1",
        "kind": "Where",
        "context": overview.context.name,
        "runs": [_build_run_document(run) for run in overview.runs],
        "remembered": [_build_journal_run_document(run) for run in overview.journal_runs],
        "cordoned": None if cordoned is None else [_build_cordon_document(node) for node in cordoned],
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
        "rollouts": [
            {"namespace": key.namespace, **build_problem_document(rollout)}
            for key, rollout in overview.rollouts.items()
        ],
    }


def _build_cordon_document(node: Node) -> JsonObject:
    return {"node": node.name, "uid": node.uid, "run": get_cordon_run_id(node) or None}


def _build_journal_run_document(run: JournaledRun) -> JsonObject:
    context = run.context
    return {
        "run": run.run_id,
        "status": run.status.value,
        "context": context.name if context is not None else None,
        "server": context.server if context is not None else None,
        "here": run.in_this_cluster,
        "namespace": run.namespace,
        "cordoned": list(run.cordoned),
        "underWay": run.in_progress,
        "written": run.last_event_time,
        "command": run.connection_flags.format_zktui("where", namespace=run.namespace),
    }


def _build_run_document(run: UnfinishedRun) -> JsonObject:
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
            {"node": node.name, "uid": node.uid, "step": node.step.value, "cordoned": node.name in run.cordoned}
            for node in run.nodes
        ],
        "cordoned": list(run.cordoned),
        "away": list(run.members_down),
        "next": run.next_step or None,
        "refused": run.blocking_reason or None,
        "byHand": list(run.manual_commands),
    }
