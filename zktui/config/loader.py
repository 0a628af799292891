"""Loads the user's configuration from `$XDG_CONFIG_HOME/zktui/config.toml` or `~/.config/zktui/config.toml`.

The sections are independent. Each error is reported with its line, and everything else still applies. An error that may
hide a guard also makes the contexts that it may cover read-only.

To add a section, add a case to `_ConfigParser.parse` and a field to `UserConfig`.
"""

import json
import re
import tomllib
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path
from typing import Any, NamedTuple, cast
lazy from zoneinfo import ZoneInfo

from msgspec import Struct

from zktui.config.guards import find_guard_key, infer_scope, infer_scope_from_text, resembles_context, split_name
from zktui.config.settings import EVERY_CONTEXT, ContextSettings, ReadOnlyRule, ScreenSettings, UserConfig, is_absent
from zktui.core.kube.overrides import OVERRIDE_KEYS, OverrideRule, parse_override
from zktui.core.kube.unstructured import get_mapping
from zktui.util.bounded_read import TooLargeError, read_file
from zktui.util.redact import redact_secrets
from zktui.util.text import format_path, sanitize

MAX_CONFIG_BYTES = 1 << 16
"""No handwritten configuration is larger than this."""

_SELECTOR_KEYS = ("name", "namespace", "context")
"""The keys that select the workloads to which an entry applies."""
_INCOMPLETE_SUFFIX = "(at end of document)"
"""The end of a tomllib error about a text that more lines might complete."""


class _Validator(Struct, frozen=True):
    expected: str
    accepts: Callable[[object], bool]


def _is_time_zone(value: object) -> bool:
    try:
        return value == "UTC" or (isinstance(value, str) and bool(ZoneInfo(value)))
    except KeyError, ValueError, OSError:
        return False


_SECTIONS = ("workload", "screen", "keys", "context")
_REPAIRABLE_HEADER_PATTERN = re.compile(r"\s*\[+\s*(screen|keys|context)\s*\]")
_BOOLEAN_PATTERN = re.compile(r"^[^=]*=\s*+(true|false)\s*+(?:#|$)", re.IGNORECASE)
_MAX_REPAIRS = 50
"""After this many warnings, sections are no longer repaired line by line."""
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
    return _ConfigParser(name).parse(text)


def _reject_encoding(name: str, data: bytes, *, offset: int) -> UserConfig:
    line = data.count(b"\n", 0, offset) + 1
    return _reject_file(name, f"line {line} is not UTF-8 text", "save the file as UTF-8")


def _reject_file(name: str, problem: str, remedy: str) -> UserConfig:
    reason = f"zktui is read-only because {name} cannot be read: {problem}; {remedy} to make changes."
    return UserConfig(
        warnings=(sanitize(f"{name} was ignored: {problem}. {_describe_effect(EVERY_CONTEXT)}"),),
        guard_errors=(ReadOnlyRule(EVERY_CONTEXT, sanitize(reason)),),
    )


def _describe_effect(pattern: str) -> str:
    parts = split_name(pattern)
    names = " or ".join(map(_format_value, parts))
    contexts = "Every context is" if EVERY_CONTEXT in parts else f"Contexts that match {names} are"
    return f"{contexts} read-only until this is fixed"


class _Table(NamedTuple):
    """One section of the file, with its position and its source lines."""

    name: str
    value: object
    line: int
    text: Sequence[str]
    is_array: bool
    """Whether the header has double brackets."""

    def find_key_line(self, key: str) -> int:
        pattern = re.compile(rf"""\s*["']?{re.escape(key)}["']?\s*=""")
        return self.line + next((i for i, line in enumerate(self.text) if pattern.match(line)), 0)


class _ConfigParser:
    def __init__(self, file: str) -> None:
        self._file = file
        self._warnings: list[str] = []
        self._guard_errors: list[ReadOnlyRule] = []
        self._read_only_sections: list[ReadOnlyRule] = []

    def parse(self, text: str) -> UserConfig:
        rules: list[OverrideRule] = []
        contexts: list[ContextSettings] = []
        screen = ScreenSettings()
        keys: dict[str, str] = {}

        for table in self._iter_tables(text):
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
        for line, problem in _find_context_errors(table):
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
            self._warn(table.line, f"[[workload]] for {name} has no settings; add one of {', '.join(OVERRIDE_KEYS)}")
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

    def _iter_tables(self, text: str) -> Iterator[_Table]:
        """Parse each section separately, so that an error in one does not affect the others."""
        lines = text.replace("\r\n", "\n").split("\n")
        headers = [index for index, line in enumerate(lines) if line.lstrip().startswith("[")]
        boundaries = [*headers, len(lines)]

        start = 0
        while start < len(lines):
            possible_ends = boundaries[bisect_right(boundaries, start) :]
            parsed, end = _parse_section(lines, start, possible_ends)
            if isinstance(parsed, str):
                if self._recover_from_syntax_error(lines, start, end, error=parsed):
                    continue
            else:
                section = lines[start:end]
                for name, value in parsed.items():
                    for entry in _as_list(value):
                        yield _Table(name, entry, line=start + 1, text=section, is_array=isinstance(value, list))
            start = end

    def _recover_from_syntax_error(self, file_lines: list[str], start: int, end: int, error: str) -> bool:
        """Report a syntax error. Return whether its line was blanked, so that the section can be parsed again."""
        lines = file_lines[start:end]
        message, _, location = error.partition(" (at ")
        offset = _find_error_offset(lines, location)

        boolean = _BOOLEAN_PATTERN.search("".join(lines[offset : offset + 1]))
        advice = f"{boolean[1]} must be {boolean[1].lower()}, in lowercase" if boolean else "strings need quotes"
        message = message.replace("Invalid value", f"Invalid value ({advice})")
        is_skippable = (
            0 < offset < len(lines)
            and bool(lines[offset].strip() and _REPAIRABLE_HEADER_PATTERN.match(lines[0]))
            and len(self._warnings) < _MAX_REPAIRS
        )

        if (pattern := infer_scope_from_text(lines)) is not None:
            self._reject(start + offset + 1, message, pattern)
        else:
            outcome = "This line is ignored" if is_skippable else f"The section at line {start + 1} is ignored"
            self._warnings.append(self._format_at_line(start + offset + 1, f"{message}. {outcome}"))
        if is_skippable:
            file_lines[start + offset] = ""
        return is_skippable


def _parse_section(
    lines: Sequence[str], start: int, possible_ends: Sequence[int]
) -> tuple[Mapping[str, object] | str, int]:
    """Return the parsed section at `start` and its end, or else the error message for the first end and that end.

    Later ends are tried because a multi-line array or string can contain a line that only looks like a section header.
    """
    errors: list[str] = []
    for end in possible_ends:
        parsed = _parse_toml(lines[start:end])
        if not isinstance(parsed, str):
            return parsed, end
        errors.append(parsed)
        if not parsed.endswith(_INCOMPLETE_SUFFIX):
            break
    return errors[0], possible_ends[0]


def _find_error_offset(lines: Sequence[str], location: str) -> int:
    """Return the index of the line with a syntax error, given the location in tomllib's message."""
    if location.startswith("line "):
        return int(location.removeprefix("line ").partition(",")[0]) - 1

    def follows_invalid_text(index: int) -> bool:
        return isinstance(_parse_toml(lines[:index]), str)

    # Something is unclosed, so blame the last assignment that follows valid text.
    assignments = [index for index, line in enumerate(lines) if "=" in line] or [0]
    first_invalid = bisect_left(assignments, True, key=follows_invalid_text)
    return assignments[first_invalid - 1]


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


def _parse_toml(lines: Sequence[str]) -> Mapping[str, object] | str:
    """Return the parsed lines, or the error message if they are not valid TOML."""
    try:
        return tomllib.loads("\n".join((*lines, "")))
    except (ValueError, RecursionError) as error:  # An overlong integer raises a plain ValueError.
        return str(error)


def _format_suggestion(key: str, known: Sequence[str]) -> str:
    """Return a hint that suggests a known key. It never includes the value, which may be a secret."""
    matches = get_close_matches(key, known, 1)
    return f" (did you mean {matches[0]}?)" if matches else f" (known: {', '.join(known)})"


def _format_value(value: object) -> str:
    text = json.dumps(value, ensure_ascii=False, default=str)
    return text if len(text) <= 40 else f"{text[:39]}…"
