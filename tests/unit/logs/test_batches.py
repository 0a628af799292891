"""Whole batches take short cuts. They have to end where the long way does."""

import random

import pytest

from zktui.core.log_buffer import LogLine, LogRing
from zktui.logs import buffer
from zktui.logs.filter import LogFilter
from zktui.logs.merge import LineKeyer
from zktui.logs.pattern import SearchQuery

HEAD = "2026-01-01 00:00:00,000 - INFO  [main] - "
TEXTS = [f"{HEAD}plain", f"{HEAD}needle", f"{HEAD}Processing ruok command from /a"] * 4 + ["\tat needle", "bare"]


def batches(seed):
    rng, now = random.Random(seed), 1000
    for _ in range(60):
        batch = []
        for pod in rng.choices("abc", k=rng.randrange(6)):
            now += rng.randrange(-1, 8)
            batch.append(LogLine(pod, pod, f"2026-01-01T00:00:00.{now}Z", rng.choice(TEXTS), rng.random() < 0.03))
        yield batch


@pytest.mark.parametrize("seed", range(10))
def test_order(seed):
    short, long = LineKeyer(), LineKeyer()
    for batch in batches(seed):
        assert short.assign_keys(batch) == [long.assign_key(line) for line in batch]


@pytest.mark.parametrize("words", ["", "needle"])
@pytest.mark.parametrize("seed", range(10))
def test_rows(seed, words, monkeypatch):
    def rows():
        made = buffer.LogBuffer(100)
        made.set_filter(LogFilter(SearchQuery(words)))
        return [
            (made.extend(batch), made.unfiltered_count, [*made.iter_lines(0, made.ring.total)])
            for batch in batches(seed)
        ]

    short = rows()
    monkeypatch.setattr(buffer, "all_start_events", lambda _: False)
    assert short == rows()


@pytest.mark.parametrize("seed", range(10))
def test_first_lines_and_markers(seed):
    ring = LogRing(50)
    for batch in batches(seed):
        ring.extend(batch)
        lines = [line for _, line in ring.iter_from(0)]
        assert sorted(ring.list_markers()) == sorted(line for line in lines if line.marker)
        assert set(ring.list_first_lines()) == set({line.uid: line for line in lines[::-1] if not line.marker}.values())
