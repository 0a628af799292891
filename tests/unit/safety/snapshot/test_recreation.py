"""Tests for members that no StatefulSet owns: successor matching, the recreation gate and PDB rules."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_budget, make_pod
from tests.unit.core.discovery.builders import ZOO_PODS, make_config, make_deployment_pod, make_owner_groups
from tests.unit.core.discovery.builders import make_pod as make_owned_pod
from zktui.core.discovery.merge_groups import merge_owner_groups
from zktui.core.discovery.owner_groups import group_pods_by_owner
from zktui.core.kube.objects import OwnerReference, Pod
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.safety.gates.repairs import describe_proposed_limit
from zktui.safety.model.gate import GateStatus
from zktui.safety.snapshot.recreation import (
    build_replacement_tracker,
    check_recreation,
    describe_update_in_progress,
    find_successors,
    list_recreation_findings,
    record_siblings,
)

PODSET = OwnerReference("StrimziPodSet", "zk", "ps", "core.strimzi.io/v1beta2")


def make_successor(old: Pod, name: str) -> Pod:
    return replace(old, name=name, uid=f"uid-{name}-again")


def test_pod_set_successor_has_same_name() -> None:
    pods = [make_owned_pod(f"zk-{n}", PODSET) for n in range(3)]
    assert build_replacement_tracker(pods[0]) is None
    assert find_successors(pods[0].key, None, pods[1:]) == []
    successor = make_successor(pods[0], "zk-0")
    assert find_successors(pods[0].key, None, [*pods[1:], successor]) == [successor]


def test_deployment_successor_has_different_name() -> None:
    old, other = make_deployment_pod("zoo1"), make_deployment_pod("zoo2")
    tracker = build_replacement_tracker(old)
    assert tracker is not None
    successor = make_successor(old, "zoo1-5d9-y")
    assert find_successors(old.key, tracker, [old, other, successor]) == [successor]


def test_existing_siblings_are_not_successors() -> None:
    """The ReplicaSet has several replicas."""
    old, sibling = make_deployment_pod("zoo1"), make_successor(make_deployment_pod("zoo1"), "zoo1-5d9-b")
    tracker = build_replacement_tracker(old)
    assert tracker is not None
    tracker = record_siblings(tracker, old.key, [old, sibling, make_deployment_pod("zoo2")])
    successor = make_successor(old, "zoo1-5d9-y")
    assert find_successors(old.key, tracker, [sibling, successor]) == [successor]


def test_bare_pod_blocks_recreation_gate_until_confirmed() -> None:
    bare = make_owned_pod("zk", None)
    ((group, _),) = group_pods_by_owner([bare])
    gate = check_recreation(group, bare, 0.0)
    assert (gate.status, gate.action is not None) == (GateStatus.BLOCKED, True)
    assert "no controller" in gate.evidence
    ((group, _),) = group_pods_by_owner([make_owned_pod("zk-0", PODSET)])
    assert check_recreation(group, make_owned_pod("zk-0", PODSET), 0.0).is_open


def test_deployment_with_pods_of_two_revisions_is_updating() -> None:
    old, new = make_deployment_pod("zoo1"), make_deployment_pod("zoo1", "7ff")
    ((group, _),) = group_pods_by_owner([old])
    assert describe_update_in_progress(group, [old, make_deployment_pod("zoo2")]) == ""
    assert all(text in describe_update_in_progress(group, [old, new]) for text in ("deployment/zoo1", "2 revisions"))


def test_strimzi_finding_names_manual_rolling_update() -> None:
    ((group, _),) = group_pods_by_owner([make_owned_pod("zk-0", PODSET)])
    (finding,) = list_recreation_findings(group)
    assert "strimzi.io/manual-rolling-update=true" in finding.text
    ((group, _),) = group_pods_by_owner(ZOO_PODS[:1])
    assert list_recreation_findings(group) == []


@pytest.mark.parametrize(("owner", "limit"), [(PODSET, "minAvailable: 2"), (None, "maxUnavailable: 1")])
def test_proposed_pdb_uses_min_available_when_owner_has_no_scale(owner: OwnerReference | None, limit: str) -> None:
    config = make_config("zoo1", "zoo2", "zoo3")
    pods = [make_owned_pod(f"zk-{n}", owner) for n in range(3)] if owner is not None else ZOO_PODS
    (merged,) = merge_owner_groups(make_owner_groups(pods, *[config] * (1 if owner else 3)))
    assert describe_proposed_limit(merged.ensemble) == limit


def test_pdb_with_sync_error_allows_no_eviction() -> None:
    failed = make_budget(
        disruptions_allowed=1, error="strimzipodsets.core.strimzi.io does not implement the scale subresource"
    )
    verdict = predict_eviction(make_pod(), [failed])
    assert verdict.allowance is EvictionAllowance.NO
    assert "scale subresource" in verdict.reason
