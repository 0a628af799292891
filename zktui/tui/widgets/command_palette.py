"""The command palette. It knows the words of k9s and kubectl, and never puts a loosely matched change first."""

import re
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import ClassVar, NamedTuple, Self

from textual import events
from textual.app import ComposeResult, SystemCommand
from textual.binding import Binding, BindingType
from textual.command import Command as CommandOption
from textual.command import CommandList, CommandPalette, Hit, Hits, Provider
from textual.content import Content
from textual.fuzzy import Matcher
from textual.markup import escape
from textual.widgets import Input, OptionList, Static

from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin

COMMAND_WORDS = {
    "Ensemble": ("po", "pod", "pods", "members"),
    "Nodes": ("no", "node", "nodes"),
    "Namespace": ("ns", "namespace", "namespaces"),
    "Context, namespace": ("ctx", "context", "contexts"),
    "PDB details": ("pdb",),
    "Logs": ("log", "logs"),
    "Problems": ("alerts", "diagnosis", "health"),
    "Incident": ("ev", "event", "events", "timeline"),
    "Dashboard": ("top", "history", "clients", "connections", "sessions", "load", "metrics", "charts"),
    "Details": ("describe", "yaml"),
    "Znodes": ("ls", "edit", "create", "delete"),
    "Maintain": ("drain",),
    "Quit": ("q", "q!"),
}
"""The words that select a command, by its title."""
MIN_VERB_LETTERS = 4
TITLE_WIDTH = 30
FRAME_HEIGHT = 7
"""The lines for the top line, the input and the shell command."""


class Command(SystemCommand):
    """A row of the palette. Rows keep their order unless a query ranks them, but minor ones come after the others."""

    command_line: str | None
    """The equivalent shell command."""
    is_minor: bool

    def __new__(
        cls,
        title: str,
        description: str,
        callback: Callable[..., object],
        *,
        command_line: str | None = None,
        is_minor: bool = False,
    ) -> Self:
        command = super().__new__(cls, title, description, callback)
        command.command_line = command_line
        command.is_minor = is_minor
        return command


class ViewCommand(Command):
    """A command that is known to change nothing. Only such a command is listed for scattered letters of its title."""


class ArgumentCommand(ViewCommand):
    """A command whose callback also accepts the word that follows its name, as in `ns prod`."""


_NO_MATCH = ViewCommand("No command of this name", "Press ↓ to choose a similar one", lambda: None)


class _MatchRank(NamedTuple):
    """How well a command matches a query. A greater rank is better, so the fields are in order of importance."""

    is_title: bool
    is_command_word: bool
    is_named: bool
    has_words: bool
    is_view: bool
    fuzzy_score: float

    @property
    def is_exact(self) -> bool:
        return self.is_title or self.is_command_word

    @property
    def is_loose(self) -> bool:
        """Whether the command has at most the query's letters, scattered over its title."""
        return not (self.is_exact or self.has_words)

    @property
    def can_come_first(self) -> bool:
        return self.is_exact or self.is_named or self.is_view


def rank_commands(commands: Iterable[Command], query: str) -> list[Command]:
    """Return the commands that match, the best first. Loose matches are listed only if there is no other."""
    commands = sorted(commands, key=lambda command: command.is_minor)
    words = query.lower().split()
    if not words:
        return _put_view_first(commands)

    matches: list[tuple[_MatchRank, Command]] = []
    for command in commands:
        rank = _rank_match(command, words)
        if isinstance(command, ArgumentCommand) and rank.is_exact and len(words) == 2:
            argument = words[1]
            matches.append((rank, ViewCommand(f"{command.title} {argument}", "", partial(command.callback, argument))))
        elif not rank.is_loose or rank.fuzzy_score:
            matches.append((rank, command))
    if not matches:
        return []

    matches.sort(key=lambda match: match[0], reverse=True)
    best_rank, _ = matches[0]
    ranked = [command for rank, command in matches if best_rank.is_loose or not rank.is_loose]
    return ranked if best_rank.can_come_first else [_NO_MATCH, *ranked]


def _put_view_first(commands: list[Command]) -> list[Command]:
    """Enter runs the first command, which must therefore change nothing."""
    view = next((command for command in commands if isinstance(command, ViewCommand)), _NO_MATCH)
    return [view, *(command for command in commands if command is not view)]


def _rank_match(command: Command, words: Sequence[str]) -> _MatchRank:
    title = command.title.lower()
    command_words = COMMAND_WORDS.get(command.title, ())
    is_view = isinstance(command, ViewCommand)

    # Each typed word must begin a word of the command. A name such as zk-0 is also found by its parts.
    known_words = (*title.split(), *re.findall(r"\w+", title), *command_words)
    has_words = all(any(known.startswith(word) for known in known_words) for word in words)
    verb = words[0]
    is_verb = len(verb) >= MIN_VERB_LETTERS and any(name.startswith(verb) for name in (title, *command_words))

    may_match_loosely = is_view and not has_words
    return _MatchRank(
        is_title=words == title.split(),
        is_command_word=verb in command_words,
        is_named=is_verb and has_words,
        has_words=has_words,
        is_view=is_view,
        fuzzy_score=Matcher(" ".join(words)).match(title) if may_match_loosely else 0,
    )


def _build_entry(title: Content, description: str) -> Content:
    """Put the title and the description on one row."""
    gap = " " * max(2, TITLE_WIDTH - title.cell_length)
    return title + to_content(gap, Span(description, Tone.DIM))


class Palette(CancelOnRemoveMixin, CommandPalette):
    """Lists the commands, and shows the shell command of the highlighted one at the bottom."""

    ERROR_SUBJECT = "The command palette"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("ctrl+y", "copy_command_line", "Copy command")]
    DEFAULT_CSS = """
    Palette > Vertical { margin-top: 0; }
    Palette CommandList { text-wrap: nowrap; text-overflow: ellipsis; }
    Palette > #command-line { dock: bottom; height: auto; min-height: 1; padding: 0 1; background: $surface; }
    """

    def __init__(self, commands: Iterable[Command], placeholder: str = "Search for commands…") -> None:
        commands = tuple(commands)
        self.commands = commands
        self._command_line: str | None = None
        self._command_line_text = Static(id="command-line")

        class RankedProvider(Provider):
            async def search(self, query: str) -> Hits:
                for position, command in enumerate(rank_commands(commands, query), 1):
                    title = to_content(command.title)
                    if query:
                        title = self.matcher(query).highlight(escape(title.plain))
                    yield Hit(1 / position, _build_entry(title, command.help), command.callback, text=title.plain)

            def discover(self) -> Hits:
                return self.search("")

        super().__init__([RankedProvider], placeholder=placeholder)

    def compose(self) -> ComposeResult:
        yield from super().compose()
        yield self._command_line_text

    def on_resize(self, event: events.Resize) -> None:
        self.query_one(CommandList).styles.max_height = max(1, event.size.height - FRAME_HEIGHT)

    def on_input_changed(self) -> None:
        self._show_command_line(None)

    def on_option_list_option_highlighted(self, event: OptionList.OptionHighlighted) -> None:
        callback = event.option.hit.command if isinstance(event.option, CommandOption) else None
        lines = (command.command_line for command in self.commands if command.callback is callback)
        self._show_command_line(next(lines, None))

    def _show_command_line(self, line: str | None) -> None:
        if line != self._command_line:
            self._command_line = line
            spans = () if line is None else (Span("^y", Tone.KEY), Span(" copy  "), Span(line, Tone.DIM))
            self._command_line_text.update(to_content(*spans))

    def action_copy_command_line(self) -> None:
        if self._command_line is not None:
            get_app(self).copy_to_clipboard(self._command_line)
            self.notify("Copied the command.", timeout=3)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  # overrides
        """Move only in a list that is shown. Textual fails to page through one that has no lines yet."""
        if action != "command_list":
            return True
        return any(entries.option_count and entries.scrollable_content_region for entries in self.query(CommandList))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Run the best match for the whole text. After fast typing, the list still shows older matches."""
        if not self.query_one(CommandList).highlighted:
            event.stop().prevent_default()
            best = next(iter(rank_commands(self.commands, event.value)), _NO_MATCH)
            if best is not _NO_MATCH and self.is_active:
                self.dismiss()
                get_app(self).call_later(best.callback)
