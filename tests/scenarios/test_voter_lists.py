"""Ensembles whose members count differently, or more than there are: what may go is told by what each server counts."""

from __future__ import annotations

from pathlib import Path
from typing import Any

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
from tests.scenarios.shapes import Shape, grown


def ensemble(stage: Stage, shape: Shape) -> Any:
    (found,) = stage.zktui("-n", shape.name, "status", "-o", "json").json()["ensembles"]
    return found


def told(stage: Stage, shape: Shape, serving: int, voters: int) -> Any:
    """The ensemble once zktui says so."""

    def look() -> Any:
        found = ensemble(stage, shape)
        quorum = found["quorum"]
        return found if (quorum["serving"], quorum["voters"]) == (serving, voters) else None

    return eventually(f"{serving} of {voters} voters to serve", look, every=1.0)


def test_three_of_five_that_could_spare_none(theatre: Stage, folder: Path) -> None:
    """Grown from three to five where there is room for three: their replicas are whole, and one less is an outage."""
    with playing(theatre, grown(3, 3), folder) as play:
        told(theatre, grown(3, 3), 3, 3)
        typed(theatre, "-n", "grown", "delete", "statefulset", "zookeeper")
        typed(theatre, "-n", "grown", "wait", "--for=delete", "pods", "--selector=app=zookeeper")
        typed(theatre, "cordon", NODES[-1])
        five = grown(5, 5)
        play(five, 3)
        told(theatre, five, 3, 5)
        before = running(theatre, five)
        for name, node in before.values():
            plan = theatre.zktui("-n", "grown", "maintain", node, "--plan")
            assert plan.code == NO_GO, plan
            assert name in plan.out and "3 of 5 voters serve" in plan.out
        ended = theatre.zktui("-n", "grown", "maintain", node, "--yes", "--timeout", "6", *SHORT, "-o", "jsonl")
        assert ended.code != 0 and evicted(ended) == [], ended
        assert running(theatre, five) == before
        typed(theatre, "uncordon", NODES[-1])


def running(stage: Stage, shape: Shape) -> dict[str, tuple[str, str]]:
    """UID to name and node."""
    return {
        pod["metadata"]["uid"]: (pod["metadata"]["name"], pod["spec"]["nodeName"])
        for pod in pods(stage, shape)
        if pod["status"].get("phase") == "Running"
    }


def test_old_members_that_do_not_count_the_new_one(theatre: Stage, folder: Path) -> None:
    """Scaled without a restart of those that there were. They go on counting three voters, and the new one four."""
    four = grown(4, 4)
    with playing(theatre, grown(3, 3), folder) as play:
        told(theatre, grown(3, 3), 3, 3)
        play(four, 4)
        told(theatre, four, 4, 4)
        ended, verdict = maintained(theatre, four, folder, *NODES)
    assert ended.code == 0, ended
    assert len(evicted(ended)) == len(verdict.evictions) == 4
    assert_no_trouble_but_elections(verdict)
    assert verdict.writes.kept, verdict.writes
