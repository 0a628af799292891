"""`zktui rollout` and `zktui set-resources`: updates of an ensemble's pods, with quorum beside them."""

from __future__ import annotations

import signal
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct

from zktui.cli.handlers.console import interrupts
from zktui.cli.handlers.output import TextColumn, say, say_json, table, warn
from zktui.cli.handlers.rollout_common import (
    Changing,
    check_findings,
    confirmed,
    document,
    ended,
    exit_code,
    followed,
    pass_gate,
    rolled,
    teller,
    the_ensemble,
    unread,
    workloads_of,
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
from zktui.operations.rollout.template_change import UpdateAction, UpdatePlan, UpdateRequest, is_update_open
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


class Request(Struct, frozen=True):
    verb: str
    """status, history, undo, restart, pause, resume, set-resources."""
    name: str = ""
    revision: int | None = None
    """history: the one to show; undo: the one to go back to."""
    watch: bool = True
    wish: ResourceRequirements = ResourceRequirements()
    container: str = ""
    changing: Changing = Changing()

    @property
    def json(self) -> bool:
        return self.changing.output == "json"


async def rollout(session: Session, request: Request) -> int:
    """Returns the exit code: 0 done, 3 blocked, 4 not permitted. Raises ZktuiError for what can't begin."""
    ensemble = await the_ensemble(session, request.name)
    if request.verb == "status":
        return await _status(session, ensemble, request)
    if request.verb == "history":
        return await _history(session, ensemble, request)
    update = UpdateRequest(UpdateAction(request.verb), request.revision, request.wish, request.container)
    return await _change(session, ensemble, request, update)


# -- looking -------------------------------------------------------------------------------------------


async def _status(session: Session, ensemble: Ensemble, request: Request) -> int:
    """Once, or until the update is over: 0 then, 3 while it is not."""
    ports, stops = workloads_of(session).clients, list[signal.Signals]()
    clock = ports.clock
    end, said = clock.now() + request.changing.timeout, ""
    with interrupts(stops.append):
        while True:
            reading = await read_snapshot(ensemble, ports)
            words = status_text(reading)
            over = is_ensemble_healthy(reading) and not is_update_open(reading)
            if not request.json and words != said:
                say(words if not said else "\n" + words)
                said = words
            if over or waits_for_nobody(reading) or not request.watch or stops or clock.now() > end or is_stdout_lost():
                break
            await clock.sleep(1.0)
    if request.json:
        say_json(document("Rollout", ensemble, **_reading_json(reading)), indent=2)
    return EXIT_OK if over else EXIT_INTERRUPTED if stops else EXIT_BLOCKED


def waits_for_nobody(reading: RolloutSnapshot) -> bool:
    """All are well, and the others are not replaced automatically: held by the partition, or OnDelete."""
    sts = reading.statefulset
    kept = sts.update_strategy == "OnDelete" or not list_outdated(reading, sts.first_ordinal + sts.partition)
    return is_ensemble_healthy(reading) and kept and sts.observed_generation >= sts.generation


def status_text(reading: RolloutSnapshot) -> str:
    """Where the update stands, member by member, and quorum beside it."""
    sts = reading.statefulset
    updated = sum(not reading.is_outdated(m) for m in reading.members)
    head = (
        f"{reading.ensemble.namespace}/{reading.ensemble.name}   {updated} of {sts.replicas} on {sts.update_revision}"
    )
    if sts.partition:
        head += f", held below ordinal {sts.first_ordinal + sts.partition}"
    lines = [sanitize(head), sanitize(describe_quorum(reading))]
    lines += [sanitize(f"  {m.pod.name}  {describe_member(reading, m)}") for m in reading.members]
    left = list_outdated(reading, 0)
    if left:
        lines.append(sanitize(plan_order(reading, left, on_delete=sts.update_strategy == "OnDelete")[1]))
    elif is_ensemble_healthy(reading):
        lines.append(
            f"The update is complete: {format_count(len(reading.members), 'member')} on {sts.update_revision}."
        )
    return "\n".join(lines)


def _reading_json(reading: RolloutSnapshot) -> dict[str, JsonValue]:
    sts, quorum = reading.statefulset, reading.quorum
    return {
        "strategy": sts.update_strategy,
        "partition": sts.partition,
        "updateRevision": sts.update_revision,
        "complete": is_ensemble_healthy(reading) and not is_update_open(reading),
        "quorum": {"health": quorum.health.value, "voters": quorum.voters, "serving": quorum.serving},
        "leader": quorum.leader or None,
        "members": [
            {
                "pod": m.pod.name,
                "revision": m.pod.revision,
                "updated": not reading.is_outdated(m),
                "ready": m.pod.ready,
                "role": m.role.value,
            }
            for m in reading.members
        ],
    }


async def _history(session: Session, ensemble: Ensemble, request: Request) -> int:
    found = await _revisions(session, ensemble)
    reading = await read_snapshot(ensemble, workloads_of(session).clients)
    if request.revision is not None:
        one = select_undo_target(found, request.revision)
        if isinstance(one, Rejection):
            raise BlockedError(f"{one.message}.", f"See {_line(ensemble, 'history')}")
        found = (one,)
    if request.json:
        revisions: list[JsonValue] = [_revision_json(r, reading) for r in found]
        say_json(document("RolloutHistory", ensemble, revisions=revisions), indent=2)
    elif request.revision is not None:
        say("\n".join(sanitize(line) for line in [*_changes(found[0]), *to_yaml(found[0].template).splitlines()]))
    else:
        say(history_text(found, reading))
    return EXIT_OK


def history_text(revisions: Sequence[Revision], reading: RolloutSnapshot) -> str:
    """The revisions, newest last, with what changed from each to the next beneath it."""
    if not revisions:
        return "There is no revision."

    def list_members(revision: Revision) -> str:
        return ", ".join(member.pod.name for member in reading.members if member.pod.revision == revision.name) or "-"

    first, *lines = table(
        revisions,
        TextColumn("REVISION", lambda revision: str(revision.number), align_right=True),
        TextColumn("NAME", lambda revision: revision.name),
        TextColumn("CREATED", lambda revision: revision.created),
        TextColumn("MEMBERS", list_members),
        TextColumn("CHANGE-CAUSE", lambda revision: revision.cause or "<none>"),
    ).splitlines()
    told = zip(lines, revisions, strict=True)
    return "\n".join([first, *(part for line, one in told for part in (line, *_indented(_changes(one))))])


def _indented(lines: Iterable[str]) -> Iterator[str]:
    return (f"    {sanitize(line)}" for line in lines)


def _changes(one: Revision) -> list[str]:
    return [line for difference in one.changes for line in difference.format_lines()]


def _revision_json(one: Revision, reading: RolloutSnapshot) -> dict[str, JsonValue]:
    return {
        "revision": one.number,
        "name": one.name,
        "created": one.created,
        "changeCause": one.cause or None,
        "members": [m.pod.name for m in reading.members if m.pod.revision == one.name],
        "changes": [{"path": d.path, "before": d.before, "after": d.after} for d in one.changes],
    }


async def _revisions(session: Session, ensemble: Ensemble) -> tuple[Revision, ...]:
    found = await list_revisions(workloads_of(session).clients.objects, ensemble.statefulset)
    if not isinstance(found, Success):
        raise unread(found, "the revisions")
    return found.value


def _line(ensemble: Ensemble, verb: str) -> str:
    return command_hints.format_zktui("rollout", verb, ensemble.name, namespace=ensemble.namespace)


# -- changing ------------------------------------------------------------------------------------------


async def _change(session: Session, ensemble: Ensemble, request: Request, update: UpdateRequest) -> int:
    """What would be changed, the gates, the question, and the rolling update itself."""
    workloads, changing = workloads_of(session), request.changing
    reviewed = await workloads.plan_update(ensemble, update, lambda why: warn(sanitize(f"{why}.")))
    if not request.json and reviewed.steps:
        say("\n".join(map(sanitize, reviewed.steps)))
    if reviewed.fatal_obstacle is not None and reviewed.fatal_obstacle.code is ObstacleCode.NO_CHANGE:
        say(sanitize(f"{reviewed.fatal_obstacle.text}: nothing was changed."))
        return EXIT_OK
    if reviewed.fatal_obstacle is None:
        check_findings(reviewed.findings, changing.waivers.acknowledged)
    typed = await pass_gate(reviewed.obstacles, ensemble.name, changing.override, quiet=request.json)
    if update.action is UpdateAction.PAUSE:  # it only keeps members from being stopped: nobody is asked
        end = await followed(lambda _: workloads.execute_update(reviewed, typed, teller(changing.output)))
        return _paused(end, reviewed, request)
    if not request.json:
        serving = f" {describe_quorum(reviewed.snapshot)}." if reviewed.snapshot is not None else ""
        say(sanitize(f"{reviewed.order}{serving}"))
    which = sanitize(f"{ensemble.namespace}/{ensemble.name}")
    if not await confirmed(f"{QUESTIONS[update.action]} {which}?", changing):
        return EXIT_FAILED
    end = await followed(
        lambda stopped: workloads.execute_update(
            reviewed,
            typed,
            teller(changing.output),
            stopped,
            timeout=changing.timeout,
            dwell=changing.dwell,
            waivers=changing.waivers,
        )
    )
    if request.json:
        say_json(document("Rollout", ensemble, **rolled(end)), indent=2)
    else:
        say(ended(end, ensemble.name, ensemble.namespace))
    return exit_code(end)


def _paused(end: RolloutResult, reviewed: UpdatePlan, request: Request) -> int:
    ensemble = reviewed.ensemble
    if end.status is not RolloutStatus.DONE:
        warn(sanitize(end.message))
    elif request.json:
        say_json(document("Rollout", ensemble, status="held", partition=reviewed.replicas), indent=2)
    else:
        say(sanitize(end.message))
        say(f"To continue: {sanitize(_line(ensemble, 'resume'))}")
    return exit_code(end)
