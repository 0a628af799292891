"""A node that zktui took out of service goes back into service: by the run that did it, or by a key."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.test_state_machine import QUICK, Stage, both, in_step, once, resuming, stage
from tests.unit.maintenance.schedules.runner import read
from tests.unit.maintenance.sim.fakes import bench
from zktui.core.kube.objects import Node, Taint
from zktui.maintenance.gates.remediations import (
    OUT_OF_SERVICE_TAINT,
    RemediationRejectedError,
    build_out_of_service_action,
    plan_remediation,
)
from zktui.maintenance.model.run import CommandKind, Hold, HoldKind, NodeStep, RunStatus
from zktui.maintenance.snapshot.scope import SnapshotScope
from zktui.maintenance.state.out_of_service import (
    OUT_OF_SERVICE_ANNOTATION,
    build_in_service_action,
    build_taint,
    build_untaint,
    check_out_of_service,
    find_in_service_action,
    list_out_of_service,
)

THEIRS = Taint("team", "NoSchedule", "blue")
OFF = "powered off"


def marked(ready: bool | None = True, by: str = "run-1") -> Node:
    return Node(
        "node-2",
        "n2",
        "7",
        ready=ready,
        taints=(THEIRS, OUT_OF_SERVICE_TAINT),
        annotations={OUT_OF_SERVICE_ANNOTATION: by},
    )


def test_it_is_told_whose_it_is_and_how_it_ends() -> None:
    others = Node("node-3", "n3", taints=(OUT_OF_SERVICE_TAINT,))
    back = Node("node-4", "n4", ready=True, annotations={OUT_OF_SERVICE_ANNOTATION: "run-1"})
    (found,) = list_out_of_service((marked(False), others, back, Node("node-5", "n5")))
    assert (found.node, found.uid, found.tainted_by, found.ready) == ("node-2", "n2", "run-1", False)
    assert found.manual_command == "kubectl taint nodes node-2 node.kubernetes.io/out-of-service:NoExecute-"


@pytest.mark.parametrize(
    ("holder", "by"),
    [
        ("ann@laptop/7 (20260101-120000-ab12)", "20260101-120000-ab12"),
        ("bob@laptop/9 (20260101-120000-ab12.3)", "20260101-120000-ab12"),
        ("ann@laptop/7 (repair 20260101-120000-ab12)", "ann@laptop/7"),
        ("", ""),
    ],
)
def test_the_mark_names_the_run_whoever_drives_it_or_the_person(holder: str, by: str) -> None:
    assert build_taint(marked(), holder).annotations == {OUT_OF_SERVICE_ANNOTATION: by}


def test_a_review_offers_to_put_back_only_what_is_back() -> None:
    (finding,) = check_out_of_service((marked(),))
    assert finding.action == build_in_service_action("node-2")
    assert finding.action is not None and finding.action.confirmation == ""
    assert "node-2 is Ready again, and still out of service (by run-1)" in finding.text
    assert list(check_out_of_service((marked(False), marked(None)))) == []


def test_a_run_puts_back_only_what_it_took_out_itself() -> None:
    assert find_in_service_action(marked(), "run-1") == build_in_service_action("node-2")
    assert find_in_service_action(marked(by="run-2"), "run-1") is None
    assert find_in_service_action(replace(marked(), taints=(THEIRS,)), "run-1") is None
    assert find_in_service_action(None, "run-1") is None


@pytest.mark.parametrize(
    ("seen", "why"),
    [
        (marked(False), "node-2 is not Ready: it stays out of service until it is back"),
        (replace(marked(), annotations={}), "by someone else"),
        (replace(marked(), taints=()), "in service already"),
        (replace(marked(), name="node-9"), "node-2 does not exist any more"),
    ],
)
def test_it_is_not_put_back_while_that_could_harm(seen: Node, why: str) -> None:
    table = stage(("node-1",)).world
    facts = read(table, SnapshotScope((table.ensemble(),), tuple(table.nodes), for_gates=True, for_drain_filters=True))
    offer = build_in_service_action("node-2")
    with pytest.raises(RemediationRejectedError, match=why):
        plan_remediation(offer, "", replace(facts, nodes=replace(facts.nodes, value=(seen,))), (), table.now)
    there = replace(facts, nodes=replace(facts.nodes, value=(marked(),)))
    assert plan_remediation(offer, "", there, (), table.now) == (build_untaint(marked()),)


def dying_and_coming_back(hold: Hold) -> tuple[Stage, list[tuple[Taint, ...]]]:
    """node-1 dies in mid-drain, is taken out of service by the typed word, and comes back while it is held."""

    def die(s: Stage) -> None:
        node = s.world.nodes["node-1"]
        node.ready, node.taints = False, (THEIRS,)
        pod = s.world.named("zk-0")
        assert pod is not None
        pod.gone_at = pod.up_at = float("inf")

    def take(s: Stage) -> None:
        s.first.tell(CommandKind.REMEDIATE, action=build_out_of_service_action("node-1"), confirmation=OFF)

    seen: list[tuple[Taint, ...]] = []

    def back(s: Stage) -> None:
        node = s.world.nodes["node-1"]
        seen.append(node.taints)
        node.ready, node.version = True, node.version + 1

    granted = once(lambda s: s.said("evict zk-0: 201"), die)
    taken = once(
        lambda s: any(g.action == build_out_of_service_action("node-1") for g in s.state.run.blocked_gates), take
    )

    def give(s: Stage) -> None:
        if hold.kind is HoldKind.ASK:
            s.order(CommandKind.UNCORDON)

    given = once(lambda s: bool(seen) and in_step(NodeStep.HOLD)(s), give)
    acts = (granted, taken, once(lambda s: s.said("is yours"), back), given, resuming())
    return stage(("node-1",), both(*acts), replace(QUICK, hold=hold)), seen


@pytest.mark.parametrize("hold", [Hold(), Hold(HoldKind.SECONDS, 5.0)], ids=["by a key", "by itself"])
def test_a_run_that_gives_the_node_back_takes_its_own_taint_off_and_no_other(hold: Hold) -> None:
    made, held = dying_and_coming_back(hold)
    made.play()
    assert made.state.run.status is RunStatus.DONE, made.state.run.message
    assert held == [(THEIRS, OUT_OF_SERVICE_TAINT)]
    node = made.world.nodes["node-1"]
    assert node.taints == (THEIRS,) and OUT_OF_SERVICE_ANNOTATION not in node.annotations and not node.unschedulable
    off = next(i for i, line in enumerate(made.log) if "take the taint node.kubernetes.io/out-of-service" in line)
    uncordoned = next(i for i, line in enumerate(made.log) if "uncordon  uncordon node-1" in line)
    assert off < uncordoned, "pods may come as soon as it is uncordoned"


async def test_the_review_offers_it_and_the_desk_does_it(tmp_path: Path) -> None:
    table = bench(tmp_path)
    node = table.world.nodes["node-4"]
    node.taints, node.annotations = (THEIRS, OUT_OF_SERVICE_TAINT), {OUT_OF_SERVICE_ANNOTATION: "run-1"}
    reviewed = await table.finish(table.desk.review(("node-1",), QUICK))
    action = next(f.action for f in reviewed.findings if f.code == "out-of-service")
    assert action is not None and reviewed.can_start
    told = await table.finish(table.desk.remediate(action))
    assert told == "Done: take the taint node.kubernetes.io/out-of-service:NoExecute off node-4."
    assert table.cluster.calls == ["taint node-4 node.kubernetes.io/out-of-service-"]
