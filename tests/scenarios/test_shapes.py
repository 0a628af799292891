"""Maintenance of ensembles of every shape that people run, judged from outside by every member's own `srvr`."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest

from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.extra_ensembles import (
    NO_GO,
    NODES,
    SHORT,
    assert_no_trouble_but_elections,
    evicted,
    maintained,
    playing,
    pods,
    typed,
)
from tests.scenarios.shapes import MOVED, deployments, weighted


@pytest.mark.parametrize("shape", MOVED)
def test_all_nodes(theatre: Stage, folder: Path, shape: str) -> None:
    played = MOVED[shape]()
    with playing(theatre, played, folder):
        ended, verdict = maintained(theatre, played, folder, *NODES)
    assert ended.code == 0, ended
    assert len(evicted(ended)) == len({*verdict.evictions}) == len(verdict.evictions) == 3
    assert verdict.elections == 1
    assert_no_trouble_but_elections(verdict)
    assert verdict.writes.kept, verdict.writes


def test_a_member_that_outweighs_all_others(theatre: Stage, folder: Path) -> None:
    played = weighted("clickhouse", 10, 1, 1)
    with playing(theatre, played, folder):
        home = {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in pods(theatre, played)}
        light, heavy = ("zookeeper-1", "zookeeper-2"), "zookeeper-0"
        ended, verdict = maintained(theatre, played, folder, *(home[name] for name in light))
        assert ended.code == 0, ended
        assert sorted(evicted(ended)) == sorted(verdict.evictions) == [*light]
        assert verdict.elections <= 1
        assert_no_trouble_but_elections(verdict)

        node = next(pod["spec"]["nodeName"] for pod in pods(theatre, played) if pod["metadata"]["name"] == heavy)
        refused = theatre.zktui("-n", played.name, "maintain", node, "--yes", *SHORT)
        assert refused.code == NO_GO, refused
        assert "--accept-outage" in refused.out + refused.err
        ended, verdict = maintained(theatre, played, folder, node, "--accept-outage")
        assert ended.code == 0, ended
        assert evicted(ended) == [*verdict.evictions] == [heavy]
        assert verdict.whole_since is not None


def test_data_that_ends_with_its_pod(theatre: Stage, folder: Path) -> None:
    played = deployments(claims=False)
    with playing(theatre, played, folder):
        words = (pods(theatre, played)[0]["spec"]["nodeName"], "--acknowledge", "no-budget")
        refused = theatre.zktui("-n", played.name, "maintain", *words, "--yes", *SHORT)
        assert refused.code == NO_GO, refused
        assert "--delete-emptydir-data" in refused.out + refused.err
        ended, verdict = maintained(theatre, played, folder, *words, "--delete-emptydir-data")
        assert ended.code == 0, ended
        assert len(evicted(ended)) == len(verdict.evictions) == 1
        assert_no_trouble_but_elections(verdict)
        assert verdict.writes.kept, "the new member has everything from the others"


@pytest.mark.sample
def test_checks_of_deployments(theatre: Stage, folder: Path) -> None:
    """What is well passes, whoever makes the pods, and each line is one that the API server takes."""
    played = deployments(claims=True)
    with playing(theatre, played, folder):
        chapters = ("deploy", "identity", "discovery", "storage", "node-failure", "process")
        eventually("a quorum of all", lambda: "3/3" in theatre.zktui("-n", played.name, "status").out)
        ended = theatre.zktui("-n", played.name, "check", *chapters, "-o", "json")
        (found,) = ended.json()["ensembles"]
        bad = {each["code"] for each in found["checks"] if each["result"] in ("fail", "unknown")}
        assert bad <= {"process.user"}, "the servers run as the image has it"
        assert {each["code"] for each in found["skipped"]} == {"deploy.management", "identity.hostname"}
        lines = [shlex.split(line) for each in found["checks"] for line in each["patch"]]
        assert {tuple(words[3:6]) for words in lines} >= {("patch", "deployment", f"zoo{n}") for n in (1, 2, 3)}
        for words in lines:
            typed(theatre, *words[1:], "--dry-run=server")
