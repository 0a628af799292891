"""The options, prompts and result output shared by the commands that change a workload."""

import asyncio
import signal
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Literal, Protocol

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts, is_interactive, read_line
from zktui.cli.handlers.output import LONG_WAIT, ProgressPrinter, echo_prose, warn
from zktui.cli.handlers.select_ensemble import build_no_ensemble_error, find_ensembles, select_ensemble
from zktui.cli.handlers.stop_review import build_start_error, build_stop_error
from zktui.core.advice import command_hints
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.managers import find_operator
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout.preconditions import build_read_stop
from zktui.operations.rollout.result import RolloutResult, RolloutStatus
from zktui.operations.rollout.review import read_restart_cost
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.takeover import Takeover
from zktui.operations.summary import ProgressEvent, ProgressKind
from zktui.safety.journal.event import JsonValue
from zktui.safety.model.client_sessions import JSON_KEY
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.session import Session
from zktui.util.document import Styled, TextStyle
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FAILED,
    EXIT_FORBIDDEN,
    EXIT_INTERRUPTED,
    EXIT_OK,
    NoEnsembleError,
    UsageError,
    ZktuiError,
)
from zktui.util.structs import replace
from zktui.util.text import join_names, sanitize, to_sentence

OutputFormat = Literal["text", "json"]


class ChangeOptions(Struct, frozen=True):
    """The options of every verb that replaces members."""

    yes: bool = False
    plan_only: bool = False
    timeout: float = 300.0
    """Seconds to wait for each member."""
    output: OutputFormat = "text"
    verbose: bool = False
    stop: StopOptions = DEFAULT_OPTIONS

    def get_stop_options(self) -> StopOptions:
        """Return the options for the review. A suggested command gets --yes only where it could not ask either."""
        return replace(self.stop, yes=self.yes and not is_interactive())


def require_workloads(session: Session) -> RolloutService:
    assert session.rollouts is not None, "rollouts need a session with an API server"
    return session.rollouts


async def select_statefulset(session: Session, verb: str = "") -> Ensemble:
    """Return the ensemble of the StatefulSet that the command selects. `verb` is a rollout's. Raises ZktuiError."""
    settings = session.settings
    name = session.settings.statefulset
    if name and not settings.all_namespaces and settings.ensemble_name in ("", name):
        return await read_ensemble(session, session.context.namespace, name)  # this needs no permission to list

    if not await find_ensembles(session):
        raise await build_no_ensemble_error(session)
    ensemble = (await select_ensemble(session, prefer_statefulset=True)).ensemble
    if f"statefulset/{name}" in ensemble.owner_names:
        return await read_ensemble(session, ensemble.namespace, name)
    if not ensemble.is_statefulset:
        restarts = verb in ("restart", "undo")
        cost = await read_restart_cost(require_workloads(session).clients, ensemble) if restarts else ""
        raise UsageError(*describe_unsupported_owner(ensemble, verb, cost))
    return ensemble


def describe_unsupported_owner(ensemble: Ensemble, verb: str = "", cost: str = "") -> tuple[str, str]:
    """Return the message and hint for an ensemble whose workload zktui does not update.

    The hint has a command only if that does what `verb` asked for. `cost` describes what a restart would cost now.
    """
    owners = sanitize(join_names(ensemble.owner_names))
    text = f"{sanitize(ensemble.name)} is managed by {owners}. zktui can only roll out a single StatefulSet."
    unchanged = f"Nothing was changed. {to_sentence(cost)}" if cost else "Nothing was changed."
    if verb == "restart" and cost:
        return text, unchanged

    workload = next((name for name in ensemble.owner_names if name.startswith(("deployment/", "statefulset/"))), None)
    arguments: tuple[str, ...] = ()
    if workload is not None and verb in ("restart", "undo", "status", "history"):
        arguments = ("rollout", verb, workload)
    elif verb == "restart" and (operator := find_operator(None, {}, ensemble.parts[0].controller)):
        arguments = operator.build_restart_arguments(ensemble.owner_names[0], time.time())

    if not arguments:
        tool = "kubectl" if workload else "the operator that manages these pods"
        return text, f"{unchanged} Use {tool}."
    return text, f"{unchanged} Use {command_hints.format_kubectl(*arguments, namespace=ensemble.namespace)}"


async def read_ensemble(session: Session, namespace: str, name: str) -> Ensemble:
    """Return the ensemble of this StatefulSet. Raises ZktuiError."""
    reply = await session.cluster.get_statefulset(namespace, name)
    if not isinstance(reply, Success):
        raise build_read_error(reply, f"StatefulSet {name} in namespace {namespace}")
    ensemble = detect_ensemble(reply.value)
    if ensemble is None:
        raise NoEnsembleError(f"StatefulSet {sanitize(name)} does not run ZooKeeper.", "Specify another one.")
    return ensemble


def build_read_error(reply: Rejection | NoResponse, subject: str) -> ZktuiError:
    """Return the error to raise for a failed read of `subject`."""
    return build_stop_error(build_read_stop(reply, subject))


async def confirm_change(question: str, options: ChangeOptions) -> bool:
    """Ask the user to confirm, unless --yes was given. Raises UsageError if no prompt is possible."""
    if options.yes:
        return True
    if not is_interactive() or options.output == "json":
        raise UsageError(
            "Cannot ask for confirmation without a terminal, or with JSON output.",
            "Nothing was changed. Add --yes to confirm.",
        )
    echo_prose(f"{question} Type yes: ")
    if (await read_line() or "").strip().lower() == "yes":
        return True
    warn("Nothing was changed.")
    return False


async def run_interruptible[T](work: Callable[[Callable[[], bool]], Awaitable[T]]) -> T:
    """Run `work` and return its result. `work` receives a function that returns whether it should stop.

    Ctrl-C stops it after the request in flight, and the rest of the update remains held. Raises ZktuiError if the work
    could not start.
    """
    signals: list[signal.Signals] = []

    def on_interrupt(signum: signal.Signals) -> None:
        warn(f"\n{signum.name}: stopping after the current request.")
        signals.append(signum)

    with handle_interrupts(on_interrupt):
        try:
            # The work is never cancelled, because a request in flight must be awaited and reported.
            return await asyncio.ensure_future(work(lambda: bool(signals)))
        except RunStartError as error:
            raise build_start_error(error) from error


def build_progress_printer(options: ChangeOptions) -> Callable[[ProgressEvent], None]:
    """Return a callback that prints progress lines. With JSON output it prints only warnings, on standard error."""
    printer = ProgressPrinter()

    def print_progress(event: ProgressEvent) -> None:
        if options.output != "text":
            if event.kind is ProgressKind.WARNING:
                warn(sanitize(event.text))
        elif event.kind is ProgressKind.WAIT:
            printer.show_wait([event.text], event.member, LONG_WAIT + (options.stop.dwell or 0.0))
        elif options.verbose or event.kind is not ProgressKind.DETAIL:
            style = TextStyle.WARNING if event.kind is ProgressKind.WARNING else TextStyle.PLAIN
            printer.print_line(event.timestamp, Styled(event.text, style))

    return print_progress


def get_exit_code(result: RolloutResult) -> int:
    if result.forbidden:
        return EXIT_FORBIDDEN
    codes = {RolloutStatus.DONE: EXIT_OK, RolloutStatus.STOPPED: EXIT_INTERRUPTED, RolloutStatus.BLOCKED: EXIT_BLOCKED}
    return codes.get(result.status, EXIT_FAILED)


def build_result_fields(result: RolloutResult) -> dict[str, JsonValue]:
    """Return the JSON fields for the result of a rolling update. The keys are stable."""
    return {
        "status": result.status.value,
        "message": result.message,
        "seconds": round(result.seconds, 1),
        "replaced": [*result.replaced],
        "left": [*result.outdated],
        "elections": result.elections,
        "lowestServing": result.min_serving,
        JSON_KEY: [] if result.sessions is None else [result.sessions.to_json()],
        "managedBy": result.manager or None,
        "takeover": None if result.takeover is None else _build_takeover_fields(result.takeover),
    }


def _build_takeover_fields(takeover: Takeover) -> dict[str, JsonValue]:
    return {
        "change": takeover.change.value,
        "finished": takeover.finished,
        "restarted": [*takeover.restarted],
        "unchecked": [*takeover.unchecked],
        "secondsWithoutQuorum": round(takeover.seconds_without_quorum, 1),
        "secondsUnknown": round(takeover.seconds_unknown, 1),
    }


class NamedObject(Protocol):
    @property
    def namespace(self) -> str: ...
    @property
    def name(self) -> str: ...


def build_json_object(kind: str, ensemble: NamedObject, **fields: JsonValue) -> dict[str, JsonValue]:
    identity: Mapping[str, JsonValue] = {"namespace": ensemble.namespace, "name": ensemble.name}
    return {"apiVersion": "zktui/v1", "kind": kind, **identity, **fields}
