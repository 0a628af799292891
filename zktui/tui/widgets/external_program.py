"""Hands the terminal to another program, such as an editor or kubectl, while the app and its runs continue."""

import asyncio
import os
import selectors
import signal
import subprocess
from collections.abc import Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import IO, NamedTuple

from textual.app import App

from zktui.tui.support.textual_internals import discard_output
from zktui.util.terminal import STDERR

MAX_ERROR_BYTES = 4096
_EXIT_POLL_INTERVAL = 0.1


class ProgramExit(NamedTuple):
    code: int
    """Negative if a signal ended the program."""
    errors: str
    """The end of its standard error, if that was kept."""


async def run_in_terminal(
    app: App[object],
    argv: Sequence[str],
    *,
    greeting: str | None = None,
    keeps_errors: bool = False,
    allows_suspend: bool = True,
) -> ProgramExit:
    """Run a program in the app's terminal, and take the terminal back. Raises OSError if the program cannot start.

    Call this from a worker that is cancelled only when the app exits, because a cancellation ends the program and does
    not bring the screen back. Without `allows_suspend`, Ctrl-Z stops neither the program nor zktui.
    """
    # The signals are restored last, because keys send them until the app has the terminal again.
    with ExitStack() as signals:
        if not allows_suspend:
            signals.enter_context(_ignore_signal(signal.SIGTSTP))

        with app.suspend(), discard_output(app):
            if greeting is not None:
                _write_to_terminal(f"{greeting}\n".encode())
            try:
                process = _start(argv, keeps_errors=keeps_errors)
            except OSError as error:  # Textual does not resume after an exception.
                start_error = error
            else:
                # Only now, so that the program does not inherit this. asyncio would see a signal that is merely caught.
                signals.enter_context(_ignore_signal(signal.SIGINT))
                signals.enter_context(_ignore_signal(signal.SIGQUIT))
                return await _wait_or_terminate(process)
    raise start_error


@contextmanager
def _ignore_signal(number: signal.Signals) -> Generator[None]:
    previous_handler = signal.signal(number, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(number, previous_handler or signal.SIG_DFL)


def _start(argv: Sequence[str], *, keeps_errors: bool) -> subprocess.Popen[bytes]:
    stderr = subprocess.PIPE if keeps_errors else None
    return subprocess.Popen(argv, stderr=stderr)  # noqa: S603  # the user's own editor or kubectl


async def _wait_or_terminate(process: subprocess.Popen[bytes]) -> ProgramExit:
    try:
        return await asyncio.to_thread(_wait, process)
    except asyncio.CancelledError:
        process.terminate()
        raise


def _wait(process: subprocess.Popen[bytes]) -> ProgramExit:
    """Wait for the exit. Errors that are kept also reach the terminal, because a login plugin prompts there."""
    errors = b""
    with process:
        if process.stderr is not None:
            for chunk in _read_until_exit(process, process.stderr):
                _write_to_terminal(chunk)
                errors = (errors + chunk)[-MAX_ERROR_BYTES:]
    return ProgramExit(process.returncode, errors.decode("utf-8", "replace"))


def _read_until_exit(process: subprocess.Popen[bytes], pipe: IO[bytes]) -> Iterator[bytes]:
    """Yield the pipe's data. Its end may come much later than the exit, if a login plugin has started a browser."""
    with selectors.DefaultSelector() as selector:
        selector.register(pipe, selectors.EVENT_READ)
        has_exited = False
        while not has_exited:
            has_exited = process.poll() is not None
            if selector.select(0 if has_exited else _EXIT_POLL_INTERVAL):
                chunk = os.read(pipe.fileno(), 65536)
                if not chunk:
                    return
                yield chunk


def _write_to_terminal(data: bytes) -> None:
    with suppress(OSError):
        os.write(STDERR, data)
