"""Text for people, built once and rendered by both front ends.

`cli/handlers/document.py` prints a document, and `tui/widgets/document.py` turns it into the rows of a page. All text
in a document is raw and may come from the cluster: each renderer escapes it. Names are given in full.
"""

import enum
from collections.abc import Iterable

from msgspec import Struct


class TextStyle(enum.Enum):
    """The emphasis of a text. Output without colors ignores it."""

    PLAIN = enum.auto()
    STRONG = enum.auto()
    MUTED = enum.auto()
    GOOD = enum.auto()
    WARNING = enum.auto()
    BAD = enum.auto()
    LEADER = enum.auto()


class Styled(Struct, frozen=True):
    """A run of text with one style."""

    text: str
    style: TextStyle = TextStyle.PLAIN


Text = str | Styled | tuple[str | Styled, ...]

PASSED = Styled("✓", TextStyle.GOOD)
WARNING = Styled("!", TextStyle.WARNING)
FAILED = Styled("✗", TextStyle.BAD)
UNKNOWN = Styled("?", TextStyle.WARNING)
BULLET = Styled("·", TextStyle.MUTED)


class Paragraph(Struct, frozen=True):
    """Text that wraps beside its mark, such as `WARNING` or a time. `indent` counts levels."""

    text: Text
    mark: Text = ""
    indent: int = 0


class Command(Struct, frozen=True):
    """A command line for the user to copy. Its names are never shortened."""

    line: str
    indent: int = 0


class Hint(Struct, frozen=True):
    """An action that the user can take with a key on the screen, or with a flag or command in the shell.

    It reads "Press KEY to ACTION." or "To ACTION: COMMAND". A front end that has no way to take it leaves it out.
    """

    action: str
    key: str = ""
    command: str = ""
    indent: int = 0


class Fields(Struct, frozen=True):
    """Aligned labels, with values that wrap."""

    rows: tuple[tuple[str, Text], ...]
    indent: int = 0


class TableColumn(Struct, frozen=True):
    title: str
    align_right: bool = False
    drop_priority: int = 0
    """On a narrow screen, the highest number is dropped first. A column with 0 is never dropped."""
    keeps_end: bool = False
    """Whether the cells differ at their ends. They are cut only after other columns are dropped, and in the middle."""


class Table(Struct, frozen=True):
    """Rows that never wrap, with one cell for each column."""

    columns: tuple[TableColumn, ...]
    rows: tuple[tuple[Text, ...], ...]
    indent: int = 0


Block = Paragraph | Command | Hint | Fields | Table


class Section(Struct, frozen=True):
    """Blocks below an optional title. A section without blocks is not rendered."""

    title: str
    blocks: tuple[Block, ...]


Document = tuple[Section, ...]


def build_section(title: str, *blocks: Block | Iterable[Block] | None) -> Section:
    """Build a section from blocks and iterables of blocks, leaving out None."""
    flattened: list[Block] = []
    for item in blocks:
        if isinstance(item, Block):
            flattened.append(item)
        elif item is not None:
            flattened.extend(item)
    return Section(title, tuple(flattened))


def split_text(text: Text) -> tuple[Styled, ...]:
    parts = text if isinstance(text, tuple) else (text,)
    return tuple(Styled(part) if isinstance(part, str) else part for part in parts)


def to_raw_text(text: Text) -> str:
    """Return the text without its styles. It is not yet safe to print."""
    return "".join(part.text for part in split_text(text))
