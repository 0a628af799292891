"""The status, history, previews and results of rollouts."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from zktui.core.zookeeper.types import Member, ServerMode
from zktui.operations.rollout.detour import Detour
from zktui.operations.rollout.member_order import describe_quorum, list_outdated, plan_order
from zktui.operations.rollout.preconditions import format_rollout_command, is_update_open
from zktui.operations.rollout.result import AbortCause, RolloutResult, RolloutStatus
from zktui.operations.rollout.revisions import Revision
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.rollout.takeover import ChangeOutcome, Takeover
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan
from zktui.operations.rollout.wait import is_ensemble_healthy
from zktui.operations.summary import OperationPreview, OperationResult
from zktui.safety.gates.splits import find_split_stop
from zktui.safety.model.options import DEFAULT_OPTIONS
from zktui.safety.model.ways import Restart
from zktui.safety.monitor.quorum_tally import describe_quorum_loss
from zktui.util.document import (
    FAILED,
    Block,
    Command,
    Document,
    Fields,
    Paragraph,
    Section,
    Styled,
    Table,
    TableColumn,
    Text,
    TextStyle,
    build_section,
)
from zktui.util.text import format_count, format_duration, join_names, to_sentence

MEMBER_COLUMNS = (
    TableColumn("MEMBER"),
    TableColumn("STATUS", drop_priority=1),
    TableColumn("READY"),
    TableColumn("ROLE"),
    TableColumn("UP-TO-DATE"),
)
REVISION_COLUMNS = (
    TableColumn("REVISION", align_right=True),
    TableColumn("HASH"),
    TableColumn("CREATED"),
    TableColumn("MEMBERS", align_right=True),
)
UNPAUSED_CAUSES = (
    AbortCause.PARTITION_CHANGED,
    AbortCause.RECREATED,
    AbortCause.PATCH_REJECTED,
    AbortCause.OUTCOME_UNKNOWN,
    AbortCause.LEASE,
)
"""The causes after which the partition may no longer protect the remaining members."""
UNRESOLVED_CAUSES = (
    AbortCause.DATA_DIFFERS,
    AbortCause.LEASE,
    AbortCause.TIMEOUT,
    AbortCause.UNACKNOWLEDGED,
    AbortCause.EVICTION_REJECTED,
    AbortCause.PATCH_REJECTED,
)
"""The causes that would stop a resume as well, for as long as they last."""
CHANGE_OUTCOMES = {
    ChangeOutcome.KEPT: "The change was kept.",
    ChangeOutcome.REVERTED: "The change was reverted.",
    ChangeOutcome.OVERWRITTEN: "The change was overwritten by another pod template.",
    ChangeOutcome.UNKNOWN: "Whether the change was kept is unknown.",
}


# -- status and history --------------------------------------------------------------------------------


def build_status_preview(snapshot: RolloutSnapshot) -> OperationPreview:
    """Describe how far the rollout is, for the ensemble and for each member."""
    sts = snapshot.statefulset
    name = f"{snapshot.ensemble.namespace}/{snapshot.ensemble.name}"
    if snapshot.failed:
        return OperationPreview(f"Rollout status of {name} is unknown: {to_sentence(snapshot.error)}", has_change=False)

    outdated = list_outdated(snapshot, min_ordinal=0)
    partition = f", partition {sts.partition}" if sts.partition else ""
    rows = [
        ("Quorum", describe_quorum(snapshot)),
        ("Revision", sts.update_revision or "unknown"),
        ("Strategy", f"{sts.update_strategy}{partition}"),
    ]
    if outdated:
        _, order = plan_order(snapshot, outdated, on_delete=sts.update_strategy == "OnDelete")
        rows.append(("Remaining", order))

    updated = len(snapshot.members) - len(outdated)
    return OperationPreview(
        f"Rollout of {name} {_describe_state(snapshot)}: {updated}/{sts.replicas} members up to date.",
        (
            build_section("", Fields(tuple(rows))),
            build_section("", _build_member_table(snapshot)),
            build_section("", _describe_split(snapshot, outdated)),
        ),
        has_change=False,
    )


def _describe_split(snapshot: RolloutSnapshot, outdated: Sequence[Member]) -> Iterator[Paragraph | Command]:
    pods = [member.pod for member in outdated]
    stop = find_split_stop(snapshot.cluster_snapshot, snapshot.ensemble, pods, Restart.UPDATE)
    if stop is None or stop.needs_acknowledgment:
        return
    yield Paragraph(f"{to_sentence(stop.text)} {stop.advice}", FAILED)
    if stop.command:
        yield Command(stop.command, indent=2)


def _describe_state(snapshot: RolloutSnapshot) -> str:
    sts = snapshot.statefulset
    if not is_update_open(snapshot):
        return "is complete" if is_ensemble_healthy(snapshot) else "is waiting for members"
    if sts.update_strategy == "OnDelete":
        return "is waiting for pods to be deleted"

    outdated = list_outdated(snapshot, min_ordinal=0)
    released = list_outdated(snapshot, min_ordinal=sts.first_ordinal + sts.partition)
    return "is paused" if outdated and not released else "is in progress"


def build_history_document(revisions: Sequence[Revision], snapshot: RolloutSnapshot) -> Document:
    """List the revisions, newest last. Below the list come the members, cause and changes of each, newest first."""
    if not revisions:
        return (build_section("", Paragraph("No revisions found.")),)

    rows: list[tuple[str, ...]] = []
    sections: list[Section] = []
    for revision in revisions:
        members = [member.pod.name for member in snapshot.members if member.pod.revision == revision.name]
        revision_hash = revision.name.removeprefix(f"{snapshot.ensemble.name}-")
        count = "?" if snapshot.failed else str(len(members))
        rows.append((str(revision.number), revision_hash, revision.created, count))

        placeholder = "unknown" if snapshot.failed else "none"
        sections.append(_build_revision_section(revision, members=", ".join(members) or placeholder))
    return (build_section("", Table(REVISION_COLUMNS, tuple(rows))), *reversed(sections))


def _build_revision_section(revision: Revision, members: str) -> Section:
    return build_section(
        f"Revision {revision.number} ({revision.name})",
        Paragraph(f"Members: {members}"),
        Paragraph(f"Change cause: {revision.cause}") if revision.cause else None,
        (Paragraph(line) for difference in revision.changes for line in difference.format_lines()),
    )


def _build_member_table(snapshot: RolloutSnapshot) -> Table:
    def build_cells(member: Member) -> tuple[Text, ...]:
        if member.role is ServerMode.LEADER:
            role_style = TextStyle.LEADER
        elif snapshot.is_serving(member):
            role_style = TextStyle.PLAIN
        else:
            role_style = TextStyle.WARNING
        return (
            member.pod.name,
            member.pod.status,
            "yes" if member.pod.ready else Styled("no", TextStyle.WARNING),
            Styled(member.role.label, role_style),
            Styled("no", TextStyle.WARNING) if snapshot.is_outdated(member) else "yes",
        )

    return Table(MEMBER_COLUMNS, tuple(map(build_cells, snapshot.members)))


# -- updates -------------------------------------------------------------------------------------------


def build_update_preview(plan: UpdatePlan) -> OperationPreview:
    if plan.no_change_reason:
        return OperationPreview(f"Nothing to do. {plan.no_change_reason}", has_change=False)

    snapshot = plan.snapshot
    details = [build_section("Changes", map(Paragraph, plan.changes))]
    if snapshot is not None and not snapshot.failed:
        details.append(build_section("Order", None if plan.review.blockers else Paragraph(plan.order)))
        details.append(build_section("Members", Paragraph(describe_quorum(snapshot)), _build_member_table(snapshot)))
    return OperationPreview(_summarize_update(plan), tuple(details), plan.review)


def _summarize_update(plan: UpdatePlan) -> str:
    name = f"{plan.ensemble.namespace}/{plan.ensemble.name}"
    match plan.request.action:
        case UpdateAction.RESTART:
            return f"Restarts the members of {name}, one at a time."
        case UpdateAction.RESUME:
            return f"Resumes the rollout of {name}. Outdated members restart one at a time."
        case UpdateAction.PAUSE:
            if plan.manager:
                return f"Pauses rollouts of {name}."
            return f"Pauses rollouts of {name}. No member is updated until you resume."
        case UpdateAction.SET_RESOURCES:
            return f"Changes the resources of {name}. Members restart one at a time."
        case UpdateAction.UNDO:
            number = plan.revision_number or plan.request.revision
            target = "the previous revision" if number is None else f"revision {number}"
            return f"Rolls {name} back to {target}. Members restart one at a time."


class _NextStep(NamedTuple):
    action: str
    verb: str
    """The subcommand of `zktui rollout`."""

    @property
    def restarts_members(self) -> bool:
        return self.verb in ("resume", "undo")


_CHECK_STEP = _NextStep("Check the rollout", "status")
_RESUME_STEP = _NextStep("Resume the rollout", "resume")


def build_update_result(plan: UpdatePlan, result: RolloutResult) -> OperationResult:
    name = plan.ensemble.name
    namespace = plan.ensemble.namespace
    if plan.request.action is not UpdateAction.PAUSE:
        return build_rollout_result(result, name, namespace)
    is_paused = result.status is RolloutStatus.DONE
    steps = [_RESUME_STEP if is_paused and result.is_resumable else _CHECK_STEP]
    details = _build_rollout_steps(steps, result, name, namespace)
    is_unknown = result.cause is AbortCause.OUTCOME_UNKNOWN
    return OperationResult(is_paused, to_sentence(result.message), details, is_unknown)


def build_rollout_result(result: RolloutResult, name: str, namespace: str) -> OperationResult:
    """Describe how a rolling update ended, what it cost, and how to continue it."""
    is_done = result.status is RolloutStatus.DONE
    is_unknown = result.cause is AbortCause.OUTCOME_UNKNOWN
    message = to_sentence(result.message)
    if result.takeover is not None:
        text = f"Rollout taken over. {message} {_summarize_takeover(result.takeover)}"
    elif is_done:
        text = f"Rollout complete. {message}"
    elif is_unknown:
        text = f"Rollout state unknown. {message}"
    else:
        text = f"Rollout {result.status.value}. {message}"

    is_unfinished = not is_done and result.changed and bool(result.outdated)
    note = None
    if is_unfinished and result.takeover is None and result.cause not in UNPAUSED_CAUSES:
        risk = f", unless {result.manager} resets the StatefulSet" if result.manager else ""
        note = Paragraph(f"The rollout is paused. No more members will be restarted{risk}.", indent=1)

    details = (
        build_section("", note, Fields(tuple(_iter_statistics(result)), indent=1)),
        *_build_rollout_steps(_list_steps(result), result, name, namespace),
    )
    return OperationResult(is_done, text, details, is_unknown)


def _summarize_takeover(takeover: Takeover) -> str:
    count = len(set(takeover.unchecked))
    verb = "was" if count == 1 else "were"
    restarts = f"{format_count(count, 'member')} {verb}" if count else "No member was"
    so_far = "" if takeover.finished else " so far, and more may follow"
    return f"{restarts} restarted without zktui's checks{so_far}. {CHANGE_OUTCOMES[takeover.change]}"


def _list_steps(result: RolloutResult) -> list[_NextStep]:
    """Return each action that makes sense after this ending."""
    may_have_changed = result.changed or result.cause is AbortCause.OUTCOME_UNKNOWN
    if result.status is RolloutStatus.DONE or not may_have_changed:
        return []
    if not result.is_resumable:
        return [_CHECK_STEP]

    if result.takeover is not None:
        if not result.takeover.finished:
            return [_CHECK_STEP]
        if result.takeover.change is not ChangeOutcome.KEPT:
            return [_NextStep("List the revisions", "history")]
        # A manager would take the rollout over again.
        can_resume = result.outdated and result.paused and not result.manager
        return [_RESUME_STEP] if can_resume else []

    if result.cause in (AbortCause.OUTCOME_UNKNOWN, AbortCause.READ_FAILED, AbortCause.RECREATED, AbortCause.DATA_LOSS):
        return [_CHECK_STEP]

    if not result.outdated and not result.paused:
        steps = [_CHECK_STEP]
    elif result.cause in UNRESOLVED_CAUSES:
        steps = [_NextStep("Resume the rollout once that is resolved", "resume")]
    else:
        steps = [_RESUME_STEP]
    if not result.rollback:
        steps.append(_NextStep("Or roll back", "undo"))
    return steps


def _build_rollout_steps(
    steps: Sequence[_NextStep], result: RolloutResult, name: str, namespace: str
) -> tuple[Section, ...]:
    """List the commands with the options without which they would be refused, and say what those accept."""
    commands: list[tuple[str, str]] = []
    for step in steps:
        options = result.resume_options if step.restarts_members else DEFAULT_OPTIONS
        commands.append((step.action, format_rollout_command(step.verb, name, namespace, options)))

    if result.detour is not None and result.is_resumable:
        resume_command = format_rollout_command("resume", name, namespace, result.resume_options)
        commands += _list_detour_steps(result.detour, resume_command)

    note = None
    if result.resume_stops and any(step.restarts_members for step in steps):
        reasons = " ".join(to_sentence(stop.text) for stop in result.resume_stops)
        note = Paragraph(f"{reasons} The options above accept that. Each restart is still checked.", indent=1)
    return build_next_steps(commands), build_section("", note)


def _list_detour_steps(detour: Detour, resume_command: str) -> list[tuple[str, str]]:
    return [
        (f"Or, to give {join_names(detour.members)} the template first, switch to OnDelete", detour.switch_command),
        ("Then resume the rollout", resume_command),
        ("Once it is complete, switch back", detour.restore_command),
    ]


def _iter_statistics(result: RolloutResult) -> Iterator[tuple[str, str]]:
    takeover = result.takeover
    if takeover is not None:
        yield "Restarted", ", ".join(takeover.restarted) or "none"
        yield "Without checks", ", ".join(takeover.unchecked) or "none"
    elif result.status is not RolloutStatus.DONE and result.replaced:
        yield "Updated", join_names(result.replaced)
    if result.outdated:
        yield "Not updated", join_names(result.outdated)

    yield "Duration", format_duration(result.seconds)
    if result.min_serving is not None and result.changed:
        so_far = " so far" if takeover is not None and not takeover.finished else ""
        yield "Elections", f"{result.elections}{so_far}"
        yield "Minimum up", _describe_minimum(result.min_serving, result)
    if (sessions := result.sessions) is not None:
        yield "Sessions expired", sessions.describe_expired()
        yield "Ephemeral znodes", sessions.describe_ephemerals()

    if takeover is not None:
        loss = describe_quorum_loss(takeover.seconds_without_quorum, takeover.seconds_unknown, result.elections)
        yield "Quorum loss", loss
        yield "Last seen", takeover.quorum
        if result.manager:
            yield "Managed by", result.manager


def _describe_minimum(serving: int, result: RolloutResult) -> str:
    voters = format_count(serving, "voter") if serving else "0 voters"
    if result.min_serving_uncertain:
        return f"{voters} confirmed (some were unreachable)"
    return f"{voters} (none serves during an election)" if not serving and result.elections else voters


def build_next_steps(steps: Iterable[tuple[str, str]]) -> Section:
    """Build the section that lists actions, each with its command."""
    blocks: list[Block] = []
    for action, command in steps:
        blocks += (Paragraph(f"{action}:"), Command(command, indent=1))
    return build_section("Next steps", blocks)
