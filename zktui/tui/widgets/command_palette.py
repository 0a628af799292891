"""The command palette. It knows the words of k9s and kubectl, and never puts a loosely matched change first."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import NamedTuple

from textual.app import SystemCommand
from textual.command import CommandList, CommandPalette, Hit, Hits, Provider
from textual.content import Content
from textual.fuzzy import Matcher
from textual.markup import escape
from textual.widgets import Input

from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin

COMMAND_WORDS = {
    "Ensemble": ("po", "pod", "pods"),
    "Nodes": ("no", "node", "nodes"),
    "Namespace": ("ns", "namespace", "namespaces"),
    "Context, namespace": ("ctx", "context", "contexts"),
    "PDB details": ("pdb",),
    "Logs": ("log", "logs"),
    "Dashboard": ("top", "history"),
    "Maintain": ("drain",),
    "Quit": ("q", "q!"),
}
"""The words that select a command, by its title."""
MIN_VERB_LETTERS = 4
TITLE_WIDTH = 30


class ViewCommand(SystemCommand):
    """A command that is known to change nothing. Only such a command can come first on a loose match."""


class ArgumentCommand(ViewCommand):
    """A command whose callback also accepts the word that follows its name, as in `ns prod`."""


_NO_MATCH = ViewCommand("No command of this name", "Press ↓ to choose a similar one", lambda: None)


class _MatchRank(NamedTuple):
    """How well a command matches a query. A greater rank is better, so the fields are in order of importance."""

    is_exact: bool
    is_named: bool
    is_view: bool
    fuzzy_score: float

    @property
    def can_come_first(self) -> bool:
        return self.is_exact or self.is_named or self.is_view


def rank_commands(commands: Iterable[SystemCommand], query: str) -> list[SystemCommand]:
    """Return the commands that match, the best first."""
    words = query.lower().split()
    matcher = Matcher(query.strip())
    if not words:
        return sorted(commands, key=lambda command: (not isinstance(command, ViewCommand), command.title))

    matches: list[tuple[_MatchRank, SystemCommand]] = []
    for command in commands:
        rank = _MatchRank(
            is_exact=words[0] in COMMAND_WORDS.get(command.title, ()) or words == command.title.lower().split(),
            is_named=_is_named(command.title, words),
            is_view=isinstance(command, ViewCommand),
            fuzzy_score=matcher.match(command.title),
        )
        if isinstance(command, ArgumentCommand) and rank.is_exact and len(words) == 2:
            argument = words[1]
            matches.append((rank, ViewCommand(f"{command.title} {argument}", "", partial(command.callback, argument))))
        elif rank.is_exact or rank.is_named or rank.fuzzy_score:
            matches.append((rank, command))
    if not matches:
        return []

    matches.sort(key=lambda match: match[0], reverse=True)
    ranked = [command for _, command in matches]
    best_rank, _ = matches[0]
    return ranked if best_rank.can_come_first else [_NO_MATCH, *ranked]


def _is_named(title: str, words: Sequence[str]) -> bool:
    """Return whether the first word begins the title, and the title has the others."""
    verb = words[0]
    title = title.lower()
    is_verb = len(verb) >= MIN_VERB_LETTERS and title.startswith(verb)
    return is_verb and all(word in title for word in words)


def _build_entry(title: Content, description: str) -> Content:
    """Put the title and the description on one row."""
    gap = " " * max(2, TITLE_WIDTH - title.cell_length)
    return title + to_content(gap, Span(description, Tone.DIM))


class Palette(CancelOnRemoveMixin, CommandPalette):
    ERROR_SUBJECT = "The command palette"
    DEFAULT_CSS = "Palette CommandList { text-wrap: nowrap; text-overflow: ellipsis; }"

    def __init__(self, commands: Iterable[SystemCommand], placeholder: str = "Search for commands…") -> None:
        commands = tuple(commands)
        self.commands = commands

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
