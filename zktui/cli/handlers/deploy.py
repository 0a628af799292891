"""`zktui deploy`: the manifest with options, its diff, server-side apply, and the members watched until in quorum."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.cli.handlers.output import say, say_json, warn
from zktui.cli.handlers.rollout_common import (
    Changing,
    check_findings,
    confirmed,
    ended,
    exit_code,
    followed,
    pass_gate,
    rolled,
    teller,
    workloads_of,
)
from zktui.core import command_hints
from zktui.maintenance.model.run import JsonValue
from zktui.operations.rollout.apply import Outcome, Verdict, as_json
from zktui.operations.rollout.deploy import Deployed, Deployment
from zktui.operations.rollout.manifest import Wanted, as_yaml
from zktui.operations.rollout.snapshot import Snapshot
from zktui.session import Session
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FAILED,
    EXIT_FORBIDDEN,
    EXIT_INTERRUPTED,
    EXIT_OK,
    ConnectionFailedError,
    UsageError,
)
from zktui.util.text import format_count, sanitize


class Request(Struct, frozen=True):
    wanted: Wanted
    """Its namespace is filled in by where the session looks."""
    diff: bool = False
    """Only show what would change."""
    force: bool = False
    """Take fields that other managers own."""
    changing: Changing = Changing()

    @property
    def json(self) -> bool:
        return self.changing.output == "json"


async def deploy(session: Session, request: Request) -> int:
    """Returns the exit code: 0 in quorum, 3 not within the deadline or refused by a gate or a conflict.

    Raises ZktuiError for what can't begin.
    """
    if session.settings.all_namespaces:
        raise UsageError("An ensemble is deployed into one namespace.", "Give --namespace in place of -A.")
    workloads, changing = workloads_of(session), request.changing
    planned = await workloads.review_deployment(
        replace(request.wanted, namespace=session.context.namespace),
        lambda why: warn(sanitize(f"{why}.")),
        force=request.force,
        only_look=request.diff,
    )
    if not request.json and planned.outcomes:
        say(preview_text(planned.outcomes, full=request.diff))
    if not all(outcome.verdict.goes for outcome in planned.outcomes):
        return _refused(planned, request)
    if planned.final is None:
        check_findings(planned.findings, changing.waivers.acknowledged)
    typed = await pass_gate(planned.obstacles, planned.wanted.name, changing.override, quiet=request.json)
    if request.diff:
        if request.json:
            say_json(_document(planned.wanted, planned.outcomes, "diff"), indent=2)
        return EXIT_OK
    if planned.changes:
        what = f"{format_count(planned.changes, 'object')} in namespace {sanitize(planned.wanted.namespace)}"
        question = f"\nApply {what} of context {sanitize(session.context.context)}?"
        if not await confirmed(question, changing):
            return EXIT_FAILED
    done = await followed(
        lambda stopped: workloads.deploy(
            planned,
            typed,
            lambda outcome: None if request.json else say(sanitize(outcome.words)),
            teller(changing.output),
            stopped,
            timeout=changing.timeout,
            dwell=changing.dwell,
            waivers=changing.waivers,
        )
    )
    return _ended(planned, done, request)


# -- what it would do ----------------------------------------------------------------------------------


def preview_text(outcomes: Sequence[Outcome], *, full: bool) -> str:
    """What would be made (+), changed (~), left (=), and what is not accepted (!). `full`: new objects as YAML."""
    lines: list[str] = []
    for outcome in outcomes:
        match outcome.verdict:
            case Verdict.CREATE:
                lines.append(f"+ {outcome.title}")
                if full and outcome.after is not None:
                    lines += [f"    {line}" for line in as_yaml(outcome.document).splitlines()]
            case Verdict.CONFIGURE:
                lines.append(f"~ {outcome.title}" + ("   (its members are replaced)" if outcome.rolls else ""))
                lines += [f"    {line}" for difference in outcome.differences for line in difference.lines()]
            case Verdict.UNCHANGED:
                lines.append(f"= {outcome.title}")
            case Verdict.CONFLICT:
                lines += [f"! {outcome.title}", *(f"    {why}" for why in outcome.against)]
            case _:
                lines.append(f"! {outcome.title}: {outcome.why}")
    return "\n".join(sanitize(line) for line in lines)


def _refused(planned: Deployment, request: Request) -> int:
    """Nothing was sent but dry runs. Conflicts are told with what would take the fields."""
    bad = [outcome for outcome in planned.outcomes if not outcome.verdict.goes]
    if request.json:
        say_json(_document(planned.wanted, planned.outcomes, "refused"), indent=2)
    warn("Nothing was changed.")
    if any(outcome.verdict is Verdict.CONFLICT for outcome in bad):
        warn("Fields of other managers: give the options that leave them as they are, or take them with --force.")
    if all(outcome.forbidden for outcome in bad):
        return EXIT_FORBIDDEN
    return EXIT_BLOCKED


# -- how it ended --------------------------------------------------------------------------------------


def _ended(planned: Deployment, done: Deployed, request: Request) -> int:
    wanted = planned.wanted
    if done.refused is not None or len(done.outcomes) < len(planned.outcomes):
        return _cut_short(planned, done, request)
    if done.unread_by_members:
        again = command_hints.format_zktui("rollout", "restart", wanted.name, namespace=wanted.namespace)
        warn(sanitize(f"The members read the ConfigMap when they start: {again}"))
    if done.end is not None:
        if request.json:
            document = _document(wanted, done.outcomes, done.end.status.value)
            say_json({**document, "rollout": rolled(done.end)}, indent=2)
        else:
            say(ended(done.end, wanted.name, wanted.namespace))
        return exit_code(done.end)
    if done.reading is None:
        raise ConnectionFailedError(f"{sanitize(done.why)}.", "All objects were applied.")
    return _watched(wanted, done, done.reading, request)


def _cut_short(planned: Deployment, done: Deployed, request: Request) -> int:
    if request.json:
        result = "refused" if done.refused is not None else "interrupted"
        say_json(_document(planned.wanted, done.outcomes, result), indent=2)
    warn(
        "Stopped. Objects that were already applied are kept. "
        f"Try again to apply the rest: {command_hints.format_zktui('deploy')}"
    )
    if planned.rolls:
        go = command_hints.format_zktui("rollout", "resume", planned.wanted.name, namespace=planned.wanted.namespace)
        warn(sanitize(f"No member is replaced meanwhile. To continue the update: {go}"))
    if done.refused is None:
        return EXIT_INTERRUPTED
    return EXIT_FORBIDDEN if done.refused.forbidden else EXIT_FAILED


def _watched(wanted: Wanted, done: Deployed, reading: Snapshot, request: Request) -> int:
    if request.json:
        result = "done" if done.whole else "interrupted" if done.stopped else "waiting"
        waits: list[JsonValue] = [*done.waits_for]
        say_json(
            {**_document(wanted, done.outcomes, result), **_members_of(reading), "waitsFor": waits},
            indent=2,
        )
    if done.whole:
        if not request.json:
            members = format_count(len(reading.members), "member")
            say(sanitize(f"{reading.ensemble.name} is in quorum: {members}, leader {reading.quorum.leader}."))
        return EXIT_OK
    for each in done.waits_for:
        warn(f"waits for {sanitize(each)}")
    if done.stopped:
        warn("Left before everything was in quorum. What was applied stays.")
        return EXIT_INTERRUPTED
    look = command_hints.format_zktui("status")
    warn(f"Not in quorum after {request.changing.timeout:.0f} s. What was applied stays: look with {look}")
    return EXIT_BLOCKED


def _members_of(reading: Snapshot) -> dict[str, JsonValue]:
    quorum = reading.quorum
    return {
        "members": [
            {"pod": m.pod.name, "ready": m.pod.ready, "status": m.pod.status, "role": m.role.value}
            for m in reading.members
        ],
        "quorum": {"health": quorum.health.value, "voters": quorum.voters, "serving": quorum.serving},
        "leader": quorum.leader or None,
    }


def _document(wanted: Wanted, outcomes: Sequence[Outcome], result: str) -> dict[str, JsonValue]:
    """`zktui deploy -o json`; its keys are stable."""
    return {
        "apiVersion": "zktui/v1",
        "kind": "Deploy",
        "namespace": wanted.namespace,
        "name": wanted.name,
        "result": result,
        "objects": [as_json(outcome) for outcome in outcomes],
    }
