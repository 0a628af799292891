"""Tests for `LogHistoryReader`, which merges the past logs of all members."""

import random
from itertools import pairwise

import pytest

from tests.ui.fakes import FakeWorld
from zktui.core.interfaces import LogRange
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.polls import drop_polls
from zktui.logs.history import LogHistoryReader


def make_line(second: int, text: str, pod: str = "zk-0") -> LogLine:
    stamp = f"2026-09-21T14:{second // 60:02d}:{second % 60:02d}Z"
    return LogLine(
        pod, f"uid-{pod}", stamp, f"2026-09-21 14:00:00,123 - INFO [x:Y@1] - {text}" if text[:1] != "\t" else text
    )


@pytest.mark.parametrize("seed", range(20))
async def test_merged_history_has_every_line_once_and_in_order(world: FakeWorld, seed: int) -> None:
    rng = random.Random(seed)
    pods = [member.pod for member in world.store.get_view().ensembles[0].members]
    for pod in pods:
        seconds = sorted(rng.choices(range(300), k=rng.choice((0, 1, 40))))
        world.logs.history[pod.uid] = [
            make_line(s, rng.choice((f"{n}", f"\tat {n}")), pod.name) for n, s in enumerate(seconds)
        ]
    marker = LogLine("", "", "2026-09-21T14:02:00.5Z", "evicted", marker=True)
    history = LogHistoryReader(world.logs)
    merged = [
        line async for lines in history.read([(pod, "zk") for pod in pods], LogRange(), [marker]) for line in lines
    ]
    written = [line for lines in world.logs.history.values() for line in lines]
    assert len(merged) == len(written) + 1
    for pod in pods:
        assert [line for line in merged if line.pod == pod.name] == world.logs.history[pod.uid]
    head_stamps = [line.stamp for line in merged if not line.text.startswith("\t")]
    assert head_stamps == sorted(head_stamps, key=lambda stamp: stamp.removesuffix("Z"))
    pods_with_head = set[str]()
    for previous, line in pairwise([marker, *merged]):
        if not line.text.startswith("\t"):
            pods_with_head.add(line.pod)
        elif line.pod in pods_with_head:
            assert previous.pod == line.pod, "a stack trace must directly follow its message"
    assert set(history.cursors) == {pod.uid for pod in pods if world.logs.history[pod.uid]}
    assert not history.errors


async def test_request_of_a_path_test_comes_in_one_batch_with_its_failure(world: FakeWorld) -> None:
    zk0, zk1, _ = (member.pod for member in world.store.get_view().ensembles[0].members)
    world.logs.history[zk0.uid] = [
        make_line(2, "Received connection request /10.0.0.2:5"),
        make_line(18, "Exception reading or writing challenge: java.io.EOFException"),
    ]
    world.logs.history[zk1.uid] = [make_line(second, "other", "zk-1") for second in range(20)]
    batches = LogHistoryReader(world.logs).read([(zk0, "zk"), (zk1, "zk")], LogRange())
    assert [line async for lines in batches for line in drop_polls(lines)] == world.logs.history[zk1.uid]


async def test_unreadable_log_is_reported(world: FakeWorld) -> None:
    zk0, zk1, _ = (member.pod for member in world.store.get_view().ensembles[0].members)
    world.logs.history[zk0.uid] = [make_line(1, "a")]
    world.logs.read_errors[zk1.uid] = "not permitted: no"
    history = LogHistoryReader(world.logs)
    merged = [line async for lines in history.read([(zk0, "zk"), (zk1, "zk")], LogRange()) for line in lines]
    assert [line.text[-1] for line in merged] == ["a"]
    assert history.errors == {"zk-1": "not permitted: no"}
