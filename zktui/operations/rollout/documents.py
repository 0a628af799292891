"""The status, history, previews and results of rollouts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from zktui.core.zookeeper.types import Member, ServerMode
from zktui.operations.rollout.member_order import describe_quorum, list_outdated, plan_order
from zktui.operations.rollout.preconditions import NO_WAIVERS, format_rollout_command
from zktui.operations.rollout.revisions import Revision
from zktui.operations.rollout.rolling_update import AbortCause, RolloutResult, RolloutStatus
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.rollout.takeover import ChangeOutcome, Takeover
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan, is_update_open
from zktui.operations.rollout.wait import is_ensemble_healthy
from zktui.operations.summary import ObstacleCode, OperationPreview, OperationResult
from zktui.util.document import (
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
    sts, name = snapshot.statefulset, f"{snapshot.ensemble.namespace}/{snapshot.ensemble.name}"
    if snapshot.failed:
        return OperationPreview(f"Rollout status of {name} is unknown: {to_sentence(snapshot.error)}", can_start=False)
    outdated = list_outdated(snapshot, 0)
    if not is_update_open(snapshot):
        state = "is complete" if is_ensemble_healthy(snapshot) else "is waiting for members"
    elif sts.update_strategy == "OnDelete":
        state = "is waiting for pods to be deleted"
    else:
        is_paused = outdated and not list_outdated(snapshot, sts.first_ordinal + sts.partition)
        state = "is paused" if is_paused else "is in progress"
    partition = f", partition {sts.partition}" if sts.partition else ""
    rows = [
        ("Quorum", describe_quorum(snapshot)),
        ("Revision", sts.update_revision or "unknown"),
        ("Strategy", f"{sts.update_strategy}{partition}"),
    ]
    if outdated:
        rows.append(("Remaining", plan_order(snapshot, outdated, on_delete=sts.update_strategy == "OnDelete")[1]))
    updated = len(snapshot.members) - len(outdated)
    return OperationPreview(
        f"Rollout of {name} {state}: {updated}/{sts.replicas} members up to date.",
        (build_section("", Fields(tuple(rows))), build_section("", _build_member_table(snapshot))),
        can_start=False,
    )


def build_history_document(revisions: Sequence[Revision], snapshot: RolloutSnapshot) -> Document:
    """List the revisions, newest last. Below the list come the members, cause and changes of each, newest first."""
    if not revisions:
        return (build_section("", Paragraph("No revisions found.")),)
    members = {r.name: [m.pod.name for m in snapshot.members if m.pod.revision == r.name] for r in revisions}
    prefix = f"{snapshot.ensemble.name}-"
    rows = tuple(
        (str(r.number), r.name.removeprefix(prefix), r.created, "?" if snapshot.failed else str(len(members[r.name])))
        for r in revisions
    )
    sections = (
        build_section(
            f"Revision {revision.number} ({revision.name})",
            Paragraph(f"Members: {', '.join(members[revision.name]) or ('unknown' if snapshot.failed else 'none')}"),
            Paragraph(f"Change cause: {revision.cause}") if revision.cause else None,
            (Paragraph(line) for difference in revision.changes for line in difference.format_lines()),
        )
        for revision in reversed(revisions)
    )
    return (build_section("", Table(REVISION_COLUMNS, rows)), *sections)


def _build_member_table(snapshot: RolloutSnapshot) -> Table:
    def build_cells(member: Member) -> tuple[Text, ...]:
        role_style = TextStyle.PLAIN if snapshot.is_serving(member) else TextStyle.WARNING
        return (
            member.pod.name,
            member.pod.status,
            "yes" if member.pod.ready else Styled("no", TextStyle.WARNING),
            Styled(member.role.label, TextStyle.LEADER if member.role is ServerMode.LEADER else role_style),
            Styled("no", TextStyle.WARNING) if snapshot.is_outdated(member) else "yes",
        )

    return Table(MEMBER_COLUMNS, tuple(map(build_cells, snapshot.members)))


# -- updates -------------------------------------------------------------------------------------------


def build_update_preview(plan: UpdatePlan) -> OperationPreview:
    fatal, snapshot = plan.fatal_obstacle, plan.snapshot
    if fatal is not None and fatal.code is ObstacleCode.NO_CHANGE:
        return OperationPreview(f"Nothing to do. {to_sentence(fatal.text)} {fatal.hint}".rstrip(), can_start=False)
    details = [build_section("Changes", map(Paragraph, plan.changes))]
    if snapshot is not None and not snapshot.failed:
        details.append(build_section("Order", Paragraph(plan.order) if fatal is None else None))
        details.append(build_section("Members", Paragraph(describe_quorum(snapshot)), _build_member_table(snapshot)))
    return OperationPreview(
        _summarize_update(plan),
        tuple(details),
        plan.obstacles,
        plan.findings,
        plan.confirmation,
        can_start=fatal is None,
    )


def _summarize_update(plan: UpdatePlan) -> str:
    name = f"{plan.ensemble.namespace}/{plan.ensemble.name}"
    match plan.request.action:
        case UpdateAction.RESTART:
            return f"Restarts the members of {name}, one at a time."
        case UpdateAction.RESUME:
            return f"Resumes the rollout of {name}. Outdated members restart one at a time."
        case UpdateAction.PAUSE:
            return f"Pauses rollouts of {name}." + ("" if plan.manager else " No member is updated until you resume.")
        case UpdateAction.SET_RESOURCES:
            return f"Changes the resources of {name}. Members restart one at a time."
        case UpdateAction.UNDO:
            number = plan.revision_number or plan.request.revision
            target = "the previous revision" if number is None else f"revision {number}"
            return f"Rolls {name} back to {target}. Members restart one at a time."


def build_update_result(plan: UpdatePlan, result: RolloutResult) -> OperationResult:
    name, namespace = plan.ensemble.name, plan.ensemble.namespace
    if plan.request.action is not UpdateAction.PAUSE:
        return build_rollout_result(result, name, namespace)
    is_paused = result.status is RolloutStatus.DONE
    steps = [("Resume the rollout", "resume") if is_paused else ("Check the rollout", "status")]
    details = _build_rollout_steps(steps, result, name, namespace)
    return OperationResult(is_paused, to_sentence(result.message), details, result.cause is AbortCause.OUTCOME_UNKNOWN)


def build_rollout_result(result: RolloutResult, name: str, namespace: str) -> OperationResult:
    """Describe how a rolling update ended, what it cost, and how to continue it."""
    is_done, is_unknown = result.status is RolloutStatus.DONE, result.cause is AbortCause.OUTCOME_UNKNOWN
    state = "complete" if is_done else "state unknown" if is_unknown else result.status.value
    text = f"Rollout {state}. {to_sentence(result.message)}"
    note = None
    if result.takeover is not None:
        text = f"Rollout taken over. {to_sentence(result.message)} {_summarize_takeover(result.takeover)}"
    elif not is_done and result.changed and result.outdated and result.cause not in UNPAUSED_CAUSES:
        risk = f", unless {result.manager} resets the StatefulSet" if result.manager else ""
        note = Paragraph(f"The rollout is paused. No more members will be restarted{risk}.", indent=1)
    details = (
        build_section("", note, Fields(tuple(_iter_statistics(result)), indent=1)),
        *_build_rollout_steps(_list_steps(result), result, name, namespace),
    )
    return OperationResult(is_done, text, details, is_unknown)


def _summarize_takeover(takeover: Takeover) -> str:
    count = len(set(takeover.unchecked))
    restarts = f"{format_count(count, 'member')} {'was' if count == 1 else 'were'}" if count else "No member was"
    so_far = "" if takeover.finished else " so far, and more may follow"
    return f"{restarts} restarted without zktui's checks{so_far}. {CHANGE_OUTCOMES[takeover.change]}"


def _list_steps(result: RolloutResult) -> list[tuple[str, str]]:
    """Return each action that makes sense after this ending, with its verb."""
    check, takeover = ("Check the rollout", "status"), result.takeover
    if result.status is RolloutStatus.DONE or not (result.changed or result.cause is AbortCause.OUTCOME_UNKNOWN):
        return []
    if takeover is not None:
        if not takeover.finished:
            return [check]
        if takeover.change is not ChangeOutcome.KEPT:
            return [("List the revisions", "history")]
        # A manager would take the rollout over again.
        return [("Resume the rollout", "resume")] if result.outdated and result.paused and not result.manager else []
    if result.cause in (AbortCause.OUTCOME_UNKNOWN, AbortCause.READ_FAILED, AbortCause.RECREATED, AbortCause.DATA_LOSS):
        return [check]
    condition = " once that is resolved" if result.cause in UNRESOLVED_CAUSES else ""
    steps = [(f"Resume the rollout{condition}", "resume") if result.outdated or result.paused else check]
    return steps if result.rollback else [*steps, ("Or roll back", "undo")]


def _build_rollout_steps(
    steps: Sequence[tuple[str, str]], result: RolloutResult, name: str, namespace: str
) -> tuple[Section, ...]:
    """List the commands with the flags without which they would be refused, and say what --override accepts."""
    waivers = {verb: result.waivers if verb in ("resume", "undo") else NO_WAIVERS for _, verb in steps}
    commands = ((action, format_rollout_command(verb, name, namespace, waivers[verb])) for action, verb in steps)
    reasons = " ".join(dict.fromkeys(to_sentence(o.text) for w in waivers.values() for o in w.overridden))
    note = Paragraph(f"--override accepts this: {reasons} Each restart is still checked.", indent=1)
    return build_next_steps(commands), build_section("", note if reasons else None)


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
        yield "Elections", f"{result.elections}{' so far' if takeover is not None and not takeover.finished else ''}"
        yield "Minimum up", _describe_minimum(result.min_serving, result)
    if (sessions := result.sessions) is not None:
        yield "Sessions expired", sessions.describe_expired()
        yield "Ephemeral znodes", sessions.describe_ephemerals()
    if takeover is not None:
        lost, unknown = takeover.seconds_without_quorum, takeover.seconds_unknown
        loss = f"about {format_duration(lost)}, including elections" if lost else "none seen"
        yield "Quorum loss", loss + (f" (unknown for {format_duration(unknown)})" if unknown else "")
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
