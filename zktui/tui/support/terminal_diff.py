"""Tracks what the terminal shows, so that only changes are written to it.

Textual writes everything that was repainted, even if it looks the same. Over a slow SSH link the user waits for that.
"""

from collections.abc import Iterable

from rich.console import Console
from rich.control import Control
from textual.strip import Strip

from zktui.tui.support.textual_internals import PlacedStrip


class TerminalDiffFilter:
    """An OutputFilter that remembers the last strips written to each line."""

    def __init__(self) -> None:
        self._lines: dict[int, dict[int, PlacedStrip]] = {}

    def forget(self) -> None:
        """Treat the terminal's content as unknown, so that the next updates are written in full."""
        self._lines.clear()

    def is_displayed(self, placed: PlacedStrip) -> bool:
        old = self._lines.get(placed.y, {}).get(placed.x)
        return old is not None and (old.strip is placed.strip or list(old.strip) == list(placed.strip))

    def render_changes(self, strips: Iterable[PlacedStrip], console: Console) -> str:
        output: list[str] = []
        for placed in strips:
            if self.is_displayed(placed):  # dirty spans may overlap
                continue
            x, y, strip = self._trim_unchanged(placed)
            output += (Control.move_to(x, y).segment.text, strip.render(console))
            self._record(placed)
        return "".join(output)

    def record_screen(self, strips: Iterable[PlacedStrip]) -> None:
        self.forget()
        for placed in strips:
            self._record(placed)

    def _trim_unchanged(self, new: PlacedStrip) -> PlacedStrip:
        """Remove the leading and trailing segments that the terminal already shows."""
        old = self._lines.get(new.y, {}).get(new.x)
        if old is None or old.end != new.end:
            return new

        before = list(old.strip)
        after = list(new.strip)
        max_trimmed = min(len(before), len(after)) - 1
        leading = 0
        while leading < max_trimmed and before[leading] == after[leading]:
            leading += 1
        trailing = 0
        while leading + trailing < max_trimmed and before[-1 - trailing] == after[-1 - trailing]:
            trailing += 1

        offset = sum(segment.cell_length for segment in after[:leading])
        return PlacedStrip(new.x + offset, new.y, Strip(after[leading : len(after) - trailing]))

    def _record(self, new: PlacedStrip) -> None:
        """Remember a written strip, and drop those that it overlaps."""
        line = self._lines.setdefault(new.y, {})
        old = line.get(new.x)
        if old is None or old.end != new.end:
            overlapped = [other for other in line.values() if other.x < new.end and new.x < other.end]
            for other in overlapped:
                del line[other.x]
        line[new.x] = new
