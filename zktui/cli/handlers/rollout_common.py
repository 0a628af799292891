"""What the commands that change a workload share at a plain terminal: gates, the question, and how it ended."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Literal, TypeVar

from msgspec import Struct

from zktui.cli.handlers.console import interactive, interrupts, read_line
from zktui.cli.handlers.output import say, warn
from zktui.cli.handlers.status import nothing_found, settle
from zktui.core import command_hints
from zktui.core.deltas import SourceKind
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates.blockers import require_acknowledged
from zktui.maintenance.model.errors import LeaseDeniedError, RunStartError, UnacknowledgedFindingError
from zktui.maintenance.model.run import Finding, JsonValue
from zktui.operations.rollout.preconditions import NO_WAIVERS, Obstacle, ObstacleCode, Waivers
from zktui.operations.rollout.preconditions import obstacle_from_reply as unread_obstacle
from zktui.operations.rollout.rolling_update import ProgressEvent, RolloutResult, RolloutStatus
from zktui.operations.rollout.service import RolloutService
from zktui.session import Session
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FAILED,
    EXIT_FORBIDDEN,
    EXIT_INTERRUPTED,
    EXIT_OK,
    BlockedError,
    ConnectionFailedError,
    NoEnsembleError,
    NotPermittedError,
    UsageError,
    ZktuiError,
)
from zktui.util.text import format_time, join_names, sanitize

Output = Literal["text", "json"]
T = TypeVar("T")
ERRORS: dict[ObstacleCode, type[ZktuiError]] = {
    ObstacleCode.INVALID_REQUEST: UsageError,
    ObstacleCode.MISSING: NoEnsembleError,
    ObstacleCode.FORBIDDEN: NotPermittedError,
    ObstacleCode.READ_FAILED: ConnectionFailedError,
}
"""What stands in the way, by the error that it is; anything else is Blocked."""


class Changing(Struct, frozen=True):
    """Options of every verb that replaces members."""

    yes: bool = False
    override: str = ""
    """The StatefulSet's name, typed: begin although a gate is closed."""
    timeout: float = 300.0
    """Seconds for each member."""
    dwell: float | None = None
    output: Output = "text"
    waivers: Waivers = NO_WAIVERS


def workloads_of(session: Session) -> RolloutService:
    assert session.workloads is not None, "a session without an API server changes no workload"
    return session.workloads


async def the_ensemble(session: Session, name: str) -> Ensemble:
    """The one of this name, or the only one. Raises ZktuiError."""
    if name:
        wanted = name.removeprefix("statefulset/").removeprefix("statefulset.apps/").removeprefix("sts/")
        return await named(session, wanted)
    await settle(session, ready=lambda view: view.is_loaded and SourceKind.OTHER_PODS in view.sources)
    found = [e.ensemble for e in session.store.get_view().ensembles]
    if not found:
        raise nothing_found(session)
    others, found = found, [ensemble for ensemble in found if ensemble.is_statefulset]
    if not found:
        raise UsageError(*not_rolled(others[0]))
    if len(found) > 1:
        names = ", ".join(f"{e.namespace}/{e.name}" for e in found)
        raise UsageError(f"There are several ensembles: {sanitize(names)}.", "Name the StatefulSet.")
    return found[0]


def not_rolled(ensemble: Ensemble) -> tuple[str, str]:
    """Why zktui does not change the workload of this ensemble, and what does."""
    text = f"{sanitize(ensemble.name)} is made by {sanitize(join_names(ensemble.owner_names))}"
    deployed = [owner for owner in ensemble.owner_names if owner.startswith(("deployment/", "statefulset/"))]
    by_hand = [
        command_hints.format_kubectl("rollout", "restart", owner, namespace=ensemble.namespace) for owner in deployed
    ]
    other = by_hand[0] if by_hand else "the way of the operator that makes its pods"
    return f"{text}: zktui updates single StatefulSets alone.", f"Nothing was changed. Use {other}"


async def named(session: Session, name: str) -> Ensemble:
    """The ensemble of this StatefulSet in the namespace that is looked at. Raises ZktuiError."""
    namespace = session.context.namespace
    found = await session.cluster.get_statefulset(namespace, name)
    if not isinstance(found, Success):
        raise unread(found, f"StatefulSet {name} in namespace {namespace}")
    ensemble = detect_ensemble(found.value)
    if ensemble is None:
        raise NoEnsembleError(f"StatefulSet {sanitize(name)} does not run ZooKeeper.", "Name another.")
    return ensemble


def unread(reply: Rejection | NoResponse, what: str) -> ZktuiError:
    """Why something could not be read, as the error it is for anyone who asked."""
    return refusal(unread_obstacle(reply, what))


def refusal(obstacle: Obstacle) -> ZktuiError:
    """What no typed word goes past, as an error with its exit code."""
    text = f"{sanitize(obstacle.text)}. Nothing was changed."
    return ERRORS.get(obstacle.code, BlockedError)(text, sanitize(obstacle.hint))


def check_findings(findings: Sequence[Finding], acknowledged: frozenset[str]) -> None:
    """Print the warnings and the acknowledged stops. Raises Blocked for a stop that was not acknowledged."""
    try:
        require_acknowledged(findings, acknowledged)
    except UnacknowledgedFindingError as stop:
        raise BlockedError(f"{sanitize(stop.message)} Nothing was changed.", sanitize(stop.hint)) from stop
    for finding in findings:
        warn(sanitize(f"{'Acknowledged' if finding.needs_acknowledgment else 'Warning'}: {finding.text.rstrip('.')}."))


async def pass_gate(obstacles: Sequence[Obstacle], name: str, override: str, *, quiet: bool = False) -> str:
    """The word for going on: the name that was typed where something stands in the way. Raises ZktuiError."""
    if override and override != name:
        raise UsageError(
            f"--override {sanitize(override)} is not the StatefulSet's name.", f"Nothing was changed. It is {name}."
        )
    if not obstacles:
        return ""
    final = next((o for o in obstacles if o.is_fatal), None)
    if final is not None:
        raise refusal(final)
    told = "; ".join(sanitize(o.text) for o in obstacles)
    if override == name:
        warn(f"Overridden: {told}.")
        return name
    if interactive() and not quiet:
        warn(f"{sanitize(name)} is not ready for this: {told}.")
        say(f"Type {sanitize(name)} to begin anyway: ")
        if (await read_line() or "").strip() == name:
            return name
    raise BlockedError(
        f"{sanitize(name)} is not ready for this: {told}. Nothing was changed.",
        f"If you accept that: --override {sanitize(name)}",
    )


async def confirmed(question: str, request: Changing) -> bool:
    """Asked where there is a terminal. Raises UsageError where there is none and --yes was not given."""
    if request.yes:
        return True
    if not interactive() or request.output == "json":
        raise UsageError("There is no terminal to ask.", "Give --yes.")
    say(f"{question} Type yes: ")
    if (await read_line() or "").strip().lower() == "yes":
        return True
    warn("Nothing was changed.")
    return False


async def followed(work: Callable[[Callable[[], bool]], Awaitable[T]]) -> T:
    """The outcome of `work`, which is given a way to see that it is to stop.

    Ctrl-C ends it after what is in flight, and what is left stays held. Raises ZktuiError where it did not begin.
    """
    stops: list[signal.Signals] = []

    def interrupted(number: signal.Signals) -> None:
        warn(f"\n{number.name}: stopping after what is in flight.")
        stops.append(number)

    with interrupts(interrupted):
        try:
            # Never cancelled: a change that is on its way must be awaited and told.
            return await asyncio.ensure_future(work(lambda: bool(stops)))
        except RunStartError as refused:
            error = NotPermittedError if isinstance(refused, LeaseDeniedError) else BlockedError
            raise error(sanitize(refused.message), sanitize(refused.hint)) from refused


def teller(output: Output) -> Callable[[ProgressEvent], None]:
    """Prints lines as they come; for programs nothing but the document at the end is printed."""

    def tell(told: ProgressEvent) -> None:
        if output == "text":
            say(f"{format_time(told.timestamp)}  {sanitize(told.text)}")

    return tell


def ended(end: RolloutResult, name: str, namespace: str = "") -> str:
    """For people: how it ended, what it cost, and what is left."""
    words = (
        [f"{end.message} {end.stats_summary}."]
        if end.status is RolloutStatus.DONE
        else [f"{end.status.value}: {end.message}."]
    )
    if end.status is not RolloutStatus.DONE and end.outdated:
        words.append(
            f"On the old template still: {', '.join(end.outdated)}. The update is held: no other member is touched."
        )
        onward, back = (
            command_hints.format_zktui("rollout", verb, name, namespace=namespace) for verb in ("resume", "undo")
        )
        words.append(f"To continue: {onward}" + ("" if end.rollback else f". To undo: {back}"))
    return sanitize(" ".join(words))


def exit_code(end: RolloutResult) -> int:
    if end.forbidden:
        return EXIT_FORBIDDEN
    codes = {RolloutStatus.DONE: EXIT_OK, RolloutStatus.STOPPED: EXIT_INTERRUPTED, RolloutStatus.BLOCKED: EXIT_BLOCKED}
    return codes.get(end.status, EXIT_FAILED)


def rolled(end: RolloutResult) -> dict[str, JsonValue]:
    """The end of a rolling update for programs; keys are stable."""
    return {
        "status": end.status.value,
        "message": end.message,
        "seconds": round(end.seconds, 1),
        "replaced": [*end.replaced],
        "left": [*end.outdated],
        "elections": end.elections,
        "lowestServing": end.min_serving,
    }


def document(kind: str, ensemble: Ensemble, **more: JsonValue) -> dict[str, JsonValue]:
    named: Mapping[str, JsonValue] = {"namespace": ensemble.namespace, "name": ensemble.name}
    return {"apiVersion": "zktui/v1", "kind": kind, **named, **more}
