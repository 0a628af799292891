"""Tests that a node which zktui took out of service is put back, by the same run or by the user."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import raises_rejection
from tests.unit.maintenance.engine.scenarios import (
    Scenario,
    at_step,
    auto_resume,
    combine_hooks,
    has_event,
    make_scenario,
    trigger_once,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, read_snapshot
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.kube.objects import Node, Taint
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep
from zktui.maintenance.rules.remediations import OUT_OF_SERVICE_TAINT, plan_remediation
from zktui.maintenance.state.out_of_service import (
    OUT_OF_SERVICE_ANNOTATION,
    build_in_service_action,
    build_taint,
    build_untaint,
    check_out_of_service,
    find_in_service_action,
    list_out_of_service,
)
from zktui.safety.gates.repairs import build_out_of_service_action
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.snapshot.scope import SnapshotScope

FOREIGN_TAINT = Taint("team", "NoSchedule", "blue")
CONFIRMATION = "powered off"


def make_tainted_node(ready: bool | None = True, tainted_by: str = "run-1") -> Node:
    return Node(
        "node-2",
        "n2",
        "7",
        ready=ready,
        taints=(FOREIGN_TAINT, OUT_OF_SERVICE_TAINT),
        annotations={OUT_OF_SERVICE_ANNOTATION: tainted_by},
    )


def test_list_out_of_service_reports_only_nodes_tainted_by_zktui() -> None:
    tainted_by_others = Node("node-3", "n3", taints=(OUT_OF_SERVICE_TAINT,))
    restored = Node("node-4", "n4", ready=True, annotations={OUT_OF_SERVICE_ANNOTATION: "run-1"})
    (entry,) = list_out_of_service((make_tainted_node(False), tainted_by_others, restored, Node("node-5", "n5")))
    assert (entry.node, entry.uid, entry.tainted_by, entry.ready) == ("node-2", "n2", "run-1", False)
    assert entry.manual_command == "kubectl taint nodes node-2 node.kubernetes.io/out-of-service:NoExecute-"


@pytest.mark.parametrize(
    ("holder", "tainted_by"),
    [
        ("ann@laptop/7 (20260101-120000-ab12)", "20260101-120000-ab12"),
        ("bob@laptop/9 (20260101-120000-ab12.3)", "20260101-120000-ab12"),
        ("ann@laptop/7 (repair 20260101-120000-ab12)", "ann@laptop/7"),
        ("", ""),
    ],
)
def test_annotation_names_run_or_user_of_repair(holder: str, tainted_by: str) -> None:
    assert build_taint(make_tainted_node(), holder).annotations == {OUT_OF_SERVICE_ANNOTATION: tainted_by}


def test_review_offers_untaint_only_for_ready_node() -> None:
    (finding,) = check_out_of_service((make_tainted_node(),))
    assert finding.action == build_in_service_action("node-2")
    assert finding.action is not None and finding.action.confirmation == ""
    assert "node-2" in finding.text and "run-1" in finding.text
    assert list(check_out_of_service((make_tainted_node(False), make_tainted_node(None)))) == []


def test_run_untaints_only_nodes_that_it_tainted() -> None:
    assert find_in_service_action(make_tainted_node(), "run-1") == build_in_service_action("node-2")
    assert find_in_service_action(make_tainted_node(tainted_by="run-2"), "run-1") is None
    assert find_in_service_action(replace(make_tainted_node(), taints=(FOREIGN_TAINT,)), "run-1") is None
    assert find_in_service_action(None, "run-1") is None


@pytest.mark.parametrize(
    ("node", "reason"),
    [
        (make_tainted_node(False), "node-not-ready"),
        (replace(make_tainted_node(), annotations={}), "foreign-taint"),
        (replace(make_tainted_node(), taints=()), "already-in-service"),
        (replace(make_tainted_node(), name="node-9"), "node-not-found"),
    ],
)
def test_untaint_is_rejected_when_unsafe_or_unneeded(node: Node, reason: str) -> None:
    world = make_scenario(("node-1",)).world
    snapshot = read_snapshot(
        world, SnapshotScope((world.get_ensemble(),), tuple(world.nodes), for_gates=True, for_drain_filters=True)
    )
    action = build_in_service_action("node-2")
    with raises_rejection(reason):
        plan_remediation(action, "", replace(snapshot, nodes=replace(snapshot.nodes, value=(node,))), (), world.now)
    recovered = replace(snapshot, nodes=replace(snapshot.nodes, value=(make_tainted_node(),)))
    assert plan_remediation(action, "", recovered, (), world.now) == (build_untaint(make_tainted_node()),)


def make_node_failure_scenario(hold: Hold) -> tuple[Scenario, list[tuple[Taint, ...]]]:
    """Return a scenario in which node-1 fails during its drain, is taken out of service, and recovers in the hold."""

    def fail_node(s: Scenario) -> None:
        node = s.world.nodes["node-1"]
        node.ready, node.taints = False, (FOREIGN_TAINT,)
        pod = s.world.find_pod("zk-0")
        assert pod is not None
        pod.deleted_at = pod.up_at = float("inf")

    def take_out_of_service(s: Scenario) -> None:
        s.first_engine.send_command(
            CommandKind.REMEDIATE, action=build_out_of_service_action("node-1"), confirmation=CONFIRMATION
        )

    taints_in_hold: list[tuple[Taint, ...]] = []

    def recover_node(s: Scenario) -> None:
        node = s.world.nodes["node-1"]
        taints_in_hold.append(node.taints)
        node.ready, node.version = True, node.version + 1

    on_evicted = trigger_once(has_event("reply", pod="zk-0", outcome="granted"), fail_node)
    on_offered = trigger_once(
        lambda s: any(g.action == build_out_of_service_action("node-1") for g in s.state.run.blocked_gates),
        take_out_of_service,
    )

    def end_hold(s: Scenario) -> None:
        if hold.kind is HoldKind.ASK:
            s.send_command(CommandKind.UNCORDON)

    on_recovered = trigger_once(lambda s: bool(taints_in_hold) and at_step(NodeStep.HOLD)(s), end_hold)
    steps = (on_evicted, on_offered, trigger_once(has_event("hold"), recover_node), on_recovered, auto_resume())
    return make_scenario(("node-1",), combine_hooks(*steps), replace(FAST_OPTIONS, hold=hold)), taints_in_hold


@pytest.mark.parametrize("hold", [Hold(), Hold(HoldKind.SECONDS, 5.0)], ids=["manual hold", "timed hold"])
def test_run_removes_only_its_own_taint_before_uncordon(hold: Hold) -> None:
    scenario, taints_in_hold = make_node_failure_scenario(hold)
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert taints_in_hold == [(FOREIGN_TAINT, OUT_OF_SERVICE_TAINT)]
    node = scenario.world.nodes["node-1"]
    assert (
        node.taints == (FOREIGN_TAINT,) and OUT_OF_SERVICE_ANNOTATION not in node.annotations and not node.unschedulable
    )
    untainted_at = scenario.first_engine.journal.index(
        scenario.find_events("act", names="node.kubernetes.io/out-of-service:NoExecute")[0]
    )
    uncordoned_at = scenario.first_engine.journal.index(scenario.find_events("uncordon", unschedulable=False)[0])
    assert untainted_at < uncordoned_at, "pods can be scheduled as soon as the node is uncordoned"


async def test_review_offers_untaint_and_service_performs_it(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    node = harness.world.nodes["node-4"]
    node.taints, node.annotations = (FOREIGN_TAINT, OUT_OF_SERVICE_TAINT), {OUT_OF_SERVICE_ANNOTATION: "run-1"}
    plan = await harness.run_until_complete(harness.service.review(("node-1",), FAST_OPTIONS))
    action = next(f.action for f in plan.findings if f.code == "out-of-service")
    assert action is not None and plan.can_start
    message = await harness.run_until_complete(harness.service.remediate(action))
    assert "node-4" in message
    assert harness.cluster.calls == ["taint node-4 node.kubernetes.io/out-of-service-"]
