"""The parts of the log pane that fetch older lines, and that export lines to the clipboard or a file."""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol, runtime_checkable

from textual.message import Message

from zktui.core.interfaces import LogRange
from zktui.core.kube.objects import Pod
from zktui.core.logs.log_buffer import LogLine
from zktui.incident.step_markers import to_step_marker
from zktui.logs.backfill import backfill_history
from zktui.logs.export import expand_path, format_log_line, save_lines, suggest_file_name
from zktui.logs.history import LogHistoryReader
from zktui.logs.markers import get_marker_run_id
from zktui.logs.sort_keys import stamp_sort_key
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.report.log_markers import drop_other_pods, load_markers
from zktui.tui.support.app_access import get_app
from zktui.tui.widgets.pane import Pane
from zktui.util.text import format_count, format_path
lazy from zktui.core.cache.view import EnsembleView
lazy from zktui.session import Session
lazy from zktui.tui.logs.view import LogView
lazy from zktui.tui.widgets.prompt import Prompt

RUN_LEAD_SECONDS = 5.0
"""How long before the start of a maintenance run its logs begin."""
MAX_CLIPBOARD_CHARS = 70_000
"""The number of characters that terminals accept for the clipboard."""
_END_OF_TIME = "~"
"""A sort key that comes after every timestamp."""


class RunRequested(Message):
    """Posted when the user asks to see a run."""

    def __init__(self, run_id: str) -> None:
        super().__init__()
        self.run_id = run_id


@runtime_checkable
class RunOpener(Protocol):
    """A screen that can show a run."""

    def on_run_requested(self, event: RunRequested) -> None: ...


class BackfillExportMixin(Pane):
    """A mixin for `LogPane` that fetches older lines, and copies and saves lines."""

    _session: Session
    _log_view: LogView
    _prompt: Prompt
    _ensemble: EnsembleView | None
    _save_all = False
    """Whether to save all buffered lines rather than only those that are shown."""
    _backfilled_since = _END_OF_TIME
    """The sort key of the time since which all lines have been read."""
    backfill_status = ""
    """The title's text about the older lines that are being read, or ""."""

    # -- older lines

    def reset_backfill(self) -> None:
        """Cancel and forget the backfill. Called when another ensemble is shown."""
        self.workers.cancel_group(self, "backfill")  # pyright: ignore[reportUnknownMemberType]  # Worker[Unknown]
        self.backfill_status = ""
        self._backfilled_since = _END_OF_TIME

    def go_to_time(self, target: str) -> None:
        """Show the first line at or after that time. Fetch older lines first if the buffer does not reach that far."""
        first_stamps = [line.stamp for line in self._log_view.ring.list_first_lines()]
        # The buffer reaches back less far for a member that logs a lot than for the others.
        buffered_since = stamp_sort_key(max(first_stamps, default=_END_OF_TIME))
        if stamp_sort_key(target) < min(self._backfilled_since, buffered_since):
            self._start_backfill(LogRange(since=target), f"loading logs since {target[:19]}Z", target)
        else:
            self._log_view.show_time(target)

    def action_load_previous(self) -> None:
        """Fetch the logs of the members' previous containers."""
        pods = [pod for pod in self._list_visible_pods() if pod.has_previous_log]
        if not pods:
            self.notify("No previous logs: the shown members have not restarted.", markup=False)
            return
        self._start_backfill(LogRange(previous=True), "loading previous logs", target="", pods=pods)

    def show_run(self, run_id: str, started_at: float, journals: Sequence[Path]) -> None:
        """Show the logs since a maintenance run began, with markers for its steps."""

        async def fetch() -> None:
            steps = await asyncio.to_thread(load_markers, journals)
            members = set[str]()
            if self._ensemble is not None:
                members = {member.pod.name for member in self._ensemble.members}
                steps = drop_other_pods(steps, self._ensemble.ensemble.namespace, members)
            markers = [to_step_marker(run_id, step, members) for step in steps]
            since = format_log_stamp(started_at - RUN_LEAD_SECONDS)
            self._start_backfill(LogRange(since=since), f"loading logs of run {run_id}", since, markers=markers)

        self.run_worker(fetch, name="load run markers", group="run", exclusive=True)

    def action_open_run(self) -> None:
        """Open the maintenance run of the marker under the cursor."""
        if run_id := self._run_id_at_cursor:
            self.post_message(RunRequested(run_id))

    @property
    def _run_id_at_cursor(self) -> str:
        view = self._log_view
        if view.cursor is None or not view.ring.first <= view.cursor < view.ring.total:
            return ""
        return get_marker_run_id(view.ring[view.cursor])

    def _list_visible_pods(self) -> list[Pod]:
        members = self._ensemble.members if self._ensemble is not None else ()
        return [member.pod for member in members if member.pod.name not in self._log_view.line_filter.hidden_pods]

    def _start_backfill(
        self,
        log_range: LogRange,
        status: str,
        target: str,
        pods: Sequence[Pod] | None = None,
        markers: Sequence[LogLine] = (),
    ) -> None:
        ensemble_view = self._ensemble
        if ensemble_view is None:
            return
        self.backfill_status = f"{status}…"
        self._log_view.post_message(self._log_view.Changed())

        pods = pods or self._list_visible_pods()
        containers = [(pod, ensemble_view.ensemble.get_log_container(pod)) for pod in pods]

        async def fetch() -> None:
            history = LogHistoryReader(self._session.logs)
            try:
                async with self._log_view.merge_lock:
                    older_lines = history.read(containers, log_range, markers)
                    buffer, older_count = await backfill_history(self._log_view.buffer, older_lines)
                    if older_count:
                        self._log_view.replace_buffer(buffer)
            finally:
                self.backfill_status = ""
                self._log_view.post_message(self._log_view.Changed())

            for name, error in history.errors.items():
                self.notify(f"The log of {name} is incomplete: {error}.", severity="warning", markup=False)
            if target:
                self._backfilled_since = stamp_sort_key(target)
                self._log_view.show_time(target)
            elif older_count:
                self._log_view.show_line(older_count, self._log_view.size.height // 2)
            elif not history.errors:
                self.notify("No older lines.", markup=False)

        self.run_worker(fetch, name="backfill", group="backfill", exclusive=True)

    # -- export

    def action_copy(self) -> None:
        self._copy_lines(self._log_view.get_selected_lines())

    def _copy_lines(self, lines: Sequence[LogLine]) -> None:
        text = "\n".join(map(format_log_line, lines))
        if len(text) > MAX_CLIPBOARD_CHARS:
            self.notify(
                "The selection is too large to copy. Press w to save it to a file.", severity="warning", markup=False
            )
        elif lines:
            get_app(self).copy_to_clipboard(text)
            self.notify(f"Copied {format_count(len(lines), 'line')}", markup=False, timeout=2)

    def action_save(self) -> None:
        name = self._ensemble.ensemble.name if self._ensemble is not None else ""
        file_name = suggest_file_name(name, self._session.clock.timestamp())
        self._prompt.ask("save", label=self._save_label, placeholder="new file name", text=file_name)

    @property
    def _save_label(self) -> str:
        shown = self._log_view.buffer.filtered_count
        buffered = len(self._log_view.ring)
        return f"save all {buffered:,} lines to" if self._save_all else f"save {shown:,} shown lines to"

    def action_toggle_save_all(self) -> None:
        """Toggle between saving all buffered lines and only those that are shown."""
        self._save_all = not self._save_all
        self._prompt.set_label(self._save_label)

    def save_to(self, name: str) -> None:
        """Write all lines, or only those shown, to a new file. An existing file is never overwritten."""
        if not name.strip():
            return
        view = self._log_view
        numbered = view.ring.iter_from(0) if self._save_all else view.buffer.iter_lines(0, view.ring.total)
        lines = (line for _, line in numbered)  # decompressed by the thread that writes them

        try:
            path = expand_path(name)
        except RuntimeError as error:
            self.notify(f"Cannot save the logs: {error}.", severity="warning", markup=False)
            return

        async def write() -> None:
            try:
                line_count = await asyncio.to_thread(save_lines, path, lines)
            except FileExistsError:
                self.notify(
                    f"{format_path(path)} already exists and was not changed. Choose another name.", markup=False
                )
            except (OSError, ValueError) as error:
                reason = error.strerror if isinstance(error, OSError) and error.strerror else str(error)
                self.notify(f"Cannot save the logs: {reason}.", severity="warning", markup=False)
            else:
                self.notify(f"Saved {format_count(line_count, 'line')} to {format_path(path)}", markup=False)

        self.run_worker(write, name="save lines", group="save")
