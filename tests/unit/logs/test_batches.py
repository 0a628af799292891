"""Tests that the fast paths for whole batches give the same results as the line-by-line paths."""

import random
from collections import Counter

import pytest

from zktui.core.logs.log_buffer import LogLine, LogRing
from zktui.logs import buffer
from zktui.logs.filter import LogFilter
from zktui.logs.query import SearchQuery
from zktui.logs.sort_keys import LineKeyer

LINE_PREFIX = "2026-01-01 00:00:00,000 - INFO  [main] - "
EVENT_HEADS = [f"{LINE_PREFIX}plain", f"{LINE_PREFIX}needle", f"{LINE_PREFIX}Processing ruok command from /a"]
TEXTS = [*EVENT_HEADS * 4, "\tat needle", "bare"]


def generate_batches(seed):
    rng, now = random.Random(seed), 1000
    for _ in range(60):
        batch = []
        for pod in rng.choices("abc", k=rng.randrange(6)):
            now += rng.randrange(-1, 8)
            batch.append(LogLine(pod, pod, f"2026-01-01T00:00:00.{now}Z", rng.choice(TEXTS), rng.random() < 0.03))
        yield batch


@pytest.mark.parametrize("seed", range(10))
def test_batch_keys_match_per_line_keys(seed):
    batched, per_line = LineKeyer(), LineKeyer()
    for batch in generate_batches(seed):
        assert batched.assign_keys(batch) == [per_line.assign_key(line) for line in batch]


@pytest.mark.parametrize("query", ["", "needle"])
@pytest.mark.parametrize("seed", range(10))
def test_batch_rows_match_per_line_rows(seed, query, monkeypatch):
    def collect_rows():
        log_buffer = buffer.LogBuffer(100)
        log_buffer.set_filter(LogFilter(SearchQuery(query)))
        return [
            (log_buffer.extend(batch), log_buffer.unfiltered_count, [*log_buffer.iter_lines(0, log_buffer.ring.total)])
            for batch in generate_batches(seed)
        ]

    fast_path_rows = collect_rows()
    monkeypatch.setattr(buffer, "all_start_events", lambda _: False)
    assert fast_path_rows == collect_rows()


@pytest.mark.parametrize("seed", range(10))
def test_ring_lists_first_lines_and_markers(seed):
    ring = LogRing(50)
    for batch in generate_batches(seed):
        ring.extend(batch)
        lines = [line for _, line in ring.iter_from(0)]
        assert Counter(ring.list_markers()) == Counter(line for line in lines if line.marker)
        assert set(ring.list_first_lines()) == set({line.uid: line for line in lines[::-1] if not line.marker}.values())
