"""`zktui rollout` and `zktui set-resources`: update an ensemble's pods while tracking its quorum."""

import signal

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts
from zktui.cli.handlers.document import format_for_stdout, warn_with_document
from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.rollout_common import (
    ChangeOptions,
    build_json_object,
    build_progress_printer,
    build_read_error,
    build_result_fields,
    confirm_change,
    get_exit_code,
    require_workloads,
    run_interruptible,
    select_statefulset,
)
from zktui.cli.handlers.stop_review import JsonFields, present_review
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.redact_object import redact_object
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout.documents import (
    build_history_document,
    build_status_preview,
    build_update_preview,
    build_update_result,
)
from zktui.operations.rollout.manifest import to_yaml
from zktui.operations.rollout.member_order import list_outdated
from zktui.operations.rollout.preconditions import format_rollout_command, is_update_open
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.result import RolloutResult, RolloutStatus
from zktui.operations.rollout.revisions import Revision, list_revisions, select_undo_target
from zktui.operations.rollout.snapshot import RolloutSnapshot, read_snapshot
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan, UpdateRequest
from zktui.operations.rollout.wait import is_ensemble_healthy
from zktui.safety.journal.event import JsonValue
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_OK, BlockedError
from zktui.util.terminal import is_stdout_lost
from zktui.util.text import sanitize, to_sentence

QUESTIONS = {
    UpdateAction.RESTART: "Restart all members of",
    UpdateAction.UNDO: "Roll back",
    UpdateAction.RESUME: "Resume the rollout of",
    UpdateAction.SET_RESOURCES: "Change the resources of",
}


class RolloutRequest(Struct, frozen=True):
    verb: str
    """One of status, history, undo, restart, pause, resume and set-resources."""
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
    ensemble = await select_statefulset(session, request.verb)
    if request.verb == "status":
        return await _run_status(session, ensemble, request)
    if request.verb == "history":
        return await _run_history(session, ensemble, request)
    update = UpdateRequest(
        UpdateAction(request.verb), revision=request.revision, resources=request.resources, container=request.container
    )
    return await _run_update(session, ensemble, request, update)


# -- status and history --------------------------------------------------------------------------------


async def _run_status(session: Session, ensemble: Ensemble, request: RolloutRequest) -> int:
    """Print the status once, or until the update ends. Return 0 if the update is complete, and 3 if it is not."""
    clients = require_workloads(session).clients
    signals = list[signal.Signals]()
    clock = clients.clock
    deadline = clock.now() + request.options.timeout
    last_text = ""
    with handle_interrupts(signals.append):
        while True:
            snapshot = await read_snapshot(ensemble, clients)
            text = format_for_stdout(build_status_preview(snapshot).document)
            complete = is_ensemble_healthy(snapshot) and not is_update_open(snapshot)
            if not request.is_json and text != last_text:
                echo(text if not last_text else "\n" + text)
                last_text = text

            if complete or is_idle(snapshot) or not request.watch:
                break
            if signals or clock.now() > deadline or is_stdout_lost():
                break
            await clock.sleep(1.0)

    if request.is_json:
        echo_json(build_json_object("Rollout", ensemble, **_build_status_fields(snapshot)), indent=2)
    if complete:
        return EXIT_OK
    return EXIT_INTERRUPTED if signals else EXIT_BLOCKED


def is_idle(snapshot: RolloutSnapshot) -> bool:
    """Return whether all members are healthy and none will be replaced automatically (partition or OnDelete)."""
    sts = snapshot.statefulset
    held = sts.update_strategy == "OnDelete" or not list_outdated(snapshot, sts.first_ordinal + sts.partition)
    return is_ensemble_healthy(snapshot) and held and sts.observed_generation >= sts.generation


def _build_status_fields(snapshot: RolloutSnapshot) -> dict[str, JsonValue]:
    sts = snapshot.statefulset
    quorum = snapshot.quorum
    return {
        "strategy": sts.update_strategy,
        "partition": sts.partition,
        "updateRevision": sts.update_revision,
        "complete": is_ensemble_healthy(snapshot) and not is_update_open(snapshot),
        "quorum": {"health": quorum.health.value, "voters": quorum.voters, "serving": quorum.serving},
        "leader": quorum.leader or None,
        "members": [
            {
                "pod": member.pod.name,
                "revision": member.pod.revision,
                "updated": not snapshot.is_outdated(member),
                "ready": member.pod.ready,
                "role": member.role.value,
            }
            for member in snapshot.members
        ],
    }


async def _run_history(session: Session, ensemble: Ensemble, request: RolloutRequest) -> int:
    revisions = await _read_revisions(session, ensemble)
    snapshot = await read_snapshot(ensemble, require_workloads(session).clients)
    if request.revision is not None:
        revision = select_undo_target(revisions, request.revision)
        if isinstance(revision, Rejection):
            command = format_rollout_command("history", ensemble.name, ensemble.namespace)
            raise BlockedError(to_sentence(revision.message), f"To list the revisions: {command}")
        revisions = (revision,)

    if request.is_json:
        entries: list[JsonValue] = [_build_revision_fields(revision, snapshot) for revision in revisions]
        echo_json(build_json_object("RolloutHistory", ensemble, revisions=entries), indent=2)
    elif request.revision is not None:
        lines: list[str] = []
        for difference in revisions[0].changes:
            lines += difference.format_lines()
        lines += to_yaml(redact_object(revisions[0].template)).splitlines()
        echo("\n".join(map(sanitize, lines)))
    else:
        echo(format_for_stdout(build_history_document(revisions, snapshot)))
    return EXIT_OK


def _build_revision_fields(revision: Revision, snapshot: RolloutSnapshot) -> dict[str, JsonValue]:
    return {
        "revision": revision.number,
        "name": revision.name,
        "created": revision.created,
        "changeCause": revision.cause or None,
        "members": [member.pod.name for member in snapshot.members if member.pod.revision == revision.name],
        "changes": [{"path": d.path, "before": d.before, "after": d.after} for d in revision.changes],
    }


async def _read_revisions(session: Session, ensemble: Ensemble) -> tuple[Revision, ...]:
    reply = await list_revisions(require_workloads(session).clients.objects, ensemble.statefulset)
    if not isinstance(reply, Success):
        raise build_read_error(reply, "the revisions")
    return reply.value


# -- changes -------------------------------------------------------------------------------------------


async def _run_update(session: Session, ensemble: Ensemble, request: RolloutRequest, update: UpdateRequest) -> int:
    """Print the planned change and its review, ask for confirmation, and run the rolling update."""
    workloads = require_workloads(session)
    options = request.options
    plan = await workloads.plan_update(
        ensemble,
        update,
        lambda reason: warn(sanitize(to_sentence(reason))),
        options=options.get_stop_options(),
        plan_only=options.plan_only,
    )
    preview = build_update_preview(plan)
    if preview.is_view_only and not options.plan_only:
        if request.is_json:
            _print_result_json(ensemble, RolloutResult(RolloutStatus.DONE, preview.summary, seconds=0.0))
        else:
            echo(format_for_stdout(preview.document))
        return EXIT_OK

    def print_json(fields: JsonFields) -> None:
        echo_json(build_json_object("RolloutPlan", ensemble, message=preview.summary, **fields), indent=2)

    exit_code = present_review(preview, plan_only=options.plan_only, print_json=print_json if request.is_json else None)
    if exit_code is not None:
        return exit_code

    if update.action is UpdateAction.PAUSE:  # pausing stops no member, so it needs no confirmation
        result = await run_interruptible(lambda is_stopped: workloads.execute_update(plan, lambda _: None, is_stopped))
        return _report_pause(result, plan, request)

    ensemble_name = sanitize(f"{ensemble.namespace}/{ensemble.name}")
    if not await confirm_change(f"{QUESTIONS[update.action]} {ensemble_name}?", options):
        return EXIT_FAILED
    result = await run_interruptible(
        lambda is_stopped: workloads.execute_update(
            plan,
            build_progress_printer(options),
            is_stopped,
            timeout=options.timeout,
        )
    )

    if request.is_json:
        _print_result_json(ensemble, result)
    else:
        echo(f"\n{format_for_stdout(build_update_result(plan, result).document)}")
    return get_exit_code(result)


def _report_pause(result: RolloutResult, plan: UpdatePlan, request: RolloutRequest) -> int:
    document = build_update_result(plan, result).document
    if result.status is not RolloutStatus.DONE:
        warn_with_document(document)
        if request.is_json:
            _print_result_json(plan.ensemble, result)
    elif request.is_json:
        echo_json(build_json_object("Rollout", plan.ensemble, status="held", partition=plan.replicas), indent=2)
    else:
        echo(format_for_stdout(document))
    return get_exit_code(result)


def _print_result_json(ensemble: Ensemble, result: RolloutResult) -> None:
    echo_json(build_json_object("Rollout", ensemble, **build_result_fields(result)), indent=2)
