"""Tests of cordons: their node annotations, and finding a cordon's owner after a lost reply."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import list_advice
from tests.unit.maintenance.engine.scenarios import (
    Scenario,
    at_step,
    auto_resume,
    combine_hooks,
    has_event,
    make_scenario,
    trigger_once,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from zktui.core.interfaces import NoResponse, Reply
from zktui.core.kube.objects import Node, Taint
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep
from zktui.maintenance.state.effects import Change, CordonNode
from zktui.maintenance.state.node_annotations import (
    AUTOSCALER_ANNOTATIONS,
    build_cordon_annotations,
    build_uncordon_annotations,
    get_cordon_run_id,
)
from zktui.maintenance.state.run_state import UserRequests
from zktui.safety.lease.run_header import RunStatus

RUN_KEY = "zktui/run"
TWO_NODES = ("node-4", "node-2")
SCALE_DOWN, DO_NOT_DISRUPT = AUTOSCALER_ANNOTATIONS


def lose_cordon_reply(
    scenario: Scenario, matches: Callable[[CordonNode], bool], on_lost: Callable[[Callable[[], Any]], None]
) -> None:
    """Lose the reply to the first matching cordon. `on_lost` receives a function that applies the change."""
    apply_change, lost = scenario.first_engine.apply_change, list[Change]()

    def apply_and_lose_reply(change: Change) -> Reply[Any]:
        if isinstance(change, CordonNode) and matches(change) and not lost:
            lost.append(change)
            on_lost(lambda: apply_change(change))
            return NoResponse("connection reset", scenario.now)
        return apply_change(change)

    scenario.first_engine.apply_change = apply_and_lose_reply


def cordon_externally(scenario: Scenario, name: str) -> None:
    """Simulate `kubectl cordon`."""
    node = scenario.world.nodes[name]
    node.unschedulable, node.cordoned_by_engine, node.version = True, False, node.version + 1


def count_cordons(scenario: Scenario, name: str) -> int:
    """Return the number of cordon requests that were sent for the node."""
    return sum(e.kind == "cordon" and e.data.get("node") == name for e in scenario.first_engine.journal)


def test_abort_reports_remaining_autoscaler_annotations() -> None:
    hook = trigger_once(at_step(NodeStep.HOLD), lambda s: s.send_command(CommandKind.ABORT))
    options = replace(FAST_OPTIONS, hold=Hold(HoldKind.ASK), keep_node=True)
    _, uncordon, command = list_advice(make_scenario(("node-4",), hook, options).run().state.run)
    assert uncordon == "kubectl uncordon node-4"
    assert command.startswith("kubectl annotate --overwrite nodes node-4 ")
    assert f"{DO_NOT_DISRUPT}-" in command.split() and RUN_KEY not in command


@pytest.mark.parametrize("is_reply_lost", [False, True])
def test_queued_cordon_is_lifted_until_its_turn(is_reply_lost) -> None:
    scenario = make_scenario(TWO_NODES)
    world = scenario.world
    later = world.to_api_node(world.nodes["node-2"])
    early_cordon = CordonNode(later, unschedulable=True, annotations={RUN_KEY: "run-1"})
    scenario.first_engine.apply_change(early_cordon)
    first, second = scenario.state.run.nodes
    scenario.state = scenario.state.with_nodes((first, replace(second, cordoned_by_us=True)))
    scenario.state = replace(scenario.state, requests=UserRequests(extra_uncordons=("node-2",)))
    lose_cordon_reply(scenario, lambda _: is_reply_lost, lambda apply: apply())

    scenario.run()

    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    changes = [f"{e.kind} {e.data['node']}" for e in scenario.first_engine.journal if "unschedulable" in e.data]
    assert changes == ["uncordon node-2", "cordon node-4", "uncordon node-4", "cordon node-2", "uncordon node-2"]
    assert not scenario.find_events("note", "other-cordon-removed")


@pytest.mark.parametrize("name", ["node-2", "node-4"])
def test_lost_cordon_reply_is_resolved_by_run_id_annotation(name: str) -> None:
    scenario = make_scenario(TWO_NODES)
    lose_cordon_reply(scenario, lambda c: c.unschedulable and c.node.name == name, lambda apply: apply())
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert scenario.find_events("note", "own-cordon-confirmed", names=name)
    assert count_cordons(scenario, name) == 1, "the cordon was sent again"
    assert not scenario.world.nodes[name].unschedulable
    assert RUN_KEY not in scenario.world.nodes[name].annotations


def test_lost_uncordon_reply_is_not_reported_as_external_uncordon() -> None:
    scenario = make_scenario(TWO_NODES)
    lose_cordon_reply(scenario, lambda c: not c.unschedulable and c.node.name == "node-4", lambda apply: apply())
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert scenario.find_events("note", "uncordon-confirmed", node="node-4")
    assert not scenario.find_events("note", "foreign-uncordon")
    assert RUN_KEY not in scenario.world.nodes["node-4"].annotations


@pytest.mark.parametrize("name", ["node-2", "node-4"])
def test_external_cordon_is_not_claimed_after_lost_reply(name: str) -> None:
    """The run's cordon was never applied. An external one arrived at the same moment, without a run ID."""
    scenario = make_scenario(TWO_NODES, auto_resume()) if name == "node-2" else make_scenario((name,), auto_resume())
    lose_cordon_reply(
        scenario, lambda c: c.unschedulable and c.node.name == name, lambda apply: cordon_externally(scenario, name)
    )
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert scenario.find_events("note", "foreign-cordon-confirmed", names=name)
    assert scenario.world.nodes[name].unschedulable, "an external cordon was undone"
    assert scenario.state.run.cordoned == ()


@pytest.mark.parametrize("name", ["node-4", "node-2"])
def test_run_id_annotation_is_present_exactly_while_cordoned(name: str) -> None:
    states: list[tuple[bool, str]] = []

    def hook(s: Scenario) -> None:
        node = s.world.nodes[name]
        states.append((node.unschedulable, node.annotations.get(RUN_KEY, "")))

    make_scenario(TWO_NODES, hook).run()
    assert set(states) == {(False, ""), (True, "run-1")}


def test_keep_node_sets_autoscaler_annotations_and_restores_old_values() -> None:
    annotations_in_hold: list[dict[str, str]] = []

    def hook(s: Scenario) -> None:
        if s.step is NodeStep.HOLD:
            annotations_in_hold.append(dict(s.world.nodes["node-4"].annotations))

    scenario = make_scenario(("node-4",), hook, replace(FAST_OPTIONS, keep_node=True))
    scenario.world.nodes["node-4"].annotations = {SCALE_DOWN: "false", "team": "db"}
    scenario.run()
    assert {**annotations_in_hold[0], "zktui/kept": ""} == {
        SCALE_DOWN: "true",
        DO_NOT_DISRUPT: "true",
        "team": "db",
        RUN_KEY: "run-1",
        "zktui/kept": "",
    }
    assert scenario.world.nodes["node-4"].annotations == {SCALE_DOWN: "false", "team": "db"}


def test_no_autoscaler_annotations_without_keep_node() -> None:
    assert set(build_cordon_annotations(Node("n", "u"), "r", keep_node=False)) == {RUN_KEY}


def test_externally_changed_annotation_is_not_restored() -> None:
    cordon_patch = build_cordon_annotations(Node("n", "u"), "r", keep_node=True)
    current = {key: value for key, value in cordon_patch.items() if value is not None} | {DO_NOT_DISRUPT: "no longer"}
    uncordon_patch = build_uncordon_annotations(Node("n", "u", annotations=current))
    assert uncordon_patch == {RUN_KEY: None, "zktui/kept": None, SCALE_DOWN: None}


def test_annotation_that_was_set_after_an_earlier_protection_is_restored() -> None:
    earlier = build_cordon_annotations(Node("n", "u"), "r", keep_node=True)
    node = Node("n", "u", annotations={**earlier, SCALE_DOWN: "false"})
    cordoned = replace(node, annotations=build_cordon_annotations(node, "r2", keep_node=True))
    restored = {RUN_KEY: None, "zktui/kept": None, SCALE_DOWN: "false", DO_NOT_DISRUPT: None}
    assert build_uncordon_annotations(cordoned) == restored


@pytest.mark.parametrize("saved", ["", "[]", "7", "{", '{"app": "x"}', '{"karpenter.sh/do-not-disrupt": 5}'])
def test_malformed_saved_annotations_restore_nothing(saved: str) -> None:
    annotations = {**AUTOSCALER_ANNOTATIONS, "zktui/kept": saved, RUN_KEY: "r"}
    assert build_uncordon_annotations(Node("n", "u", annotations=annotations)) == {RUN_KEY: None, "zktui/kept": None}


def test_cordon_run_id_is_empty_on_uncordoned_node() -> None:
    node = Node("n", "u", unschedulable=True, annotations={RUN_KEY: "r"})
    assert get_cordon_run_id(node) == "r"
    assert get_cordon_run_id(replace(node, unschedulable=False)) == ""


@pytest.mark.slow
def test_external_cordon_is_noted_and_pauses_once_on_member_node() -> None:
    scenario = make_scenario(
        ("node-1",),
        combine_hooks(trigger_once(at_step(NodeStep.DRAIN), lambda s: cordon_externally(s, "node-4")), auto_resume()),
    )
    scenario.run()
    assert scenario.find_events("note", "foreign-cordon", names="node-4"), "node-4 hosts no member"
    assert not scenario.find_events("pause", names="node-4")
    scenario = make_scenario(
        ("node-1",),
        combine_hooks(trigger_once(at_step(NodeStep.DRAIN), lambda s: cordon_externally(s, "node-3")), auto_resume()),
    )
    scenario.run()
    assert len(scenario.find_events("pause", "disruption", names="node-3")) == 1
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.world.nodes["node-3"].unschedulable


def test_preexisting_cordon_does_not_pause_run() -> None:
    scenario = make_scenario(("node-1",))
    cordon_externally(scenario, "node-3")
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE and not scenario.find_events("pause")


def test_disruption_taint_on_member_node_pauses_once() -> None:
    def taint(s: Scenario) -> None:
        s.world.nodes["node-3"].taints = (Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),)

    def clear_taints(s: Scenario) -> None:
        s.world.nodes["node-3"].taints = ()

    first = trigger_once(at_step(NodeStep.DRAIN), taint)
    scenario = make_scenario(
        ("node-1",), combine_hooks(first, trigger_once(has_event("pause"), clear_taints), auto_resume())
    )
    scenario.run()
    (pause,) = scenario.find_events("pause", "disruption", names="node-3")
    assert "ToBeDeletedByClusterAutoscaler" in pause.text
    assert scenario.state.run.status is RunStatus.DONE


def test_deletion_candidate_taint_is_noted_without_pausing() -> None:
    """The autoscaler's candidate taint is only PreferNoSchedule, and can stay indefinitely."""

    def taint(s: Scenario) -> None:
        s.world.nodes["node-3"].taints = (Taint("DeletionCandidateOfClusterAutoscaler", "PreferNoSchedule"),)

    scenario = make_scenario(("node-1",), trigger_once(at_step(NodeStep.DRAIN), taint))
    scenario.run()
    (notice,) = scenario.find_events("note", "disruption-notice", names="node-3")
    assert "DeletionCandidateOfClusterAutoscaler" in notice.text
    assert scenario.state.run.status is RunStatus.DONE and not scenario.find_events("pause")
