"""Loads the user's configuration from `$XDG_CONFIG_HOME/zktui/config.toml` or `~/.config/zktui/config.toml`.

An invalid entry is reported with its line, and everything else still applies. If it may hide a guard, the contexts that
it may cover become read-only. A file that is not valid TOML may hide any guard, so it makes every context read-only.

To add a section, add a case to `_ConfigParser.parse` and a field to `UserConfig`.
"""

import json
import re
import tomllib
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from itertools import chain, islice, repeat
from pathlib import Path
from typing import Any, NamedTuple, cast
lazy from zoneinfo import ZoneInfo

from msgspec import Struct

from zktui.config.guards import find_guard_key, infer_scope, resembles_context, split_name
from zktui.config.settings import EVERY_CONTEXT, ContextSettings, ReadOnlyRule, ScreenSettings, UserConfig, is_absent
from zktui.core.kube.overrides import OVERRIDE_KEYS, OverrideRule, parse_override
from zktui.core.kube.unstructured import MAX_DEPTH, exceeds_limits, get_mapping
from zktui.util.bounded_read import TooLargeError, read_file
from zktui.util.redact import redact_secrets
from zktui.util.text import format_path, sanitize

MAX_CONFIG_BYTES = 1 << 16
"""No handwritten configuration is larger than this."""
MAX_STRING_CHARS = 1_000
"""Compiling a name with wildcards can take quadratic time."""
_MAX_ERRORS_PER_CONTEXT = 20
_INVALID_VALUE_ADVICE = "Invalid value: strings need quotes, true and false are lowercase, and a list ends with ]"

_SELECTOR_KEYS = ("name", "namespace", "context")
"""The keys that select the workloads to which an entry applies."""


class _Validator(Struct, frozen=True):
    expected: str
    accepts: Callable[[object], bool]


def _is_time_zone(value: object) -> bool:
    try:
        return value == "UTC" or (isinstance(value, str) and bool(ZoneInfo(value)))
    except KeyError, ValueError, OSError:
        return False


_SECTIONS = ("workload", "screen", "keys", "context")
_HEADER_PATTERN = re.compile(r"""\s*+\[[\s\["']*+([^\s\]."']++)""")
_ASSIGNMENT_PATTERN = re.compile(r"""\s*+["']?([^\s="']++)["']?\s*+=""")
_GUARD_KEYS = ("read_only", "confirm")
_BANNER_COLORS = ("red", "yellow", "green", "blue", "magenta")
_KEY_NAME_PATTERN = re.compile(
    r"\S|ctrl\+[a-z]|(ctrl\+|shift\+)?(f\d\d?|up|down|left|right|page(up|down)|home|end|enter|escape|space|tab|delete)"
)
_BOOL_VALIDATOR = _Validator("true or false", lambda value: isinstance(value, bool))
_SCREEN_SCHEMA = {
    "theme": _Validator('a name in quotes, such as "zktui-light"', lambda value: isinstance(value, str)),
    "time_zone": _Validator('a time zone, such as "UTC" or "Europe/Berlin"', _is_time_zone),
    "columns": _Validator(
        'a list of names, such as ["role", "node"]', lambda names: all(isinstance(n, str) for n in _as_list(names))
    ),
    "reduced_motion": _BOOL_VALIDATOR,
}
_CONTEXT_SCHEMA = {
    "name": _Validator(
        'a name in quotes, such as "prod-*"', lambda value: isinstance(value, str) and bool(value.strip())
    ),
    "banner": _Validator(f"one of {', '.join(_BANNER_COLORS)}", _BANNER_COLORS.__contains__),
    **dict.fromkeys(_GUARD_KEYS, _BOOL_VALIDATOR),
}


def read_config(path: Path) -> UserConfig:
    """Read the configuration file without raising. A file that cannot be read makes every context read-only."""
    name = format_path(path)
    try:
        data = read_file(path, MAX_CONFIG_BYTES)
    except TooLargeError as error:
        return _reject_file(name, str(error.strerror), "shorten the file")
    except OSError as error:
        if is_absent(path):
            return UserConfig()
        if isinstance(error, FileNotFoundError):
            return _reject_file(name, "a symbolic link in its path is broken", "repair or remove the link")
        remedy = "make it a readable file, or set XDG_CONFIG_HOME to another directory,"
        return _reject_file(name, error.strerror or str(error), remedy)

    try:
        text = data.decode().removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        return _reject_encoding(name, data, offset=error.start)
    if b"\0" in data:  # UTF-16 without a byte-order mark is valid UTF-8 that is full of NULs.
        return _reject_encoding(name, data, offset=data.index(b"\0"))
    return _parse_text(name, text)


def _parse_text(name: str, text: str) -> UserConfig:
    try:
        document = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        cause = error.msg.replace("Invalid value", _INVALID_VALUE_ADVICE)
        problem = f"line {error.lineno}, column {error.colno} is not valid TOML ({cause})"
        return _reject_file(name, problem, "fix the syntax there")
    except ValueError, RecursionError:
        document = None

    if document is None or exceeds_limits(document, MAX_STRING_CHARS):
        problem = f"a value exceeds {MAX_DEPTH} levels of nesting, {MAX_STRING_CHARS:,} characters or 64 bits"
        return _reject_file(name, problem, "correct that value")
    return _ConfigParser(name).parse(_list_tables(document, text))


def _reject_encoding(name: str, data: bytes, *, offset: int) -> UserConfig:
    line = data.count(b"\n", 0, offset) + 1
    return _reject_file(name, f"line {line} is not UTF-8 text", "save the file as UTF-8")


def _reject_file(name: str, problem: str, remedy: str) -> UserConfig:
    reason = f"zktui is read-only because {name} cannot be read: {problem}; {remedy} to make changes."
    return UserConfig(
        warnings=(_redact_and_sanitize(f"{name} was ignored: {problem}. {_describe_effect(EVERY_CONTEXT)}"),),
        guard_errors=(ReadOnlyRule(EVERY_CONTEXT, _redact_and_sanitize(reason)),),
    )


def _describe_effect(pattern: str) -> str:
    parts = split_name(pattern)
    names = " or ".join(map(_format_value, parts))
    contexts = "Every context is" if EVERY_CONTEXT in parts else f"Contexts that match {names} are"
    return f"{contexts} read-only until this is fixed"


class _Location(NamedTuple):
    """Where a section and its keys are. tomllib does not tell, so this is a guess that serves only for messages."""

    line: int
    key_lines: Mapping[str, int]


class _Table(NamedTuple):
    """One section of the file, or a key above the first section."""

    name: str
    value: object
    location: _Location
    is_array: bool
    """Whether the header has double brackets."""

    def find_key_line(self, key: str) -> int:
        return self.location.key_lines.get(key, self.location.line)


def _list_tables(document: Mapping[str, object], text: str) -> list[_Table]:
    """Return the file's sections from top to bottom."""
    top_keys: dict[str, int] = {}
    sections = defaultdict[str, list[_Location]](list)
    key_lines = top_keys
    for number, line in enumerate(text.split("\n"), 1):
        if header := _HEADER_PATTERN.match(line):
            key_lines = {}
            sections[header[1]].append(_Location(number, key_lines))
        elif assignment := _ASSIGNMENT_PATTERN.match(line):
            key_lines.setdefault(assignment[1], number)

    tables: list[_Table] = []
    for name, value in document.items():
        locations = chain(sections[name], repeat(_Location(top_keys.get(name, 1), {})))
        for entry, location in zip(_as_list(value), locations, strict=False):
            tables.append(_Table(name, entry, location, is_array=isinstance(value, list)))
    return sorted(tables, key=lambda table: table.location.line)


class _ConfigParser:
    def __init__(self, file: str) -> None:
        self._file = file
        self._warnings: list[str] = []
        self._guard_errors: list[ReadOnlyRule] = []
        self._read_only_sections: list[ReadOnlyRule] = []

    def parse(self, tables: Sequence[_Table]) -> UserConfig:
        rules: list[OverrideRule] = []
        contexts: list[ContextSettings] = []
        screen = ScreenSettings()
        keys: dict[str, str] = {}

        for table in tables:
            is_rejected = table.name != "context" and self._reject_misplaced_guard(table)
            match table.name:
                case "workload":
                    rules += self._parse_workload(table)
                case "screen":
                    screen = screen._replace(**self._parse_values(table, _SCREEN_SCHEMA))
                case "keys":
                    keys |= self._parse_keys(table)
                case "context":
                    contexts += self._parse_context(table)
                case _ if is_rejected:
                    pass
                case name:
                    problem = f"unknown section or key {name}{_format_suggestion(name, _SECTIONS)}"
                    self._warn(table.find_key_line(name), problem)

        return UserConfig(
            rules=tuple(rules),
            warnings=tuple(self._warnings),
            screen=screen,
            keys=tuple(keys.items()),
            contexts=tuple(contexts),
            guard_errors=tuple(self._guard_errors),
            read_only_sections=tuple(self._read_only_sections),
        )

    def _parse_values(self, table: _Table, schema: Mapping[str, _Validator]) -> dict[str, Any]:
        """Return the valid values of a section, and warn about the others."""
        values: dict[str, Any] = {}
        for key, value in get_mapping(table.value).items():
            if key not in schema:
                problem = f"unknown key {key} in [{table.name}]{_format_suggestion(key, tuple(schema))}"
                self._warn(table.find_key_line(key), problem)
            elif schema[key].accepts(value):
                values[key] = tuple(_as_list(value)) if key == "columns" else value
            else:
                self._warn(table.find_key_line(key), f"{key} must be {schema[key].expected}")
        return values

    def _parse_keys(self, table: _Table) -> Iterator[tuple[str, str]]:
        for key, value in get_mapping(table.value).items():
            if isinstance(value, str) and _KEY_NAME_PATTERN.fullmatch(key) and _KEY_NAME_PATTERN.fullmatch(value):
                yield key, value
            else:
                self._warn(
                    table.find_key_line(key),
                    '[keys] entries must map one key to another, such as "ctrl+d" = "pagedown"',
                )

    def _parse_context(self, table: _Table) -> Iterator[ContextSettings]:
        """Yield the valid part of a context section, and record each of its errors as a guard error."""
        entry = get_mapping(table.value)
        for line, problem in islice(_find_context_errors(table), _MAX_ERRORS_PER_CONTEXT):
            self._reject(line, problem, infer_scope(entry))

        valid: dict[str, Any] = {}
        for key, validator in _CONTEXT_SCHEMA.items():
            if key in entry and validator.accepts(entry[key]):
                valid[key] = entry[key]
        if "name" not in valid:
            return

        settings = ContextSettings(**valid)
        if settings.read_only or settings.confirm:
            self._check_guarded_name(table, settings.name)
        if settings.read_only:
            self._add_read_only_section(table, settings.name)
        yield settings

    def _check_guarded_name(self, table: _Table, name: str) -> None:
        """Reject a name with a comma or outer spaces, which would miss the contexts that it is meant to guard."""
        parts = split_name(name)
        if parts == [name]:
            return
        if parts == [name.strip()]:
            problem = "name starts or ends with a space"
        else:
            problem = "name has a comma, but each context or pattern needs its own [[context]] section"
        self._reject(table.find_key_line("name"), problem, name, only_parts=True)

    def _add_read_only_section(self, table: _Table, name: str) -> None:
        line = table.find_key_line("read_only")
        reason = (
            f"zktui is read-only because {self._file} line {line} sets read_only for the "
            f"contexts that match {_format_value(name)}; edit that [[context]] section to make changes."
        )
        self._read_only_sections.append(ReadOnlyRule(name, _redact_and_sanitize(reason)))

    def _reject_misplaced_guard(self, table: _Table) -> bool:
        """Reject another table that looks like a context section or holds a guard. Return whether it was rejected."""
        if resembles_context(table.name):
            problem = f"{table.name} must be written as a [[context]] section"
            self._reject(table.find_key_line(table.name), problem, infer_scope(get_mapping(table.value)))
            return True
        if key := find_guard_key(table.name, table.value):
            self._reject(table.find_key_line(key), f"{key} is outside a [[context]] section", EVERY_CONTEXT)
            return True
        return False

    def _reject(self, line: int, problem: str, pattern: str, *, only_parts: bool = False) -> None:
        """Warn about an error, and make the contexts that match `pattern` or a part of it read-only."""
        self._warnings.append(self._format_at_line(line, f"{problem}. {_describe_effect(pattern)}"))
        error = self._format_at_line(line, problem)
        reason = f"zktui is read-only because of an error in {error}; fix that line to make changes."
        patterns = split_name(pattern)
        if not only_parts:
            patterns.append(pattern)
        self._guard_errors += [ReadOnlyRule(part, reason) for part in dict.fromkeys(patterns)]

    def _format_at_line(self, line: int, message: str) -> str:
        return _redact_and_sanitize(f"{self._file} line {line}: {message}")

    def _warn(self, line: int, message: str) -> None:
        self._warnings.append(self._format_at_line(line, f"{message}. This entry is ignored"))

    def _parse_workload(self, table: _Table) -> Iterator[OverrideRule]:
        """Yield the rule of a workload section. One with an invalid selector is skipped, as it could match too much."""
        entry = get_mapping(table.value)
        known = (*_SELECTOR_KEYS, *OVERRIDE_KEYS)
        if unknown := next((key for key in entry if key not in known), ""):
            problem = f"unknown key {unknown} in [[workload]]{_format_suggestion(unknown, known)}"
            self._warn(table.find_key_line(unknown), problem)
            return

        selectors = {
            "name": _as_list(entry.get("name")),
            "namespace": [entry.get("namespace", "*")],
            "context": [entry.get("context", "*")],
        }
        for key, patterns in selectors.items():
            if not patterns or not all(isinstance(pattern, str) and pattern for pattern in patterns):
                problem = f"[[workload]] needs a {key} in quotes, such as {_SELECTOR_EXAMPLES[key]}"
                self._warn(table.find_key_line(key), problem)
                return

        if not any(key in entry for key in OVERRIDE_KEYS):
            name = _format_value(entry["name"])
            problem = f"[[workload]] for {name} has no settings; add one of {', '.join(OVERRIDE_KEYS)}"
            self._warn(table.location.line, problem)
            return

        override = parse_override(
            entry, lambda key, value: self._format_at_line(table.find_key_line(key), f"{key} = {_format_value(value)}")
        )
        self._warnings += override.errors
        yield OverrideRule(
            names=tuple(map(str, selectors["name"])),
            override=override._replace(errors=()),
            namespace=str(selectors["namespace"][0]),
            context=str(selectors["context"][0]),
        )


def _find_context_errors(table: _Table) -> Iterator[tuple[int, str]]:
    """Yield the line and a description of each error in a context section."""
    entry = get_mapping(table.value)
    if not table.is_array:
        yield table.find_key_line(table.name), "a context section must start with [[context]], in double brackets"
    for key, value in entry.items():
        if key not in _CONTEXT_SCHEMA:
            suggestion = _format_suggestion(key, tuple(_CONTEXT_SCHEMA))
            yield table.find_key_line(key), f"unknown key {key} in [[context]]{suggestion}"
        elif not _CONTEXT_SCHEMA[key].accepts(value):
            yield table.find_key_line(key), f"{key} must be {_CONTEXT_SCHEMA[key].expected}"
    if "name" not in entry:
        yield table.find_key_line(table.name), f"[[context]] needs {_CONTEXT_SCHEMA['name'].expected}"


def _redact_and_sanitize(text: str) -> str:
    return sanitize(redact_secrets(text))


_SELECTOR_EXAMPLES = {"name": '"statefulset/zk" or "zk-*"', "namespace": '"default"', "context": '"production"'}


def _as_list(value: object) -> list[object]:
    return cast("list[object]", value) if isinstance(value, list) else [value]


def _format_suggestion(key: str, known: Sequence[str]) -> str:
    """Return a hint that suggests a known key. It never includes the value, which may be a secret."""
    matches = get_close_matches(key, known, 1)
    return f" (did you mean {matches[0]}?)" if matches else f" (known: {', '.join(known)})"


def _format_value(value: object) -> str:
    text = json.dumps(value, ensure_ascii=False, default=str)
    return text if len(text) <= 40 else f"{text[:39]}…"
