"""A run that waited keeps to what its plan has said of elections, or asks again."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.test_state_machine import QUICK, Stage, stage
from tests.unit.maintenance.schedules.runner import HOLDER, read
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.run import CommandKind, RunStatus
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.snapshot.scope import SnapshotScope


def led_by(
    name: str, nodes: tuple[str, ...], when: Callable[[Stage], None], accepted: frozenset[str] = frozenset()
) -> Stage:
    """Planned while this member led."""
    made = stage(nodes, when)
    lead(made, name)
    ensemble = made.world.ensemble()
    scope = SnapshotScope((ensemble,), tuple(made.world.nodes), for_gates=True, for_drain_filters=True)
    options = replace(QUICK, acknowledged=accepted)
    made.plan = build_plan(read(made.world, scope), nodes, options, 0, (ensemble,))
    made.state = create_state("run-1", made.plan, (ensemble,), HOLDER)
    return made


def lead(made: Stage, name: str) -> None:
    pod = made.world.named(name)
    assert pod is not None
    made.world.leader = pod.uid


def elected(name: str) -> Callable[[Stage], None]:
    """Another leader than at the review, before anything was changed."""
    done: list[str] = []

    def when(made: Stage) -> None:
        if made.state.snapshot is not None and not done:
            done.append(name)
            lead(made, name)

    return when


def test_a_node_that_has_the_leader_now_is_not_cordoned_before_somebody_accepts_the_election() -> None:
    made = led_by("zk-2", ("node-1",), elected("zk-0"))
    assert made.plan.elections == 0
    made.horizon = 40
    made.play()
    assert made.said("the plan had no elections, and now it takes 1, since zk-0 on node-1 leads now")
    assert not made.world.evicted
    assert not made.world.nodes["node-1"].unschedulable and not made.said("cordon node-1")


def test_accepted_it_goes_on_and_does_not_ask_twice() -> None:
    moved = elected("zk-0")

    def when(made: Stage) -> None:
        moved(made)
        if made.state.run.status is RunStatus.PAUSED:
            made.order(CommandKind.RESUME)

    made = led_by("zk-2", ("node-1",), when)
    made.play()
    assert made.state.run.status is RunStatus.DONE
    assert sum("the plan had" in event.text for event in made.first.journal if event.kind == "pause") == 1


def test_accepted_beforehand_it_is_noted_and_nobody_is_asked() -> None:
    made = led_by("zk-2", ("node-1",), elected("zk-0"), frozenset({"elections"}))
    made.play()
    assert made.state.run.status is RunStatus.DONE
    assert made.said("since zk-0 on node-1 leads now: accepted beforehand")


@pytest.mark.parametrize("name", ["zk-0", "zk-1"])
def test_where_the_promise_holds_nobody_is_asked(name: str) -> None:
    """One election was planned, and it takes one, whoever leads."""
    made = led_by("zk-2", ("node-1", "node-2", "node-3"), elected(name))
    assert made.plan.elections == 1
    made.play()
    assert made.state.run.status is RunStatus.DONE, made.state.run.message
    assert not made.said("the plan had")
