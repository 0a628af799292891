"""The previews and results of drills."""

from zktui.operations.drills.model import DRILL_CODE, ProcessOutcome, ProcessReview, StorageOutcome, StorageReview
from zktui.operations.drills.storage_recovery import INSTRUCTIONS_FILE, DrillRecovery
from zktui.operations.summary import (
    OperationPreview,
    OperationResult,
    build_checks_section,
    build_read_only_stop,
)
from zktui.safety.journal.event import JournalEvent
from zktui.safety.model.finding import Finding
from zktui.safety.model.review import NO_REVIEW, Review
from zktui.util.document import BULLET, FAILED, Command, Fields, Paragraph, build_section
from zktui.util.text import format_count, format_duration, join_names, to_sentence


def format_event(event: JournalEvent) -> str:
    """Return an event's text, with the time since the failure if it has one."""
    seconds = event.data.get("seconds")
    return f"{event.text} (+{format_duration(seconds)})" if isinstance(seconds, int | float) else event.text


def build_process_preview(review: ProcessReview, read_only_reason: str = "") -> OperationPreview:
    steps: list[str] = []
    if review.process is not None:
        steps.append(f"Send SIGTERM to process {review.process.pid} ({review.process.program}).")
        steps.append("Wait for the container to restart and the member to rejoin.")
    role = " It is the leader, so an election follows." if review.is_leader else ""
    return OperationPreview(
        summary=f"Kills the ZooKeeper process in pod {review.ensemble.namespace}/{review.member}.{role}",
        details=(
            build_section("Steps", (Paragraph(step, BULLET) for step in steps)),
            build_checks_section(review.safety),
        ),
        review=_add_read_only_stop(review.safety, read_only_reason),
        confirmation=review.confirmation,
    )


def build_process_result(outcome: ProcessOutcome) -> OperationResult:
    outage = f"No quorum for {format_duration(outcome.outage_seconds)}." if outcome.outage_seconds else ""
    if outcome.succeeded and outcome.rejoined is not None:
        rejoined = f"{outcome.member} rejoined after {format_duration(outcome.rejoined)}"
        quorum = outage or "No quorum loss was observed."
        text = f"Drill passed: {rejoined}. {quorum}"
    else:
        error = outcome.error or f"{outcome.member} did not rejoin"
        text = f"Drill failed: {to_sentence(error)} {outage}".rstrip()
    if outcome.unknown_seconds:
        text += f" Quorum was unknown for {format_duration(outcome.unknown_seconds)}."

    times = _list_times(
        ("Member down", outcome.stopped),
        ("Leader elected", outcome.elected),
        ("Container restarted", outcome.restarted),
        ("Pod Ready", outcome.ready),
        ("Rejoined, in sync", outcome.rejoined),
    )
    fields = Fields((*times, ("Leader", outcome.leader or "none"), ("Journal", str(outcome.journal))), indent=1)
    return OperationResult(outcome.succeeded, text, (build_section("", fields),))


def build_storage_preview(review: StorageReview, read_only_reason: str = "") -> OperationPreview:
    effect = "Its pods keep running." if review.orphan else "All members stop at once, which causes an outage."
    cascade = "orphan" if review.orphan else "background"
    steps = (
        "Save the manifest to a file and create a test znode.",
        f"Delete the StatefulSet (--cascade={cascade}) and recreate it unchanged.",
        "Read the test znode from every member, then delete it.",
    )
    return OperationPreview(
        summary=f"Deletes and recreates StatefulSet {review.ensemble.namespace}/{review.ensemble.name}. {effect}",
        details=(
            build_section("Steps", (Paragraph(step, BULLET) for step in steps)),
            build_section("Notes", (Paragraph(to_sentence(remark), BULLET) for remark in review.remarks)),
        ),
        review=_add_read_only_stop(review.safety, read_only_reason),
        confirmation=review.confirmation,
    )


def build_finish_preview(drill: DrillRecovery, read_only_reason: str = "") -> OperationPreview:
    review = _add_read_only_stop(NO_REVIEW, read_only_reason)
    if drill.is_running:
        running = Finding.to_block(DRILL_CODE, "The drill is still running on this machine", "Wait for it to end.")
        review = review.add((running,))
    steps = (
        "Recreate the StatefulSet from the saved manifest if it is missing.",
        f"Read the test znode {drill.path} from every member, then delete it.",
    )
    return OperationPreview(
        f"Finishes the interrupted storage drill on StatefulSet {drill.namespace}/{drill.name}.",
        (
            build_section("Steps", (Paragraph(step, BULLET) for step in steps)),
            build_section("Equivalent commands", map(Command, drill.format_manual_commands())),
        ),
        review,
    )


def build_storage_result(outcome: StorageOutcome) -> OperationResult:
    if not outcome.succeeded:
        unverified = f"the test znode was not verified on {format_count(len(outcome.missing), 'member')}"
        error = outcome.error or unverified
        text = f"Drill failed: {to_sentence(error)}"
    elif outcome.data_checked:
        text = f"Drill passed: the test znode survived on all members of {outcome.name}."
    else:
        text = f"Drill finished: all members of {outcome.name} are up. There was no test znode left to verify."

    rows = _list_times(
        ("StatefulSet deleted", outcome.deleted),
        ("StatefulSet recreated", outcome.recreated),
        ("All members up", outcome.recovered),
    )
    if outcome.verified and outcome.data_checked:
        rows += (("Verified on", join_names(outcome.verified)),)
    rows += (("Drill files", str(outcome.folder)),)
    if not outcome.succeeded:
        rows += (("Recovery steps", str(outcome.folder / INSTRUCTIONS_FILE)),)

    missing = (Paragraph(reason, FAILED, indent=1) for reason in outcome.missing)
    details = (build_section("", missing), build_section("", Fields(rows, indent=1)))
    return OperationResult(outcome.succeeded, text, details)


def _add_read_only_stop(review: Review, reason: str) -> Review:
    return review.add((build_read_only_stop(reason),)) if reason else review


def _list_times(*milestones: tuple[str, float | None]) -> tuple[tuple[str, str], ...]:
    return tuple((label, f"+{format_duration(seconds)}") for label, seconds in milestones if seconds is not None)
