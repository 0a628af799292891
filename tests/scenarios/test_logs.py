"""A member's log, followed while its pod goes and another one is born under its name."""

from __future__ import annotations

import asyncio
import json
import re
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import Api
from tests.scenarios.cluster import Stage, eventually, has
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import PODS, by_name, kubectl, pod, whole
from zktui.clients.kube.connect import connect
from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import PodKey
from zktui.core.log_buffer import LogLine

CONTAINER = "kubernetes-zookeeper"


@pytest.mark.e2e_smoke
def test_the_last_lines(stage: Stage) -> None:
    whole(stage)
    lines = kubectl(stage, "logs", "zk-0", "--tail", "20").splitlines()
    assert len(lines) == 20
    stamped = kubectl(stage, "logs", "zk-0", "--tail", "1", "--timestamps").split(maxsplit=1)
    assert stamped[0].endswith("Z")
    assert stamped[1].strip()
    assert len(kubectl(stage, "logs", "zk-0", "--limit-bytes", "100").encode()) == 100


def test_followed_to_the_pods_end_and_on_from_the_next_ones_birth(stage: Stage, api: Api) -> None:
    before = whole(stage)
    member = next(m for m in before["members"] if m["role"] == "follower")
    old = PodKey("default", member["pod"], member["uid"])
    connection = connect(str(stage.kubeconfig))

    async def play() -> tuple[list[LogLine], str, list[LogLine]]:
        stream = connection.logs.follow(old, CONTAINER, tail=5)
        first = [line async for line in lines(stream, 5)]
        api.delete(f"{PODS}/{old.name}")
        ended = ""
        async with asyncio.timeout(CLUSTER_DEADLINE):
            async for batch in stream:
                first += batch.lines
                ended = batch.end_reason or ended
        eventually("a pod of that name again", lambda: reborn(api, old))
        new = PodKey("default", old.name, pod(api, old.name)["metadata"]["uid"])
        following = connection.logs.follow(new, CONTAINER, tail=500)
        async with asyncio.timeout(CLUSTER_DEADLINE):
            second = [line async for line in until(following, "LOOKING")]
        return first, ended, second

    async def lines(stream: AsyncIterator[LogBatch], count: int) -> AsyncIterator[LogLine]:
        async for batch in stream:
            for line in batch.lines:
                yield line
            count -= len(batch.lines)
            if count <= 0:
                return

    async def until(stream: AsyncIterator[LogBatch], word: str) -> AsyncIterator[LogLine]:
        async for batch in stream:
            assert not batch.end_reason, batch.end_reason
            for line in batch.lines:
                yield line
            if any(word in line.text for line in batch.lines):
                return

    try:
        first, ended, second = asyncio.run(play())
    finally:
        connection.close()
    assert ended, "the old pod's log has an end, and zktui says so"
    assert {line.uid for line in first} == {old.uid}
    (uid,) = {line.uid for line in second}
    assert uid == by_name(whole(stage))[old.name]["uid"]
    stamps = [line.stamp for line in first + second]
    assert stamps == sorted(stamps), "no line twice or out of its place"
    assert "QuorumPeer" in "".join(line.text for line in second), "from the first line on"


def reborn(api: Api, old: PodKey) -> bool:
    return pod(api, old.name)["metadata"].get("uid", old.uid) != old.uid


def test_on_the_screen(stage: Stage, api: Api, folder: Path) -> None:
    """The pane of logs says that there is a new pod, and goes on with the new one's lines."""
    if not has("tmux"):
        pytest.skip("tmux is not on the PATH")
    before = whole(stage)
    name = next(m["pod"] for m in before["members"] if m["role"] == "follower")
    terminal = Terminal([sys.executable, "-m", "zktui"], stage.environment(), folder, 160, 60)
    try:
        terminal.wait("quorum 3/3", "Logs  zk-0 zk-1 zk-2 · follow", "INFO")
        api.delete(f"{PODS}/{name}")
        screen = terminal.wait(re.compile(rf"{name} has a new pod.*\(uid \w+\)"), deadline=CLUSTER_DEADLINE)
        uid = pod(api, name)["metadata"]["uid"]
        assert f"(uid {uid[:8]})" in screen
        terminal.wait("quorum 3/3", deadline=CLUSTER_DEADLINE)
        terminal.press("q")
        assert terminal.exit_code() == 0
    finally:
        terminal.close()


@pytest.mark.sample
def test_printed_they_are_every_line_that_kubectl_prints(stage: Stage) -> None:
    """Merged by time, none twice and none lost, each member's in its own order."""
    before = whole(stage)
    written = {member["pod"]: kubectl(stage, "logs", member["pod"]).splitlines() for member in before["members"]}
    ended = stage.zktui("logs", "--health-checks", "-o", "json")
    assert ended.code == 0, ended
    told = [json.loads(row) for row in ended.out.splitlines()]
    for name, lines in written.items():
        assert [line["text"] for line in told if line["pod"] == name][: len(lines)] == lines
    heads = [line["time"].removesuffix("Z") for line in told if line["source"]]
    assert heads == sorted(heads)
    (leads,) = stage.zktui("logs", "--grep", "LEADING - LEADER ELECTION TOOK", "--tail", "2000").out.splitlines()[-1:]
    assert before["leader"] in leads


def test_what_happened_names_who_was_elected(stage: Stage) -> None:
    leader = whole(stage)["leader"]
    ended = stage.zktui("incident", "--since", "1d", "-o", "json")
    assert ended.code == 0, ended
    elected = [each for each in ended.json()["events"] if each["kind"] == "leads"]
    assert elected[-1]["pod"] == leader
    assert "LEADER ELECTION TOOK" in elected[-1]["lines"][0]["text"]
