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
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus, to_json
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.manifest import DeploySpec, to_yaml
from zktui.operations.rollout.snapshot import RolloutSnapshot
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
    wanted: DeploySpec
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
    planned = await workloads.plan_deploy(
        replace(request.wanted, namespace=session.context.namespace),
        lambda why: warn(sanitize(f"{why}.")),
        force=request.force,
        preview_only=request.diff,
    )
    if not request.json and planned.results:
        say(preview_text(planned.results, full=request.diff))
    if not all(outcome.status.is_accepted for outcome in planned.results):
        return _refused(planned, request)
    if planned.fatal_obstacle is None:
        check_findings(planned.findings, changing.waivers.acknowledged)
    typed = await pass_gate(planned.obstacles, planned.spec.name, changing.override, quiet=request.json)
    if request.diff:
        if request.json:
            say_json(_document(planned.spec, planned.results, "diff"), indent=2)
        return EXIT_OK
    if planned.change_count:
        what = f"{format_count(planned.change_count, 'object')} in namespace {sanitize(planned.spec.namespace)}"
        question = f"\nApply {what} of context {sanitize(session.context.context)}?"
        if not await confirmed(question, changing):
            return EXIT_FAILED
    done = await followed(
        lambda stopped: workloads.execute_deploy(
            planned,
            typed,
            lambda outcome: None if request.json else say(sanitize(outcome.summary)),
            teller(changing.output),
            stopped,
            timeout=changing.timeout,
            dwell=changing.dwell,
            waivers=changing.waivers,
        )
    )
    return _ended(planned, done, request)


# -- what it would do ----------------------------------------------------------------------------------


def preview_text(outcomes: Sequence[ApplyResult], *, full: bool) -> str:
    """What would be made (+), changed (~), left (=), and what is not accepted (!). `full`: new objects as YAML."""
    lines: list[str] = []
    for outcome in outcomes:
        match outcome.status:
            case ApplyStatus.CREATED:
                lines.append(f"+ {outcome.title}")
                if full and outcome.after is not None:
                    lines += [f"    {line}" for line in to_yaml(outcome.document).splitlines()]
            case ApplyStatus.CONFIGURED:
                lines.append(
                    f"~ {outcome.title}" + ("   (its members are replaced)" if outcome.replaces_members else "")
                )
                lines += [f"    {line}" for difference in outcome.differences for line in difference.format_lines()]
            case ApplyStatus.UNCHANGED:
                lines.append(f"= {outcome.title}")
            case ApplyStatus.CONFLICT:
                lines += [f"! {outcome.title}", *(f"    {why}" for why in outcome.rejection_reasons)]
            case _:
                lines.append(f"! {outcome.title}: {outcome.error}")
    return "\n".join(sanitize(line) for line in lines)


def _refused(planned: DeployPlan, request: Request) -> int:
    """Nothing was sent but dry runs. Conflicts are told with what would take the fields."""
    bad = [outcome for outcome in planned.results if not outcome.status.is_accepted]
    if request.json:
        say_json(_document(planned.spec, planned.results, "refused"), indent=2)
    warn("Nothing was changed.")
    if any(outcome.status is ApplyStatus.CONFLICT for outcome in bad):
        warn("Fields of other managers: give the options that leave them as they are, or take them with --force.")
    if all(outcome.forbidden for outcome in bad):
        return EXIT_FORBIDDEN
    return EXIT_BLOCKED


# -- how it ended --------------------------------------------------------------------------------------


def _ended(planned: DeployPlan, done: DeployResult, request: Request) -> int:
    wanted = planned.spec
    if done.rejected is not None or len(done.results) < len(planned.results):
        return _cut_short(planned, done, request)
    if done.needs_restart:
        again = command_hints.format_zktui("rollout", "restart", wanted.name, namespace=wanted.namespace)
        warn(sanitize(f"The members read the ConfigMap when they start: {again}"))
    if done.rollout is not None:
        if request.json:
            document = _document(wanted, done.results, done.rollout.status.value)
            say_json({**document, "rollout": rolled(done.rollout)}, indent=2)
        else:
            say(ended(done.rollout, wanted.name, wanted.namespace))
        return exit_code(done.rollout)
    if done.snapshot is None:
        raise ConnectionFailedError(f"{sanitize(done.error)}.", "All objects were applied.")
    return _watched(wanted, done, done.snapshot, request)


def _cut_short(planned: DeployPlan, done: DeployResult, request: Request) -> int:
    if request.json:
        result = "refused" if done.rejected is not None else "interrupted"
        say_json(_document(planned.spec, done.results, result), indent=2)
    warn(
        "Stopped. Objects that were already applied are kept. "
        f"Try again to apply the rest: {command_hints.format_zktui('deploy')}"
    )
    if planned.replaces_members:
        go = command_hints.format_zktui("rollout", "resume", planned.spec.name, namespace=planned.spec.namespace)
        warn(sanitize(f"No member is replaced meanwhile. To continue the update: {go}"))
    if done.rejected is None:
        return EXIT_INTERRUPTED
    return EXIT_FORBIDDEN if done.rejected.forbidden else EXIT_FAILED


def _watched(wanted: DeploySpec, done: DeployResult, reading: RolloutSnapshot, request: Request) -> int:
    if request.json:
        result = "done" if done.is_healthy else "interrupted" if done.stopped else "waiting"
        waits: list[JsonValue] = [*done.unready_reasons]
        say_json(
            {**_document(wanted, done.results, result), **_members_of(reading), "waitsFor": waits},
            indent=2,
        )
    if done.is_healthy:
        if not request.json:
            members = format_count(len(reading.members), "member")
            say(sanitize(f"{reading.ensemble.name} is in quorum: {members}, leader {reading.quorum.leader}."))
        return EXIT_OK
    for each in done.unready_reasons:
        warn(f"waits for {sanitize(each)}")
    if done.stopped:
        warn("Left before everything was in quorum. What was applied stays.")
        return EXIT_INTERRUPTED
    look = command_hints.format_zktui("status")
    warn(f"Not in quorum after {request.changing.timeout:.0f} s. What was applied stays: look with {look}")
    return EXIT_BLOCKED


def _members_of(reading: RolloutSnapshot) -> dict[str, JsonValue]:
    quorum = reading.quorum
    return {
        "members": [
            {"pod": m.pod.name, "ready": m.pod.ready, "status": m.pod.status, "role": m.role.value}
            for m in reading.members
        ],
        "quorum": {"health": quorum.health.value, "voters": quorum.voters, "serving": quorum.serving},
        "leader": quorum.leader or None,
    }


def _document(wanted: DeploySpec, outcomes: Sequence[ApplyResult], result: str) -> dict[str, JsonValue]:
    """`zktui deploy -o json`; its keys are stable."""
    return {
        "apiVersion": "zktui/v1",
        "kind": "Deploy",
        "namespace": wanted.namespace,
        "name": wanted.name,
        "result": result,
        "objects": [to_json(outcome) for outcome in outcomes],
    }
