"""Voters that a scale-down has left behind, and servers that are in no voter list."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_config, make_pod, make_report, make_statefulset
from zktui.core.diagnosis.voter_list import find_leftover_voters, find_unlisted_members
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import Ensemble, Server, ServerMode


def assemble(ordinals, config, mode=ServerMode.FOLLOWER):
    pods = [make_pod(f"zk-{n}") for n in ordinals]
    return assemble_members(pods, {pod.uid: make_report(pod.key, mode) for pod in pods}, config)


@pytest.mark.parametrize(
    ("host", "replicas", "first_ordinal", "is_leftover"),
    [
        ("zk-3.zk-hs.default.svc.cluster.local", 3, 0, True),
        ("zk-3.zk-hs", 3, 0, True),
        ("zk-3.zk-hs.default.svc.cluster.local", 4, 0, False),
        ("zk-3.zk-hs.default.svc.cluster.local", 3, 1, False),
        ("zk-3.zk-hs.other.svc.cluster.local", 3, 0, False),
        ("zk-3.example.org", 3, 0, False),
        ("old-zk-3.zk-hs", 3, 0, False),
        ("10.0.0.4", 3, 0, False),
    ],
)
def test_only_own_ordinals_beyond_the_replicas_are_leftovers(host, replicas, first_ordinal, is_leftover):
    config = replace(make_config(), servers=(*make_config().servers, Server(4, host)))
    ensemble = Ensemble(make_statefulset(replicas=replicas, first_ordinal=first_ordinal, service="zk-hs"), "zookeeper")
    assert [s.myid for s in find_leftover_voters(ensemble, assemble(range(3), config), config)] == [4] * is_leftover


@pytest.mark.parametrize(
    ("ordinals", "reported_id", "mode", "is_unlisted"),
    [
        ((0, 1, 2, 3), 4, ServerMode.FOLLOWER, True),
        ((0, 1, 2, 3), None, ServerMode.LOOKING, True),
        ((0, 1, 2, 3), 1, ServerMode.FOLLOWER, False),  # a duplicate id, which has its own message
        ((0, 1, 3), None, ServerMode.FOLLOWER, False),  # it may be server 3
        ((0, 1, 2, 3), 4, ServerMode.UNREACHABLE, False),
    ],
)
def test_server_is_unlisted_only_if_that_is_certain(ordinals, reported_id, mode, is_unlisted):
    ids = {"uid-zk-0": 1} | ({"uid-zk-3": reported_id} if reported_id else {})
    config = replace(make_config(), server_ids=ids)
    unlisted = find_unlisted_members(assemble(ordinals, config, mode), config)
    assert [member.pod.name for member in unlisted] == ["zk-3"] * is_unlisted
