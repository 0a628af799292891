"""An edit of a value that is not written yet. The methods can take seconds, so they must run in a thread."""

from typing import NamedTuple

from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.external_editor import can_edit, opens_quickly
from zktui.tui.znodes.diff import build_text_diff
from zktui.util.text import format_size
from zktui.znodes.edit.conflict import has_conflict_markers, merge_with_markers
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.formats.editable import open_as_hex, open_value
from zktui.znodes.formats.syntax import find_broken_syntax_reason


class DraftReview(NamedTuple):
    title: tuple[Span | str, ...]
    diff: list[Span]
    warning: str
    data: bytes | None
    """The value to write, or None if the text must be corrected first."""


class Draft:
    """The user's text, and the version of the znode that it would replace."""

    def __init__(self, znode: ZnodeState) -> None:
        self.stat = znode.stat
        self.base = open_value(znode.data or b"", can_edit, opens_quickly)
        self.path = znode.path
        self.text = self.base.text
        self.needs_editor = True
        self.notice = ""
        """What the next review says about the last attempt to write."""

    def review(self) -> DraftReview:
        data = self.base.encode(self.text)
        title = self._build_title(data)
        if data is None:
            problem = "Invalid hex: each byte needs two hex digits. Press e to edit."
        elif has_conflict_markers(self.text) and not has_conflict_markers(self.base.text):
            problem = "Conflict markers remain. Press e to resolve them."
            data = None
        else:
            problem = find_broken_syntax_reason(self.base.data, data)

        diff = build_text_diff(self.base.text, self.base.normalize(self.text))
        return DraftReview(title, diff, f"{self.notice} {problem}".strip(), data)

    def _build_title(self, data: bytes | None) -> tuple[Span | str, ...]:
        parts = [self.path, f"v{self.stat.version}"]
        if data is not None:
            parts.append(format_size(len(data)))
        if self.base.compression is not None:
            parts.append(self.base.compression.name)
        return Span("Edit ", Tone.STRONG), " · ".join(parts)

    def rebase(self, current: ZnodeState) -> bool:
        """Continue from the znode's current version. Return False if its value is no longer text."""
        data = current.data or b""
        theirs = open_as_hex(data) if self.base.is_hex else open_value(data, can_edit, opens_quickly)
        if theirs.is_hex != self.base.is_hex:
            return False

        if theirs.text != self.base.text:
            self.text = merge_with_markers(self.base.normalize(self.text), theirs.text)
            self.notice = "Another client changed this znode. The diff is against its current value."
            self.needs_editor = True
        self.stat = current.stat
        self.base = theirs
        return True
