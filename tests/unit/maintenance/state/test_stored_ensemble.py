"""An ensemble of several owners is found again by what the run's record keeps of it."""

from __future__ import annotations

import json

from msgspec.structs import replace

from tests.unit.core.builders import statefulset
from tests.unit.core.discovery.test_membership import ZOOS, crews, deployed, told
from tests.unit.maintenance.state.test_lease_payload import state
from zktui.core.discovery.membership import OwnerGroup, merge_owner_groups
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.state.lease_payload import decode_record, encode_record
from zktui.maintenance.state.stored_ensemble import ensemble_from_json, owner_groups_to_json

LINES = told("zoo1", "zoo2", "zoo3")


def again(ensemble: Ensemble, *sets: Ensemble) -> Ensemble | None:
    found = json.loads(json.dumps(owner_groups_to_json(ensemble)))
    return ensemble_from_json(ensemble.key, found, {each.key.uid: each for each in sets})


def test_three_deployments_are_found_without_a_pod() -> None:
    (zoo,) = (joined.ensemble for joined in merge_owner_groups(crews(ZOOS, LINES, LINES, LINES)))
    found = again(zoo)
    assert found is not None
    assert (found.key, found.owner_names, found.stabilization_period) == (
        zoo.key,
        zoo.owner_names,
        zoo.stabilization_period,
    )
    assert found.statefulset.replicas == 3
    assert all(found.owns(deployed(f"zoo{n}", "7ff")) for n in (1, 2, 3))
    assert [str(crew.statefulset.selector) for crew in found.parts] == ["app=zk"] * 3


def test_statefulsets_are_taken_as_they_are_now() -> None:
    one, other = detect_ensembles([statefulset("zk-a"), statefulset("zk-b")])
    (both,) = (
        joined.ensemble for joined in merge_owner_groups([OwnerGroup(one, (), LINES), OwnerGroup(other, (), LINES)])
    )
    now = replace(one, statefulset=replace(one.statefulset, replicas=5))
    found = again(both, now, other)
    assert found is not None
    assert (found.key, found.statefulset.replicas) == (both.key, 8)
    assert again(both, one) is None, "one of them was deleted meanwhile"


def test_a_record_has_nothing_of_it_where_each_ensemble_is_one_statefulset() -> None:
    assert "crews" not in json.loads(encode_record(state()))
    assert decode_record(encode_record(state())).owner_groups == ()


def test_a_record_keeps_it_for_those_that_are_more() -> None:
    (zoo,) = (joined.ensemble for joined in merge_owner_groups(crews(ZOOS, LINES, LINES, LINES)))
    with_both = replace(state(), ensembles=(*state().ensembles, zoo))
    plain, kept = decode_record(encode_record(with_both)).owner_groups
    assert plain == []
    assert ensemble_from_json(zoo.key, kept, {}) is not None
