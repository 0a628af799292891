"""The log pane, which shows the logs of an ensemble's members as one live stream."""

from collections.abc import Callable, Mapping
from typing import ClassVar, NamedTuple, Self

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.style import Style

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.problem import Problem
from zktui.core.interfaces import LogSource
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.types import EnsembleKey
from zktui.logs.query import SearchQuery
from zktui.logs.stream import LogFeed
from zktui.logs.timestamps import TIME_EXAMPLES, format_log_stamp, parse_time
from zktui.readers.waits import is_awaiting_first_reply
from zktui.session import Session
from zktui.tui.logs.backfill_export import BackfillExportMixin, RunOpener
from zktui.tui.logs.event_screen import LogEventScreen
from zktui.tui.logs.markers import MarkerTracker
from zktui.tui.logs.member_filter import MIN_LABEL_WIDTH, MemberBar
from zktui.tui.logs.view import LogView
from zktui.tui.support import timezone
from zktui.tui.support.app_access import get_app, get_short_names
from zktui.tui.support.text import sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.prompt import Prompt
from zktui.util.errors import UsageError
from zktui.util.text import format_count
lazy from zktui.tui.logs.incident import IncidentScreen

NO_UNRESPONSIVE_MEMBERS: Mapping[str, str] = {}
_NO_ENSEMBLE_MESSAGE = "No ensemble selected."
_NEXT_LEVEL = {LogLevel.NONE: LogLevel.WARN, LogLevel.WARN: LogLevel.ERROR, LogLevel.ERROR: LogLevel.NONE}
"""The cycle of minimum levels that the level key steps through."""
TITLE_MARGIN = 6
"""The cells of the top border that a title cannot use."""
QUERY_PLACEHOLDER = "words to match, !word to exclude, ~regex"


class _BindingState(NamedTuple):
    """The state that the log pane's bindings depend on."""

    is_following: bool = True
    is_filtered: bool = False
    is_searching: bool = False
    has_selection: bool = False
    is_on_run_step: bool = False


class LogPane(BackfillExportMixin, CancelOnRemoveMixin, Pane):
    """Follows the logs of every member of the displayed ensemble, across pod replacements and lost connections.

    `focus` passes the focus to the log view. The pane's own bindings work while any of its children has the focus.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("space,f", "pause", "Pause", key_display="space"),
        Binding("space,f", "follow", "Follow", key_display="space"),
        Binding("slash", "filter", "Filter", key_display="/"),
        Binding("ctrl+f", "find", "Search"),
        Binding("enter", "open_run", "Run report"),
        Binding("enter", "show_event", "Whole event"),
        Binding("o", "fold(False)", "Unfold"),
        Binding("o", "fold(True)", "Fold"),
        Binding("n", "go_to_match(1)", "Next match"),
        Binding("N", "go_to_match(-1)", "Previous match"),
        Binding("escape", "end_search", "End search"),
        Binding("escape", "clear_selection", "Clear selection"),
        Binding("escape", "clear_filter", "Clear filter"),
        Binding("l", "cycle_level", "Level"),
        Binding("s", "members", "Members"),
        Binding("left_square_bracket", "cycle_member(-1)", "One member", key_display="[ ]"),
        Binding("right_square_bracket", "cycle_member(1)", "Next member", show=False),
        Binding("p,h", "toggle_polls", "Health checks", key_display="h"),
        Binding("t", "cycle_timestamps", "Time"),
        Binding("x", "toggle_raw", "Raw"),
        Binding("W", "toggle_wrap", "Wrap", show=False),
        Binding("g", "go_to_time", "Go to time", show=False),
        Binding("P", "load_previous", "Previous logs", show=False),
        Binding("i", "incident", "Incident"),
        Binding("y", "copy", "Copy", show=False),
        Binding("w", "save", "Save", show=False),
        Binding("tab", "toggle_save_all", "Filtered/all"),
    ]
    ERROR_SUBJECT = "The log"
    DEFAULT_CSS = """
    LogPane > LogView { height: 1fr; }
    """

    def __init__(
        self,
        session: Session,
        *,
        id: str | None = None,  # noqa: A002  # Textual's own name
        title_key: str = "",
        logs: LogSource | None = None,
    ) -> None:
        """`title_key` is the key that focuses the pane, if there is one. `logs` replaces the session's source."""
        super().__init__(id=id)
        self._title_key = title_key
        self._session = session
        self._log_view = LogView()
        self._member_bar = MemberBar()
        self._prompt = Prompt()
        append = self.guard_callback(self._log_view.extend)
        insert = self.guard_callback(self._log_view.insert)
        self._feed = LogFeed(logs or session.logs, session.clock, append, self.report_error, on_late_lines=insert)
        self._ensemble_key: EnsembleKey | None = None
        self._member_names: tuple[str, ...] = ()
        self._may_stream = False
        """Whether the first polls have had the link to themselves. On a slow one, the logs would delay the roles."""
        self._stale_since = ""
        self._unresponsive_since = NO_UNRESPONSIVE_MEMBERS
        self._ensemble: EnsembleView | None = None
        self.problems: tuple[Problem, ...] = ()
        """The ensemble's current problems, with which the incident screen opens."""
        self._markers = MarkerTracker(session, self._feed.add_marker)
        self._query_error = ""
        """The error in the query that was entered last, or ""."""
        self._followed_before_search = False
        """Whether the view was following when the search began. Cancelling the search restores that."""
        self._binding_state = _BindingState()

    def compose(self) -> ComposeResult:
        yield self._log_view
        yield self._member_bar
        yield self._prompt

    def on_mount(self) -> None:
        self.add_cleanup(self._feed.stop)
        self._update_title()

    async def on_unmount(self) -> None:
        await self._feed.close()

    def focus(self, scroll_visible: bool = True) -> Self:
        self.screen.set_focus(self._log_view, scroll_visible)  # at once, for the keys that follow
        return self

    @property
    def log_view(self) -> LogView:
        return self._log_view

    def show(
        self,
        ensemble_view: EnsembleView | None,
        stale_since: str = "",
        unresponsive_since: Mapping[str, str] = NO_UNRESPONSIVE_MEMBERS,
    ) -> None:
        """Follow this ensemble, or none. The call is cheap if nothing has changed.

        `stale_since` is the time since which the API server has been unavailable, or "". `unresponsive_since` maps
        member names to the time since which they have not responded, because their last lines may be old.
        """
        key = ensemble_view.key if ensemble_view else None
        if key != self._ensemble_key:
            self._ensemble_key = key
            self._feed.stop()
            self._markers.reset()
            self.reset_backfill()
            self._log_view.clear()
            self._log_view.update_filter(hidden_pods=frozenset[str]())

        names = tuple(dict.fromkeys(member.pod.name for member in ensemble_view.members)) if ensemble_view else ()
        if names != self._member_names:
            self._member_names = names
            self._log_view.set_members(names)
            self._member_bar.set_names(names, self._log_view.line_filter.hidden_pods)
            self._log_view.empty_message = "Waiting for logs…" if names else _NO_ENSEMBLE_MESSAGE
            self._update_title()

        if (stale_since, unresponsive_since) != (self._stale_since, self._unresponsive_since):
            self._stale_since = stale_since
            self._unresponsive_since = unresponsive_since
            self._log_view.set_class(bool(stale_since), "-stale")
            self._update_title()

        self._ensemble = ensemble_view
        if ensemble_view is not None:
            self._markers.update(ensemble_view)
            self._may_stream = self._may_stream or not is_awaiting_first_reply(ensemble_view)
            if self._may_stream:
                self._feed.set_pods(ensemble_view.ensemble, [member.pod for member in ensemble_view.members])

    # -- title

    def on_log_view_changed(self) -> None:
        self._update_title()

    def on_resize(self) -> None:
        self._update_title()

    def _update_title(self) -> None:
        if not self.is_mounted:
            return
        view = self._log_view
        self.set_title(self._build_title())

        state = _BindingState(
            is_following=view.follow,
            is_filtered=view.line_filter.is_restrictive,
            is_searching=view.search_query is not None,
            has_selection=view.selected_range is not None,
            is_on_run_step=bool(self._run_id_at_cursor),
        )
        if state != self._binding_state:
            self._binding_state = state
            self.refresh_bindings()

    def _build_title(self) -> Content:
        status = Content("")
        if self._ensemble_key is not None:
            status = Content.assemble(*self._build_follow_parts(), *self._build_status_parts())
        return self._build_member_title(self.size.width - TITLE_MARGIN - status.cell_length) + status

    def _build_member_title(self, width: int) -> Content:
        """List the members in their colors. Their names are shortened to leave room for the status that follows."""
        view = self._log_view
        members = self._member_names
        notes = {name: f" ✗ unreachable since {since}" for name, since in self._unresponsive_since.items()}
        key = f"{self._title_key} ".lstrip()
        available = width - len(f"{key}Logs ") - sum(len(notes.get(name, "")) + 1 for name in members)
        limit = max(MIN_LABEL_WIDTH, available // max(1, len(members)))

        names = get_short_names(self).extend((), members)
        parts: list[str | tuple[str, str | Style]] = [(key, Tone.KEY.value), ("Logs ", Tone.STRONG.value)]
        for name in members:
            style = f"{Tone.DIM.value} strike" if name in view.line_filter.hidden_pods else view.get_pod_style(name)
            parts += [(f" {sanitize(names.shorten(name, limit))}", style), (notes.get(name, ""), Tone.BLOCKED.value)]
        return Content.assemble(*parts)

    def _build_follow_parts(self) -> list[str | tuple[str, str]]:
        view = self._log_view
        parts: list[str | tuple[str, str]] = [" · "]
        if self._stale_since:
            parts.append((f"⚠ stale since {self._stale_since}", Tone.BLOCKED.value))
        elif view.follow:
            parts.append(("follow", Tone.SAFE.value))
        else:
            parts.append(("paused", Tone.WAITING.value))
            if view.unseen_count:
                parts.append(f", {view.unseen_count:,} new below")
        return parts

    def _build_status_parts(self) -> list[str | tuple[str, str]]:
        view = self._log_view
        parts: list[str | tuple[str, str]] = []
        if view.line_filter.query:
            parts += [" · ", (sanitize(f"/{view.line_filter.query.text}"), Tone.KEY.value)]
        if view.line_filter.level:
            parts += [" · ", (f"{view.line_filter.level} and above", Tone.KEY.value)]
        parts += self._build_search_parts()

        parts.append(f" · {view.buffer.filtered_count:,}")
        if view.buffer.filtered_count < view.buffer.unfiltered_count:  # A query also finds some hidden lines.
            parts.append(f" of {view.buffer.unfiltered_count:,}")
        parts.append(" lines…" if view.is_filtering else " lines")

        if not view.line_filter.show_polls:
            parts.append((", health checks hidden", Tone.DIM.value))
        if view.ring.dropped:
            parts.append((f" · {view.ring.dropped:,} older dropped", Tone.DIM.value))
        return parts

    def _build_search_parts(self) -> list[str | tuple[str, str]]:
        view = self._log_view
        parts: list[str | tuple[str, str]] = []
        if view.search_query is not None:
            current, matches = view.match_position
            tally = f"{current} of {matches:,}" if current else format_count(matches, "match", "matches")
            summary = f"{sanitize(view.search_query.text)}: {tally}"
            if view.is_searching:
                summary += "…"
            parts += [" · search ", (summary, Tone.KEY.value)]

        if any(query is not None and query.has_timed_out for query in (view.line_filter.query, view.search_query)):
            parts += [" · ", ("⚠ regex timed out; results incomplete", Tone.BLOCKED.value)]
        if self._query_error:
            parts += [" · ", (f"✗ {sanitize(self._query_error)}", Tone.WAITING.value)]
        if self.backfill_status:
            parts += [" · ", (sanitize(self.backfill_status), Tone.WAITING.value)]
        return parts

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "toggle_save_all":
            return self._prompt.is_open and self._prompt.purpose == "save"
        if self._prompt.is_open or self._member_bar.is_open:
            return False

        match action:
            case "save":
                return not self._session.settings.served
            case "pause":
                return self._log_view.follow
            case "follow":
                return not self._log_view.follow
            case "fold":
                return parameters != (self._log_view.line_filter.fold_frames,)
            case "open_run":
                return self._can_open_run
            case "show_event":
                return not self._can_open_run
            case "go_to_match" | "end_search":
                return self._log_view.search_query is not None
            case "clear_selection":
                return self._log_view.selected_range is not None and self._log_view.search_query is None
            case "clear_filter":
                return (
                    self._log_view.line_filter.is_restrictive
                    and self._log_view.search_query is None
                    and self._log_view.selected_range is None
                )
            case _:
                return True

    @property
    def _can_open_run(self) -> bool:
        return bool(self._run_id_at_cursor) and isinstance(self.screen, RunOpener)

    def action_show_event(self) -> None:
        event = self._log_view.get_event_at_cursor()
        if self._can_open_run:
            self.action_open_run()
        elif event:
            get_app(self).push_screen(LogEventScreen(event))

    def action_fold(self, fold: bool) -> None:
        """Hide or show all stack frames, and each line's thread and logger."""
        self._log_view.update_filter(fold_frames=fold)
        self.refresh_bindings()

    def action_pause(self) -> None:
        self._log_view.set_follow(False)

    def action_follow(self) -> None:
        self._log_view.set_follow(True)

    def action_filter(self) -> None:
        self._prompt.ask("filter", "/", QUERY_PLACEHOLDER, self._log_view.line_filter.query.text)

    def action_clear_filter(self) -> None:
        self._log_view.update_filter(query=SearchQuery(), level=LogLevel.NONE)
        self._set_hidden_members(frozenset())

    def action_find(self) -> None:
        self._followed_before_search = self._log_view.follow
        self._prompt.ask("find", "search", QUERY_PLACEHOLDER)

    def action_go_to_match(self, step: int) -> None:
        self._log_view.go_to_match(step)

    def action_end_search(self) -> None:
        self._log_view.find(None)

    def action_clear_selection(self) -> None:
        self._log_view.set_cursor(None)

    def action_cycle_level(self) -> None:
        """Cycle through all levels, warnings and worse, and errors and worse."""
        self._log_view.update_filter(level=_NEXT_LEVEL.get(self._log_view.line_filter.level, LogLevel.NONE))

    def action_toggle_wrap(self) -> None:
        self._log_view.toggle_wrap()

    def action_incident(self) -> None:
        self.open_incident(show_pane=lambda: None)

    def open_incident(self, show_pane: Callable[[], None]) -> None:
        """Open the timeline of the last hour. Choosing an event shows this pane, with the log lines of its time."""

        def on_chosen(target: str | None) -> None:
            if target is not None:
                show_pane()
                self.go_to_time(target)

        if self._ensemble is not None:
            get_app(self).push_screen(IncidentScreen(self._session, self._ensemble, lambda: self.problems), on_chosen)

    def action_go_to_time(self) -> None:
        zone = timezone.get_zone_abbreviation(self._session.clock.timestamp())
        self._prompt.ask("go", "go to", f"{TIME_EXAMPLES} ({zone})")

    def action_members(self) -> None:
        self._member_bar.open()

    def action_cycle_member(self, step: int) -> None:
        """Cycle through all members, and then each member alone."""
        members = self._member_names
        visible = [name for name in members if name not in self._log_view.line_filter.hidden_pods]
        shown_alone = visible[0] if len(visible) == 1 and len(members) > 1 else None

        choices = [None, *members]
        chosen = choices[(choices.index(shown_alone) + step) % len(choices)]
        self._set_hidden_members(frozenset() if chosen is None else frozenset(members) - {chosen})

    def show_member(self, name: str) -> None:
        """Follow the lines of this member alone."""
        self._set_hidden_members(frozenset(self._member_names) - {name})
        self._log_view.set_follow(True)

    def action_toggle_polls(self) -> None:
        """Show or hide the lines about four-letter words, including those that zktui sends."""
        self._log_view.update_filter(show_polls=not self._log_view.line_filter.show_polls)

    def action_cycle_timestamps(self) -> None:
        self._log_view.cycle_timestamp_format()

    def action_toggle_raw(self) -> None:
        self._log_view.toggle_raw()

    def _set_hidden_members(self, names: frozenset[str]) -> None:
        self._log_view.update_filter(hidden_pods=names)
        self._member_bar.set_names(self._member_names, names)
        self._update_title()

    def on_member_bar_changed(self, event: MemberBar.Changed) -> None:
        event.stop()
        self._set_hidden_members(event.hidden)

    def on_member_bar_closed(self) -> None:
        self.refresh_bindings()

    def on_prompt_changed(self, event: Prompt.Changed) -> None:
        event.stop()
        if event.purpose in ("filter", "find"):
            self._apply_query(event.purpose, event.text)

    def on_prompt_submitted(self, event: Prompt.Submitted) -> None:
        event.stop()
        match event.purpose:
            case "go":
                self._go_to_entered_time(event.text)
            case "save":
                self.save_to(event.text)
            case purpose:
                self._apply_query(purpose, event.text)

    def on_prompt_cancelled(self, event: Prompt.Cancelled) -> None:
        event.stop()
        if event.purpose in ("filter", "find"):
            self._apply_query(event.purpose, "")
        if event.purpose == "find" and self._followed_before_search:
            self._log_view.set_follow(True)

    def on_prompt_blurred(self, event: Prompt.Blurred) -> None:
        event.stop()
        self.refresh_bindings()

    def _apply_query(self, purpose: str, text: str) -> None:
        """Apply the text as a filter or a search. An invalid or incomplete expression changes only the title."""
        self._query_error = ""
        try:
            query = SearchQuery(text)
        except UsageError as error:
            self._query_error = error.message
            self._update_title()
            return

        if purpose == "filter":
            self._log_view.update_filter(query=query)
        elif self._log_view.search_query is None or query.text != self._log_view.search_query.text:
            self._log_view.find(query)
        self._update_title()

    def _go_to_entered_time(self, text: str) -> None:
        if not text.strip():
            return
        try:
            target = format_log_stamp(parse_time(text, self._session.clock.timestamp()))
        except ValueError as error:
            self.notify(f"{error}.", severity="warning", markup=False)
            return
        self.go_to_time(target)
