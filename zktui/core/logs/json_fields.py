"""Turns the structured fields of a JSON log event into the text that a pattern layout would have written."""

import re
from collections.abc import Iterator, Mapping
from typing import cast

MAX_CAUSES = 100

_EXCEPTION_FIELDS = ("thrown", "throwable", "exception")
"""As in log4j 2's JsonLayout, logback's JsonEncoder and log4j 2's Logstash template."""
_PLACEHOLDER_PATTERN = re.compile(r"(\\{0,2})\{\}")


def fill_arguments(template: str, arguments: object) -> str:
    """Replace each `{}` with the next argument, as SLF4J does. A backslash escapes a placeholder or a backslash."""
    remaining = _as_list(arguments)[::-1]

    def fill(match: re.Match[str]) -> str:
        if not remaining:
            return match[0]
        backslashes = match[1]
        if len(backslashes) == 1:
            return "{}"
        argument = _format_scalar(remaining.pop())
        return backslashes[:1] + ("null" if argument is None else argument)

    return _PLACEHOLDER_PATTERN.sub(fill, template) if remaining else template


def format_trace(event: Mapping[str, object]) -> str:
    """Return the stack trace of an event's exception object with its causes, or "" if there is none."""
    for name in _EXCEPTION_FIELDS:
        if exception := _as_object(event.get(name)):
            return "\nCaused by: ".join(_iter_causes(exception))
    return ""


def _iter_causes(exception: Mapping[str, object]) -> Iterator[str]:
    for _ in range(MAX_CAUSES):
        class_name = _get_text(exception, "name", "className", "exception_class")
        if class_name is None:
            return
        message = _get_text(exception, "message", "exception_message")
        heading = f"{class_name}: {message}" if message else class_name
        frames = _as_list(exception.get("extendedStackTrace") or exception.get("stepArray"))
        yield "\n".join([heading, *(_format_frame(_as_object(frame)) for frame in frames)])
        exception = _as_object(exception.get("cause"))


def _format_frame(frame: Mapping[str, object]) -> str:
    class_name = _get_text(frame, "class", "className") or "?"
    method = _get_text(frame, "method", "methodName") or "?"
    location = _get_text(frame, "file", "fileName") or "Unknown Source"
    line = _get_text(frame, "line", "lineNumber")
    if line is not None and line.isdecimal():  # It is negative for a native method.
        location = f"{location}:{line}"
    return f"\tat {class_name}.{method}({location})"


def _get_text(fields: Mapping[str, object], *names: str) -> str | None:
    for name in names:
        if name in fields:
            return _format_scalar(fields[name])
    return None


def _format_scalar(value: object) -> str | None:
    return str(value) if isinstance(value, (str, int, float)) else None


def _as_object(value: object) -> Mapping[str, object]:
    return cast("dict[str, object]", value) if isinstance(value, dict) else {}


def _as_list(value: object) -> list[object]:
    return cast("list[object]", value) if isinstance(value, list) else []
