"""What a reader looks for: words, or a regular expression that can't keep the program busy."""

from __future__ import annotations

import time

from zktui.util.errors import UsageError
from zktui.util.timed_regex import compile_regex

LONGEST = 1_000
"""Characters of an expression."""
PATIENCE = 0.02
"""Seconds for one line."""
ALLOWANCE = 25e-6
"""Seconds that a line may take on average, the kinder lines making up for the others up to DEBT."""
DEBT = 0.25
SAMPLED = 16
"""One of so many searches is timed."""


class Expression:
    """A regular expression, case-insensitive where it has no capital letter.

    Some expressions take time that doubles with each character of a line, and Python's own `re` can't be interrupted.
    One that takes too long is given up: `slow` says so, and from then on nothing matches. Raises UsageError for what is
    no expression.
    """

    def __init__(self, text: str) -> None:
        self.text = text
        self.slow = False
        self._debt = 0.0
        self._calls = 0
        if len(text) > LONGEST:
            raise UsageError(f"A regular expression may have {LONGEST} characters.", "Use a shorter one.")
        hint = "Escape signs that are meant as such by \\."
        self._compiled = compile_regex(text, hint, ignore_case=text == text.lower())

    def find(self, text: str, start: int = 0) -> tuple[int, int] | None:
        """The first match from `start` on; None where there is none, and always once it was given up."""
        if self.slow:
            return None
        self._calls += 1
        try:
            if self._calls % SAMPLED != 1:
                found = self._compiled.search(text, start, timeout=PATIENCE)
            else:
                began = time.thread_time()
                found = self._compiled.search(text, start, timeout=PATIENCE)
                spent = (time.thread_time() - began - ALLOWANCE) * SAMPLED
                self._debt = max(0.0, self._debt + spent)
                self.slow = self._debt > DEBT
        except (TimeoutError, MemoryError):
            self.slow = True
            return None
        return found.span() if found is not None else None


class Words:
    """Case-insensitive words that must all be there; `!word` must not be."""

    def __init__(self, text: str = "") -> None:
        words = text.casefold().split()
        self.wanted = tuple(word for word in words if not word.startswith("!"))
        self.unwanted = tuple(word[1:] for word in words if word.startswith("!") and len(word) > 1)

    def passes(self, text: str, name: str = "") -> bool:
        hay = f"{name} {text}".casefold()
        for word in self.wanted:  # a generator would take longer than the rest
            if word not in hay:
                return False
        return not (self.unwanted and any(word in hay for word in self.unwanted))


REGEX = "~"
"""What a regular expression begins with, where words are expected."""


class Needle:
    """What was typed to look for: words, or an expression behind a `~`. Raises UsageError for one that is none."""

    def __init__(self, text: str = "") -> None:
        self.text = text
        self._expression = Expression(text[1:]) if text.startswith(REGEX) and text[1:] else None
        self._words = Words("" if text.startswith(REGEX) else text)
        self._narrow = self._expression is not None or bool(self._words.wanted or self._words.unwanted)

    def __bool__(self) -> bool:
        """It leaves anything out."""
        return self._narrow

    @property
    def is_expression(self) -> bool:
        return self._expression is not None

    @property
    def slow(self) -> bool:
        """The expression was given up, so that nothing matches any more."""
        return self._expression is not None and self._expression.slow

    def passes(self, text: str, name: str = "") -> bool:
        """Words may also be in the member's name."""
        if self._expression is not None:
            return self._expression.find(text) is not None
        return self._words.passes(text, name)

    def spans(self, text: str) -> list[tuple[int, int]]:
        """Where it is found in this text, in order, none within another."""
        if self._expression is not None:
            return _spans_of(self._expression, text)
        folded = text.casefold()
        if not self._words.wanted or len(folded) != len(text):
            return []
        found: list[tuple[int, int]] = []
        for word in self._words.wanted:
            at = folded.find(word)
            while at >= 0:
                found.append((at, at + len(word)))
                at = folded.find(word, at + len(word))
        apart: list[tuple[int, int]] = []
        for start, end in sorted(found):
            if not apart or start >= apart[-1][1]:
                apart.append((start, end))
        return apart


def _spans_of(expression: Expression, text: str) -> list[tuple[int, int]]:
    found: list[tuple[int, int]] = []
    at = 0
    while at <= len(text) and len(found) < MOST and (span := expression.find(text, at)) is not None:
        if span[1] > span[0]:
            found.append(span)
        at = max(span[1], span[0] + 1)
    return found


MOST = 500
"""Matches lit in one line."""
