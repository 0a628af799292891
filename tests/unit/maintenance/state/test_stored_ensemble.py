"""Tests for restoring an ensemble with several owners from the run's record."""

import json

from msgspec.structs import replace

from tests.unit.core.builders import make_statefulset
from tests.unit.core.discovery.builders import ZOO_CONFIG, ZOO_PODS, make_deployment_pod, make_owner_groups
from tests.unit.maintenance.state.samples import make_state
from zktui.core.discovery.merge_groups import OwnerGroup, merge_owner_groups
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.state.lease_record import decode_record, encode_record
from zktui.maintenance.state.stored_ensemble import ensemble_from_json, owner_groups_to_json


def round_trip(ensemble: Ensemble, *current_groups: Ensemble) -> Ensemble | None:
    stored = json.loads(json.dumps(owner_groups_to_json(ensemble)))
    return ensemble_from_json(ensemble.key, stored, {group.key.uid: group for group in current_groups})


def test_deployments_are_restored_without_pods() -> None:
    (zoo,) = (
        merged.ensemble
        for merged in merge_owner_groups(make_owner_groups(ZOO_PODS, ZOO_CONFIG, ZOO_CONFIG, ZOO_CONFIG))
    )
    restored = round_trip(zoo)
    assert restored is not None
    assert (restored.key, restored.owner_names, restored.stabilization_period) == (
        zoo.key,
        zoo.owner_names,
        zoo.stabilization_period,
    )
    assert restored.statefulset.replicas == 3
    assert all(restored.owns(make_deployment_pod(f"zoo{n}", "7ff")) for n in (1, 2, 3))
    assert [str(group.statefulset.selector) for group in restored.parts] == ["app=zk"] * 3


def test_statefulsets_are_restored_from_current_state() -> None:
    first, second = detect_ensembles([make_statefulset("zk-a"), make_statefulset("zk-b")])
    (combined,) = (
        merged.ensemble
        for merged in merge_owner_groups([OwnerGroup(first, (), ZOO_CONFIG), OwnerGroup(second, (), ZOO_CONFIG)])
    )
    scaled = replace(first, statefulset=replace(first.statefulset, replicas=5))
    restored = round_trip(combined, scaled, second)
    assert restored is not None
    assert (restored.key, restored.statefulset.replicas) == (combined.key, 8)
    assert round_trip(combined, first) is None, "one StatefulSet no longer exists"


def test_record_omits_owner_groups_for_single_statefulsets() -> None:
    assert "crews" not in json.loads(encode_record(make_state()))
    assert decode_record(encode_record(make_state())).owner_groups == ()


def test_record_keeps_owner_groups_for_multi_owner_ensemble() -> None:
    (zoo,) = (
        merged.ensemble
        for merged in merge_owner_groups(make_owner_groups(ZOO_PODS, ZOO_CONFIG, ZOO_CONFIG, ZOO_CONFIG))
    )
    with_both = replace(make_state(), ensembles=(*make_state().ensembles, zoo))
    single_owner, multi_owner = decode_record(encode_record(with_both)).owner_groups
    assert single_owner == []
    assert ensemble_from_json(zoo.key, multi_owner, {}) is not None
