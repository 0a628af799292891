"""Evaluate a container's last termination, and whether it is recent enough to report."""

from collections.abc import Sequence

from zktui.core.diagnosis.exits import ExitKind, ExitVerdict, judge_exit, shorten_message
from zktui.core.kube.container_status import decode_container_status
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.unstructured import Unstructured
from zktui.operations.checks.model import CheckEvidence, CheckResult
from zktui.util.text import format_age, format_count

RECENT_EXIT_SECONDS = 3600.0
"""An exit causes a warning for this long."""
RECENT_OOM_SECONDS = 86400.0


def evaluate_last_exit(
    member: str, document: Unstructured, timestamp: float, events: Sequence[ObservedEvent] = ()
) -> CheckEvidence:
    """Evaluate the document of a container's status. `events` are those of its pod."""
    status = decode_container_status(document)
    restarts = format_count(status.restarts, "restart")
    waiting = status.wait.reason if status.wait is not None else ""
    ended = status.last_exit
    if ended is None:
        if waiting not in ("", "ContainerCreating", "PodInitializing"):
            return CheckEvidence(member, CheckResult.FAIL, waiting)
        if status.restarts:
            return CheckEvidence(member, CheckResult.PASS, f"{restarts}, none recent")
        return CheckEvidence(member, CheckResult.PASS, "no restarts")

    verdict = judge_exit(ended, events)
    age = timestamp - ended.finished_at if ended.finished_at else 0.0
    prefix = f"{restarts}, last exit" if status.restarts else "exited"
    when = f" {format_age(age)} ago" if ended.finished_at else ""
    message = f"{prefix}{when}: {_describe_with_last_words(verdict)}"

    if status.terminated is not None or waiting == "CrashLoopBackOff":
        state = waiting or "not running"
        return CheckEvidence(member, CheckResult.FAIL, f"{state}; {message}")
    if verdict.kind is ExitKind.OUT_OF_MEMORY and age < RECENT_OOM_SECONDS:
        return CheckEvidence(member, CheckResult.FAIL, message)
    return CheckEvidence(member, CheckResult.WARN if age < RECENT_EXIT_SECONDS else CheckResult.PASS, message)


def _describe_with_last_words(verdict: ExitVerdict) -> str:
    """Add the end of the termination message, if the container ended by itself."""
    lines = verdict.ended.message.strip().splitlines()
    if verdict.kind is not ExitKind.OWN_EXIT or not lines:
        return verdict.summarize()
    return f"{verdict.summarize()}: {shorten_message(lines[-1])}"
