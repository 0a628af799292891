"""Reads lines and handles Ctrl-C at a plain terminal, without blocking the event loop."""

import asyncio
import os
import signal
import sys
import termios
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress

INTERRUPT_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def is_interactive() -> bool:
    """Return whether standard input and output are both terminals, so that the user can be prompted."""
    return sys.stdin.isatty() and sys.stdout.isatty()


def discard_pending_input() -> None:
    """Discard what was typed ahead, so that it cannot answer a question that the user has not seen."""
    with suppress(termios.error, OSError):
        termios.tcflush(sys.stdin.fileno(), termios.TCIFLUSH)


async def read_line() -> str | None:
    """Return the next line of input without its newline, or None at the end of the input.

    The descriptor stays in blocking mode, because a terminal shares it with standard output. It is read only after the
    loop reports that a whole line is available.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[bytes] = loop.create_future()
    fd = sys.stdin.fileno()

    def on_readable() -> None:
        loop.remove_reader(fd)
        if not future.done():
            future.set_result(os.read(fd, 4096))

    loop.add_reader(fd, on_readable)
    try:
        data = await future
    finally:
        loop.remove_reader(fd)
    return data.decode(errors="replace").rstrip("\n") if data else None


@contextmanager
def handle_interrupts(handler: Callable[[signal.Signals], None]) -> Generator[None]:
    """Call `handler` on the event loop for SIGINT, SIGTERM and SIGHUP, instead of exiting in the middle of a change."""
    loop = asyncio.get_running_loop()
    for signum in INTERRUPT_SIGNALS:
        loop.add_signal_handler(signum, handler, signum)
    try:
        yield
    finally:
        for signum in INTERRUPT_SIGNALS:
            loop.remove_signal_handler(signum)
