"""Tests for the exceptions and arguments of JSON layouts."""

import json
import random

import pytest

from tests.unit.core.logs.whole_log import list_excerpts
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import expand_json, parse_log_line
from zktui.core.logs.polls import is_poll
from zktui.core.logs.quote_selection import MAX_LINE_CHARS, select_quote
from zktui.incident.from_logs import IncidentScanner
from zktui.logs.filter import LogFilter
from zktui.logs.query import SearchQuery

TRACE = "a.AException: outer\n\tat a.B.c(B.java:1)\nCaused by: a.BException\nCaused by: a.CException: inner"
LAYOUTS = {
    "JsonLayout": {
        "thrown": {
            "name": "a.AException",
            "message": "outer",
            "extendedStackTrace": [{"class": "a.B", "method": "c", "file": "B.java", "line": 1}],
            "cause": {"name": "a.BException", "cause": {"name": "a.CException", "message": "inner"}},
        }
    },
    "JsonLayout with stacktraceAsString": {"thrown": {"name": "a.AException", "extendedStackTrace": TRACE}},
    "Logstash template": {
        "exception": {"exception_class": "a.AException", "exception_message": "outer", "stacktrace": TRACE}
    },
    "JsonEncoder": {
        "throwable": {
            "className": "a.AException",
            "message": "outer",
            "stepArray": [{"className": "a.B", "methodName": "c", "fileName": "B.java", "lineNumber": 1}],
            "cause": {"className": "a.BException", "cause": {"className": "a.CException", "message": "inner"}},
        }
    },
}
ODD_VALUES = (None, True, -2, float("inf"), "", "{}\\{}", "\x1b[2J\n\ud800", "\tat a(", "x" * 3000, [], [[None]], {})


def make_line(message, **fields):
    return LogLine("zk-0", "uid", "2027-01-15T08:00:00Z", json.dumps({"level": "WARN", "message": message, **fields}))


@pytest.mark.parametrize("layout", LAYOUTS)
def test_exception_is_read_with_its_causes(layout):
    line = make_line("Failed", **LAYOUTS[layout])
    assert parse_log_line(line.text).trace == TRACE
    assert select_quote(list_excerpts([line])).lines == (
        "Failed: a.AException: outer",
        "Caused by: a.CException: inner",
    )


@pytest.mark.parametrize(
    ("template", "arguments", "message"),
    [
        ("{} of {}", ["{}", r"\1"], r"{} of \1"),
        ("{} of {}", ["a"], "a of {}"),
        ("{}", [None, "b"], "null"),
        (r"\{} in C:\\{}", ["a"], r"{} in C:\a"),
        ("{}", None, "{}"),
    ],
)
def test_arguments_are_filled_in(template, arguments, message):
    assert parse_log_line(make_line(template, arguments=arguments, throwable=None).text).message == message


def test_formatted_message_is_preferred():
    assert parse_log_line(make_line("{}", formattedMessage="[1]", arguments=["[I@5"]).text).message == "[1]"


def test_secret_argument_is_not_quoted():
    assert "hunter2" not in select_quote(list_excerpts([make_line("password={}", arguments=["hunter2"])])).describe()


def test_polls_filters_and_incidents_see_the_arguments():
    assert is_poll(make_line("Processing {} command from {}", arguments=["srvr", "/10.0.0.1:4"]).text)
    line = make_line("Cannot open channel to {} at election address {}", arguments=["2", "zk-1:3888"])
    assert not is_poll(line.text)
    assert LogFilter(SearchQuery("channel to 2")).matches_line(line)
    scanner = IncidentScanner()
    scanner.feed([line])
    assert [event.text for event in scanner.list_events()] == ["Cannot connect to server 2"]


def damage(value, rng):
    if rng.random() < 0.15:
        return rng.choice(ODD_VALUES)
    if isinstance(value, dict):
        return {name: damage(item, rng) for name, item in value.items() if rng.random() < 0.9}
    if isinstance(value, list):
        return [damage(item, rng) for item in value]
    return value


@pytest.mark.parametrize("seed", range(4))
def test_malformed_event_gives_a_short_printable_quote_or_none(seed):
    rng = random.Random(seed)
    for fields in list(LAYOUTS.values()) * 50:
        text = json.dumps(damage({"level": "ERROR", "message": "{} {}", "arguments": ["a", "b"], **fields}, rng))
        if rng.random() < 0.2:
            text = text[: rng.randrange(len(text))]
        assert expand_json(text).endswith(text)
        if quote := select_quote(list_excerpts([LogLine("zk-0", "uid", "", text)])):
            assert all(line.isprintable() and len(line) <= MAX_LINE_CHARS for line in quote.lines), text


@pytest.mark.parametrize("depth", [500, 20_000])
def test_endless_causes_are_bounded(depth):
    text = '{"level":"ERROR","thrown":' + '{"name":"a.AException","cause":' * depth + "null" + "}" * (depth + 1)
    assert len(parse_log_line(text).trace) < 5000
