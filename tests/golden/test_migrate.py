"""Checks the conversions for which no stored file has the old shape, on stored files that are edited to have it."""

import json

import pytest

from tests.golden.samples import V0_5, V0_6, read_object
from zktui.clients.kube.api.resources import LEASES
from zktui.maintenance.state.lease_record import decode_record
from zktui.safety.model.object_names import STATE_ANNOTATION


def read_state(release):
    """Return the record of a run that was killed on the first of its two nodes."""
    return json.loads(read_object(LEASES, release / "cluster/lease-replace-killed.json").annotations[STATE_ANNOTATION])


@pytest.mark.parametrize(
    ("keys", "is_kept"), [({}, False), ({"v": 1}, False), ({"v": 1, "evictsUnbound": True}, True)], ids=str
)
def test_two_waiting_is_kept_only_if_it_was_given_with_its_current_meaning(keys, is_kept):
    state = read_state(V0_6) | keys
    state["options"]["acknowledged"].append("two-waiting")
    assert ("two-waiting" in decode_record(json.dumps(state)).options.acknowledged) is is_kept


@pytest.mark.parametrize(
    ("node_keys", "is_announced", "is_lifted"),
    [
        ({}, False, False),
        ({"cordoned": True}, False, True),
        ({}, True, True),
        ({"cordoned": True, "work": {"status": "running"}}, False, False),
    ],
    ids=["not cordoned", "cordoned", "about to be cordoned", "worked on"],
)
def test_cordon_ahead_of_the_current_node_is_lifted(node_keys, is_announced, is_lifted):
    state = read_state(V0_5)
    _, later = state["nodes"]
    later.update(node_keys)
    if is_announced:
        state["doing"] = ["cordon", later["node"]]
    assert decode_record(json.dumps(state)).uncordoning == ((later["node"],) if is_lifted else ())


def test_owner_group_loses_the_labels_of_its_node():
    labels = {"app": "zk", "topology.kubernetes.io/zone": "a", "topology.kubernetes.io/region": "west"}
    state = read_state(V0_6) | {"crews": [[{"kind": "Deployment", "labels": labels}]]}
    assert decode_record(json.dumps(state)).owner_groups == ([{"kind": "Deployment", "labels": {"app": "zk"}}],)
