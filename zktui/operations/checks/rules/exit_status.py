"""How a container ended last, and whether that is news."""

from __future__ import annotations

from zktui.core.kube.unstructured import Document, get_int, get_mapping, get_text
from zktui.operations.checks.model import Evidence, Result
from zktui.util.text import format_age, format_count, parse_timestamp

RECENT = 3600.0
"""Seconds for which an exit is news."""
DAY = 86400.0
_SIGNALS = {130: "SIGINT", 134: "SIGABRT", 137: "SIGKILL", 139: "SIGSEGV", 143: "SIGTERM"}


def exit_of(member: str, status: Document, wall: float) -> Evidence:
    restarts = get_int(status, "restartCount") or 0
    now_ended = get_mapping(status, "state", "terminated")
    last = now_ended or get_mapping(status, "lastState", "terminated")
    waiting = get_text(status, "state", "waiting", "reason")
    if not last:
        if waiting not in ("", "ContainerCreating", "PodInitializing"):
            return Evidence(member, Result.FAIL, waiting)
        if restarts:
            return Evidence(member, Result.PASS, f"{format_count(restarts, 'restart')}, the last one long ago")
        return Evidence(member, Result.PASS, "it has never ended")
    ended = parse_timestamp(get_text(last, "finishedAt"))
    age = wall - ended if ended is not None else 0.0
    times = f"{format_count(restarts, 'restart')}, the last end" if restarts else "it has ended"
    when = f" {format_age(age)} ago" if ended is not None else ""
    words = f"{times}{when}: {exit_words(last)}"
    if now_ended or waiting == "CrashLoopBackOff":
        return Evidence(member, Result.FAIL, f"{waiting or 'it does not run'}; {words}")
    if get_text(last, "reason") == "OOMKilled" and age < DAY:
        return Evidence(member, Result.FAIL, words)
    return Evidence(member, Result.WARN if age < RECENT else Result.PASS, words)


def exit_words(ended: Document) -> str:
    """A ContainerStateTerminated in a few words: `Error, exit code 143 (SIGTERM)`."""
    code = get_int(ended, "exitCode")
    named = f" ({_SIGNALS[code]})" if code in _SIGNALS else ""
    said = get_text(ended, "message").strip().splitlines()
    return f"{get_text(ended, 'reason') or 'ended'}, exit code {code}{named}{': ' + said[-1] if said else ''}"
