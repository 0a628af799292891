"""The preview and the result of a restart."""

from collections.abc import Iterator

from zktui.core.zookeeper.types import ServerMode
from zktui.operations.restart.model import EvictionState, RestartResult, RestartReview, RestartStatus
from zktui.operations.summary import (
    OperationPreview,
    OperationResult,
    build_checks_section,
)
from zktui.safety.monitor.quorum_tally import describe_quorum_loss
from zktui.util.document import Command, Fields, Paragraph, build_section
from zktui.util.text import format_duration, to_sentence

_ROLES = {
    ServerMode.LEADER: "It is the leader, so an election follows, and all clients reconnect.",
    ServerMode.FOLLOWER: "It is a follower, so only its own clients reconnect.",
    ServerMode.OBSERVER: "It is an observer, so only its own clients reconnect.",
}


def build_restart_preview(review: RestartReview) -> OperationPreview:
    return OperationPreview(_summarize(review), (build_checks_section(review.safety),), review.safety)


def _summarize(review: RestartReview) -> str:
    member = review.member
    if member is None:
        return ""
    summary = f"Evicts pod {member.pod.namespace}/{member.pod.name}, and waits until it has rejoined."
    return f"{summary} {_ROLES[member.role]}" if member.role in _ROLES else summary


def build_restart_result(result: RestartResult) -> OperationResult:
    hint = Paragraph(result.hint, indent=1) if result.hint else None
    command = Command(result.command, indent=2) if result.command is not None else None
    figures = Fields(tuple(_iter_figures(result)), indent=1) if result.eviction is EvictionState.EVICTED else None
    return OperationResult(
        succeeded=result.status is RestartStatus.DONE,
        text=to_sentence(result.message),
        details=(build_section("", figures), build_section("", hint, command)),
        is_unknown=result.eviction is EvictionState.UNKNOWN,
    )


def _iter_figures(result: RestartResult) -> Iterator[tuple[str, str]]:
    yield "Duration", format_duration(result.seconds)
    yield "Leader", result.leader or "none"
    yield "Elections", str(result.elections)
    yield "Quorum loss", describe_quorum_loss(result.seconds_without_quorum, result.seconds_unknown, result.elections)
    if result.sessions is not None:
        yield "Sessions expired", result.sessions.describe_expired(with_steps=False)
