"""Tests that a run causes no more elections than its plan stated, unless the user accepts them."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.scenarios import Scenario, make_scenario
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, HOLDER, read_snapshot
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.run import CommandKind
from zktui.maintenance.planner.build_plan import build_plan
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.snapshot.scope import SnapshotScope


def make_scenario_with_leader(
    name: str, nodes: tuple[str, ...], hook: Callable[[Scenario], None], acknowledged: frozenset[str] = frozenset()
) -> Scenario:
    """Return a scenario that was planned while the named member was the leader."""
    scenario = make_scenario(nodes, hook)
    set_leader(scenario, name)
    ensemble = scenario.world.get_ensemble()
    scope = SnapshotScope((ensemble,), tuple(scenario.world.nodes), for_gates=True, for_drain_filters=True)
    options = replace(FAST_OPTIONS, acknowledged=acknowledged)
    scenario.plan = build_plan(read_snapshot(scenario.world, scope), nodes, options, (ensemble,))
    scenario.state = create_state("run-1", scenario.plan, (ensemble,), HOLDER)
    return scenario


def set_leader(scenario: Scenario, name: str) -> None:
    pod = scenario.world.find_pod(name)
    assert pod is not None
    scenario.world.leader = pod.uid


def make_leader_change_hook(name: str) -> Callable[[Scenario], None]:
    """Return a hook that changes the leader after the review and before the first change."""
    done: list[str] = []

    def hook(scenario: Scenario) -> None:
        if scenario.state.snapshot is not None and not done:
            done.append(name)
            set_leader(scenario, name)

    return hook


def test_new_leader_node_is_not_cordoned_until_election_is_accepted() -> None:
    scenario = make_scenario_with_leader("zk-2", ("node-1",), make_leader_change_hook("zk-0"))
    assert scenario.plan.elections == 0
    scenario.horizon = 40
    scenario.run()
    assert scenario.find_events("pause", "elections", node="node-1", names="zk-0")
    assert not scenario.world.evicted
    assert not scenario.world.nodes["node-1"].unschedulable and not scenario.find_events("cordon", node="node-1")


def test_pause_names_the_node_of_the_new_leader() -> None:
    scenario = make_scenario_with_leader("zk-2", ("node-1", "node-2"), make_leader_change_hook("zk-1"))
    scenario.horizon = 40
    scenario.run()
    (pause,) = scenario.find_events("pause", "elections", node="node-1")
    assert "zk-1 on node-2" in pause.text


def test_resume_accepts_extra_election_without_second_pause() -> None:
    change_leader = make_leader_change_hook("zk-0")

    def hook(scenario: Scenario) -> None:
        change_leader(scenario)
        if scenario.state.run.status is RunStatus.PAUSED:
            scenario.send_command(CommandKind.RESUME)

    scenario = make_scenario_with_leader("zk-2", ("node-1",), hook)
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    assert len(scenario.find_events("pause", "elections")) == 1


def test_acknowledged_extra_election_is_noted_without_pause() -> None:
    scenario = make_scenario_with_leader("zk-2", ("node-1",), make_leader_change_hook("zk-0"), frozenset({"elections"}))
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.find_events("note", "elections-accepted", node="node-1", names="zk-0")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("name", ["zk-0", "zk-1"])
def test_no_pause_when_election_count_matches_plan(name: str) -> None:
    """One election was planned, and the run needs one regardless of the leader."""
    scenario = make_scenario_with_leader("zk-2", ("node-1", "node-2", "node-3"), make_leader_change_hook(name))
    assert scenario.plan.elections == 1
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert not scenario.find_events("pause") and not scenario.find_events("note", "elections-accepted")
