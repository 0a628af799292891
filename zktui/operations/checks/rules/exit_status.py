"""Evaluate a container's last termination, and whether it is recent enough to report."""

from __future__ import annotations

from zktui.core.kube.objects import SIGNAL_BY_EXIT_CODE
from zktui.core.kube.unstructured import Unstructured, get_int, get_mapping, get_text
from zktui.operations.checks.model import CheckEvidence, CheckResult
from zktui.util.text import format_age, format_count, parse_timestamp

RECENT_EXIT_SECONDS = 3600.0
"""An exit causes a warning for this long."""
RECENT_OOM_SECONDS = 86400.0


def evaluate_last_exit(member: str, status: Unstructured, timestamp: float) -> CheckEvidence:
    restarts = get_int(status, "restartCount") or 0
    terminated = get_mapping(status, "state", "terminated")
    last_exit = terminated or get_mapping(status, "lastState", "terminated")
    waiting = get_text(status, "state", "waiting", "reason")
    if not last_exit:
        if waiting not in ("", "ContainerCreating", "PodInitializing"):
            return CheckEvidence(member, CheckResult.FAIL, waiting)
        if restarts:
            return CheckEvidence(member, CheckResult.PASS, f"{format_count(restarts, 'restart')}, none recent")
        return CheckEvidence(member, CheckResult.PASS, "no restarts")

    finished_at = parse_timestamp(get_text(last_exit, "finishedAt"))
    age = timestamp - finished_at if finished_at is not None else 0.0
    prefix = f"{format_count(restarts, 'restart')}, last exit" if restarts else "exited"
    when = f" {format_age(age)} ago" if finished_at is not None else ""
    message = f"{prefix}{when}: {describe_termination(last_exit)}"

    if terminated or waiting == "CrashLoopBackOff":
        state = waiting or "not running"
        return CheckEvidence(member, CheckResult.FAIL, f"{state}; {message}")
    if get_text(last_exit, "reason") == "OOMKilled" and age < RECENT_OOM_SECONDS:
        return CheckEvidence(member, CheckResult.FAIL, message)
    return CheckEvidence(member, CheckResult.WARN if age < RECENT_EXIT_SECONDS else CheckResult.PASS, message)


def describe_termination(terminated: Unstructured) -> str:
    """Describe a ContainerStateTerminated briefly, such as `Error, exit code 143 (SIGTERM)`."""
    code = get_int(terminated, "exitCode")
    reason = get_text(terminated, "reason") or "exited"
    description = f"{reason}, exit code {code}"
    if code in SIGNAL_BY_EXIT_CODE:
        description += f" ({SIGNAL_BY_EXIT_CODE[code]})"
    if message_lines := get_text(terminated, "message").strip().splitlines():
        description += f": {message_lines[-1]}"
    return description
