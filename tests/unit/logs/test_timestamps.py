"""Tests for parsing times that the user enters, and for formatting log timestamps."""

import os
import random
import re
import time
from collections.abc import Generator
from contextlib import contextmanager
from datetime import UTC, datetime
from unittest import mock

import pytest

from zktui.logs.timestamps import TIME_EXAMPLES, StampFormatter, format_log_stamp, parse_time

NOW = datetime(2026, 9, 21, 14, 13, 20, tzinfo=UTC).timestamp()


@contextmanager
def local_zone(name: str) -> Generator[None]:
    try:
        with mock.patch.dict(os.environ, TZ=name):
            time.tzset()
            yield
    finally:
        time.tzset()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("10m", "2026-09-21T14:03:20"),
        ("1h30m", "2026-09-21T12:43:20"),
        ("-2d", "2026-09-19T14:13:20"),
        ("14:05", "2026-09-21T14:05:00"),
        ("14:05:06.5", "2026-09-21T14:05:06.5"),
        ("23:59", "2026-09-20T23:59:00"),
        ("2026-09-21T14:05:00Z", "2026-09-21T14:05:00"),
        ("2026-09-21 16:05+02:00", "2026-09-21T14:05:00"),
        ("2026-09-21 14:05", "2026-09-21T14:05:00"),
        ("9" * 400 + "h", "1970-01-01T00:00:00"),
    ],
)
def test_parse_time_accepts_relative_and_absolute_times(text: str, expected: str) -> None:
    with local_zone("UTC"):
        assert parse_time(text, NOW) == datetime.fromisoformat(f"{expected}+00:00").timestamp()


@pytest.mark.parametrize("text", ["", "soon", "25:00", "14:60", "2026-13-01T00:00Z", "5", "m", "\x1b[2J", "1" * 50])
def test_parse_time_rejects_invalid_input(text: str) -> None:
    with pytest.raises(ValueError, match=re.escape(TIME_EXAMPLES)):
        parse_time(text, NOW)


def test_log_stamps_round_trip() -> None:
    rng = random.Random(1)
    for _ in range(200):
        timestamp = round(rng.uniform(0, 4e9), 3)
        assert parse_time(format_log_stamp(timestamp), NOW) == pytest.approx(timestamp, abs=1e-5)


def test_formatter_shows_kubelet_stamps_in_its_zone() -> None:
    formatter = StampFormatter(utc=True)
    assert formatter.format("2026-09-21T14:13:20.123456789Z") == "2026-09-21T14:13:20.123Z"
    assert formatter.format("2026-09-21T14:13:20Z") == "2026-09-21T14:13:20.000Z"
    assert formatter.format("2026-09-21T14:13:20.5Z") == "2026-09-21T14:13:20.500Z"
    assert formatter.format("") == formatter.format("nonsense") == ""
    with local_zone("IST-5:30"):
        assert StampFormatter().format("2026-09-21T20:13:20.5Z") == "2026-09-22T01:43:20.500+05:30"


def test_local_time_has_the_offset_of_its_own_date():
    with local_zone("CET-1CEST,M3.5.0,M10.5.0/3"):
        assert parse_time("2026-01-15T12:00", NOW) == datetime(2026, 1, 15, 11, tzinfo=UTC).timestamp()
