"""The code shared by all `zktui znode` subcommands: sessions, the worker thread, Ctrl-C, and exit codes."""

import asyncio
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import CancelledError
from functools import partial
from pathlib import Path

from msgspec import Struct

from zktui.cli.handlers.console import handle_interrupts, is_interactive, read_line
from zktui.cli.handlers.output import show_activity, warn
from zktui.cli.handlers.select_ensemble import select_ensemble
from zktui.cli.handlers.znode.output import OutputWriter
from zktui.core.advice import command_hints
from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces.clock import Clock
from zktui.core.interfaces.znode_browser import BrowserError
from zktui.core.interfaces.znodes import (
    ClientCredentials,
    ConnectionLostError,
    ZnodeClient,
    ZnodeError,
    ZnodeErrorReason,
)
from zktui.core.kube.objects import Pod
from zktui.session import Session
from zktui.util import terminal
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FAILED,
    EXIT_FORBIDDEN,
    EXIT_INTERRUPTED,
    BlockedError,
    ConnectionFailedError,
    NotPermittedError,
    UsageError,
    ZktuiError,
)
from zktui.util.structs import replace
from zktui.util.system_clock import SystemClock
from zktui.util.text import join_names, sanitize
from zktui.znodes.acl import format_login_hint
from zktui.znodes.errors import ChangeRefusedError, InvalidExportError, StorageError
from zktui.znodes.progress import Progress, StoppedError
from zktui.znodes.reader import rank_pods

OpenClient = Callable[[str, ClientCredentials], ZnodeClient]
"""A blocking function that opens a session to the named member, or to any member if the name is empty."""
INTERRUPT_TIMEOUT = 5.0
"""Seconds to wait after Ctrl-C for the reply to the last request."""
_PROGRESS_INTERVAL = 0.5


class ZnodeRequest(Struct, frozen=True):
    """The arguments common to all subcommands."""

    state_folder: Path
    member: str = ""
    json: bool = False
    rate: float | None = None
    """The rate limit, in znodes per second."""
    read_only_reason: str = ""
    """Empty if changes are allowed."""
    connection_flags: tuple[str, ...] = ()
    """The flags that select the same ensemble and the same user."""
    credentials: ClientCredentials = ClientCredentials()
    namespace: str = ""
    """The namespace of the ensemble, or "" without a cluster."""
    clock: Clock = SystemClock()
    """The cluster's clock, or else this machine's."""


class CommandContext:
    """The sessions, output and prompts of one command, which runs in its own thread."""

    def __init__(self, open_client: OpenClient, request: ZnodeRequest, loop: asyncio.AbstractEventLoop | None) -> None:
        self._open_client = open_client
        self.request = request
        self.stop = threading.Event()
        self.out = OutputWriter(json=request.json)
        self.prompting = False
        self._loop = loop
        self._clients: list[ZnodeClient] = []
        self._progress = Progress()
        self._progress_shown_at = 0.0
        self._started_at = time.monotonic()

    @property
    def login_hint(self) -> str:
        """The advice after an ACL has denied access."""
        return sanitize(format_login_hint(self.request.credentials, "Log in with --auth SCHEME:USER."))

    @property
    def has_sessions(self) -> bool:
        return bool(self._clients)

    @property
    def has_written(self) -> bool:
        return self._progress.has_written

    def format_command(self, *args: str) -> str:
        """Return a `zktui znode` command line for the same ensemble."""
        return command_hints.format_zktui(
            "znode", *args, *self.request.connection_flags, namespace=self.request.namespace
        )

    def connect(self, member: str = "") -> ZnodeClient:
        """Open a session that is closed when the command ends. Warn if its member has no quorum and may be stale."""
        client = self._open_client(member or self.request.member, self.request.credentials)
        self._clients.append(client)
        if client.is_read_only:
            warn(f"{sanitize(client.member_name)} has no quorum and is read-only. Its data may be stale.")
        return client

    def connect_writable(self) -> ZnodeClient:
        """Open a session that can change data, for `execute_edit`. It is closed when the command ends."""
        client = self._open_client(self.request.member, replace(self.request.credentials, writable=True))
        self._clients.append(client)
        return client

    def start_progress(self, rate: float, verb: str = "read") -> Progress:
        """Return a progress tracker that reports to a terminal. `--rate` overrides `rate`."""
        progress = Progress(self.request.rate or rate, self.stop)
        progress.on_progress = partial(self._show_progress, progress, verb)
        self._progress = progress
        return progress

    def _show_progress(self, progress: Progress, verb: str) -> None:
        self.out.flush()
        now = time.monotonic()
        if verb == "read" and sys.stdout.isatty():
            return  # the line would mix with the results
        if now - max(self._progress_shown_at, self._started_at + 1.0) >= _PROGRESS_INTERVAL:
            self._progress_shown_at = now
            show_activity(f"{progress.znode_count:,} {verb}  {progress.last_path}")

    def confirm(self, question: str, yes: bool, answer: str) -> bool:
        """Return whether the user typed exactly `answer`. `yes` skips the prompt."""
        self.clear_progress()
        if yes:
            return True
        if self._loop is None or not is_interactive():
            raise UsageError(
                "Cannot ask for confirmation without a terminal. Nothing was changed.", "Add --yes to confirm."
            )

        self.out.flush()
        terminal.write_stdout(f"{question} ")
        self.prompting = True
        future = asyncio.run_coroutine_threadsafe(read_line(), self._loop)
        try:
            return (future.result() or "").strip() == answer
        except CancelledError:
            raise StoppedError from None
        finally:
            self.prompting = False

    def clear_progress(self) -> None:
        """Erase the progress line."""
        terminal.erase_status()

    def close(self) -> None:
        self.clear_progress()
        self.out.flush(final=True)
        for client in self._clients:
            client.close()


ZnodeHandler = Callable[[CommandContext], int]
"""A function that runs a subcommand and returns its exit code."""


async def run_in_thread(open_client: OpenClient, request: ZnodeRequest, handler: ZnodeHandler) -> int:
    """Run the handler in a thread. Ctrl-C or a closed pipe stops it between two requests. Raises ZktuiError."""
    ctx = CommandContext(open_client, request, asyncio.get_running_loop())
    threads = DaemonThreadPool("znode", 1)
    interrupted = asyncio.Event()

    def on_interrupt(_: object) -> None:
        ctx.stop.set()
        interrupted.set()

    with handle_interrupts(on_interrupt):
        future = threads.submit(partial(_run_handler, ctx, handler))
        threads.close()  # the thread exits after this handler
        interrupt_task = asyncio.ensure_future(interrupted.wait())
        await asyncio.wait({future, interrupt_task}, return_when=asyncio.FIRST_COMPLETED)
        if not future.done() and ctx.has_sessions and not ctx.prompting:
            await asyncio.wait({future}, timeout=INTERRUPT_TIMEOUT)
        interrupt_task.cancel()

    if not future.done():
        if ctx.prompting:
            terminal.write_stdout("\n")
        elif ctx.has_written:
            warn("Interrupted before ZooKeeper replied. The last request may have been applied.")
        else:
            warn("Interrupted. Nothing was changed.")
        return EXIT_INTERRUPTED
    return future.result()


def _run_handler(ctx: CommandContext, handler: ZnodeHandler) -> int:
    try:
        code = handler(ctx)
    except StoppedError:
        return EXIT_FAILED if terminal.is_stdout_lost() else EXIT_INTERRUPTED
    except (BrowserError, ChangeRefusedError, InvalidExportError, StorageError) as error:
        raise to_user_error(error, ctx.login_hint) from error
    except OSError as error:
        subject = error.filename or "A file"
        reason = error.strerror or error
        raise ZktuiError(f"{subject}: {reason}.") from error
    else:
        return code
    finally:
        ctx.close()


def to_user_error(error: Exception, login_hint: str) -> ZktuiError:
    """Convert an error to a ZktuiError with a message for the user and the matching exit code."""
    message = f"{sanitize(str(error)).rstrip('.')}."
    if isinstance(error, ZnodeError):
        if error.code is ZnodeErrorReason.NO_AUTH:
            return NotPermittedError(message, login_hint)
        return ZktuiError(message) if error.not_found else BlockedError(message)
    if isinstance(error, ConnectionLostError):
        if error.sent:
            return BlockedError(message, "The last request may have been applied. Check before you retry.")
        return ConnectionFailedError(message)
    if isinstance(error, ChangeRefusedError):
        return BlockedError(message, f"Nothing was changed. {sanitize(error.hint)}")
    return ZktuiError(message, "Nothing was changed." if isinstance(error, InvalidExportError) else "")


def get_exit_code(error: Exception | None) -> int:
    """Return the exit code for the error of an edit's outcome, or 0 if there is none."""
    if error is None:
        return 0
    if isinstance(error, StoppedError):
        return EXIT_INTERRUPTED
    if isinstance(error, ZnodeError) and error.code is ZnodeErrorReason.NO_AUTH:
        return EXIT_FORBIDDEN
    return EXIT_BLOCKED


async def run_on_cluster(session: Session, request: ZnodeRequest, handler: ZnodeHandler) -> int:
    """Run the handler against the selected ensemble, of which there must be exactly one. Raises ZktuiError."""
    selected = await select_ensemble(session)
    connector = session.znode_connector
    if connector is None:
        raise ZktuiError("Cannot connect to ZooKeeper from this session.")

    def open_client(member: str, credentials: ClientCredentials) -> ZnodeClient:
        """Open a session, using the ensemble's pods as they are at the time of the call."""
        latest = session.store.get_view().ensembles
        view = next((candidate for candidate in latest if candidate.key == selected.key), selected)
        return connector.open(view.ensemble, _select_pods(view, member), credentials)

    # The configuration file may make this context read-only.
    request = replace(request, read_only_reason=session.settings.read_only_reason, clock=session.clock)
    return await run_in_thread(open_client, replace(request, namespace=selected.ensemble.namespace), handler)


def run_offline(request: ZnodeRequest, handler: ZnodeHandler) -> int:
    """Run a handler that needs no ensemble."""

    def fail_to_connect(_member: str, _credentials: ClientCredentials) -> ZnodeClient:
        raise ConnectionLostError("this command does not connect to an ensemble")

    return _run_handler(CommandContext(fail_to_connect, request, loop=None), handler)


def _select_pods(view: EnsembleView, member: str) -> list[Pod]:
    pods = rank_pods(view)
    selected = [pod for pod in pods if member in ("", pod.name)]
    if member and not selected:
        names = join_names([pod.name for pod in pods])
        raise UsageError(f"{sanitize(member)} is not a running member of {view.ensemble.name}. Running: {names}.")
    return selected
