"""What the review says of members that no other node can take, and whether the run's gate agrees."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    FIVE,
    MEMBER_SPEC,
    ONE,
    THREE,
    bind_to,
    crash,
    plan_drain,
    summarize,
    with_claim,
)
from zktui.cli.handlers.maintain import format_plan
from zktui.core.kube.objects import PodSpec, Taint
from zktui.maintenance.engine import node_steps
from zktui.maintenance.model.options import Hold, HoldKind, NodeCheck, Until
from zktui.maintenance.model.plan import PlanStepKind
from zktui.safety.model.placement import PendingUntil

NO_RETURN = "no-return:default/zk-0"
NO_CAPACITY = frozenset({NodeCheck.CAPACITY})
RESERVED = (Taint("reserved", "NoSchedule"),)
NO_SPARE = THREE.remove("node-4")
BY_HAND = NO_SPARE.cordoned_by("")
PAIR = FIVE.members(spec=PodSpec(node_selector={"pool": "a"})).node(labels={"pool": "a"}).pod("zk-4", node="node-1")
"""zk-0 and zk-4 share the only node of their pool."""
BOUND_SPEC = PodSpec(node_affinity=bind_to("node-1"))


def under_karpenter(case):
    for node in case.nodes:
        case = case.node(node.name, labels={**node.labels, "karpenter.sh/nodepool": "default"})
    return case.given(until=Until.REPLACED)


def acknowledge(case, *codes):
    return case.given(acknowledged=frozenset(codes))


def list_offers(plan):
    return [finding.code for finding in plan.unacknowledged]


def start_drain(case, plan):
    """Return the run's first step on node-1, which is its cordon if the gates agree with the plan."""
    ctx = case.context
    ctx.update_run(plan=plan)
    node_steps.advance_node(ctx, has_leases=True)
    return ctx.state.intent is not None or summarize(ctx) == "drain"


@for_each(
    {
        "its node takes it back": row(NO_SPARE, until=PendingUntil.UNCORDON),
        "its node was tainted": row(NO_SPARE.node(taints=RESERVED), until=PendingUntil.UNCORDON, offers=[NO_RETURN]),
        "its node was tainted, but another fits": row(THREE.node(taints=RESERVED), until=None),
        "its node was tainted, and is left cordoned": row(
            NO_SPARE.node(taints=RESERVED).given(hold=Hold(HoldKind.LEAVE)),
            until=PendingUntil.USER_UNCORDON,
            offers=[NO_RETURN],
        ),
        "the last node was cordoned by hand": row(BY_HAND, until=PendingUntil.USER_UNCORDON),
        "its node is replaced": row(NO_SPARE.given(until=Until.REPLACED), until=PendingUntil.REPLACEMENT),
        "its template names the node that is replaced": row(
            NO_SPARE.members(spec=BOUND_SPEC).given(until=Until.REPLACED),
            until=PendingUntil.REPLACEMENT,
            offers=[NO_RETURN],
        ),
        "Karpenter adds a node": row(under_karpenter(NO_SPARE), until=PendingUntil.NEW_NODE),
        "Karpenter adds a node, but the old one cannot be given back": row(
            under_karpenter(BY_HAND), until=PendingUntil.NEW_NODE, offers=[NO_RETURN]
        ),
        "no replacement is awaited": row(
            NO_SPARE.given(until=Until.REPLACED, no_wait_for=NO_CAPACITY),
            until=PendingUntil.NEW_NODE,
            offers=["new-node"],
        ),
        "the user knows of an autoscaler": row(
            acknowledge(NO_SPARE.given(until=Until.REPLACED), "new-node"), until=PendingUntil.NEW_NODE
        ),
        "two share the node": row(PAIR, until=PendingUntil.NEW_NODE, offers=["two-waiting"]),
        "two share a node that Karpenter replaces": row(under_karpenter(PAIR), until=PendingUntil.NEW_NODE),
    },
    offers=[],
)
def test_plan_and_gate_agree(case, until, offers):
    case = case.given(acknowledged=case.options.acknowledged | {"no-landing", "elections"})  # as with --yes
    plan = plan_drain(case, "node-1")
    assert plan.nodes[0].members[0].pending_until is until
    assert list_offers(plan) == offers
    assert plan.can_start is (not offers)
    assert start_drain(case, plan) is (not offers)

    accepted = acknowledge(case, *case.options.acknowledged, *offers)
    plan = plan_drain(accepted, "node-1")
    assert plan.can_start and plan.closed_gate is None
    assert start_drain(accepted, plan)


@for_each(
    {
        "both are bound": row(PAIR.members(spec=BOUND_SPEC), says="zk-0 and zk-4 are bound"),
        "the node was cordoned by hand": row(PAIR.cordoned_by(""), says="cordoned before the run"),
        "the node would not take it back": row(PAIR.node(taints=RESERVED), says="untolerated taint reserved"),
    }
)
def test_no_code_drains_two_members_if(case, says):
    case = acknowledge(case, "two-waiting", NO_RETURN)
    plan = plan_drain(case, "node-1")
    (stop,) = (stop for stop in plan.stops if stop.code == "two-waiting")
    assert "cannot drain node-1" in stop.text and says in stop.text
    assert not stop.needs_acknowledgment
    assert not start_drain(case, plan)


def test_member_that_is_not_bound_leaves_first():
    case = acknowledge(PAIR.pod("zk-0", spec=BOUND_SPEC), "two-waiting")
    members = plan_drain(case, "node-1").nodes[0].members
    assert [(member.pod.name, member.pending_until) for member in members] == [
        ("zk-4", PendingUntil.NEW_NODE),
        ("zk-0", PendingUntil.UNCORDON),
    ]


def test_cordon_by_hand_blocks_unless_its_node_is_the_last():
    assert list_offers(plan_drain(BY_HAND, "node-1", "node-2")) == [NO_RETURN]
    assert plan_drain(NO_SPARE.cordoned_by("", "node-2"), "node-1", "node-2").can_start


def test_review_promises_no_uncordon_of_a_cordon_by_hand():
    plan = plan_drain(BY_HAND, "node-1")
    assert [step.kind for step in plan.steps] == [PlanStepKind.EVICT, PlanStepKind.HOLD]
    assert "uncordons" not in format_plan(plan)


@for_each(
    {
        "Karpenter does not replace the spare": (under_karpenter(THREE), ()),
        "no replacement is awaited": (THREE.given(until=Until.REPLACED, no_wait_for=NO_CAPACITY), ()),
        "the run waits for a replacement": (THREE.given(until=Until.REPLACED), ("replacement of node-4",)),
        "the replacement has no cordon": (
            THREE.cordoned_by("", "node-4").given(until=Until.REPLACED),
            ("replacement of node-4",),
        ),
        "the spare is only rebooted": (THREE.given(until=Until.REBOOTED), ("node-4",)),
    }
)
def test_room_after_the_spare_node_is_done(case, expected):
    (member,) = plan_drain(case, "node-1", "node-4").nodes[1].members
    assert member.placement.destinations == expected


@for_each(
    {
        "any node can mount it": (None, False),
        "it is a disk of the zone": (bind_to("a", key="topology.ebs.csi.aws.com/zone"), False),
        "it is a local disk": (bind_to("node-1"), True),
        "it is a local disk with an id of its driver": (bind_to("7", key="openebs.io/nodeid"), True),
    }
)
def test_volume_is_pinned_to_the_last_node_only_if(case, expected):
    labels = {"topology.ebs.csi.aws.com/zone": "a", "openebs.io/nodeid": "7"}
    cluster = with_claim(ONE.node(labels=labels), node_affinity=case).remove("node-2")
    (member,) = plan_drain(cluster, "node-1").nodes[0].members
    assert member.placement.pinned is expected


def test_spare_is_offered_only_if_the_pdb_would_allow_the_eviction():
    case = FIVE.down("zk-4")
    assert "--spare 0" in plan_drain(case, "node-1").closed_gate.remedy
    assert "--spare" not in plan_drain(case.budget(disruptions_allowed=0), "node-1").closed_gate.remedy


def test_crashed_member_is_not_expected_to_recover():
    case = crash(THREE).budget(disruptions_allowed=0, current_healthy=2)
    plan = plan_drain(case, "node-1")
    assert plan.closed_gate is None and not plan.unacknowledged
    assert PlanStepKind.REJOIN not in [step.kind for step in plan.steps]
    assert list_offers(plan_drain(case, "node-1", "node-3")) == ["later-gate-closed"]


def test_review_of_a_hold_has_no_note_about_autoscalers():
    case = THREE.node("node-3", labels={"karpenter.sh/nodepool": "a"}).given(hold=Hold(HoldKind.ASK))
    assert "autoscaler" not in format_plan(plan_drain(case, "node-1"), explain=True)


def test_required_anti_affinity_keeps_a_second_member_from_returning():
    case = PAIR.members(spec=replace(MEMBER_SPEC, node_selector={"pool": "a"}))
    assert not plan_drain(acknowledge(case, "two-waiting"), "node-1").can_start
