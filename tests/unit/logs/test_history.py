from __future__ import annotations

import random
from itertools import pairwise

import pytest

from tests.ui.fakes import World
from zktui.core.interfaces import LogRange
from zktui.core.log_buffer import LogLine
from zktui.logs.history import LogHistoryReader


def at(second: int, text: str, pod: str = "zk-0") -> LogLine:
    stamp = f"2026-09-21T14:{second // 60:02d}:{second % 60:02d}Z"
    return LogLine(
        pod, f"uid-{pod}", stamp, f"2026-09-21 14:00:00,123 - INFO [x:Y@1] - {text}" if text[:1] != "\t" else text
    )


@pytest.mark.parametrize("seed", range(20))
async def test_every_line_is_there_once_and_in_order_however_the_members_logs_are_cut(world: World, seed: int) -> None:
    chance = random.Random(seed)
    pods = [member.pod for member in world.store.get_view().ensembles[0].members]
    for pod in pods:
        seconds = sorted(chance.choices(range(300), k=chance.choice((0, 1, 40))))
        world.logs.past[pod.uid] = [
            at(s, chance.choice((f"{n}", f"\tat {n}")), pod.name) for n, s in enumerate(seconds)
        ]
    marker = LogLine("", "", "2026-09-21T14:02:00.5Z", "evicted", marker=True)
    history = LogHistoryReader(world.logs)
    found = [
        line async for lines in history.read([(pod, "zk") for pod in pods], LogRange(), [marker]) for line in lines
    ]
    written = [line for lines in world.logs.past.values() for line in lines]
    assert len(found) == len(written) + 1
    for pod in pods:
        assert [line for line in found if line.pod == pod.name] == world.logs.past[pod.uid], "its own order"
    heads = [line.stamp for line in found if not line.text.startswith("\t")]
    assert heads == sorted(heads, key=lambda stamp: stamp.removesuffix("Z"))
    headed = set[str]()
    for before, line in pairwise([marker, *found]):
        if not line.text.startswith("\t"):
            headed.add(line.pod)
        elif line.pod in headed:
            assert before.pod == line.pod, "nothing comes between a message and its stack trace"
    assert set(history.cursors) == {pod.uid for pod in pods if world.logs.past[pod.uid]}
    assert not history.errors


async def test_a_log_that_can_not_be_read_is_told_of(world: World) -> None:
    zero, one, _ = (member.pod for member in world.store.get_view().ensembles[0].members)
    world.logs.past[zero.uid] = [at(1, "a")]
    world.logs.refused[one.uid] = "not permitted: no"
    history = LogHistoryReader(world.logs)
    found = [line async for lines in history.read([(zero, "zk"), (one, "zk")], LogRange()) for line in lines]
    assert [line.text[-1] for line in found] == ["a"]
    assert history.errors == {"zk-1": "not permitted: no"}
