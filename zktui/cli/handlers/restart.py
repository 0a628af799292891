"""`zktui restart`: review the restart of one member, ask, and follow it."""

from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.rollout_common import (
    ChangeOptions,
    build_json_object,
    build_progress_printer,
    confirm_change,
    run_interruptible,
)
from zktui.cli.handlers.select_ensemble import select_ensemble
from zktui.cli.handlers.stop_review import JsonFields, present_review
from zktui.cli.handlers.sync import sync_or_warn
from zktui.core.advice import command_hints
from zktui.operations.restart.documents import build_restart_preview, build_restart_result
from zktui.operations.restart.model import (
    LEADER,
    EvictionState,
    RestartControls,
    RestartRequest,
    RestartResult,
    RestartReview,
    RestartStatus,
)
from zktui.safety.journal.event import JsonValue
from zktui.safety.model.client_sessions import JSON_KEY
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_FORBIDDEN, EXIT_INTERRUPTED, EXIT_OK, BlockedError
from zktui.util.text import sanitize, to_sentence

EXIT_CODES = {
    RestartStatus.DONE: EXIT_OK,
    RestartStatus.STOPPED: EXIT_INTERRUPTED,
    RestartStatus.BLOCKED: EXIT_BLOCKED,
    RestartStatus.FORBIDDEN: EXIT_FORBIDDEN,
    RestartStatus.FAILED: EXIT_FAILED,
}
_EVICTED_VALUES = {EvictionState.EVICTED: True, EvictionState.NOT_EVICTED: False, EvictionState.UNKNOWN: None}


async def run_restart(session: Session, request: RestartRequest, options: ChangeOptions) -> int:
    """Review and run the restart, and return the exit code. Raises ZktuiError if it cannot start."""
    service = session.restarts
    assert service is not None, "a restart needs a session with an API server"
    if service.read_only and not options.plan_only:
        raise BlockedError(service.read_only_reason, "Nothing was changed. To see the review, add --plan.")

    await sync_or_warn(session, "the review may be incomplete")
    view = await select_ensemble(session, member="" if request.member == LEADER else request.member)
    review = await service.review(view.ensemble, request, lambda reason: warn(sanitize(to_sentence(reason))))

    def print_json(fields: JsonFields) -> None:
        echo_json(build_json_object("RestartPlan", review.ensemble, **_build_member_fields(review), **fields), indent=2)

    is_json = options.output == "json"
    preview = build_restart_preview(review)
    exit_code = present_review(preview, plan_only=options.plan_only, print_json=print_json if is_json else None)
    if exit_code is not None:
        return exit_code

    if not await confirm_change(_build_question(review), options):
        return EXIT_FAILED
    on_progress = build_progress_printer(options)
    result = await run_interruptible(lambda is_stopped: service.run(review, RestartControls(on_progress, is_stopped)))

    if options.output == "text":
        echo(f"\n{format_for_stdout(build_restart_result(result).document)}")
    else:
        echo_json(build_json_object("Restart", review.ensemble, **_build_result_fields(review, result)), indent=2)
    return EXIT_CODES[result.status]


def _build_question(review: RestartReview) -> str:
    context = command_hints.get_cluster_context()
    location = f" in context {context.name}" if context is not None and context.name else ""
    return sanitize(f"Restart {review.name}{location}?")


def _build_member_fields(review: RestartReview) -> dict[str, JsonValue]:
    member = review.member
    return {
        "pod": member.pod.name if member is not None else None,
        "role": member.role.value if member is not None else None,
    }


def _build_result_fields(review: RestartReview, result: RestartResult) -> dict[str, JsonValue]:
    return {
        "pod": review.name,
        "status": result.status.value,
        "message": result.message,
        "evicted": _EVICTED_VALUES[result.eviction],
        "replacement": result.replacement,
        "seconds": round(result.seconds, 1),
        "leader": result.leader,
        "elections": result.elections,
        "secondsWithoutQuorum": round(result.seconds_without_quorum, 1),
        "secondsUnknown": round(result.seconds_unknown, 1),
        JSON_KEY: [] if result.sessions is None else [result.sessions.to_json()],
    }
