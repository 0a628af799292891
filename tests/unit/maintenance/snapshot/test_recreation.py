"""Members whose pods no StatefulSet makes: whose successor a pod is, and what the gate "return" and budgets say."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import budget, pod
from tests.unit.core.discovery.test_membership import ZOOS, crews, deployed, told
from tests.unit.core.discovery.test_membership import pod as made
from zktui.core.discovery.membership import merge_owner_groups
from zktui.core.discovery.owner_groups import group_pods_by_owner
from zktui.core.kube.objects import OwnerReference, Pod
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.maintenance.gates.remediations import describe_proposed_limit
from zktui.maintenance.model.run import GateStatus
from zktui.maintenance.snapshot.recreation import (
    build_replacement_tracker,
    check_recreation,
    describe_update_in_progress,
    find_successors,
    list_recreation_findings,
    record_siblings,
)

PODSET = OwnerReference("StrimziPodSet", "zk", "ps", "core.strimzi.io/v1beta2")


def again(old: Pod, name: str) -> Pod:
    return replace(old, name=name, uid=f"uid-{name}-again")


def test_a_numbered_set_makes_the_next_pod_under_the_same_name() -> None:
    pods = [made(f"zk-{n}", PODSET) for n in range(3)]
    assert build_replacement_tracker(pods[0]) is None
    assert find_successors(pods[0].key, None, pods[1:]) == []
    heir = again(pods[0], "zk-0")
    assert find_successors(pods[0].key, None, [*pods[1:], heir]) == [heir]


def test_the_next_pod_of_a_deployment_has_another_name() -> None:
    old, other = deployed("zoo1"), deployed("zoo2")
    line = build_replacement_tracker(old)
    assert line is not None
    heir = again(old, "zoo1-5d9-y")
    assert find_successors(old.key, line, [old, other, heir]) == [heir]


def test_pods_that_were_there_before_are_nobodys_successors() -> None:
    """A ReplicaSet with several replicas."""
    old, beside = deployed("zoo1"), again(deployed("zoo1"), "zoo1-5d9-b")
    line = build_replacement_tracker(old)
    assert line is not None
    line = record_siblings(line, old.key, [old, beside, deployed("zoo2")])
    heir = again(old, "zoo1-5d9-y")
    assert find_successors(old.key, line, [beside, heir]) == [heir]


def test_a_bare_pod_goes_by_its_typed_word_alone() -> None:
    bare = made("zk", None)
    ((crew, _),) = group_pods_by_owner([bare])
    gate = check_recreation(crew, bare, 0.0)
    assert (gate.status, gate.action is not None) == (GateStatus.BLOCKED, True)
    assert "it will not be recreated" in gate.evidence
    ((crew, _),) = group_pods_by_owner([made("zk-0", PODSET)])
    assert check_recreation(crew, made("zk-0", PODSET), 0.0).is_open


def test_a_deployment_with_pods_of_two_revisions_is_being_updated() -> None:
    old, new = deployed("zoo1"), deployed("zoo1", "7ff")
    ((crew, _),) = group_pods_by_owner([old])
    assert describe_update_in_progress(crew, [old, deployed("zoo2")]) == ""
    assert (
        describe_update_in_progress(crew, [old, new]) == "deployment/zoo1 is being updated: its pods are of 2 revisions"
    )


def test_strimzis_own_way_is_told() -> None:
    ((crew, _),) = group_pods_by_owner([made("zk-0", PODSET)])
    (finding,) = list_recreation_findings(crew)
    assert "strimzi.io/manual-rolling-update=true" in finding.text
    ((crew, _),) = group_pods_by_owner(ZOOS[:1])
    assert list_recreation_findings(crew) == []


@pytest.mark.parametrize(("owner", "limit"), [(PODSET, "minAvailable: 2"), (None, "maxUnavailable: 1")])
def test_a_budget_counts_pods_where_their_owner_has_no_scale(owner: OwnerReference | None, limit: str) -> None:
    lines = told("zoo1", "zoo2", "zoo3")
    pods = [made(f"zk-{n}", owner) for n in range(3)] if owner is not None else ZOOS
    (found,) = merge_owner_groups(crews(pods, *[lines] * (1 if owner else 3)))
    assert describe_proposed_limit(found.ensemble) == limit


def test_a_budget_that_can_not_be_counted_allows_nothing() -> None:
    failed = budget(
        disruptions_allowed=1, error="strimzipodsets.core.strimzi.io does not implement the scale subresource"
    )
    verdict = predict_eviction(pod(), [failed])
    assert verdict.allowance is EvictionAllowance.NO
    assert "scale subresource" in verdict.reason
