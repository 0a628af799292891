"""A quote from a member's log, as every front end shows it."""

import enum
import re
from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.util.text import format_age, format_datetime

_PACKAGE_PATTERN = re.compile(r"(?<![\w.])(?:[a-z]\w*\.)+(?=[A-Z][\w$]*(?:Exception|Error)\b)")
_NUMBER_PATTERN = re.compile(r"0x[0-9a-f]+|\d+")


def strip_packages(text: str) -> str:
    """Shorten the names of exceptions, such as `java.io.IOException` to `IOException`."""
    return _PACKAGE_PATTERN.sub("", text)


class QuoteKind(enum.StrEnum):
    ERROR = "last error"
    WARNING = "last warning"
    LINES = "last lines"


class LogQuote(Struct, frozen=True):
    """A container's own words. They often show why it fails, but are not a diagnosis."""

    kind: QuoteKind
    lines: tuple[str, ...]
    """At most three lines, which are printable and redacted."""
    timestamp: float = 0.0
    advice: str = ""
    init_container: str = ""
    """The name of the init container that wrote the lines, or "" for the server's container."""
    is_previous: bool = False
    """Whether the container has been restarted since."""
    is_old: bool = False
    """Whether the lines were written long before the failure, so that the label gives their age or their time."""
    failed_at: float | None = None
    """When the failure began, if that is known. An age counts up to this time, so that the label never changes."""
    member: str | None = None
    """Whose log it is, if the quote stands for several members."""

    @property
    def label(self) -> str:
        if self.init_container:
            label = f"{self.kind} in the log of init container {self.init_container}"
        elif self.member is not None:
            label = f"{self.kind} in the {'previous log' if self.is_previous else 'log'} of {self.member}"
        elif self.is_previous:
            label = f"{self.kind} in its previous log"
        else:
            label = f"{self.kind} in its log"
        return label if self.age_note is None else f"{label} ({self.age_note})"

    @property
    def age_note(self) -> str | None:
        """When the lines were written, or None if they are from the time of the failure."""
        if not self.is_old:
            return None
        if self.failed_at is None:
            return f"from {format_datetime(self.timestamp)}"
        return f"{format_age(self.failed_at - self.timestamp)} before the failure"

    @property
    def short_lines(self) -> tuple[str, ...]:
        """The lines without the packages of their exceptions, for a narrow screen."""
        return tuple(map(strip_packages, self.lines))

    @property
    def wording(self) -> frozenset[str]:
        """The lines without their numbers, which differ between retries and between members."""
        return frozenset(_NUMBER_PATTERN.sub("", line) for line in self.lines)

    def describe(self) -> str:
        """Return the label, the quote and the advice as one line."""
        quoted = " / ".join(f'"{line}"' for line in self.short_lines)
        text = f"{self.label}: {quoted}"
        return f"{text}. {self.advice}" if self.advice else text


def iter_quote_blocks(quotes: Iterable[tuple[str, LogQuote]]) -> Iterator[tuple[str, list[str]]]:
    """Yield a heading and the lines below it for each member's name and quote. Equal lines are not repeated."""
    first_names: dict[tuple[str, ...], str] = {}
    for name, quote in quotes:
        heading = f"{name}, {quote.label}:"
        first_name = first_names.setdefault(quote.lines, name)
        if first_name != name:
            yield f"{heading} the same as for {first_name}.", []
            continue
        lines = [f"> {line}" for line in quote.lines]
        if quote.advice:
            lines.append(f"{quote.advice}.")
        yield heading, lines
