"""Tests of the warnings about a plan that puts a quorum on one node or into one zone."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plan_helpers import edit_members, edit_node_labels, make_drain_plan, make_world
from tests.unit.maintenance.sim.cluster import SELECTOR
from zktui.core.kube.objects import AffinityTerm
from zktui.safety.model.finding import FindingLevel

ZONE = "topology.kubernetes.io/zone"


def find_warning(zones, drained, *, label=ZONE, spread=False, **fields):
    """Plan on node-1, node-2 and so on, each in the zone of one letter, or "-" for none. The members come first."""
    world = make_world(spare_nodes=len(zones) - fields.get("replicas", 3), **fields)
    add_zones = edit_node_labels(label, {f"node-{n}": zone for n, zone in enumerate(zones, 1) if zone != "-"})
    terms = (AffinityTerm(ZONE, SELECTOR),) if spread else ()
    add_terms = edit_members(
        world, lambda pod: replace(pod, spec=replace(pod.spec, anti_affinity=(*pod.spec.anti_affinity, *terms)))
    )
    plan = make_drain_plan(world, tuple(f"node-{n}" for n in drained), edit=lambda s: add_terms(add_zones(s)))
    assert plan.evictions
    findings = [finding for finding in plan.findings if finding.code.startswith("zone-")]
    assert len(findings) <= 1 and all(f.level is FindingLevel.WARN and not f.needs_acknowledgment for f in findings)
    return next(iter(findings), None)


@pytest.mark.parametrize(
    ("zones", "drained", "fields", "words"),
    [
        pytest.param("abca", [2], {}, "zk-1 will put 2 of 3 voters of default/zk in zone a.", id="only-destination"),
        pytest.param("abcba", [2], {}, "zk-1 may put 2 of 3 voters of default/zk in zone a.", id="second-destination"),
        pytest.param("abca", [2], {"label": "failure-domain.beta.kubernetes.io/zone"}, "zone a.", id="legacy-label"),
        pytest.param("abcdd", [2, 3], {}, "zk-2 may put 2 of 3 voters of default/zk in zone d.", id="cumulative"),
        pytest.param("abca", [1, 2, 3, 4], {}, "zone a during the run.", id="rolling"),
        pytest.param("ab-a", [2], {}, "zone a.", id="another-voter-has-no-zone"),
        pytest.param("aabbca", [5], {"replicas": 5}, "3 of 5", id="five-voters"),
        pytest.param("aabbcca", [6], {"replicas": 6}, "3 of 6", id="half-of-the-voters"),
        pytest.param(
            "abcdea", [2], {"replicas": 5, "has_groups": True, "weights": (2, 2, 1, 1, 1)}, "2 of 5", id="weights"
        ),
    ],
)
def test_move_that_concentrates_voters_is_reported(zones, drained, fields, words):
    finding = find_warning(zones, drained, **fields)
    assert finding.code == "zone-quorum"
    assert words in finding.text


@pytest.mark.parametrize(
    ("zones", "drained", "fields"),
    [
        pytest.param("abcb", [2], {}, id="same-zone"),
        pytest.param("abcd", [2], {}, id="new-zone"),
        pytest.param("abcd", [2, 3], {}, id="new-zone-has-one-node"),
        pytest.param("abcdda", [2, 3], {"spread": True}, id="anti-affinity-over-zones"),
        pytest.param("aaba", [3], {}, id="not-spread-before"),
        pytest.param("aaaa", [2], {}, id="one-zone"),
        pytest.param("----", [2], {}, id="no-zones"),
        pytest.param("abc", [2], {}, id="stays-pending"),
        pytest.param("abca", [2], {"local_volumes": True}, id="pinned"),
        pytest.param("abcda", [4], {"replicas": 4, "observers": 1}, id="observer-moves"),
        pytest.param("abcdd", [2], {"replicas": 4, "observers": 1}, id="voter-joins-observer"),
        pytest.param("abcdea", [2], {"replicas": 5}, id="two-of-five"),
    ],
)
def test_move_that_keeps_the_spread_is_not_reported(zones, drained, fields):
    assert find_warning(zones, drained, **fields) is None


def test_destination_without_zone_is_reported_as_unknown():
    finding = find_warning("abcb-", [2])
    assert finding.code == "zone-unknown"
    assert "node-5" in finding.text


def list_crowding_warnings(drained, *, anti_affinity=False, **fields):
    world = make_world(**fields)  # Each member starts on a node of its own.
    world.anti_affinity = anti_affinity
    plan = make_drain_plan(world, tuple(f"node-{n}" for n in drained))
    return [finding.text for finding in plan.findings if finding.code == "node-quorum"]


@pytest.mark.parametrize(
    ("drained", "fields", "words"),
    [
        pytest.param([1, 2, 3], {"spare_nodes": 0}, "2 of 3 voters", id="no-spare-node"),
        pytest.param([2], {"spare_nodes": 0}, "after the run", id="one-node"),
        pytest.param([1, 2, 3], {"spare_nodes": 1}, None, id="spare-node"),
        pytest.param([1, 2, 3, 4], {"spare_nodes": 1}, None, id="all-nodes"),
        pytest.param([1, 2, 3], {"spare_nodes": 0, "anti_affinity": True}, None, id="required-anti-affinity"),
        pytest.param([2], {"spare_nodes": 0, "replicas": 5}, None, id="two-of-five"),
        pytest.param([2], {"spare_nodes": 0, "replicas": 4}, "2 of 4 voters", id="half-of-the-voters"),
        pytest.param([4], {"spare_nodes": 0, "replicas": 4, "observers": 1}, None, id="observer"),
    ],
)
def test_move_that_crowds_a_node_is_reported(drained, fields, words):
    warnings = list_crowding_warnings(drained, **fields)
    assert [words in text for text in warnings] == ([True] if words else [])
