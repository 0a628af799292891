"""The preview and the result of a deploy."""

from collections import Counter
from collections.abc import Iterator

from zktui.core.advice import command_hints
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus, describe_warnings
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.documents import build_next_steps, build_rollout_result
from zktui.operations.rollout.manifest import format_connection_string, to_yaml
from zktui.operations.rollout.member_order import describe_quorum
from zktui.operations.rollout.preconditions import (
    build_resume_options,
    format_rollout_command,
)
from zktui.operations.summary import OperationPreview, OperationResult
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.util.document import FAILED, Fields, Paragraph, Styled, TextStyle, build_section
from zktui.util.structs import replace
from zktui.util.text import to_sentence

STATUS_MARKS = {
    ApplyStatus.CREATED: Styled("+", TextStyle.GOOD),
    ApplyStatus.CONFIGURED: Styled("~", TextStyle.WARNING),
    ApplyStatus.UNCHANGED: Styled("=", TextStyle.MUTED),
}
NOT_ACCEPTED_MARK = Styled("!", TextStyle.BAD)


def build_deploy_preview(plan: DeployPlan, *, diff_only: bool = False) -> OperationPreview:
    """List the objects to create (+), change (~) or keep (=), and those whose dry run failed (!).

    With `diff_only`, nothing will be applied, and new objects are shown as YAML.
    """
    summary = f"Deploys {plan.spec.namespace}/{plan.spec.name}"
    counts = Counter(result.status for result in plan.results)
    if plan.results and all(status.is_accepted for status in counts):
        summary += (
            f": {counts[ApplyStatus.CREATED]} to create, {counts[ApplyStatus.CONFIGURED]} to change, "
            f"{counts[ApplyStatus.UNCHANGED]} unchanged"
        )
    sentences = ["Dry run."] if diff_only else []
    sentences.append(f"{summary}.")
    if plan.replaces_members:
        sentences.append("Members restart one at a time.")

    objects = (line for result in plan.results for line in _describe_object(result, with_yaml=diff_only))
    warnings = (Finding(FindingLevel.WARN, message) for message in describe_warnings(plan.results).values())
    return OperationPreview(
        summary=" ".join(sentences),
        details=(build_section("", objects),),
        review=replace(plan.review, findings=(*plan.review.findings, *warnings)),
        has_change=not diff_only,
    )


def _describe_object(result: ApplyResult, *, with_yaml: bool) -> Iterator[Paragraph]:
    note = " (restarts the members)" if result.replaces_members else ""
    yield Paragraph(result.title + note, STATUS_MARKS.get(result.status, NOT_ACCEPTED_MARK))
    lines: list[str] = []
    if result.status is ApplyStatus.CONFIGURED:
        lines = [line for difference in result.differences for line in difference.format_lines()]
    elif result.status is ApplyStatus.CREATED and with_yaml:
        lines = to_yaml(result.document).splitlines()
    yield from (Paragraph(line, indent=2) for line in lines)


def build_deploy_result(plan: DeployPlan, result: DeployResult) -> OperationResult:
    name = plan.spec.name
    namespace = plan.spec.namespace
    if result.rejected is not None or len(result.results) < len(plan.results):
        return _build_partial_result(plan, result)

    address = build_section("", Fields((("Connection string", format_connection_string(plan.spec)),), indent=1))
    if result.rollout is not None:
        rollout = build_rollout_result(result.rollout, name, namespace)
        return replace(rollout, details=(*rollout.details, address)) if rollout.succeeded else rollout

    steps: list[tuple[str, str]] = []
    if result.snapshot is not None and result.is_healthy:
        text = f"Deployed {namespace}/{name}: {describe_quorum(result.snapshot)}."
    else:
        steps.append(("Check the ensemble", command_hints.format_zktui("status", namespace=namespace)))
        if result.snapshot is None:
            text = f"All objects were applied, but the members' state is unknown. {to_sentence(result.error)}"
        else:
            cause = "Stopped" if result.stopped else "Timed out"
            text = f"{cause} while waiting for the members of {namespace}/{name}. All objects were applied."

    if result.needs_restart:
        options = build_resume_options(result.snapshot, plan.review.options)
        restart = format_rollout_command("restart", name, namespace, options)
        steps.append(("Restart the members to load the changed ConfigMap", restart))

    reasons = (Paragraph(reason, FAILED, indent=1) for reason in result.unready_reasons)
    return OperationResult(result.is_healthy, text, (build_section("", reasons), address, build_next_steps(steps)))


def _build_partial_result(plan: DeployPlan, result: DeployResult) -> OperationResult:
    failed = result.rejected
    if failed is None:
        text = "Deploy stopped on request."
    elif result.is_unknown:
        text = f"Deploy outcome unknown: {failed.title} may or may not have been applied. {to_sentence(failed.error)}"
    else:
        text = f"Deploy failed: {failed.title} was rejected. {to_sentence(failed.error)}"

    notes = [_describe_applied_count(plan, result), "It is safe to run the same deploy again."]
    steps: list[tuple[str, str]] = []
    if plan.replaces_members:
        notes.append("The rollout is paused. No member will be restarted.")
        resume = format_rollout_command("resume", plan.spec.name, plan.spec.namespace, plan.review.options)
        steps.append(("Resume the rollout", resume))
    details = (build_section("", (Paragraph(note, indent=1) for note in notes)), build_next_steps(steps))
    return OperationResult(succeeded=False, text=text, details=details, is_unknown=result.is_unknown)


def _describe_applied_count(plan: DeployPlan, result: DeployResult) -> str:
    applied = sum(outcome.status.is_accepted for outcome in result.results)
    if not applied:
        return "No other object was applied." if result.is_unknown else "No object was applied."
    count = f"at least {applied}" if result.is_unknown else str(applied)
    return f"Applied {count} of {len(plan.results)} objects. They are kept."
