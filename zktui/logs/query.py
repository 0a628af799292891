"""Search queries for logs: plain words, or a regular expression with a time limit."""

import time

from zktui.util.errors import UsageError
from zktui.util.timed_regex import compile_regex

MAX_PATTERN_CHARS = 1_000
LINE_TIMEOUT = 0.02
"""The time limit in seconds for searching one line."""
AVERAGE_LINE_BUDGET = 25e-6
"""The seconds that a line may take on average. Fast lines offset slow ones, up to a deficit of `MAX_TIME_DEBT`."""
MAX_TIME_DEBT = 0.25
SAMPLE_INTERVAL = 16
"""One in this many searches is timed."""


class RegexMatcher:
    """A regular expression that is case-insensitive unless it contains an uppercase letter.

    Some expressions take exponential time, and Python's `re` cannot be interrupted. An expression that takes too long
    is abandoned: `timed_out` is set, and nothing matches from then on. Raises UsageError if the expression is invalid.
    """

    def __init__(self, text: str) -> None:
        self.timed_out = False
        self._debt = 0.0
        self._calls = 0
        if len(text) > MAX_PATTERN_CHARS:
            raise UsageError("The regular expression is too long.", f"Use at most {MAX_PATTERN_CHARS} characters.")
        hint = "To match a special character literally, put a backslash before it."
        self._compiled = compile_regex(text, hint, ignore_case=text == text.lower())

    def find(self, text: str, start: int = 0) -> tuple[int, int] | None:
        """Return the span of the first match from `start` on, or None if there is none or the expression timed out."""
        if self.timed_out:
            return None
        self._calls += 1
        try:
            if self._calls % SAMPLE_INTERVAL != 1:
                match = self._compiled.search(text, start, timeout=LINE_TIMEOUT)
            else:
                started_at = time.thread_time()
                match = self._compiled.search(text, start, timeout=LINE_TIMEOUT)
                spent = (time.thread_time() - started_at - AVERAGE_LINE_BUDGET) * SAMPLE_INTERVAL
                self._debt = max(0.0, self._debt + spent)
                self.timed_out = self._debt > MAX_TIME_DEBT
        except TimeoutError, MemoryError:
            self.timed_out = True
            return None
        return match.span() if match is not None else None


class WordMatcher:
    """Matches a text that contains all of the words, ignoring case. A `!word` must be absent."""

    def __init__(self, text: str = "") -> None:
        words = text.casefold().split()
        self.required = tuple(word for word in words if not word.startswith("!"))
        self.excluded = tuple(word[1:] for word in words if word.startswith("!") and len(word) > 1)

    def matches(self, text: str, name: str = "") -> bool:
        haystack = f"{name} {text}".casefold()
        for word in self.required:  # a generator would take longer than the rest
            if word not in haystack:
                return False
        return not (self.excluded and any(word in haystack for word in self.excluded))


REGEX_PREFIX = "~"
"""The prefix that marks a query as a regular expression instead of words."""


class SearchQuery:
    """A query as the user typed it: words, or a regular expression after `~`. Raises UsageError if it is invalid."""

    def __init__(self, text: str = "") -> None:
        self.text = text
        if text.startswith(REGEX_PREFIX):
            pattern = text.removeprefix(REGEX_PREFIX)
            self._regex = RegexMatcher(pattern) if pattern else None
            self._words = WordMatcher()
        else:
            self._regex = None
            self._words = WordMatcher(text)
        self._is_restrictive = self._regex is not None or bool(self._words.required or self._words.excluded)

    def __bool__(self) -> bool:
        """Return whether the query can exclude anything."""
        return self._is_restrictive

    @property
    def is_regex(self) -> bool:
        return self._regex is not None

    @property
    def has_timed_out(self) -> bool:
        """Whether the regular expression was abandoned, so that nothing matches anymore."""
        return self._regex is not None and self._regex.timed_out

    def matches(self, text: str, name: str = "") -> bool:
        """Return whether the text matches. Words, unlike a regular expression, also match the member's `name`."""
        if self._regex is not None:
            return self._regex.find(text) is not None
        return self._words.matches(text, name)

    def find_spans(self, text: str) -> list[tuple[int, int]]:
        """Return the spans of the matches in the text, in order and without overlaps."""
        if self._regex is not None:
            return _find_regex_spans(self._regex, text)
        folded = text.casefold()
        if not self._words.required or len(folded) != len(text):
            return []

        spans: list[tuple[int, int]] = []
        for word in self._words.required:
            index = folded.find(word)
            while index >= 0:
                spans.append((index, index + len(word)))
                index = folded.find(word, index + len(word))

        disjoint: list[tuple[int, int]] = []
        for start, end in sorted(spans):
            if not disjoint or start >= disjoint[-1][1]:
                disjoint.append((start, end))
        return disjoint


def _find_regex_spans(matcher: RegexMatcher, text: str) -> list[tuple[int, int]]:
    spans: list[tuple[int, int]] = []
    pos = 0
    while pos <= len(text) and len(spans) < MAX_HIGHLIGHTS:
        span = matcher.find(text, pos)
        if span is None:
            break
        start, end = span
        if end > start:
            spans.append(span)
        pos = max(end, start + 1)
    return spans


MAX_HIGHLIGHTS = 500
"""The maximum number of matches that are highlighted in one line."""
