"""Property tests for the order of the pane's past lines, however they arrive."""

import asyncio
import random

import pytest

from tests.ui.pane_app import PaneApp
from tests.waiting import wait_until
from zktui.core.logs.log_buffer import LogLine
from zktui.logs import backfill, stream
from zktui.logs.buffer import LogBuffer
from zktui.logs.query import SearchQuery
from zktui.logs.timestamps import format_log_stamp
from zktui.tui.logs.pane import LogPane

HEAD = "2026-09-21 14:00:00,123 [myid:1] - WARN  [main:Main@1] - "
FRAME = "\tat org.sample.Peer.run(Peer.java:7)"
EVENTS = (
    [HEAD + "Hello"],
    [HEAD + "Processing srvr command from /10.0.0.1:5"],
    [HEAD + "Peer is gone", "java.io.IOException: reset", FRAME, FRAME],
    [HEAD + "Exception reading or writing challenge", "java.io.EOFException", FRAME],
)


def make_merged_log(rng, pods, start):
    weights = [rng.choice((1, 5, 25)) for _ in pods]
    lines = []
    for number in range(400):
        (pod,) = rng.choices(pods, weights)
        for index, text in enumerate(rng.choice(EVENTS)):
            # A trace's later lines are newer than other members' next events, and still stay with their message.
            stamp = format_log_stamp(start + number / 100 + index * rng.choice((0, 0.02)))
            lines.append(LogLine(pod.name, pod.uid, stamp, text))
    return lines


def list_rows(buffer):
    return [buffer.get_line(row) for row in range(len(buffer))]


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("seed", range(20))
async def test_past_lines_are_in_time_order_under_any_arrival(world, session, monkeypatch, seed):
    rng = random.Random(seed)
    monkeypatch.setattr(stream, "FLUSH_INTERVAL", 0.0)
    monkeypatch.setattr(stream, "INITIAL_MERGE_TIMEOUT", 0.0)
    monkeypatch.setattr(backfill, "CHUNK_LINES", rng.choice((7, 100, 5000)))
    monkeypatch.setattr(backfill, "MIN_MERGE_LINES", rng.choice((1, 256)))
    # Lines are past because they are among a stream's first, or because they are old by the local clock.
    tail_lines, clock_offset = rng.choice(((2000, 600), (10, -600)))
    monkeypatch.setattr(stream, "TAIL_LINES", tail_lines)
    ensemble = world.store.get_view().ensembles[0]
    pods = [member.pod for member in ensemble.members]
    expected = make_merged_log(rng, pods, world.clock.timestamp() + clock_offset)
    unsent = {pod.key: [line for line in expected if line.uid == pod.uid] for pod in pods}

    pane = LogPane(session)
    view = pane.log_view
    async with PaneApp(pane).run_test():
        pane.show(ensemble)
        while any(unsent.values()):
            key = rng.choice(list(unsent))
            size = rng.choice((1, 2, 9, 120))
            for line in unsent[key][:size]:
                world.logs.write(key, line.text, stamp=line.stamp)
            del unsent[key][:size]
            if rng.random() < 0.05:
                view.update_filter(query=SearchQuery(rng.choice(("", "reset"))))
            for _ in range(rng.randrange(8)):
                await asyncio.sleep(0)
        await wait_until(lambda: view.ring.total >= len(expected))

        assert [line for _, line in view.ring.iter_from(0)] == expected
        at_once = LogBuffer(len(expected))
        at_once.set_filter(view.line_filter)
        at_once.extend(expected)
        assert list_rows(view.buffer) == list_rows(at_once)
