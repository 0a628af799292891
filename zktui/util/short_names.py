"""Shortens the names of nodes, pods and contexts where they do not fit.

A name loses the words that most names of its group share, and keeps those that differ. An ellipsis stands for the words
that were dropped. A short form matches only one known name, so two names never look the same, at any two widths.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import pairwise, zip_longest
from typing import NamedTuple

from zktui.util.cells import measure_width
from zktui.util.command_text import COMMAND_START

ELLIPSIS = "…"
COMPACT_WIDTH = 16
"""The width below which names in a sentence are not shortened. Tables give a column of names at least this much."""
MIN_KEPT_LENGTH = 10
"""The number of characters to keep while they fit, even if they are common: `…zookeeper-0` rather than `…0`."""
_MIN_FIT_WIDTH = 4

_WORD_PATTERN = re.compile(r"[^\W_]+")
_NAME_PATTERN = re.compile(r"\w(?:[\w.-]*\w)?")
"""A DNS name in a sentence, without the punctuation that follows it."""
_COMMAND_PATTERN = re.compile(COMMAND_START)


class _Word(NamedTuple):
    """A word of a name, without its position, so that names with more or fewer words can still share it."""

    text: str
    in_domain: bool
    """Whether the word follows the name's first dot."""
    repeat: int
    """The number of equal words before it."""


class ShortNames:
    """The short forms of known names, which are computed on first use. A group holds names of one kind."""

    def __init__(self, *groups: Iterable[str]) -> None:
        self.groups = tuple(frozenset(group) for group in groups)
        self._word_counts: dict[frozenset[str], Counter[_Word]] = {}
        self._forms: dict[str, tuple[str, ...]] = {}

    def extend(self, *groups: Iterable[str]) -> ShortNames:
        """Add names to each group, in the constructor's order. Return this object if all of them are known."""
        added = [frozenset(group) for group in groups]
        pairs = list(zip_longest(added, self.groups, fillvalue=frozenset[str]()))
        if all(new <= known for new, known in pairs):
            return self
        return ShortNames(*(new | known for new, known in pairs))

    def shorten(self, name: str, width: int = COMPACT_WIDTH) -> str:
        """Return the longest form of a name that fits into `width` cells. An unknown name is returned unchanged."""
        if measure_width(name) <= width or name not in self._all_names:
            return name
        fitting = (form for form in self._list_forms(name) if measure_width(form) <= width)
        return next(fitting, None) or self._cut_word(name, width)

    def fit(self, texts: Sequence[str], width: int, *, can_wrap: bool = False) -> list[str]:
        """Shorten the known names in the parts of one line, the longest first, until it fits into `width` cells.

        With `can_wrap`, names stop at `COMPACT_WIDTH`. A command line in the text always keeps its names.
        """
        excess = sum(map(measure_width, texts)) - width
        if excess <= 0:
            return list(texts)

        line = "\n".join(texts)
        command = _COMMAND_PATTERN.search(line)
        prose_length = command.start() if command else len(line)
        counts = Counter(name for name in _NAME_PATTERN.findall(line, 0, prose_length) if name in self._all_names)
        forms = self._choose_forms(counts, excess, min_width=COMPACT_WIDTH if can_wrap else _MIN_FIT_WIDTH)

        shortened: list[str] = []
        for text in texts:
            prose = _NAME_PATTERN.sub(lambda match: forms.get(match[0], match[0]), text[:prose_length])
            shortened.append(prose + text[prose_length:])
            prose_length = max(0, prose_length - len(text) - 1)
        return shortened

    def _choose_forms(self, counts: Counter[str], excess: int, *, min_width: int) -> dict[str, str]:
        """Return each name's form at the largest width that saves `excess` characters, or else at `min_width`."""
        forms = {name: name for name in counts}
        longest = max(map(len, counts), default=0)
        for width in reversed(range(min_width, longest)):
            forms = {name: self.shorten(name, width) for name in counts}
            saved = sum((len(name) - len(forms[name])) * count for name, count in counts.items())
            if saved >= excess:
                break
        return forms

    @cached_property
    def _all_names(self) -> frozenset[str]:
        return frozenset[str]().union(*self.groups)

    @cached_property
    def _names_by_word(self) -> dict[str, set[str]]:
        index = defaultdict[str, set[str]](set)
        for name in self._all_names:
            for word in _WORD_PATTERN.findall(name):
                index[word].add(name)
        return index

    def _list_forms(self, name: str) -> tuple[str, ...]:
        if name not in self._forms:
            self._forms[name] = tuple(self._build_forms(name))
        return self._forms[name]

    def _build_forms(self, name: str) -> Iterator[str]:
        """Yield ever shorter forms: without the common domain, without all common words, and then word by word."""
        group = next(group for group in self.groups if name in group)
        if group not in self._word_counts:
            self._word_counts[group] = Counter(word for other in group for word in _split_words(other))
        counts = self._word_counts[group]

        steps = self._drop_words(name, counts)
        for (dropped, form), (next_dropped, next_form) in pairwise(steps):
            # Common words go together, so that all rows of a table begin at the same word.
            continues = counts[next_dropped] == len(group) and next_dropped.in_domain == dropped.in_domain
            if not continues or len(next_form.strip(ELLIPSIS)) < MIN_KEPT_LENGTH:
                yield form
        if steps:
            _, shortest_form = steps[-1]
            yield shortest_form

    def _drop_words(self, name: str, counts: Counter[_Word]) -> list[tuple[_Word, str]]:
        """Drop each word that the name can do without. Return the dropped words, each with the form that remains."""
        words = _split_words(name)

        def get_drop_order(index: int) -> tuple[int, int]:
            """Sort the most common words first. Among equals, the domain goes from its end, and then the rest."""
            word = words[index]
            position = -index if word.in_domain else index
            return -counts[word], position

        kept = set(range(len(words)))
        steps: list[tuple[_Word, str]] = []
        for index in sorted(range(len(words)), key=get_drop_order):
            if len(kept) > 1 and self._is_unambiguous(name, kept - {index}):
                kept.remove(index)
                steps.append((words[index], _format_form(name, kept)))
        return steps

    def _is_unambiguous(self, name: str, kept: set[int]) -> bool:
        """Return whether no other known name has the kept words in the same order, with gaps in the same places."""
        words = _WORD_PATTERN.findall(name)
        pattern = [words[index] if index in kept else None for index in range(len(words))]
        rarest = min((self._names_by_word[words[index]] for index in kept), key=len)
        return not any(other != name and _matches(pattern, _WORD_PATTERN.findall(other)) for other in rarest)

    def _cut_word(self, name: str, width: int) -> str:
        """Return the end or the start of a name whose words are too long, or its number if neither is unique."""
        if name.isascii() and width > 1:
            head = name[: width - 1]
            tail = name[1 - width :]
            if sum(other.endswith(tail) for other in self._all_names) == 1:
                return ELLIPSIS + tail
            if sum(other.startswith(head) for other in self._all_names) == 1:
                return head + ELLIPSIS

        position = sum(other <= name for other in self._all_names)
        suffix = f"{ELLIPSIS}#{position}"
        if not name.isascii():
            return suffix
        return name[: max(0, width - len(suffix))] + suffix


def _split_words(name: str) -> list[_Word]:
    words: list[_Word] = []
    has_domain = "." in name and name[-1].isalpha()
    domain_start = name.index(".") if has_domain else len(name)
    for match in _WORD_PATTERN.finditer(name):
        word = _Word(match[0], in_domain=match.start() > domain_start, repeat=0)
        while word in words:
            word = _Word(word.text, word.in_domain, word.repeat + 1)
        words.append(word)
    return words


def _format_form(name: str, kept: set[int]) -> str:
    """Replace each run of dropped words, and the separators around it, with an ellipsis."""
    form = ""
    end = 0
    for index, match in enumerate(_WORD_PATTERN.finditer(name)):
        if index in kept:
            form += match[0] if form.endswith(ELLIPSIS) else name[end : match.end()]
        elif not form.endswith(ELLIPSIS):
            form += ELLIPSIS
        end = match.end()
    return form


def _matches(pattern: Sequence[str | None], words: Sequence[str]) -> bool:
    """Return whether the words fit a pattern in which None stands for any number of words."""
    ends = {0}
    for expected in pattern:
        if expected is None:
            ends = set(range(min(ends), len(words) + 1))
        else:
            ends = {end + 1 for end in ends if end < len(words) and words[end] == expected}
        if not ends:
            return False
    return len(words) in ends
