"""One second's answer: is it safe? One figure, word, sign and colour for the ensemble; another word for the run."""

from __future__ import annotations

import enum
from collections.abc import Sequence

from msgspec import Struct

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep, Run, RunStatus
from zktui.tui.ensemble.bell import unplanned
from zktui.tui.support.format import format_duration
from zktui.util.text import join_names


class Light(enum.StrEnum):
    """The colour of the answer; also the CSS class of the band that shows it."""

    SAFE = "safe"
    WAITING = "waiting"
    BLOCKED = "blocked"
    IDLE = "idle"


class Answer(Struct, frozen=True):
    light: Light
    sign: str
    word: str
    sentence: str


LOST = ("more may", "be lost")


class Safety(Struct, frozen=True):
    """How many more voters may be lost, and whether that is as it should be; two short lines say what it counts."""

    light: Light
    sign: str
    word: str
    figure: str = ""
    """What is set large: a number, or `x` or `?` where no number is true."""
    lines: tuple[str, str] = LOST


LONGEST = 11
"""Cells for each of these lines."""
UNSAFE = ("unknown is", "not safe")
NOTHING = Safety(Light.IDLE, "–", "NO MEMBERS", "", ("no ensemble", "to judge"))


def safety(run: Run, key: EnsembleKey | None, quorum: QuorumStatus | None) -> Safety:
    """The ensemble in one glance. None left to lose is amber while it is only what this run takes away, else red."""
    if quorum is None or key is None:
        return NOTHING
    if quorum.health is QuorumHealth.NO_QUORUM:
        return Safety(Light.BLOCKED, "✖", "NO QUORUM", "x", ("nothing can", "be written"))
    if quorum.health is QuorumHealth.UNKNOWN:
        return Safety(Light.WAITING, "?", "UNKNOWN", "?", UNSAFE)
    figure = str(quorum.failure_tolerance)
    if quorum.failure_tolerance:
        return Safety(Light.SAFE, "●", "SAFE", figure)
    if unplanned(run, key, quorum):
        return Safety(Light.BLOCKED, "✖", "DANGER", figure)
    spared = quorum.weighted.removable_ids if quorum.weighted is not None else ()
    return Safety(Light.WAITING, "▲", "EXPOSED", figure, _each(spared) if spared else LOST)


def _each(servers: Sequence[int]) -> tuple[str, str]:
    """Who may go where weights let not everybody."""
    names = join_names(str(myid) for myid in servers)
    return names if len(names) <= LONGEST else f"{len(servers)} servers", "may each go" if servers[1:] else "may go"


def away(run: Run) -> tuple[PodRun, ...]:
    """Members that this run has evicted and that do not serve again yet."""
    return tuple(pod for node in run.nodes for pod in node.pods if pod.member and pod.step.is_down)


def answer(run: Run, quorum: QuorumStatus | None, now: float) -> Answer:
    """The run in one second. `quorum` is the ensemble's newest; None when there is none to judge."""
    match run.status:
        case RunStatus.DONE:
            return _done(run)
        case RunStatus.FAILED:
            return Answer(Light.BLOCKED, "✖", "FAILED", _left(run, run.reason))
        case RunStatus.ABORTED:
            return Answer(Light.BLOCKED, "✖", "ABORTED", _left(run, run.reason or "You stopped this run"))
        case _:
            return _going(run, quorum, now)


def _done(run: Run) -> Answer:
    """A node that was skipped was not maintained: anyone who looks up must not take it for done."""
    skipped = [node.name for node in run.nodes if node.step is NodeStep.SKIPPED]
    if not skipped:
        return Answer(Light.SAFE, "✔", "DONE", _left(run, "Every node of the plan is done"))
    verb = "was" if len(skipped) == 1 else "were"
    return Answer(Light.WAITING, "✔", "DONE", _left(run, f"All but {join_names(skipped)}, which {verb} skipped"))


def _left(run: Run, why: str) -> str:
    """Why it has ended, and what is left cordoned; the summary has the whole."""
    first = f"{why}."
    if not run.cordoned:
        return f"{first} No node is left cordoned by this run."
    verb = "is" if len(run.cordoned) == 1 else "are"
    return f"{first} {join_names(run.cordoned)} {verb} still cordoned."


def _going(run: Run, quorum: QuorumStatus | None, now: float) -> Answer:
    if quorum is not None and quorum.health is QuorumHealth.NO_QUORUM:
        lost = f"{quorum.describe().capitalize()}. Nothing is evicted until it is back."
        return Answer(Light.BLOCKED, "✖", "NO QUORUM", lost)
    if run.aborting:
        return Answer(Light.WAITING, "■", "STOPPING", run.in_flight or "The run ends after the change under way.")
    if run.status is RunStatus.PAUSED:
        told = f"{run.reason[:1].upper()}{run.reason[1:]}. " if run.reason else ""
        return Answer(
            Light.WAITING, "‖", "PAUSED", f"{told}{_exposed(run, now)}" or "Nothing is sent until you resume."
        )
    if run.pausing:
        return Answer(Light.WAITING, "‖", "PAUSING", run.in_flight or "The run pauses after the change under way.")
    if run.blocked_gates:
        gate = run.blocked_gates[0]
        return Answer(Light.BLOCKED, "■", "BLOCKED", f"{gate.name.value.capitalize()}: {gate.evidence}")
    if run.node is not None and run.node.step is NodeStep.HOLD:
        return _holding(run, quorum, now)
    if run.awaiting_node:
        return Answer(Light.WAITING, "…", "WAITING", f"{run.awaiting_node}.")
    if exposed := _exposed(run, now):
        return Answer(Light.WAITING, "…", "WAITING", exposed)
    asked = [pod.pod.name for pod in (run.node.pods if run.node else ()) if pod.member and pod.step is PodStep.EVICT]
    if asked:
        return Answer(Light.WAITING, "…", "WAITING", f"Asking the server to evict {join_names(asked)}.")
    waiting = [gate for gate in run.gates if not gate.is_open]
    if waiting:
        return Answer(Light.WAITING, "…", "WAITING", f"{waiting[0].name.value.capitalize()}: {waiting[0].evidence}")
    if quorum is not None and quorum.health is QuorumHealth.UNKNOWN:
        return Answer(
            Light.WAITING, "?", "UNKNOWN", f"Quorum is {quorum.describe()}. Nothing is evicted until it is known."
        )
    return Answer(Light.SAFE, "▸", "WORKING", run.message or "Every member serves.")


def _holding(run: Run, quorum: QuorumStatus | None, now: float) -> Answer:
    name = run.node.name if run.node else ""
    yours = f"{name} is drained and yours: press u when you are done with it."
    gone = away(run)
    if quorum is not None and quorum.health is QuorumHealth.UNKNOWN:
        return Answer(Light.WAITING, "?", "YOURS", f"{yours} Quorum is {quorum.describe()}.")
    if not gone:
        return Answer(Light.SAFE, "●", "YOURS", yours)
    names, since = join_names(pod.pod.name for pod in gone), _since(gone, now)
    away_for = f": away for {since}" if since else ""
    return Answer(Light.WAITING, "…", "YOURS", f"{yours} {names} can't come back before{away_for}.")


def _exposed(run: Run, now: float) -> str:
    """Which members are not back, and how long ago the first of them was evicted; empty when all are."""
    gone = away(run)
    if not gone:
        return ""
    note = f": {gone[0].note}" if len(gone) == 1 and gone[0].note else ""
    names, since = join_names(pod.pod.name for pod in gone), _since(gone, now)
    verb = "are" if gone[1:] else "is"
    return f"{names} evicted {since} ago{note}." if since else f"{names} {verb} not back yet{note}."


def _since(gone: Sequence[PodRun], now: float) -> str:
    """For how long the first of them is away; empty where it is not known: the run was resumed from somebody."""
    since = min((pod.evicted_at for pod in gone if pod.evicted_at is not None), default=None)
    return "" if since is None else format_duration(now - since)
