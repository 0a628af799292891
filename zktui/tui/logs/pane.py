"""The log pane: one merged, live stream of the ensemble's members."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar, Self

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.style import Style

from zktui.core.cache.view import EnsembleView
from zktui.core.zookeeper.types import EnsembleKey
from zktui.logs.parser import LogLevel
from zktui.logs.pattern import SearchQuery
from zktui.logs.stream import LogFeed
from zktui.logs.timestamps import TIME_EXAMPLES, format_log_stamp, parse_time
from zktui.session import Session
from zktui.tui.logs.backfill_export import Keeping, RunOpener
from zktui.tui.logs.markers import Happenings
from zktui.tui.logs.member_filter import MemberBar
from zktui.tui.logs.view import LogView
from zktui.tui.support import timezone
from zktui.tui.support.app_access import app_of
from zktui.tui.support.text import sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.widgets.subscriptions import Fed
from zktui.util.errors import UsageError
from zktui.util.text import format_count

NOBODY: Mapping[str, str] = {}
_NOTHING = "There is no ensemble to follow."
_LEVELS = {LogLevel.NONE: LogLevel.WARN, LogLevel.WARN: LogLevel.ERROR, LogLevel.ERROR: LogLevel.NONE}
"""What the key for levels goes through."""
WORDS = "words to find, !word to leave out, ~regular expression"


class LogPane(Keeping, Fed, Pane):
    """Follows the logs of every member of the ensemble that is shown, through rebirths and cuts.

    `focus()` gives the keys to the lines; the pane's own keys work while any part of it has them.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("space,f", "pause", "Pause", key_display="space"),
        Binding("space,f", "follow", "Follow", key_display="space"),
        Binding("slash", "filter", "Filter", key_display="/"),
        Binding("ctrl+f", "find", "Search"),
        Binding("n", "match(1)", "Next match"),
        Binding("N", "match(-1)", "Match before"),
        Binding("escape", "end_search", "End search"),
        Binding("escape", "unselect", "No selection"),
        Binding("escape", "unfilter", "No filter"),
        Binding("l", "level", "Level"),
        Binding("s", "members", "Members"),
        Binding("left_square_bracket", "solo(-1)", "One member", key_display="[ ]"),
        Binding("right_square_bracket", "solo(1)", "Next member", show=False),
        Binding("p", "polls", "Polls"),
        Binding("t", "stamps", "Time"),
        Binding("x", "raw", "Raw"),
        Binding("W", "wrap", "Wrap", show=False),
        Binding("g", "go", "Go to time", show=False),
        Binding("P", "previous", "Previous containers", show=False),
        Binding("i", "incident", "What happened", show=False),
        Binding("y", "copy", "Copy", show=False),
        Binding("w", "save", "Save", show=False),
        Binding("enter", "run", "Its maintenance"),
        Binding("tab", "save_whole", "Shown or all"),
    ]
    SUBJECT = "The log"
    DEFAULT_CSS = """
    LogPane > LogView { height: 1fr; }
    """

    def __init__(self, session: Session, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self._session = session
        self._lines = LogView()
        self._members = MemberBar()
        self._prompt = Prompt()
        take, insert = self.guarded(self._lines.extend), self.guarded(self._lines.insert)
        self._feed = LogFeed(session.logs, session.clock, take, self.keep, on_late_lines=insert)
        self._key: EnsembleKey | None = None
        self._names: tuple[str, ...] = ()
        self._old = ""
        self._silent = NOBODY
        self._view: EnsembleView | None = None
        self._happenings = Happenings(session, self._feed.add_marker)
        self._wrong = ""
        """What was typed last and can't be looked for."""
        self._resume = False
        """It was following when a search began that may be taken back."""
        self._keys = (True, False, False, False, False)
        """What decides which keys work: following, something is left out, a search is on, lines are selected, the
        cursor is on a step of a maintenance."""

    def compose(self) -> ComposeResult:
        yield self._lines
        yield self._members
        yield self._prompt

    def on_mount(self) -> None:
        self.until_removed(self._feed.stop)
        self._retitle()

    async def on_unmount(self) -> None:
        await self._feed.close()

    def focus(self, scroll_visible: bool = True) -> Self:
        self._lines.focus(scroll_visible)
        return self

    @property
    def lines(self) -> LogView:
        return self._lines

    def show(self, view: EnsembleView | None, old: str = "", silent: Mapping[str, str] = NOBODY) -> None:
        """Follow this ensemble from now on; None when there is none. Cheap when nothing changed.

        `old` says since when no line can come, for want of the API server; empty while they can. `silent` says behind
        which member's name since when it does not answer: what it wrote last may be long ago.
        """
        key = view.key if view else None
        if key != self._key:
            self._key = key
            self._feed.stop()
            self._happenings.forget()
            self.forget_past()
            self._lines.clear()
            self._lines.choose(hidden_pods=frozenset[str]())
        names = tuple(dict.fromkeys(member.pod.name for member in view.members)) if view else ()
        if names != self._names:
            self._names = names
            self._lines.set_members(names)
            self._members.set_names(names, self._lines.choice.hidden_pods)
            self._lines.empty = f"Waiting for the first line of {', '.join(names)}." if names else _NOTHING
            self._retitle()
        if (old, silent) != (self._old, self._silent):
            self._old, self._silent = old, silent
            self._lines.set_class(bool(old), "-old")
            self._retitle()
        self._view = view
        if view is not None:
            self._happenings.see(view)
            self._feed.set_pods(view.ensemble, [member.pod for member in view.members])

    # -- title

    def on_log_view_changed(self) -> None:
        self._retitle()

    def _retitle(self) -> None:
        if not self.is_mounted:
            return
        view = self._lines
        parts: list[str | tuple[str, str | Style]] = [("Logs ", Tone.STRONG.value)]
        for name in self._names:
            hidden = name in view.choice.hidden_pods
            parts.append((f" {sanitize(name)}", f"{Tone.DIM.value} strike" if hidden else view.hue(name)))
            if name in self._silent:
                parts.append((f" ✗ silent since {self._silent[name]}", Tone.BLOCKED.value))
        if self._key is not None:
            parts += self._state()
        self.set_title(Content.assemble(*parts))
        chosen = (view.selected is not None, bool(self._run_at_cursor))
        keys = (view.follow, view.choice.is_restrictive, view.search is not None, *chosen)
        if keys != self._keys:
            self._keys = keys
            self.refresh_bindings()

    def _state(self) -> list[str | tuple[str, str]]:
        view = self._lines
        parts: list[str | tuple[str, str]] = [" · "]
        if self._old:
            parts.append((f"⚠ old: nothing new since {self._old}", Tone.BLOCKED.value))
        elif view.follow:
            parts.append(("follow", Tone.SAFE.value))
        else:
            parts.append(("paused", Tone.WAITING.value))
            parts += [f", {view.unseen:,} new below"] if view.unseen else []
        if view.choice.query:
            parts += [" · ", (sanitize(f"/{view.choice.query.text}"), Tone.KEY.value)]
        if view.choice.level:
            parts += [" · ", (f"{view.choice.level} and worse", Tone.KEY.value)]
        parts += self._found()
        parts.append(f" · {len(view):,}")
        if len(view) != view.shown.unfiltered_count:
            parts.append(f" of {view.shown.unfiltered_count:,}")
        parts.append(" lines" + ("…" if view.searching else ""))
        if not view.choice.show_polls:
            parts.append((", health checks hidden", Tone.DIM.value))
        if view.ring.dropped:
            parts.append((f" · {view.ring.dropped:,} older dropped", Tone.DIM.value))
        return parts

    def _found(self) -> list[str | tuple[str, str]]:
        view = self._lines
        parts: list[str | tuple[str, str]] = []
        if view.search is not None:
            at, matches = view.matches
            which = f"{at} of {matches:,}" if at else format_count(matches, "match", "matches")
            shown = f"{sanitize(view.search.text)}: {which}{'…' if view.counting else ''}"
            parts += [" · search ", (shown, Tone.KEY.value)]
        if any(needle is not None and needle.has_timed_out for needle in (view.choice.query, view.search)):
            parts += [" · ", ("⚠ that expression takes too long: nothing more is looked at", Tone.BLOCKED.value)]
        if self._wrong:
            parts += [" · ", (f"✗ {sanitize(self._wrong)}", Tone.WAITING.value)]
        if self.fetching:
            parts += [" · ", (sanitize(self.fetching), Tone.WAITING.value)]
        return parts

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        if action == "save_whole":
            return self._prompt.is_open and self._prompt.asked == "save"
        if self._prompt.is_open or self._members.is_open:
            return False
        match action:
            case "save":
                return not self._session.settings.served
            case "pause":
                return self._lines.follow
            case "follow":
                return not self._lines.follow
            case "run":
                return bool(self._run_at_cursor) and isinstance(self.screen, RunOpener)
            case "match" | "end_search":
                return self._lines.search is not None
            case "unselect":
                return self._lines.selected is not None and self._lines.search is None
            case "unfilter":
                return self._lines.choice.is_restrictive and self._lines.search is None and self._lines.selected is None
            case _:
                return True

    def action_pause(self) -> None:
        self._lines.set_follow(False)

    def action_follow(self) -> None:
        self._lines.set_follow(True)

    def action_filter(self) -> None:
        self._prompt.ask("filter", "/", WORDS, self._lines.choice.query.text)

    def action_unfilter(self) -> None:
        self._lines.choose(SearchQuery(), level=LogLevel.NONE)
        self._hide(frozenset())

    def action_find(self) -> None:
        self._resume = self._lines.follow
        self._prompt.ask("find", "search", WORDS)

    def action_match(self, by: int) -> None:
        self._lines.to_match(by)

    def action_end_search(self) -> None:
        self._lines.find(None)

    def action_unselect(self) -> None:
        self._lines.put_cursor(None)

    def action_level(self) -> None:
        """All events, those that warn, those that are errors."""
        self._lines.choose(level=_LEVELS.get(self._lines.choice.level, LogLevel.NONE))

    def action_wrap(self) -> None:
        self._lines.toggle_wrap()

    def action_incident(self) -> None:
        """A timeline of the last hour; an entry leads to the lines of its time."""
        from zktui.tui.logs.incident import IncidentScreen  # noqa: PLC0415  # the first paint does not pay for it

        def chosen(wanted: str | None) -> None:
            if wanted is not None:
                self.go_to(wanted)

        if self._view is not None:
            app_of(self).push_screen(IncidentScreen(self._session, self._view), chosen)

    def action_go(self) -> None:
        self._prompt.ask("go", "go to", f"{TIME_EXAMPLES} ({timezone.label(self._session.clock.timestamp())})")

    def action_members(self) -> None:
        self._members.open()

    def action_solo(self, by: int) -> None:
        """All members, then each of them alone, then all again."""
        shown = [name for name in self._names if name not in self._lines.choice.hidden_pods]
        at = self._names.index(shown[0]) + 1 if len(shown) == 1 and len(self._names) > 1 else 0
        at = (at + by) % (len(self._names) + 1)
        self._hide(frozenset() if at == 0 else frozenset(self._names) - {self._names[at - 1]})

    def action_polls(self) -> None:
        """Show or leave out the lines that tell of four-letter words, zktui's own among them."""
        self._lines.choose(show_polls=not self._lines.choice.show_polls)

    def action_stamps(self) -> None:
        self._lines.toggle_stamps()

    def action_raw(self) -> None:
        self._lines.toggle_raw()

    def _hide(self, names: frozenset[str]) -> None:
        self._lines.choose(hidden_pods=names)
        self._members.set_names(self._names, names)
        self._retitle()

    def on_member_bar_chosen(self, event: MemberBar.Chosen) -> None:
        event.stop()
        self._hide(event.hidden)

    def on_member_bar_closed(self) -> None:
        self.refresh_bindings()

    def on_prompt_typed(self, event: Prompt.Typed) -> None:
        event.stop()
        if event.asked in ("filter", "find"):
            self._look_for(event.asked, event.text)

    def on_prompt_entered(self, event: Prompt.Entered) -> None:
        event.stop()
        match event.asked:
            case "go":
                self._go(event.text)
            case "save":
                self.save_to(event.text)
            case asked:
                self._look_for(asked, event.text)

    def on_prompt_cancelled(self, event: Prompt.Cancelled) -> None:
        event.stop()
        if event.asked in ("filter", "find"):
            self._look_for(event.asked, "")
        if event.asked == "find" and self._resume:
            self._lines.set_follow(True)

    def on_prompt_left(self, event: Prompt.Left) -> None:
        event.stop()
        self.refresh_bindings()

    def _look_for(self, asked: str, text: str) -> None:
        """An expression that is not whole yet changes nothing but the title."""
        self._wrong = ""
        try:
            needle = SearchQuery(text)
        except UsageError as error:
            self._wrong = error.message
            self._retitle()
            return
        if asked == "filter":
            self._lines.choose(needle)
        elif self._lines.search is None or needle.text != self._lines.search.text:
            self._lines.find(needle)
        self._retitle()

    def _go(self, text: str) -> None:
        if not text.strip():
            return
        try:
            wanted = format_log_stamp(parse_time(text, self._session.clock.timestamp()))
        except ValueError as error:
            self.notify(f"{error}.", severity="warning", markup=False)
            return
        self.go_to(wanted)
