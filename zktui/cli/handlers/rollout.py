"""`zktui rollout` and `zktui set-resources`: update an ensemble's pods while tracking its quorum."""

from __future__ import annotations

import signal
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts
from zktui.cli.handlers.output import TextColumn, echo, echo_json, format_table, warn
from zktui.cli.handlers.rollout_common import (
    ChangeOptions,
    build_document,
    build_progress_printer,
    build_read_error,
    build_result_fields,
    check_findings,
    check_obstacles,
    confirm_change,
    format_result,
    get_exit_code,
    require_workloads,
    run_interruptible,
    select_statefulset,
)
from zktui.core import command_hints
from zktui.core.interfaces import Rejection, Success
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import JsonValue
from zktui.operations.rollout.manifest import to_yaml
from zktui.operations.rollout.member_order import describe_member, describe_quorum, list_outdated, plan_order
from zktui.operations.rollout.preconditions import ObstacleCode
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.revisions import Revision, list_revisions, select_undo_target
from zktui.operations.rollout.rolling_update import RolloutResult, RolloutStatus
from zktui.operations.rollout.snapshot import RolloutSnapshot, read_snapshot
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan, UpdateRequest, is_update_open
from zktui.operations.rollout.wait import is_ensemble_healthy
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_OK, BlockedError
from zktui.util.terminal import is_stdout_lost
from zktui.util.text import format_count, sanitize

QUESTIONS = {
    UpdateAction.RESTART: "Restart every member of",
    UpdateAction.UNDO: "Undo the update of",
    UpdateAction.RESUME: "Resume the update of",
    UpdateAction.SET_RESOURCES: "Set this for every member of",
}


class RolloutRequest(Struct, frozen=True):
    verb: str
    """One of status, history, undo, restart, pause, resume and set-resources."""
    name: str = ""
    revision: int | None = None
    """The revision to show for history, or to roll back to for undo."""
    watch: bool = True
    resources: ResourceRequirements = ResourceRequirements()
    container: str = ""
    options: ChangeOptions = ChangeOptions()

    @property
    def is_json(self) -> bool:
        return self.options.output == "json"


async def run_rollout(session: Session, request: RolloutRequest) -> int:
    """Run the verb and return the exit code: 0 done, 3 blocked, 4 not permitted.

    Raises ZktuiError if the verb cannot start.
    """
    ensemble = await select_statefulset(session, request.name)
    if request.verb == "status":
        return await _run_status(session, ensemble, request)
    if request.verb == "history":
        return await _run_history(session, ensemble, request)
    update = UpdateRequest(UpdateAction(request.verb), request.revision, request.resources, request.container)
    return await _run_update(session, ensemble, request, update)


# -- status and history --------------------------------------------------------------------------------


async def _run_status(session: Session, ensemble: Ensemble, request: RolloutRequest) -> int:
    """Print the status once, or until the update ends. Return 0 if the update is complete, and 3 if it is not."""
    clients, signals = require_workloads(session).clients, list[signal.Signals]()
    clock = clients.clock
    deadline, last_text = clock.now() + request.options.timeout, ""
    with handle_interrupts(signals.append):
        while True:
            snapshot = await read_snapshot(ensemble, clients)
            text = format_status(snapshot)
            complete = is_ensemble_healthy(snapshot) and not is_update_open(snapshot)
            if not request.is_json and text != last_text:
                echo(text if not last_text else "\n" + text)
                last_text = text
            if (
                complete
                or is_idle(snapshot)
                or not request.watch
                or signals
                or clock.now() > deadline
                or is_stdout_lost()
            ):
                break
            await clock.sleep(1.0)
    if request.is_json:
        echo_json(build_document("Rollout", ensemble, **_build_status_fields(snapshot)), indent=2)
    return EXIT_OK if complete else EXIT_INTERRUPTED if signals else EXIT_BLOCKED


def is_idle(snapshot: RolloutSnapshot) -> bool:
    """Return whether all members are healthy and none will be replaced automatically (partition or OnDelete)."""
    sts = snapshot.statefulset
    held = sts.update_strategy == "OnDelete" or not list_outdated(snapshot, sts.first_ordinal + sts.partition)
    return is_ensemble_healthy(snapshot) and held and sts.observed_generation >= sts.generation


def format_status(snapshot: RolloutSnapshot) -> str:
    """Format the progress of the update for each member, together with the quorum."""
    sts = snapshot.statefulset
    updated = sum(not snapshot.is_outdated(m) for m in snapshot.members)
    name = f"{snapshot.ensemble.namespace}/{snapshot.ensemble.name}"
    headline = f"{name}   {updated} of {sts.replicas} on {sts.update_revision}"
    if sts.partition:
        headline += f", held below ordinal {sts.first_ordinal + sts.partition}"
    lines = [sanitize(headline), sanitize(describe_quorum(snapshot))]
    lines += [sanitize(f"  {m.pod.name}  {describe_member(snapshot, m)}") for m in snapshot.members]
    outdated = list_outdated(snapshot, 0)
    if outdated:
        lines.append(sanitize(plan_order(snapshot, outdated, on_delete=sts.update_strategy == "OnDelete")[1]))
    elif is_ensemble_healthy(snapshot):
        members = format_count(len(snapshot.members), "member")
        lines.append(f"The update is complete: {members} on {sts.update_revision}.")
    return "\n".join(lines)


def _build_status_fields(snapshot: RolloutSnapshot) -> dict[str, JsonValue]:
    sts, quorum = snapshot.statefulset, snapshot.quorum
    return {
        "strategy": sts.update_strategy,
        "partition": sts.partition,
        "updateRevision": sts.update_revision,
        "complete": is_ensemble_healthy(snapshot) and not is_update_open(snapshot),
        "quorum": {"health": quorum.health.value, "voters": quorum.voters, "serving": quorum.serving},
        "leader": quorum.leader or None,
        "members": [
            {
                "pod": m.pod.name,
                "revision": m.pod.revision,
                "updated": not snapshot.is_outdated(m),
                "ready": m.pod.ready,
                "role": m.role.value,
            }
            for m in snapshot.members
        ],
    }


async def _run_history(session: Session, ensemble: Ensemble, request: RolloutRequest) -> int:
    revisions = await _read_revisions(session, ensemble)
    snapshot = await read_snapshot(ensemble, require_workloads(session).clients)
    if request.revision is not None:
        revision = select_undo_target(revisions, request.revision)
        if isinstance(revision, Rejection):
            raise BlockedError(f"{revision.message}.", f"See {_format_command(ensemble, 'history')}")
        revisions = (revision,)
    if request.is_json:
        documents: list[JsonValue] = [_build_revision_document(r, snapshot) for r in revisions]
        echo_json(build_document("RolloutHistory", ensemble, revisions=documents), indent=2)
    elif request.revision is not None:
        lines = [*_format_changes(revisions[0]), *to_yaml(revisions[0].template).splitlines()]
        echo("\n".join(map(sanitize, lines)))
    else:
        echo(format_history(revisions, snapshot))
    return EXIT_OK


def format_history(revisions: Sequence[Revision], snapshot: RolloutSnapshot) -> str:
    """Format the revisions, newest last, each followed by its changes from the previous one."""
    if not revisions:
        return "There is no revision."

    def format_members(revision: Revision) -> str:
        return ", ".join(member.pod.name for member in snapshot.members if member.pod.revision == revision.name) or "-"

    header, *lines = format_table(
        revisions,
        TextColumn("REVISION", lambda revision: str(revision.number), align_right=True),
        TextColumn("NAME", lambda revision: revision.name),
        TextColumn("CREATED", lambda revision: revision.created),
        TextColumn("MEMBERS", format_members),
        TextColumn("CHANGE-CAUSE", lambda revision: revision.cause or "<none>"),
    ).splitlines()
    rows = zip(lines, revisions, strict=True)
    body = (part for line, revision in rows for part in (line, *_indent(_format_changes(revision))))
    return "\n".join([header, *body])


def _indent(lines: Iterable[str]) -> Iterator[str]:
    return (f"    {sanitize(line)}" for line in lines)


def _format_changes(revision: Revision) -> list[str]:
    return [line for difference in revision.changes for line in difference.format_lines()]


def _build_revision_document(revision: Revision, snapshot: RolloutSnapshot) -> dict[str, JsonValue]:
    return {
        "revision": revision.number,
        "name": revision.name,
        "created": revision.created,
        "changeCause": revision.cause or None,
        "members": [m.pod.name for m in snapshot.members if m.pod.revision == revision.name],
        "changes": [{"path": d.path, "before": d.before, "after": d.after} for d in revision.changes],
    }


async def _read_revisions(session: Session, ensemble: Ensemble) -> tuple[Revision, ...]:
    reply = await list_revisions(require_workloads(session).clients.objects, ensemble.statefulset)
    if not isinstance(reply, Success):
        raise build_read_error(reply, "the revisions")
    return reply.value


def _format_command(ensemble: Ensemble, verb: str) -> str:
    return command_hints.format_zktui("rollout", verb, ensemble.name, namespace=ensemble.namespace)


# -- changes -------------------------------------------------------------------------------------------


async def _run_update(session: Session, ensemble: Ensemble, request: RolloutRequest, update: UpdateRequest) -> int:
    """Print the planned change, check the gates, ask for confirmation, and run the rolling update."""
    workloads, options = require_workloads(session), request.options
    plan = await workloads.plan_update(ensemble, update, lambda reason: warn(sanitize(f"{reason}.")))
    if not request.is_json and plan.steps:
        echo("\n".join(map(sanitize, plan.steps)))
    if plan.fatal_obstacle is not None and plan.fatal_obstacle.code is ObstacleCode.NO_CHANGE:
        message = f"{plan.fatal_obstacle.text}: nothing was changed."
        if request.is_json:
            fields = build_result_fields(RolloutResult(RolloutStatus.DONE, message, 0.0))
            echo_json(build_document("Rollout", ensemble, **fields), indent=2)
        else:
            echo(sanitize(message))
        return EXIT_OK
    if plan.fatal_obstacle is None:
        check_findings(plan.findings, options.waivers.acknowledged)
    confirmation = await check_obstacles(plan.obstacles, ensemble.name, options.override, quiet=request.is_json)
    if update.action is UpdateAction.PAUSE:  # pausing stops no member, so it needs no confirmation
        result = await run_interruptible(
            lambda _: workloads.execute_update(plan, confirmation, build_progress_printer(options.output))
        )
        return _report_pause(result, plan, request)
    if not request.is_json:
        serving = f" {describe_quorum(plan.snapshot)}." if plan.snapshot is not None else ""
        echo(sanitize(f"{plan.order}{serving}"))
    ensemble_name = sanitize(f"{ensemble.namespace}/{ensemble.name}")
    if not await confirm_change(f"{QUESTIONS[update.action]} {ensemble_name}?", options):
        return EXIT_FAILED
    result = await run_interruptible(
        lambda is_stopped: workloads.execute_update(
            plan,
            confirmation,
            build_progress_printer(options.output),
            is_stopped,
            timeout=options.timeout,
            dwell=options.dwell,
            waivers=options.waivers,
        )
    )
    if request.is_json:
        echo_json(build_document("Rollout", ensemble, **build_result_fields(result)), indent=2)
    else:
        echo(format_result(result, ensemble.name, ensemble.namespace))
    return get_exit_code(result)


def _report_pause(result: RolloutResult, plan: UpdatePlan, request: RolloutRequest) -> int:
    ensemble = plan.ensemble
    if result.status is not RolloutStatus.DONE:
        warn(sanitize(result.message))
    elif request.is_json:
        echo_json(build_document("Rollout", ensemble, status="held", partition=plan.replicas), indent=2)
    else:
        echo(sanitize(result.message))
        echo(f"To continue: {sanitize(_format_command(ensemble, 'resume'))}")
    return get_exit_code(result)
