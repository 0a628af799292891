"""The user's own configuration file: `$XDG_CONFIG_HOME/zktui/config.toml`, else `~/.config/zktui/config.toml`.

It consists of sections that know nothing of each other. Whatever can't be followed is named with its line, and all else
holds. An error that may hide a guard also makes the contexts that it may cover read-only.

A new section is one more case in `_Reader.read`, and a field of `Config` for what it says.
"""

from __future__ import annotations

import json
import re
import tomllib
from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path
from typing import Any, NamedTuple, cast

from msgspec import Struct

from zktui.config.guards import find_guard_key, infer_scope, infer_scope_from_text, resembles_context
from zktui.config.settings import EVERY_CONTEXT, Care, Config, Looks, Restriction, is_absent
from zktui.core.kube.overrides import WORDS, Rule, override
from zktui.core.kube.unstructured import mapping
from zktui.util.redact import without_secrets
from zktui.util.text import homely, printable

LARGEST = 1 << 16
"""Bytes; nobody writes more by hand."""

_WHICH = ("name", "namespace", "context")
"""Keys that say which workloads an entry is about."""
_UNFINISHED = "(at end of document)"
"""How tomllib ends its words about a text that more lines might repair."""


class _Expected(Struct, frozen=True):
    words: str
    fits: Callable[[object], bool]


def _is_zone(value: object) -> bool:
    from zoneinfo import ZoneInfo  # noqa: PLC0415  # for those alone who name one

    try:
        return value == "UTC" or (isinstance(value, str) and bool(ZoneInfo(value)))
    except (KeyError, ValueError, OSError):
        return False


_SECTIONS = ("workload", "screen", "keys", "context")
_LINEWISE = re.compile(r"\s*\[+\s*(screen|keys|context)\s*\]")
_MOST = 50
"""Mistakes after which sections are no longer repaired line by line."""
_GUARDS = ("read_only", "confirm")
_COLOURS = ("red", "yellow", "green", "blue", "magenta")
_KEY = re.compile(
    r"\S|ctrl\+[a-z]|(ctrl\+|shift\+)?(f\d\d?|up|down|left|right|page(up|down)|home|end|enter|escape|space|tab|delete)"
)
_SWITCH = _Expected("true or false", lambda value: isinstance(value, bool))
_SCREEN = {
    "theme": _Expected('a name in quotes, such as "zktui-light"', lambda value: isinstance(value, str)),
    "time_zone": _Expected('a zone that this machine knows, such as "UTC" or "Europe/Berlin"', _is_zone),
    "columns": _Expected(
        'names, such as ["role", "node"]', lambda names: all(isinstance(n, str) for n in _several(names))
    ),
    "reduced_motion": _SWITCH,
}
_CONTEXT = {
    "name": _Expected(
        'a name in quotes, such as "prod-*"', lambda value: isinstance(value, str) and bool(value.strip())
    ),
    "banner": _Expected(f"one of {', '.join(_COLOURS)}", _COLOURS.__contains__),
    **dict.fromkeys(_GUARDS, _SWITCH),
}


def read_config(path: Path) -> Config:
    """Read the configuration file without raising. A file that cannot be read makes every context read-only."""
    name = homely(path)
    try:
        with path.open("rb") as file:
            data = file.read(LARGEST + 1)
    except OSError as error:
        if is_absent(path):
            return Config()
        if isinstance(error, FileNotFoundError):
            return _reject_file(name, "a symbolic link in its path is broken", "repair or remove the link")
        remedy = "make it a readable file, or set XDG_CONFIG_HOME to another directory,"
        return _reject_file(name, error.strerror or str(error), remedy)
    if len(data) > LARGEST:
        return _reject_file(name, "it is larger than 64 KiB", "shorten the file")
    try:
        text = data.decode().removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        offset = error.start
    else:
        offset = data.find(b"\0")  # UTF-16 without a byte-order mark is valid UTF-8 that is full of NULs.
        if offset < 0:
            return _Reader(name).read(text)
    line = data.count(b"\n", 0, offset) + 1
    return _reject_file(name, f"line {line} is not UTF-8 text", "save the file as UTF-8")


def _reject_file(name: str, problem: str, remedy: str) -> Config:
    reason = f"zktui is read-only because {name} cannot be read: {problem}; {remedy} to make changes."
    return Config(
        warnings=(printable(f"{name} is not used: {problem}. {_describe_effect(EVERY_CONTEXT)}"),),
        guard_errors=(Restriction(EVERY_CONTEXT, printable(reason)),),
    )


def _describe_effect(pattern: str) -> str:
    contexts = "Every context is" if pattern == EVERY_CONTEXT else f"Contexts that match {_shown(pattern)} are"
    return f"{contexts} read-only until this is fixed"


class _Table(NamedTuple):
    """One section as it stands in the file."""

    name: str
    value: object
    line: int
    text: Sequence[str]
    is_array: bool
    """Whether the header has double brackets."""

    def line_of(self, key: str) -> int:
        begins = re.compile(rf"""\s*["']?{re.escape(key)}["']?\s*=""")
        return self.line + next((at for at, line in enumerate(self.text) if begins.match(line)), 0)


class _Reader:
    def __init__(self, file: str) -> None:
        self._file = file
        self._warnings: list[str] = []
        self._guard_errors: list[Restriction] = []
        self._read_only_sections: list[Restriction] = []

    def read(self, text: str) -> Config:
        rules, contexts, screen, keys = list[Rule](), list[Care](), Looks(), dict[str, str]()
        for table in self._tables(text):
            is_rejected = table.name != "context" and self._reject_misplaced_guard(table)
            match table.name:
                case "workload":
                    rules += self._rules(table)
                case "screen":
                    screen = screen._replace(**self._values(table, _SCREEN))
                case "keys":
                    keys |= self._keys(table)
                case "context":
                    contexts += self._care(table)
                case _ if is_rejected:
                    pass
                case name:
                    self._warn(table.line_of(name), f"there is no section or key {name}{_near(name, _SECTIONS)}")
        return Config(
            rules=tuple(rules),
            warnings=tuple(self._warnings),
            screen=screen,
            keys=tuple(keys.items()),
            contexts=tuple(contexts),
            guard_errors=tuple(self._guard_errors),
            read_only_sections=tuple(self._read_only_sections),
        )

    def _values(self, table: _Table, known: Mapping[str, _Expected]) -> dict[str, Any]:
        """Those of a section's lines that are as expected."""
        found: dict[str, Any] = {}
        for key, value in mapping(table.value).items():
            if key not in known:
                self._warn(table.line_of(key), f"[{table.name}] has no key {key}{_near(key, tuple(known))}")
            elif known[key].fits(value):
                found[key] = tuple(_several(value)) if key == "columns" else value
            else:
                self._warn(table.line_of(key), f"{key} takes {known[key].words}")
        return found

    def _keys(self, table: _Table) -> Iterator[tuple[str, str]]:
        for key, value in mapping(table.value).items():
            if isinstance(value, str) and _KEY.fullmatch(key) and _KEY.fullmatch(value):
                yield key, value
            else:
                self._warn(table.line_of(key), '[keys] takes a key for a key, such as "ctrl+d" = "pagedown"')

    def _care(self, table: _Table) -> Iterator[Care]:
        """Yield the valid part of a context section, and record each of its errors as a guard error."""
        entry = mapping(table.value)
        for line, problem in _find_context_errors(table):
            self._reject(line, problem, infer_scope(entry))
        valid: dict[str, Any] = {key: entry[key] for key in _CONTEXT if key in entry and _CONTEXT[key].fits(entry[key])}
        if "name" not in valid:
            return
        care = Care(**valid)
        if care.read_only:
            reason = (
                f"zktui is read-only because {self._file} line {table.line_of('read_only')} sets read_only for the "
                f"contexts that match {_shown(care.name)}; edit that [[context]] section to make changes."
            )
            self._read_only_sections.append(Restriction(care.name, _sanitize(reason)))
        yield care

    def _reject_misplaced_guard(self, table: _Table) -> bool:
        """Reject another table that looks like a context section or holds a guard. Return whether it was rejected."""
        if resembles_context(table.name):
            problem = f"{table.name} must be written as a [[context]] section"
            self._reject(table.line_of(table.name), problem, infer_scope(mapping(table.value)))
            return True
        if key := find_guard_key(table.name, table.value):
            self._reject(table.line_of(key), f"{key} is outside a [[context]] section", EVERY_CONTEXT)
        return bool(key)

    def _reject(self, line: int, problem: str, pattern: str) -> None:
        """Warn about an error, and make the contexts that match `pattern` read-only."""
        self._warnings.append(self._at(line, f"{problem}. {_describe_effect(pattern)}"))
        reason = f"zktui is read-only because of an error in {self._at(line, problem)}; fix that line to make changes."
        self._guard_errors.append(Restriction(pattern, reason))

    def _at(self, line: int, words: str) -> str:
        return _sanitize(f"{self._file} line {line}: {words}")

    def _warn(self, line: int, words: str) -> None:
        self._warnings.append(self._at(line, f"{words}. This entry is not used"))

    def _rules(self, table: _Table) -> Iterator[Rule]:
        """An entry whose choice of workloads is not understood says nothing: it could hit others than were meant."""
        entry = mapping(table.value)
        known = (*_WHICH, *WORDS)
        if unknown := next((key for key in entry if key not in known), ""):
            self._warn(table.line_of(unknown), f"[[workload]] has no key {unknown}{_near(unknown, known)}")
            return
        which = {
            "name": _several(entry.get("name")),
            "namespace": [entry.get("namespace", "*")],
            "context": [entry.get("context", "*")],
        }
        for key, given in which.items():
            if not given or not all(isinstance(each, str) and each for each in given):
                self._warn(table.line_of(key), f"[[workload]] needs a {key} in quotes, such as {_EXAMPLES[key]}")
                return
        if not any(word in entry for word in WORDS):
            self._warn(
                table.line, f"[[workload]] says nothing of {_shown(entry['name'])}: it needs one of {', '.join(WORDS)}"
            )
            return
        said = override(entry, lambda key, value: self._at(table.line_of(key), f"{key} = {_shown(value)}"))
        self._warnings += said.wrong
        (namespace,), (context,) = which["namespace"], which["context"]
        yield Rule(tuple(map(str, which["name"])), said._replace(wrong=()), str(namespace), str(context))

    def _tables(self, text: str) -> Iterator[_Table]:
        """Each section is parsed by itself, so that a mistake in one leaves the others whole."""
        lines = text.replace("\r\n", "\n").split("\n")
        edges = [0, *(at for at, line in enumerate(lines) if at and line.lstrip().startswith("[")), len(lines)]
        at = 0
        while at < len(edges) - 1:
            after = at + 1
            found = why = _parsed(lines[edges[at] : edges[after]])
            # A list or a text of several lines may hold one that only looks like the begin of a section.
            while isinstance(found, str) and found.endswith(_UNFINISHED) and after < len(edges) - 1:
                after += 1
                found = _parsed(lines[edges[at] : edges[after]])
            if isinstance(found, str):
                after = at + 1
                if self._mistake(lines, edges[at], edges[after], str(why)):
                    continue
            else:
                for name, value in found.items():
                    for each in _several(value):
                        yield _Table(
                            name, each, edges[at] + 1, lines[edges[at] : edges[after]], isinstance(value, list)
                        )
            at = after

    def _mistake(self, text: list[str], begin: int, end: int, why: str) -> bool:
        """Name it. Returns whether its line was taken out of the text, since the rest of its section holds alone."""
        lines = text[begin:end]
        words, _, place = why.partition(" (at ")
        words = words.replace("Invalid value", "Invalid value (text needs quotes)")
        if place.startswith("line "):
            at = int(place.removeprefix("line ").partition(",")[0]) - 1
        else:  # something is not closed: the last value that begins in a text which is whole so far
            starts = [at for at, line in enumerate(lines) if "=" in line] or [0]
            at = starts[bisect_left(starts, True, key=lambda upto: isinstance(_parsed(lines[:upto]), str)) - 1]
        is_skippable = 0 < at < len(lines) and bool(lines[at].strip() and _LINEWISE.match(lines[0]))
        is_skippable = is_skippable and len(self._warnings) < _MOST
        if (pattern := infer_scope_from_text(lines)) is not None:
            self._reject(begin + at + 1, words, pattern)
        else:
            outcome = "This line is not used" if is_skippable else f"The section in line {begin + 1} is not used"
            self._warnings.append(self._at(begin + at + 1, f"{words}. {outcome}"))
        if is_skippable:
            text[begin + at] = ""
        return is_skippable


def _find_context_errors(table: _Table) -> Iterator[tuple[int, str]]:
    """Yield the line and a description of each error in a context section."""
    entry = mapping(table.value)
    if not table.is_array:
        yield table.line_of(table.name), "a context section must start with [[context]], in double brackets"
    for key, value in entry.items():
        if key not in _CONTEXT:
            yield table.line_of(key), f"[[context]] has no key {key}{_near(key, tuple(_CONTEXT))}"
        elif not _CONTEXT[key].fits(value):
            yield table.line_of(key), f"{key} takes {_CONTEXT[key].words}"
    if "name" not in entry:
        yield table.line_of(table.name), f"[[context]] needs {_CONTEXT['name'].words}"


def _sanitize(text: str) -> str:
    return printable(without_secrets(text))


_EXAMPLES = {"name": '"statefulset/zk" or "zk-*"', "namespace": '"default"', "context": '"production"'}


def _several(value: object) -> list[object]:
    return cast("list[object]", value) if isinstance(value, list) else [value]


def _parsed(lines: Sequence[str]) -> Mapping[str, object] | str:
    """Or why not."""
    try:
        return tomllib.loads("\n".join((*lines, "")))
    except (ValueError, RecursionError) as error:  # An overlong integer raises a plain ValueError.
        return str(error)


def _near(given: str, known: Sequence[str]) -> str:
    """Unknown words are named, never with their value: that may be a secret."""
    found = get_close_matches(given, known, 1)
    return f" (did you mean {found[0]}?)" if found else f" (known: {', '.join(known)})"


def _shown(value: object) -> str:
    text = json.dumps(value, ensure_ascii=False, default=str)
    return text if len(text) <= 40 else f"{text[:39]}…"
