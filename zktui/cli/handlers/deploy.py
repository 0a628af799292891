"""`zktui deploy`: render the manifest, show its diff, apply it server-side, and wait for quorum."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.rollout_common import (
    ChangeOptions,
    build_progress_printer,
    build_result_fields,
    check_findings,
    check_obstacles,
    confirm_change,
    format_result,
    get_exit_code,
    require_workloads,
    run_interruptible,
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


class DeployRequest(Struct, frozen=True):
    spec: DeploySpec
    """The desired deployment. Its namespace is filled in from the session."""
    diff: bool = False
    """Only show what would change."""
    force: bool = False
    """Take over fields that other managers own."""
    options: ChangeOptions = ChangeOptions()

    @property
    def is_json(self) -> bool:
        return self.options.output == "json"


async def run_deploy(session: Session, request: DeployRequest) -> int:
    """Deploy the ensemble and return the exit code. Raises ZktuiError if the deployment cannot start.

    The code is 0 once there is a quorum, and 3 after a timeout or if a gate or a conflict blocks the change.
    """
    if session.settings.all_namespaces:
        raise UsageError("An ensemble is deployed into one namespace.", "Give --namespace in place of -A.")
    workloads, options = require_workloads(session), request.options
    deployment = await workloads.plan_deploy(
        replace(request.spec, namespace=session.context.namespace),
        lambda reason: warn(sanitize(f"{reason}.")),
        force=request.force,
        preview_only=request.diff,
    )
    if not request.is_json and deployment.results:
        echo(format_preview(deployment.results, full=request.diff))
    if not all(outcome.status.is_accepted for outcome in deployment.results):
        return _report_rejection(deployment, request)
    if deployment.fatal_obstacle is None:
        check_findings(deployment.findings, options.waivers.acknowledged)
    confirmation = await check_obstacles(
        deployment.obstacles, deployment.spec.name, options.override, quiet=request.is_json
    )
    if request.diff:
        if request.is_json:
            echo_json(_build_document(deployment.spec, deployment.results, "diff"), indent=2)
        return EXIT_OK
    if deployment.change_count:
        objects, namespace = format_count(deployment.change_count, "object"), sanitize(deployment.spec.namespace)
        question = f"\nApply {objects} in namespace {namespace} of context {sanitize(session.context.context)}?"
        if not await confirm_change(question, options):
            return EXIT_FAILED
    result = await run_interruptible(
        lambda is_stopped: workloads.execute_deploy(
            deployment,
            confirmation,
            lambda outcome: None if request.is_json else echo(sanitize(outcome.summary)),
            build_progress_printer(options.output),
            is_stopped,
            timeout=options.timeout,
            dwell=options.dwell,
            waivers=options.waivers,
        )
    )
    return _report_result(deployment, result, request)


# -- preview -------------------------------------------------------------------------------------------


def format_preview(outcomes: Sequence[ApplyResult], *, full: bool) -> str:
    """Format the objects to be created (+), changed (~), left unchanged (=) or rejected (!).

    With `full`, new objects are shown as YAML.
    """
    lines: list[str] = []
    for outcome in outcomes:
        match outcome.status:
            case ApplyStatus.CREATED:
                lines.append(f"+ {outcome.title}")
                if full and outcome.after is not None:
                    lines += [f"    {line}" for line in to_yaml(outcome.document).splitlines()]
            case ApplyStatus.CONFIGURED:
                note = "   (its members are replaced)" if outcome.replaces_members else ""
                lines.append(f"~ {outcome.title}{note}")
                lines += [f"    {line}" for difference in outcome.differences for line in difference.format_lines()]
            case ApplyStatus.UNCHANGED:
                lines.append(f"= {outcome.title}")
            case ApplyStatus.CONFLICT:
                lines += [f"! {outcome.title}", *(f"    {reason}" for reason in outcome.rejection_reasons)]
            case _:
                lines.append(f"! {outcome.title}: {outcome.error}")
    return "\n".join(sanitize(line) for line in lines)


def _report_rejection(deployment: DeployPlan, request: DeployRequest) -> int:
    """Report that the dry run was rejected, and return the exit code. For conflicts, explain how to take the fields."""
    rejected = [outcome for outcome in deployment.results if not outcome.status.is_accepted]
    if request.is_json:
        echo_json(_build_document(deployment.spec, deployment.results, "refused"), indent=2)
    warn("Nothing was changed.")
    if any(outcome.status is ApplyStatus.CONFLICT for outcome in rejected):
        warn("Fields of other managers: give the options that leave them as they are, or take them with --force.")
    if all(outcome.forbidden for outcome in rejected):
        return EXIT_FORBIDDEN
    return EXIT_BLOCKED


# -- result --------------------------------------------------------------------------------------------


def _report_result(deployment: DeployPlan, result: DeployResult, request: DeployRequest) -> int:
    spec = deployment.spec
    if result.rejected is not None or len(result.results) < len(deployment.results):
        return _report_partial_apply(deployment, result, request)
    if result.needs_restart:
        restart_command = command_hints.format_zktui("rollout", "restart", spec.name, namespace=spec.namespace)
        warn(sanitize(f"The members read the ConfigMap when they start: {restart_command}"))
    if result.rollout is not None:
        if request.is_json:
            document = _build_document(spec, result.results, result.rollout.status.value)
            echo_json({**document, "rollout": build_result_fields(result.rollout)}, indent=2)
        else:
            echo(format_result(result.rollout, spec.name, spec.namespace))
        return get_exit_code(result.rollout)
    if result.snapshot is None:
        raise ConnectionFailedError(f"{sanitize(result.error)}.", "All objects were applied.")
    return _report_quorum(spec, result, result.snapshot, request)


def _report_partial_apply(deployment: DeployPlan, result: DeployResult, request: DeployRequest) -> int:
    if request.is_json:
        status = "refused" if result.rejected is not None else "interrupted"
        echo_json(_build_document(deployment.spec, result.results, status), indent=2)
    warn(
        "Stopped. Objects that were already applied are kept. "
        f"Try again to apply the rest: {command_hints.format_zktui('deploy')}"
    )
    if deployment.replaces_members:
        resume_command = command_hints.format_zktui(
            "rollout", "resume", deployment.spec.name, namespace=deployment.spec.namespace
        )
        warn(sanitize(f"No member is replaced meanwhile. To continue the update: {resume_command}"))
    if result.rejected is None:
        return EXIT_INTERRUPTED
    return EXIT_FORBIDDEN if result.rejected.forbidden else EXIT_FAILED


def _report_quorum(spec: DeploySpec, result: DeployResult, snapshot: RolloutSnapshot, request: DeployRequest) -> int:
    if request.is_json:
        status = "done" if result.is_healthy else "interrupted" if result.stopped else "waiting"
        waits_for: list[JsonValue] = [*result.unready_reasons]
        echo_json(
            {**_build_document(spec, result.results, status), **_build_member_fields(snapshot), "waitsFor": waits_for},
            indent=2,
        )
    if result.is_healthy:
        if not request.is_json:
            members = format_count(len(snapshot.members), "member")
            echo(sanitize(f"{snapshot.ensemble.name} is in quorum: {members}, leader {snapshot.quorum.leader}."))
        return EXIT_OK
    for reason in result.unready_reasons:
        warn(f"waits for {sanitize(reason)}")
    if result.stopped:
        warn("Left before everything was in quorum. What was applied stays.")
        return EXIT_INTERRUPTED
    status_command = command_hints.format_zktui("status")
    warn(f"Not in quorum after {request.options.timeout:.0f} s. What was applied stays: look with {status_command}")
    return EXIT_BLOCKED


def _build_member_fields(snapshot: RolloutSnapshot) -> dict[str, JsonValue]:
    quorum = snapshot.quorum
    return {
        "members": [
            {"pod": m.pod.name, "ready": m.pod.ready, "status": m.pod.status, "role": m.role.value}
            for m in snapshot.members
        ],
        "quorum": {"health": quorum.health.value, "voters": quorum.voters, "serving": quorum.serving},
        "leader": quorum.leader or None,
    }


def _build_document(spec: DeploySpec, outcomes: Sequence[ApplyResult], result: str) -> dict[str, JsonValue]:
    """Return the JSON document of `zktui deploy -o json`. Its keys are stable."""
    return {
        "apiVersion": "zktui/v1",
        "kind": "Deploy",
        "namespace": spec.namespace,
        "name": spec.name,
        "result": result,
        "objects": [to_json(outcome) for outcome in outcomes],
    }
