"""The at-a-glance status of a run: a safety indicator for the ensemble, and a headline for the run."""

from __future__ import annotations

import enum
from collections.abc import Sequence

from msgspec import Struct

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep, Run, RunStatus
from zktui.tui.ensemble.alarm import has_unplanned_loss
from zktui.tui.maintenance.panels.work import describe_wait, is_unverified
from zktui.util.text import format_duration, join_names


class Severity(enum.StrEnum):
    """The color of a status. The value is also the CSS class of the banner that shows it."""

    SAFE = "safe"
    WAITING = "waiting"
    BLOCKED = "blocked"
    IDLE = "idle"


class Headline(Struct, frozen=True):
    """The status of a run or plan, as a symbol, a short label and one sentence."""

    severity: Severity
    sign: str
    label: str
    message: str


TOLERANCE_CAPTION = ("more may", "be lost")


class SafetyIndicator(Struct, frozen=True):
    """How many more voters can be lost, and whether that is expected. A two-line caption explains the number."""

    severity: Severity
    sign: str
    label: str
    big_text: str = ""
    """The text that is drawn large: a number, or `x` or `?` if no number applies."""
    caption: tuple[str, str] = TOLERANCE_CAPTION


MAX_CAPTION_WIDTH = 11
UNKNOWN_CAPTION = ("unknown is", "not safe")
NO_ENSEMBLE_INDICATOR = SafetyIndicator(Severity.IDLE, "–", "NO MEMBERS", "", ("no ensemble", "to judge"))


def build_safety_indicator(run: Run, key: EnsembleKey | None, quorum: QuorumStatus | None) -> SafetyIndicator:
    """Rate the ensemble's safety. With no voter to spare, it is amber if the run alone is the cause, and else red."""
    if quorum is None or key is None:
        return NO_ENSEMBLE_INDICATOR
    if quorum.health is QuorumHealth.NO_QUORUM:
        return SafetyIndicator(Severity.BLOCKED, "✖", "NO QUORUM", "x", ("nothing can", "be written"))
    if quorum.health is QuorumHealth.UNKNOWN:
        return SafetyIndicator(Severity.WAITING, "?", "UNKNOWN", "?", UNKNOWN_CAPTION)
    tolerance = str(quorum.failure_tolerance)
    if quorum.failure_tolerance:
        return SafetyIndicator(Severity.SAFE, "●", "SAFE", tolerance)
    if has_unplanned_loss(run, key, quorum):
        return SafetyIndicator(Severity.BLOCKED, "✖", "DANGER", tolerance)
    removable = quorum.weighted.removable_ids if quorum.weighted is not None else ()
    caption = _build_weighted_caption(removable) if removable else TOLERANCE_CAPTION
    return SafetyIndicator(Severity.WAITING, "▲", "EXPOSED", tolerance, caption)


def _build_weighted_caption(servers: Sequence[int]) -> tuple[str, str]:
    """Name the servers that can be removed, for a weighted quorum in which not all can."""
    names = join_names(str(myid) for myid in servers)
    subject = names if len(names) <= MAX_CAPTION_WIDTH else f"{len(servers)} servers"
    return subject, "may each go" if servers[1:] else "may go"


def list_members_down(run: Run) -> tuple[PodRun, ...]:
    """Return the members that this run has evicted and that are not serving again yet."""
    return tuple(pod for node in run.nodes for pod in node.pods if pod.member and pod.step.is_down)


def build_run_headline(run: Run, quorum: QuorumStatus | None, now: float) -> Headline:
    """Summarize the run. `quorum` is the ensemble's latest status, or None if there is no ensemble."""
    match run.status:
        case RunStatus.DONE:
            return _build_done_headline(run)
        case RunStatus.FAILED:
            return Headline(Severity.BLOCKED, "✖", "FAILED", _describe_ending(run, run.reason))
        case RunStatus.ABORTED:
            return Headline(
                Severity.BLOCKED, "✖", "ABORTED", _describe_ending(run, run.reason or "You stopped this run")
            )
        case _:
            return _build_active_headline(run, quorum, now)


def _build_done_headline(run: Run) -> Headline:
    """Summarize a completed run. It names skipped and unverified nodes, which must not appear maintained."""
    unverified = [node.name for node in run.nodes if is_unverified(node)]
    skipped = [node.name for node in run.nodes if node.step is NodeStep.SKIPPED and node.name not in unverified]
    if unverified:
        reason = f"Work not verified on {join_names(unverified)}" + (
            f". Skipped: {join_names(skipped)}" if skipped else ""
        )
        return Headline(Severity.WAITING, "!", "DONE", _describe_ending(run, reason))
    if not skipped:
        return Headline(Severity.SAFE, "✔", "DONE", _describe_ending(run, "Every node of the plan is done"))
    verb = "was" if len(skipped) == 1 else "were"
    return Headline(
        Severity.WAITING, "✔", "DONE", _describe_ending(run, f"All but {join_names(skipped)}, which {verb} skipped")
    )


def _describe_ending(run: Run, reason: str) -> str:
    """State why the run ended and which nodes remain cordoned. The summary pane has the details."""
    first = f"{reason}."
    if not run.cordoned:
        return f"{first} No node is left cordoned by this run."
    verb = "is" if len(run.cordoned) == 1 else "are"
    return f"{first} {join_names(run.cordoned)} {verb} still cordoned."


def _build_active_headline(run: Run, quorum: QuorumStatus | None, now: float) -> Headline:
    if quorum is not None and quorum.health is QuorumHealth.NO_QUORUM:
        message = f"{quorum.describe().capitalize()}. Nothing is evicted until it is back."
        return Headline(Severity.BLOCKED, "✖", "NO QUORUM", message)
    if run.stopping_command:
        return Headline(Severity.WAITING, "■", "STOPPING", "The command received SIGTERM. Remote work may continue.")
    if run.aborting:
        return Headline(Severity.WAITING, "■", "STOPPING", run.in_flight or "The run ends after the change under way.")
    if run.status is RunStatus.PAUSED:
        reason = f"{run.reason[:1].upper()}{run.reason[1:]}. " if run.reason else ""
        message = f"{reason}{_describe_members_down(run, now)}" or "Nothing is sent until you resume."
        return Headline(Severity.WAITING, "‖", "PAUSED", message)
    if run.pausing:
        return Headline(Severity.WAITING, "‖", "PAUSING", run.in_flight or "The run pauses after the change under way.")
    if run.blocked_gates:
        gate = run.blocked_gates[0]
        return Headline(Severity.BLOCKED, "■", "BLOCKED", f"{gate.name.value.capitalize()}: {gate.evidence}")
    if run.node is not None and run.node.active_work is not None:
        return _build_work_headline(run, run.node.name, run.node.active_work)
    if run.node is not None and run.node.is_held:
        return _build_hold_headline(run, quorum, now)
    if run.awaiting_node:
        return Headline(Severity.WAITING, "…", "WAITING", f"{run.awaiting_node}.")
    if missing := _describe_members_down(run, now):
        return Headline(Severity.WAITING, "…", "WAITING", missing)
    evicting = [pod.pod.name for pod in (run.node.pods if run.node else ()) if pod.member and pod.step is PodStep.EVICT]
    if evicting:
        return Headline(Severity.WAITING, "…", "WAITING", f"Asking the server to evict {join_names(evicting)}.")
    waiting = [gate for gate in run.gates if not gate.is_open]
    if waiting:
        return Headline(
            Severity.WAITING, "…", "WAITING", f"{waiting[0].name.value.capitalize()}: {waiting[0].evidence}"
        )
    if quorum is not None and quorum.health is QuorumHealth.UNKNOWN:
        return Headline(
            Severity.WAITING, "?", "UNKNOWN", f"Quorum is {quorum.describe()}. Nothing is evicted until it is known."
        )
    return Headline(Severity.SAFE, "▸", "WORKING", run.message or "Every member serves.")


def _build_work_headline(run: Run, name: str, work: NodeWork) -> Headline:
    message = describe_wait(name, work)
    if work.problem:
        return Headline(Severity.BLOCKED, "■", "DECISION NEEDED", message)
    if work.is_running:
        return Headline(Severity.WAITING if list_members_down(run) else Severity.SAFE, "▸", "WORKING", message)
    return Headline(Severity.WAITING, "…", "WAITING", message)


def _build_hold_headline(run: Run, quorum: QuorumStatus | None, now: float) -> Headline:
    name = run.node.name if run.node else ""
    if run.release_locked:
        return Headline(Severity.WAITING, "…", "DRAINED", f"{name} is drained. It can be uncordoned in a few seconds.")
    message = f"{name} is drained and yours: press u when you are done with it."
    down = list_members_down(run)
    if quorum is not None and quorum.health is QuorumHealth.UNKNOWN:
        return Headline(Severity.WAITING, "?", "YOURS", f"{message} Quorum is {quorum.describe()}.")
    if not down:
        return Headline(Severity.SAFE, "●", "YOURS", message)
    names, downtime = join_names(pod.pod.name for pod in down), _format_downtime(down, now)
    away_for = f": away for {downtime}" if downtime else ""
    return Headline(Severity.WAITING, "…", "YOURS", f"{message} {names} can't come back before{away_for}.")


def _describe_members_down(run: Run, now: float) -> str:
    """Name the members that have not rejoined, with the time since the first eviction. Return "" if there are none."""
    down = list_members_down(run)
    if not down:
        return ""
    note = f": {down[0].note}" if len(down) == 1 and down[0].note else ""
    names, downtime = join_names(pod.pod.name for pod in down), _format_downtime(down, now)
    verb = "are" if down[1:] else "is"
    return f"{names} evicted {downtime} ago{note}." if downtime else f"{names} {verb} not back yet{note}."


def _format_downtime(down: Sequence[PodRun], now: float) -> str:
    """Format the time since the first of these pods was evicted, or "" if the run was resumed without the times."""
    first_evicted_at = min((pod.evicted_at for pod in down if pod.evicted_at is not None), default=None)
    return "" if first_evicted_at is None else format_duration(now - first_evicted_at)
