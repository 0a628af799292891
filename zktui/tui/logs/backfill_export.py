"""What a log pane fetches from before, and what it gives away: older lines, the clipboard, a file."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from textual.message import Message

from zktui.core.interfaces import LogRange
from zktui.core.kube.objects import Pod
from zktui.core.log_buffer import LogLine
from zktui.logs.backfill import backfill_history
from zktui.logs.export import expand_path, format_log_line, save_lines, suggest_file_name
from zktui.logs.history import LogHistoryReader
from zktui.logs.markers import get_marker_run_id, make_step_marker
from zktui.logs.merge import stamp_sort_key
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.report.log_markers import load_markers
from zktui.tui.support.app_access import app_of
from zktui.tui.widgets.pane import Pane
from zktui.util.text import format_count, format_path, join_names

if TYPE_CHECKING:
    from zktui.core.cache.view import EnsembleView
    from zktui.session import Session
    from zktui.tui.logs.view import LogView
    from zktui.tui.widgets.prompt import Prompt

BEFORE = 5.0
"""Seconds before a maintenance from which on its logs are shown."""
COPIED = 70_000
"""Characters that terminals take for their clipboard."""


class RunWanted(Message):
    """Somebody wants to see this run."""

    def __init__(self, run: str) -> None:
        super().__init__()
        self.run = run


@runtime_checkable
class RunOpener(Protocol):
    """A screen that can show a run."""

    def on_run_wanted(self, event: RunWanted) -> None: ...


class Keeping(Pane):
    """Mixed into the pane of logs."""

    _session: Session
    _lines: LogView
    _prompt: Prompt
    _view: EnsembleView | None
    _whole = False
    """All lines kept are to be saved, not only those shown."""
    _back_to = "~"
    """All lines from this time on were read; behind every time where none were asked for."""
    fetching = ""
    """What older lines are being read, for the title."""

    # -- older lines

    def forget_past(self) -> None:
        """Another ensemble is shown."""
        self.workers.cancel_group(self, "past")  # pyright: ignore[reportUnknownMemberType]  # Worker's result is open
        self.fetching = ""
        self._back_to = "~"

    def go_to(self, wanted: str) -> None:
        """Show the first line of that time or later; what is older than what is kept is read first."""
        first = [line.stamp for line in self._lines.ring.list_first_lines()]
        # Of a member that says much less of the past is kept than of the others.
        if stamp_sort_key(wanted) < min(self._back_to, stamp_sort_key(max(first, default="~"))):
            self._fetch(LogRange(since=wanted), f"reading the logs since {wanted[:19]}Z", wanted)
        else:
            self._lines.show_time(wanted)

    def action_previous(self) -> None:
        """What the containers before the present ones have logged."""
        pods = [pod for pod in self._pods() if pod.restarts]
        if not pods:
            names = join_names([pod.name for pod in self._pods()])
            self.notify(f"No container of {names} was restarted: there is no log before this one.", markup=False)
            return
        self._fetch(
            LogRange(previous=True), f"reading the previous log of {join_names([pod.name for pod in pods])}", "", pods
        )

    def show_run(self, run: str, began: float, journals: Sequence[Path]) -> None:
        """The logs since this maintenance began, with its steps among them."""

        async def fetch() -> None:
            steps = await asyncio.to_thread(load_markers, journals)
            markers = [make_step_marker(run, event.text, event.timestamp) for event in steps]
            since = format_log_stamp(began - BEFORE)
            self._fetch(LogRange(since=since), f"reading the logs of {run}", since, markers=markers)

        self.run_worker(fetch, name="steps of a run", group="run", exclusive=True)

    def action_run(self) -> None:
        """The maintenance that the marker under the cursor is of."""
        if run := self._run_at_cursor:
            self.post_message(RunWanted(run))

    @property
    def _run_at_cursor(self) -> str:
        lines = self._lines
        kept = lines.cursor is not None and lines.ring.first <= lines.cursor < lines.ring.total
        return get_marker_run_id(lines.ring[lines.cursor]) if kept and lines.cursor is not None else ""

    def _pods(self) -> list[Pod]:
        members = self._view.members if self._view is not None else ()
        return [member.pod for member in members if member.pod.name not in self._lines.choice.hidden_pods]

    def _fetch(
        self,
        past: LogRange,
        words: str,
        wanted: str,
        pods: Sequence[Pod] | None = None,
        markers: Sequence[LogLine] = (),
    ) -> None:
        view = self._view
        if view is None:
            return
        self.fetching = f"{words}…"
        self._lines.post_message(self._lines.Changed())
        containers = [(pod, view.ensemble.get_owner_group(pod).container) for pod in pods or self._pods()]

        async def fetch() -> None:
            history = LogHistoryReader(self._session.logs)
            try:
                shown, older = await backfill_history(self._lines.shown, history.read(containers, past, markers))
            finally:
                self.fetching = ""
                self._lines.post_message(self._lines.Changed())
            if older:
                self._lines.restart(shown)
            for name, why in history.errors.items():
                self.notify(f"The log of {name} is not whole: {why}.", severity="warning", markup=False)
            if wanted:
                self._back_to = stamp_sort_key(wanted)
                self._lines.show_time(wanted)
            elif older:
                self._lines.show_number(older, self._lines.size.height // 2)
            if not (older or wanted or history.errors):
                self.notify("There are no older lines.", markup=False)

        self.run_worker(fetch, name="older lines", group="past", exclusive=True)

    # -- given away

    def action_copy(self) -> None:
        lines = self._lines.selected_lines()
        text = "\n".join(map(format_log_line, lines))
        if len(text) > COPIED:
            self.notify("That is too much for the clipboard: w saves it.", severity="warning", markup=False)
        elif lines:
            app_of(self).copy_to_clipboard(text)
            self.notify(f"Copied {format_count(len(lines), 'line')}", markup=False, timeout=2)

    def action_save(self) -> None:
        name = self._view.ensemble.name if self._view is not None else ""
        self._prompt.ask(
            "save", self._save_label, "a new file", suggest_file_name(name, self._session.clock.timestamp())
        )

    @property
    def _save_label(self) -> str:
        shown, kept = len(self._lines), len(self._lines.ring)
        return f"save all {kept:,} lines to" if self._whole else f"save the {shown:,} lines shown to"

    def action_save_whole(self) -> None:
        """Save all lines kept, or only those shown."""
        self._whole = not self._whole
        self._prompt.label(self._save_label)

    def save_to(self, name: str) -> None:
        """Write what was chosen to a new file. An old one is left as it is."""
        if not name.strip():
            return
        lines = self._lines
        numbered = lines.ring.iter_from(0) if self._whole else lines.shown.iter_lines(0, lines.ring.total)
        chosen = (line for _, line in numbered)  # unpacked by the thread that writes them
        try:
            path = expand_path(name)
        except RuntimeError as error:
            self.notify(f"Nothing was saved: {error}.", severity="warning", markup=False)
            return

        async def write() -> None:
            try:
                many = await asyncio.to_thread(save_lines, path, chosen)
            except FileExistsError:
                self.notify(
                    f"{format_path(path)} is there already and was left as it is. Choose another name.", markup=False
                )
            except (OSError, ValueError) as error:
                why = error.strerror if isinstance(error, OSError) and error.strerror else str(error)
                self.notify(f"Nothing was saved: {why}.", severity="warning", markup=False)
            else:
                self.notify(f"Saved {format_count(many, 'line')} to {format_path(path)}", markup=False)

        self.run_worker(write, name="save lines", group="save")
