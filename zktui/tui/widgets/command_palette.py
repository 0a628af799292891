"""The command palette. It knows the words of k9s and kubectl, and never puts a loosely matched change first."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from textual.app import SystemCommand
from textual.command import CommandList, CommandPalette, Hit, Hits, Provider
from textual.fuzzy import Matcher
from textual.markup import escape
from textual.widgets import Input

from zktui.tui.support.app_access import get_app
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin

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


class ViewCommand(SystemCommand):
    """A command that is known to change nothing. Only such a command can come first on a loose match."""


_NO_MATCH = ViewCommand("No command of this name", "Press ↓ to choose a similar one", lambda: None)


def rank_commands(commands: Iterable[SystemCommand], query: str) -> list[SystemCommand]:
    """Return the commands that match, the best first."""
    words, matcher = query.lower().split(), Matcher(query.strip())
    if not words:
        return sorted(commands, key=lambda command: (not isinstance(command, ViewCommand), command.title))
    scored: list[tuple[tuple[bool, bool, bool], float, SystemCommand]] = []
    for command in commands:
        is_exact = words[0] in COMMAND_WORDS.get(command.title, ()) or words == command.title.lower().split()
        is_named, score = _is_named(command.title, words), matcher.match(command.title)
        if is_exact or is_named or score:
            scored.append(((is_exact, is_named, isinstance(command, ViewCommand)), score, command))
    scored.sort(key=lambda item: item[:2], reverse=True)
    ranked = [command for _, _, command in scored]
    return [_NO_MATCH, *ranked] if scored and not any(scored[0][0]) else ranked


def _is_named(title: str, words: Sequence[str]) -> bool:
    """Return whether the first word begins the title, and the title has the others."""
    verb, title = words[0], title.lower()
    is_verb = len(verb) >= MIN_VERB_LETTERS and title.startswith(verb)
    return is_verb and all(word in title for word in words)


class Palette(ErrorBoundaryMixin, CommandPalette):
    ERROR_SUBJECT = "The command palette"

    def __init__(self, commands: Iterable[SystemCommand]) -> None:
        self.commands = commands = tuple(commands)

        class RankedProvider(Provider):
            async def search(self, query: str) -> Hits:
                for position, command in enumerate(rank_commands(commands, query), 1):
                    title = self.matcher(query).highlight(escape(command.title)) if query else escape(command.title)
                    yield Hit(1 / position, title, command.callback, help=escape(command.help))

            def discover(self) -> Hits:
                return self.search("")

        super().__init__([RankedProvider], id="--command-palette")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Run the best match for the whole text. After fast typing, the list still shows those of its beginning."""
        if not self.query_one(CommandList).highlighted:
            event.stop().prevent_default()
            best = next(iter(rank_commands(self.commands, event.value)), _NO_MATCH)
            if best is not _NO_MATCH and self.is_active:
                self.dismiss()
                get_app(self).call_later(best.callback)
