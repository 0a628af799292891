"""Tests of how the reviews of different operations on a generated cluster are compared with the table of ways."""

from dataclasses import replace

import pytest

from tests.seeds.agreement import RULES_BY_GATE, find_disagreements
from tests.seeds.generate import generate
from tests.seeds.plans import Review
from tests.seeds.spec import LateChange, Operation, Owner, Workload
from tests.unit.harness.seed_plans import make_finding, make_operation_plan, make_plan
from zktui.safety.model.gate import GateName

SPEC = replace(
    generate(1, Operation.DRAIN, Owner.STATEFULSET),
    ensemble=Workload("zk", 10, ("a", "b", "c")),
    down_member=None,
    target=0,
    late_changes={},
)
CLEAR = Review(make_operation_plan())


def asks(*codes):
    return Review(make_operation_plan(), earlier_plans=(make_operation_plan(*codes),))


def blocks(code):
    return Review(make_operation_plan(blocker=code))


def drain_waits(gate):
    return Review(make_plan(make_finding("gate-closed", level="warn"), gates=[gate]))


def compare(spec=SPEC, other_members=None, **reviews):
    """`reviews` are those of the target, by operation. `other_members` is the review of any other member."""

    def get_review(operation, member):
        if member != "zk-0" and operation is not Operation.ROLLOUT:
            return other_members or CLEAR
        return reviews.get(operation, CLEAR)

    return find_disagreements(spec, get_review)


NO_RETURN = asks("no-return:ns/zk-0")
CLOSED_BUDGET = {"drain": drain_waits("budget"), "restart": blocks("budget-closed")}
NO_SPARE = {"drain": drain_waits("quorum"), "restart": blocks("too-few-voters"), "drill": blocks("too-few-voters")}
ON_DELETE = replace(SPEC, updates_on_delete=True)
AGREEMENTS = {
    "all accept": {},
    "only the drill is exempt from the room": {"drain": NO_RETURN, "restart": NO_RETURN, "rollout": NO_RETURN},
    "a drain only warns of a cordon": {
        "spec": replace(SPEC, late_changes={"a": LateChange.CORDON}),
        **dict.fromkeys(["restart", "rollout"], NO_RETURN),
    },
    "a rollout evicts nobody": CLOSED_BUDGET,
    "a rollout objects to another member": {"rollout": asks("no-return:ns/zk-1")},
    "a rollout's objection holds for another member": {
        "rollout": asks("unready-address"),
        "other_members": asks("unready-address"),
    },
    "only a rollout asks about a member that is down": {"rollout": asks("degraded")},
    "a rollout restarts the member that is down first": {"spec": replace(SPEC, down_member=2), **NO_SPARE},
    "only a drain moves the member off its data": {"drain": asks("data-loss:ns/zk-0")},
    "a drill keeps the volumes": dict.fromkeys(["drain", "restart", "rollout"], asks("data-loss:ns/zk-0")),
    "a drain objects to another pod": {"drain": asks("pdb-deadlock:ns/app-0")},
    "a drain waits for another pod, and lacks its Lease": {"drain": drain_waits("alone")},
    "a drain asks about the disruption of its node": {
        "drain": asks("terminating-node:a"),
        **dict.fromkeys(["restart", "rollout", "drill"], asks("foreign-disruption")),
    },
    "the others cannot start anyway": {"restart": NO_RETURN, "drain": blocks("unmanaged"), "rollout": blocks("x")},
    "Deployments have no rollout": {
        "spec": replace(SPEC, owner=Owner.DEPLOYMENTS),
        **dict.fromkeys(["drain", "restart"], asks("no-return:ns/zk-0-5d8f7-x2x9z")),
    },
}
DISAGREEMENTS = {
    "a rollout ignores the room": ({"drain": NO_RETURN, "restart": NO_RETURN}, "but rollout accepts"),
    "a drain ignores the room": ({"restart": NO_RETURN, "rollout": NO_RETURN}, "but drain accepts"),
    "a rollout asks about another member only": (
        {"drain": NO_RETURN, "restart": NO_RETURN, "rollout": asks("no-return:ns/zk-1")},
        "but rollout accepts",
    ),
    "a rollout asks about another rule only": (
        {"drain": NO_RETURN, "restart": NO_RETURN, "rollout": asks("degraded")},
        "but rollout accepts",
    ),
    "a rollout evicts under OnDelete": ({"spec": ON_DELETE, **CLOSED_BUDGET}, "but rollout accepts"),
    "a rollout of a healthy ensemble ignores the quorum": (NO_SPARE, "but rollout accepts"),
    "a rollout begins with a member that is up": (
        {"spec": replace(SPEC, down_member=1), **NO_SPARE},
        "but rollout accepts",
    ),
    "a restart ignores the gate of a drain": ({"drain": drain_waits("budget")}, "but restart accepts"),
    "a drill must ask although it has an exemption": (
        dict.fromkeys(["drain", "restart", "rollout"], asks("foreign-disruption")),
        "but drill accepts",
    ),
    "a rollout's objection holds for no member": ({"rollout": asks("unready-address")}, "rollout refuses zk-0 or"),
    "a drill refuses what it is exempt from": ({"drill": NO_RETURN}, "although the table exempts it"),
}


@pytest.mark.parametrize("case", AGREEMENTS.values(), ids=AGREEMENTS)
def test_reviews_agree(case):
    assert compare(**case) == []


@pytest.mark.parametrize(("case", "expected"), DISAGREEMENTS.values(), ids=DISAGREEMENTS)
def test_reviews_disagree(case, expected):
    disagreements = compare(**case)
    assert disagreements
    assert all(expected in disagreement for disagreement in disagreements), disagreements


def test_other_members_are_reviewed_only_if_needed():
    members = set()

    def get_review(_operation, member):
        members.add(member)
        return asks("unready-address")

    assert find_disagreements(SPEC, get_review) == []
    assert members == {"zk-0"}


def test_every_gate_but_the_stabilization_has_rules():
    assert set(RULES_BY_GATE) == set(GateName) - {GateName.SETTLED}
