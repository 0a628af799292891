"""Finds out whether an edit has broken a value's JSON, XML or YAML. Nothing is constructed or expanded."""

import json
from xml.parsers import expat

import yaml

from zktui.znodes.formats.detect import decode_value

MAX_YAML_DEPTH = 200
"""A document that nests deeper is not judged, because the parser's time grows with the square of the depth."""
_LIBYAML_DEPTH_PROBLEM = "exceeded maximum nesting depth"
"""The scanner reads ahead, so it can reach its own limit before it yields the events that exceed `MAX_YAML_DEPTH`."""


class _UnjudgedError(Exception):
    """The text may be valid, but it is no structured document or is too deep to tell."""


def find_broken_syntax_reason(old: bytes | None, new: bytes | None) -> str:
    """Return a sentence on why the new value is not valid in the old one's format, or "" if there is no such change."""
    old_text = decode_value(old or b"").text
    new_text = decode_value(new or b"").text
    for name, find_error in (("JSON", _find_json_error), ("XML", _find_xml_error), ("YAML", _find_yaml_error)):
        try:
            if old_text is None or find_error(old_text):
                continue
            error = "it is not text" if new_text is None else find_error(new_text)
        except _UnjudgedError, RecursionError:
            return ""
        return f"The value was valid {name}, and no longer is: {error}." if error else ""
    return ""


def _find_json_error(text: str) -> str:
    def reject(constant: str) -> None:
        raise ValueError(f"{constant} is not a JSON value")

    try:
        document = json.loads(text, parse_int=float, parse_constant=reject)
    except json.JSONDecodeError as error:
        return f"{error.msg.removesuffix(' at')} at line {error.lineno}, column {error.colno}"
    except ValueError as error:
        return str(error)
    if not isinstance(document, dict | list):
        raise _UnjudgedError  # a bare number or `true` was probably never meant as JSON
    return ""


def _find_xml_error(text: str) -> str:
    parser = expat.ParserCreate()
    parser.DefaultHandler = lambda _: None  # turns off the expansion of entities
    try:
        parser.Parse(text, True)
    except expat.ExpatError as error:
        return f"{expat.ErrorString(error.code)} at line {error.lineno}, column {error.offset + 1}"
    return ""


def _find_yaml_error(text: str) -> str:
    anchors = set[str | None]()
    depth = 0
    has_collection = False
    try:
        for event in yaml.parse(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]
            if isinstance(event, yaml.AliasEvent) and event.anchor not in anchors:
                return f"the alias {event.anchor} is not defined"
            if isinstance(event, yaml.NodeEvent):
                anchors.add(event.anchor)

            if isinstance(event, yaml.CollectionStartEvent):
                depth += 1
                has_collection = True
            elif isinstance(event, yaml.CollectionEndEvent):
                depth -= 1
            if depth > MAX_YAML_DEPTH:
                raise _UnjudgedError
    except yaml.MarkedYAMLError as error:
        if error.problem == _LIBYAML_DEPTH_PROBLEM:
            raise _UnjudgedError from error
        mark = error.problem_mark
        position = f" at line {mark.line + 1}, column {mark.column + 1}" if mark else ""
        return f"{error.problem}{position}"
    except yaml.YAMLError:
        return "it has a character that YAML does not allow"

    if not has_collection:
        raise _UnjudgedError  # almost any text is a YAML scalar
    return ""
