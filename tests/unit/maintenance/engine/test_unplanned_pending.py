"""What a run does if a member fits only on its own node, although the plan found room elsewhere."""

from tests.tables import for_each
from tests.unit.maintenance.cases import FAILED, FIVE, THREE, after, list_events, summarize
from zktui.core.kube.objects import PodSpec, Taint
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.lifecycle import pause
from zktui.maintenance.model.options import Hold, HoldKind, Until
from zktui.maintenance.model.run import NodeStep
from zktui.safety.lease.run_header import RunStatus

YES = frozenset({"no-landing"})
ROOMY = THREE.own_cordon(NodeStep.DRAIN).track("zk-0").planned_for("node-4")
FULL = ROOMY.remove("node-4")
ACCEPTED = FULL.given(acknowledged=YES)
PINNED = PodSpec(node_selector={"kubernetes.io/hostname": "node-1"})
PAIR = FIVE.members(spec=PINNED).pod("zk-2", node="node-1").own_cordon(NodeStep.DRAIN).track("zk-0").track("zk-2")


def advance(case):
    return case.apply(node_steps.advance_node, has_leases=True)


@for_each(
    {
        "room as planned": (ROOMY, "evict zk-0"),
        "no room": (FULL, "pause no-landing"),
        "no room before the cordon": (THREE.planned_for("node-4").remove("node-4"), "pause no-landing"),
        "spare is cordoned": (ROOMY.cordoned_by("", "node-4"), "pause no-landing"),
        "accepted in advance": (ACCEPTED, "evict zk-0"),
        "another check is closed too": (ACCEPTED.down("zk-2"), "drain"),
        "node is to be replaced": (ACCEPTED.given(until=Until.REPLACED), "drain"),
        "node is left cordoned": (ACCEPTED.given(hold=Hold(HoldKind.LEAVE)), "drain"),
        "cordon is someone else's": (ACCEPTED.cordoned_by("").at(cordoned_by_us=False), "drain"),
        "own node would refuse it too": (ACCEPTED.node(taints=(Taint("retired", "NoSchedule"),)), "drain"),
        "room is unknown": (ROOMY.given(acknowledged=YES).read("pods_by_node", FAILED, "node-4"), "drain"),
        "second member could not follow": (PAIR.given(acknowledged=YES), "drain"),
        "second member could not follow a planned wait": (PAIR.planned_for(), "drain"),
    }
)
def test_next_step(case, expected):
    assert summarize(advance(case)) == expected


def test_acceptance_is_journaled_once():
    assert list_events(advance(ACCEPTED)) == ["no-landing-accepted", "evict"]


def test_resume_accepts_the_wait():
    ctx = advance(FULL)
    pause.resume_run(ctx, "Resumed")
    assert summarize(advance(after(ctx, FULL))) == "evict zk-0"


def test_pause_without_a_terminal_ends_only_with_new_room_and_accepts_nothing():
    paused = advance(FULL.pause_state(has_terminal=False))
    assert after(paused, FULL).apply(pause.advance_pause).run.status is RunStatus.PAUSED

    resumed = after(paused, ROOMY).apply(pause.advance_pause)
    assert resumed.run.status is RunStatus.RUNNING
    assert summarize(advance(after(resumed, FULL))) == "pause no-landing"
