"""What every `zktui znode …` shares: the way to a member, a thread to work in, Ctrl-C, and errors with exit codes."""

from __future__ import annotations

import asyncio
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import CancelledError
from functools import partial
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from zktui.cli.handlers.console import interactive, interrupts, read_line
from zktui.cli.handlers.output import warn
from zktui.cli.handlers.status import nothing_found, settle
from zktui.cli.handlers.znode.output import Out
from zktui.core import command_hints
from zktui.core.cache.view import EnsembleView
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
from zktui.util.text import join_names, sanitize
from zktui.znodes.errors import ChangeRefusedError, InvalidExportError, StorageError
from zktui.znodes.progress import Progress, StoppedError
from zktui.znodes.reader import rank_pods

OpenLink = Callable[[str, ClientCredentials], ZnodeClient]
"""A new session through the member of that name; through any where it is empty. It blocks."""
PATIENCE = 5.0
"""Seconds after Ctrl-C for the answer to what was sent last."""
_PROGRESS = 0.5


class Request(Struct, frozen=True):
    """What every subcommand has."""

    state: Path
    member: str = ""
    json: bool = False
    rate: float | None = None
    """Znodes a second."""
    read_only_reason: str = ""
    """Empty if changes are allowed."""
    way: tuple[str, ...] = ()
    """Flags that lead to the same ensemble as the same user."""
    access: ClientCredentials = ClientCredentials()


class Desk:
    """Where one command works, in a thread of its own."""

    def __init__(self, open_link: OpenLink, request: Request, loop: asyncio.AbstractEventLoop | None) -> None:
        self._open = open_link
        self.request = request
        self.stop = threading.Event()
        self.out = Out(json=request.json)
        self.asking = False
        self._loop = loop
        self._links: list[ZnodeClient] = []
        self._shown = 0.0
        self._began = time.monotonic()

    def command(self, *words: str) -> str:
        """A line to be typed, for the same ensemble."""
        return command_hints.format_zktui("znode", *words, *self.request.way)

    def link(self, member: str = "") -> ZnodeClient:
        """A session, closed with the desk. Says so where it reads from the past."""
        link = self._open(member or self.request.member, self.request.access)
        self._links.append(link)
        if link.is_read_only:
            warn(f"{sanitize(link.member_name)} has no quorum: it answers reads alone, and what it tells may be old.")
        return link

    def writable_link(self) -> ZnodeClient:
        """Open a session that can change data, for `execute`. It is closed when the command ends."""
        link = self._open(self.request.member, replace(self.request.access, writable=True))
        self._links.append(link)
        return link

    def pace(self, rate: float, verb: str = "read") -> Progress:
        """`--rate` goes before that one. Shows how far it is where somebody looks."""
        pace = Progress(self.request.rate or rate, self.stop)
        pace.on_progress = partial(self._tell, pace, verb)
        return pace

    def _tell(self, pace: Progress, verb: str) -> None:
        self.out.flush()
        now = time.monotonic()
        shown = sys.stderr.isatty() and not terminal.is_plain() and (verb != "read" or not sys.stdout.isatty())
        if shown and now - max(self._shown, self._began + 1.0) >= _PROGRESS:
            self._shown = now
            terminal.write_stderr(f"\r\x1b[K{pace.znode_count:,} {verb}  {sanitize(pace.last_path)[:60]}")

    def ask(self, question: str, yes: bool, answer: str) -> bool:
        """Whether a person typed just that answer. `yes` skips the question."""
        self.quiet()
        if yes:
            return True
        if self._loop is None or not interactive():
            raise UsageError(
                "There is no terminal to confirm on. Nothing was changed.", "Use --yes to skip the question."
            )
        self.out.flush()
        terminal.write_stdout(f"{question} ")
        self.asking = True
        typed = asyncio.run_coroutine_threadsafe(read_line(), self._loop)
        try:
            return (typed.result() or "").strip() == answer
        except CancelledError:
            raise StoppedError from None
        finally:
            self.asking = False

    def quiet(self) -> None:
        """Take the progress off the screen."""
        if self._shown:
            terminal.write_stderr("\r\x1b[K")
            self._shown = 0.0

    def close(self) -> None:
        self.quiet()
        self.out.flush(end=True)
        for link in self._links:
            link.close()


Work = Callable[[Desk], int]
"""Returns the exit code."""


async def attend(open_link: OpenLink, request: Request, work: Work) -> int:
    """Carry it out. Ctrl-C and a closed pipe end it between two requests. Raises ZktuiError."""
    desk = Desk(open_link, request, asyncio.get_running_loop())
    threads = DaemonThreadPool("znode", 1)
    told = asyncio.Event()

    def interrupt(_: object) -> None:
        desk.stop.set()
        told.set()

    with interrupts(interrupt):
        done = threads.submit(partial(_carry_out, desk, work))
        threads.close()  # its thread ends after this work
        waiting = asyncio.ensure_future(told.wait())
        await asyncio.wait({done, waiting}, return_when=asyncio.FIRST_COMPLETED)
        if not done.done() and not desk.asking:
            await asyncio.wait({done}, timeout=PATIENCE)
        waiting.cancel()
    if not done.done():
        if desk.asking:
            terminal.write_stdout("\n")
        else:
            warn("Interrupted while the ensemble had not answered yet: what was sent last may have been done.")
        return EXIT_INTERRUPTED
    return done.result()


def _carry_out(desk: Desk, work: Work) -> int:
    try:
        code = work(desk)
    except StoppedError:
        return EXIT_FAILED if terminal.is_stdout_lost() else EXIT_INTERRUPTED
    except (BrowserError, ChangeRefusedError, InvalidExportError, StorageError) as error:
        raise failure(error) from error
    except OSError as error:
        raise ZktuiError(f"{error.filename or 'A file'}: {error.strerror or error}.") from error
    else:
        return code
    finally:
        desk.close()


def failure(error: Exception) -> ZktuiError:
    """For people, with its exit code."""
    said = f"{sanitize(str(error)).rstrip('.')}."
    if isinstance(error, ZnodeError):
        if error.code is ZnodeErrorReason.NO_AUTH:
            return NotPermittedError(said, "Log in with --auth SCHEME:USER.")
        return ZktuiError(said) if error.not_found else BlockedError(said)
    if isinstance(error, ConnectionLostError):
        if error.sent:
            return BlockedError(said, "What was sent last may have been done: look before you try again.")
        return ConnectionFailedError(said)
    if isinstance(error, ChangeRefusedError):
        return BlockedError(said, f"Nothing was changed. {sanitize(error.hint)}")
    return ZktuiError(said, "Nothing was changed." if isinstance(error, InvalidExportError) else "")


def code_of(error: Exception | None) -> int:
    """Of an account: EXIT_DONE where there is no error."""
    if error is None:
        return 0
    if isinstance(error, StoppedError):
        return EXIT_INTERRUPTED
    if isinstance(error, ZnodeError) and error.code is ZnodeErrorReason.NO_AUTH:
        return EXIT_FORBIDDEN
    return EXIT_BLOCKED


async def through(session: Session, request: Request, work: Work) -> int:
    """Work on the one ensemble that is meant. Raises ZktuiError."""
    await settle(session, "what is there is used", lambda view: view.is_loaded)
    found = list(session.store.get_view().ensembles)
    if not found:
        raise nothing_found(session)
    if len(found) > 1:
        names = join_names(sorted(f"{each.ensemble.namespace}/{each.ensemble.name}" for each in found))
        raise UsageError(f"There are several ensembles: {sanitize(names)}.", "Choose one with --ensemble.")
    links = session.znode_connector
    if links is None:
        raise ZktuiError("There is no way to the servers here.")

    def open_link(member: str, access: ClientCredentials) -> ZnodeClient:
        """As the pods are by then."""
        now = session.store.get_view().ensembles
        view = next((each for each in now if each.key == found[0].key), found[0])
        return links.open(view.ensemble, _pods(view, member), access)

    # The context may be read-only by the configuration file.
    return await attend(open_link, replace(request, read_only_reason=session.settings.read_only_reason), work)


def offline(request: Request, work: Work) -> int:
    """What needs no ensemble."""

    def nowhere(_member: str, _access: ClientCredentials) -> ZnodeClient:
        raise ConnectionLostError("there is no ensemble here")

    return _carry_out(Desk(nowhere, request, None), work)


def _pods(view: EnsembleView, member: str) -> list[Pod]:
    pods = rank_pods(view)
    chosen = [pod for pod in pods if member in ("", pod.name)]
    if member and not chosen:
        names = join_names([pod.name for pod in pods])
        raise UsageError(f"{sanitize(member)} is no running member of {view.ensemble.name}; these are: {names}.")
    return chosen
