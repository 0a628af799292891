"""`zktui deploy`: render the manifest, show its diff, apply it server-side, and wait for quorum."""

from collections.abc import Sequence

from msgspec import Struct

from zktui.cli.handlers.document import format_for_stdout, warn_with_document
from zktui.cli.handlers.output import echo, echo_json, echo_prose, warn
from zktui.cli.handlers.rollout_common import (
    ChangeOptions,
    build_progress_printer,
    build_result_fields,
    confirm_change,
    get_exit_code,
    require_workloads,
    run_interruptible,
    select_statefulset,
)
from zktui.cli.handlers.select_ensemble import find_ensembles
from zktui.cli.handlers.stop_review import JsonFields, present_review
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus, to_json
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.deploy_documents import build_deploy_preview, build_deploy_result
from zktui.operations.rollout.manifest import DeploySpec, find_spec_error, format_connection_string
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import OperationPreview
from zktui.safety.journal.event import JsonValue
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
from zktui.util.structs import replace
from zktui.util.text import format_count, sanitize, to_sentence


class DeployRequest(Struct, frozen=True):
    spec: DeploySpec
    """The desired deployment. Its namespace, and its name if --ensemble has one, come from the session."""
    diff: bool = False
    """Whether to show the changes without applying them."""
    force: bool = False
    """Take over fields that other managers own."""
    options: ChangeOptions = ChangeOptions()

    @property
    def is_json(self) -> bool:
        return self.options.output == "json"


class _DeployEnding(Struct, frozen=True):
    status: str
    exit_code: int
    json_fields: dict[str, JsonValue] = {}


async def run_deploy(session: Session, request: DeployRequest) -> int:
    """Deploy the ensemble and return the exit code. Raises ZktuiError if the deployment cannot start.

    The code is 0 once there is a quorum, and 3 after a timeout or if a gate or a conflict blocks the change.
    """
    if session.settings.all_namespaces:
        raise UsageError("deploy needs a single namespace.", "Nothing was changed. Use --namespace instead of -A.")

    workloads = require_workloads(session)
    options = request.options
    deployment = await workloads.plan_deploy(
        await _select_target(session, request.spec),
        lambda reason: warn(sanitize(to_sentence(reason))),
        options=options.get_stop_options(),
        force=request.force,
        preview_only=request.diff and not options.plan_only,
        plan_only=options.plan_only,
    )
    preview = build_deploy_preview(deployment, diff_only=request.diff)
    if not all(outcome.status.is_accepted for outcome in deployment.results):
        return _report_rejection(deployment, preview, request)

    def print_json(fields: JsonFields) -> None:
        result = "plan" if options.plan_only else "refused"
        echo_json(_build_json(deployment.spec, deployment.results, result) | fields, indent=2)

    exit_code = present_review(preview, plan_only=options.plan_only, print_json=print_json if request.is_json else None)
    if exit_code is not None:
        return exit_code

    if request.diff:
        if request.is_json:
            echo_json(_build_json(deployment.spec, deployment.results, "diff"), indent=2)
        return EXIT_OK
    if deployment.change_count and not await _confirm_deploy(session, deployment, options):
        return EXIT_FAILED

    def print_applied(outcome: ApplyResult) -> None:
        if not request.is_json:
            echo_prose(sanitize(outcome.summary))

    result = await run_interruptible(
        lambda is_stopped: workloads.execute_deploy(
            deployment,
            print_applied,
            build_progress_printer(options),
            is_stopped,
            timeout=options.timeout,
        )
    )
    return _report_result(deployment, result, request)


async def _confirm_deploy(session: Session, deployment: DeployPlan, options: ChangeOptions) -> bool:
    objects = format_count(deployment.change_count, "object")
    namespace = sanitize(deployment.spec.namespace)
    question = f"Apply {objects} in namespace {namespace} of context {sanitize(session.context.name)}?"
    return await confirm_change(question, options)


async def _select_target(session: Session, spec: DeploySpec) -> DeploySpec:
    """Return the spec for the ensemble that the command line selects, which need not exist yet. Raises ZktuiError."""
    name = session.settings.ensemble_name or spec.name
    if session.settings.ensemble and await find_ensembles(session):
        name = (await select_statefulset(session)).name
    spec = replace(spec, namespace=session.context.namespace, name=name)
    if problem := find_spec_error(spec):
        raise UsageError(f"Cannot deploy: {problem}.", "Nothing was changed.")
    return spec


def _report_rejection(deployment: DeployPlan, preview: OperationPreview, request: DeployRequest) -> int:
    """Report that the dry run failed, and return the exit code."""
    rejected = [outcome for outcome in deployment.results if not outcome.status.is_accepted]
    if request.is_json:
        echo_json(_build_json(deployment.spec, deployment.results, "refused"), indent=2)
    else:
        echo(format_for_stdout(preview.document) + "\n")
    warn(f"The dry run failed for {format_count(len(rejected), 'object')}. Nothing was changed.")
    if any(outcome.status is ApplyStatus.CONFLICT for outcome in rejected):
        warn("Another field manager owns some fields. Use flags that keep their values, or take them with --force.")
    return EXIT_FORBIDDEN if all(outcome.forbidden for outcome in rejected) else EXIT_BLOCKED


def _report_result(deployment: DeployPlan, result: DeployResult, request: DeployRequest) -> int:
    """Print the result, as text on standard error if the deploy did not succeed, and return the exit code."""
    ending = _classify_result(deployment, result)
    document = build_deploy_result(deployment, result).document
    if request.is_json:
        echo_json(_build_json(deployment.spec, result.results, ending.status) | ending.json_fields, indent=2)
    if ending.exit_code != EXIT_OK or (request.is_json and result.needs_restart):
        warn_with_document(document)
    elif not request.is_json:
        echo(f"\n{format_for_stdout(document)}")
    return ending.exit_code


def _classify_result(deployment: DeployPlan, result: DeployResult) -> _DeployEnding:
    """Return how the deploy ended. Raises ConnectionFailedError if the ensemble could not be read afterwards."""
    if result.rejected is not None:
        status = "unknown" if result.is_unknown else "refused"
        return _DeployEnding(status, EXIT_FORBIDDEN if result.rejected.forbidden else EXIT_FAILED)
    if len(result.results) < len(deployment.results):
        return _DeployEnding("interrupted", EXIT_INTERRUPTED)

    if (rollout := result.rollout) is not None:
        return _DeployEnding(rollout.status.value, get_exit_code(rollout), {"rollout": build_result_fields(rollout)})
    if result.snapshot is None:
        restart = " Restart the members to load the changed ConfigMap." if result.needs_restart else ""
        raise ConnectionFailedError(sanitize(to_sentence(result.error)), f"All objects were applied.{restart}")

    fields = _build_member_fields(result.snapshot)
    fields["waitsFor"] = [*result.unready_reasons]
    if result.is_healthy:
        return _DeployEnding("done", EXIT_OK, fields)
    if result.stopped:
        return _DeployEnding("interrupted", EXIT_INTERRUPTED, fields)
    return _DeployEnding("waiting", EXIT_BLOCKED, fields)


def _build_member_fields(snapshot: RolloutSnapshot) -> dict[str, JsonValue]:
    quorum = snapshot.quorum
    return {
        "members": [
            {"pod": member.pod.name, "ready": member.pod.ready, "status": member.pod.status, "role": member.role.value}
            for member in snapshot.members
        ],
        "quorum": {"health": quorum.health.value, "voters": quorum.voters, "serving": quorum.serving},
        "leader": quorum.leader or None,
    }


def _build_json(spec: DeploySpec, outcomes: Sequence[ApplyResult], result: str) -> dict[str, JsonValue]:
    """Return the JSON document of `zktui deploy -o json`. Its keys are stable."""
    return {
        "apiVersion": "zktui/v1",
        "kind": "Deploy",
        "namespace": spec.namespace,
        "name": spec.name,
        "result": result,
        "connectionString": format_connection_string(spec),
        "objects": [to_json(outcome) for outcome in outcomes],
    }
