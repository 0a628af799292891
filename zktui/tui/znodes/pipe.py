"""Pipes a znode's value through a shell command. The value is standard input, never part of the command line."""

import asyncio
import os
import signal
from asyncio.subprocess import PIPE, STDOUT
from contextlib import suppress
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import Pane
from zktui.tui.znodes.value import DataView
from zktui.util.text import format_size
from zktui.znodes.formats.render import DisplayFormat, render_value

MAX_OUTPUT_BYTES = 4 << 20
"""The amount of output after which the command is killed."""


async def run_pipe(command: str, data: bytes) -> tuple[bytes, int | None]:
    """Run the command and return its output and exit code. The code is None if it printed too much.

    Cancellation kills the command and every process that it started.
    """
    process = await asyncio.create_subprocess_shell(
        command, stdin=PIPE, stdout=PIPE, stderr=STDOUT, start_new_session=True
    )
    assert process.stdin is not None and process.stdout is not None
    try:
        process.stdin.write(data)
        process.stdin.close()
        try:
            return await process.stdout.readexactly(MAX_OUTPUT_BYTES), None
        except asyncio.IncompleteReadError as eof:
            return eof.partial, await process.wait()
    finally:
        if process.returncode is None or not process.stdout.at_eof():
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
            with suppress(TimeoutError):
                await asyncio.wait_for(process.communicate(), 2.0)


class PipeScreen(CancelOnRemoveMixin, Screen[None]):
    ERROR_SUBJECT = "The command output"
    ERROR_HINT = "Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("y", "copy", "Copy"), Binding("escape", "dismiss", "Back")]

    def __init__(self, path: str, command: str, data: bytes) -> None:
        super().__init__()
        self._heading = f"{path} | {command}"
        self._command = command
        self._data = data
        self._output = b""
        self._view = DataView()
        self._pane = Pane(self._view)

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._pane.set_title_spans(self._heading)
        self._view.show_notice("Running… Press esc to stop.", Tone.WAITING)
        self._view.focus()
        self.run_worker(self._run, name="pipe")

    async def _run(self) -> None:
        self._output, code = await run_pipe(self._command, self._data)
        rendered = await asyncio.to_thread(render_value, self._output, DisplayFormat.TEXT, 16)
        self._view.show_rows(rendered.rows, rendered.display_format)
        ending = f"output truncated at {format_size(MAX_OUTPUT_BYTES)}" if code is None else f"exit code {code}"
        self._pane.set_title_spans(self._heading, Span(f" · {ending}", Tone.DIM if code == 0 else Tone.BLOCKED))

    def action_copy(self) -> None:
        get_app(self).copy_to_clipboard(self._output.decode("utf-8", "replace"))
        self.notify("Copied the output.")
