"""What others do while a node is held: the hold ends all the same, and a second pair of hands waits for the first."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.drain_methods import Bench
from tests.e2e.measure import judging
from tests.scenarios.api import Api
from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.test_resume import held, maintaining
from tests.scenarios.waits import PODS, by_name, nodes, serving, whole


@contextmanager
def closed(api: Api, *names: str) -> Iterator[None]:
    """Nodes that somebody else has cordoned."""
    for name in names:
        api.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": True}})
    try:
        yield
    finally:
        for name in names:
            api.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": None}})


def test_the_node_is_given_back_though_the_quorum_was_lost_meanwhile(stage: Stage, api: Api) -> None:
    """The held node is the only one that can take a member: nothing but its uncordon brings the quorum back."""
    before = by_name(whole(stage))
    victim, other = (member for member in before.values() if member["role"] == "follower")
    spare = nodes(stage).keys() - {member["node"] for member in before.values()}
    with maintaining(stage, victim["node"], "--hold", "15s") as process:
        with closed(api, other["node"], *spare):
            eventually("the lease to say that a node is held", lambda: held(api))
            assert nodes(stage)[victim["node"]]["unschedulable"] is True
            api.delete(f"{PODS}/{other['pod']}")
            eventually("one member to be left", lambda: stage.status()["quorum"]["serving"] <= 1, DEADLINE)
            eventually("the node to be given back", lambda: not nodes(stage)[victim["node"]]["unschedulable"])
            eventually("a majority", lambda: stage.status()["quorum"]["serving"] == 2)
        assert process.wait(CLUSTER_DEADLINE) == 0
    moved = by_name(whole(stage))
    assert {name for name in before if moved[name]["uid"] != before[name]["uid"]} == {victim["pod"], other["pod"]}


@contextmanager
def restarting(stage: Stage, log: Path) -> Iterator[subprocess.Popen[bytes]]:
    """`zktui rollout restart` in the background."""
    command = [sys.executable, "-m", "zktui", "rollout", "restart", "zk", "--yes", "--dwell", "3s"]
    with log.open("wb") as out:
        process = subprocess.Popen(command, env=stage.environment(), stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        try:
            yield process
        finally:
            if process.poll() is None:
                process.kill()
            process.wait(DEADLINE)


def test_a_maintenance_begun_between_the_steps_of_a_rollout(stage: Stage, api: Api, folder: Path) -> None:
    """It waits until the rollout, which it names, is over. Never are two members away."""
    before: dict[str, Any] = by_name(whole(stage))
    with (
        judging(Bench(stage), folder / "client.log") as judgement,
        restarting(stage, folder / "rollout.log") as process,
    ):
        eventually("zk-2 to be replaced", lambda: renewed(api, "zk-2", before))
        ended = stage.zktui("maintain", before["zk-0"]["node"], "--yes", "--dwell", "2s", "-o", "jsonl")
        assert process.wait(DEADLINE) == 0, (folder / "rollout.log").read_text()
    assert ended.code == 0, ended
    told = [event["text"] for event in ended.documents() if event["kind"] in ("note", "gate", "wait")]
    assert any("rollout" in text for text in told), told
    verdict = judgement.verdict
    assert verdict is not None
    assert verdict.below_majority == 0 or verdict.elections, verdict
    assert [episode for episode in verdict.episodes if not episode.epochs] == []
    assert all(renewed(api, name, before) for name in before)
    assert by_name(serving(stage)).keys() == before.keys()


def renewed(api: Api, name: str, before: dict[str, Any]) -> bool:
    reply = api.send("GET", f"{PODS}/{name}")
    return reply.code == 200 and reply.body["metadata"]["uid"] != before[name]["uid"]
