"""The screen with a server's own replies to the four-letter words that only read."""

import math
from collections.abc import Callable
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen
from textual.widgets import Static

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import NoResponse, Rejection, Reply, Success
from zktui.core.zookeeper.server_reply import ReplyWord, ServerReply
from zktui.core.zookeeper.types import Member
from zktui.session import Session
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import FilterPane
from zktui.tui.widgets.text_lines import TextLines
from zktui.util.text import format_count, format_time

MIN_READ_INTERVAL = 1.0
"""The seconds from a reply until its word can be sent again, however long the key is held."""


class RepliesPane(FilterPane):
    DEFAULT_CSS = """
    RepliesPane { padding-left: 1; }
    RepliesPane > Static { height: auto; }
    """

    def __init__(self) -> None:
        self.lines = TextLines()
        self.status = Static()
        super().__init__(self.lines)

    def compose(self) -> ComposeResult:
        yield self.status
        yield self.lines


class RepliesScreen(CancelOnRemoveMixin, Screen[None]):
    """Sends a word when it is first shown, and after that only on request."""

    AUTO_FOCUS = "TextLines"
    ERROR_SUBJECT = "The server's replies"
    ERROR_HINT = "Press r to refresh."
    BINDINGS: ClassVar[list[BindingType]] = [
        *(Binding(str(key), f"show_word('{word}')", word) for key, word in enumerate(ReplyWord, 1)),
        Binding("r", "reload", "Refresh"),
        Binding("escape,w", "dismiss", "Back", key_display="esc"),
    ]

    def __init__(
        self, session: Session, pod_name: str, find_member: Callable[[], tuple[EnsembleView, Member] | None]
    ) -> None:
        """`find_member` returns the member's current state, or None once its pod is deleted."""
        super().__init__()
        self._session = session
        self._pod_name = pod_name
        self._find_member = find_member
        self._word = ReplyWord.MNTR
        self._replies: dict[ReplyWord, Reply[ServerReply] | None] = {}
        """A reply is None if the pod was deleted, and missing while it is being read."""
        self._next_read_at: dict[ReplyWord, float] = {}
        self._pane = RepliesPane()

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self.action_reload()

    def action_show_word(self, word: str) -> None:
        self._word = ReplyWord(word)
        self._pane.lines.scroll_to(0, 0, animate=False)
        if self._word not in self._replies:
            self.action_reload()
        self._show_reply()

    def action_reload(self) -> None:
        word = self._word
        if self._session.clock.now() < self._next_read_at.get(word, -math.inf):
            return
        self._next_read_at[word] = math.inf
        self._replies.pop(word, None)
        self._show_status()
        self.run_worker(partial(self._read, word), name=f"reply to {word}")

    async def _read(self, word: ReplyWord) -> None:
        try:
            self._replies[word] = await self._ask_server(word)
        finally:
            self._next_read_at[word] = self._session.clock.now() + MIN_READ_INTERVAL
        if word is self._word:
            self._show_reply()

    async def _ask_server(self, word: ReplyWord) -> Reply[ServerReply] | None:
        found = self._find_member()
        if found is None:
            return None
        ensemble_view, member = found
        return await self._session.members.read_reply(ensemble_view.ensemble, member.pod, word)

    def on_text_lines_filtered(self) -> None:
        self._show_status()

    def _show_reply(self) -> None:
        reply = self._replies.get(self._word)
        self._pane.lines.show(reply.value.lines if isinstance(reply, Success) else ())
        self._show_status()

    def _show_status(self) -> None:
        self._pane.set_title_spans(self._pod_name, f" · {self._word}")
        self._pane.status.update(to_content(self._describe_status()))

    def _describe_status(self) -> Span:
        word = self._word
        if word not in self._replies:
            return Span("Loading…", Tone.DIM)

        match reply := self._replies[word]:
            case None:
                return Span("The pod was deleted. Go back, and select its replacement.", Tone.WAITING)
            case Rejection():
                return Span(f"The server does not offer {word}. {reply.message}", Tone.WAITING)
            case NoResponse():
                return Span(f"Cannot read {word}: {reply.error}. Press r to retry.", Tone.WAITING)
            case Success():
                return Span(self._summarize(reply), Tone.DIM)

    def _summarize(self, reply: Success[ServerReply]) -> str:
        count = format_count(len(reply.value.lines), "line")
        if self._pane.lines.filter_text:
            count = f"{len(self._pane.lines.matching_lines)} of {count}"

        clock = self._session.clock
        read_at = format_time(clock.timestamp() - (clock.now() - reply.at))
        command = reply.value.admin_command
        source = "" if command is None else f" from the AdminServer's {command}"
        return f"{count}, read at {read_at}{source}"
