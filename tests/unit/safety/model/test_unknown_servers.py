"""Tests of identifying an unknown ZooKeeper server's successor, and of storing its tracker in the Lease."""

import json
import random
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.state.samples import corrupt_value, make_state
from zktui.core.kube.labels import Labels
from zktui.core.kube.objects import OwnerReference, Pod, PodKey
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.state.lease_record import decode_record, encode_record
from zktui.safety.lease.run_header import LeaseRecordError
from zktui.safety.model.unknown_servers import ReplacementTracker, create_tracker, get_confirmation, is_related

LEGACY_RECORD = (
    '{"v":1,"run":"run-1","who":"ann@laptop/1 (run-1)","started":1800000000.0,"status":"running","at":0,'
    '"ensembles":[["default","zk","sts"]],"nodes":[{"node":"node-1","uid":"n1","step":"drain","cordoned":true,'
    '"pods":[{"ns":"web","pod":"web-1","uid":"w1","step":"gone"},{"ns":"default","pod":"zk-0","uid":"u0",'
    '"step":"placed","ensemble":0,"successor":"u9","on":"node-4"}]}],"options":{},"sent":["u0"]}'
)
"""A Lease record from a version of zktui that did not track unknown servers."""
TRACKER = ReplacementTracker("rs-1", "zoo1", frozenset({"a", "b"}), responds=True)


def test_record_without_trackers_is_decoded() -> None:
    record = decode_record(LEGACY_RECORD)
    assert [(pod.key.name, pod.unknown_server) for pod in record.nodes[0].pods] == [("web-1", None), ("zk-0", None)]


def test_tracker_is_stored_after_its_node_is_finished() -> None:
    base_state = make_state()
    server = PodRun(PodKey("podset", "my-zk-0", "s0"), False, PodStep.DELETED, unknown_server=TRACKER)
    first, *rest = base_state.run.nodes
    finished_node = replace(first, step=NodeStep.VERIFIED, pods=(server, *first.pods))
    text = encode_record(base_state.with_nodes((finished_node, *rest)))
    trackers = {pod.key.name: pod.unknown_server for pod in decode_record(text).nodes[0].pods}
    assert trackers["my-zk-0"] == TRACKER and "web-1" not in trackers

    rng = random.Random(7)
    for _ in range(600):
        payload = json.loads(text)
        corrupt_value(payload, rng, [None, True, -1, "x", [], {}])
        try:
            decode_record(json.dumps(payload))
        except LeaseRecordError:
            continue


def make_pod(name: str, owner: OwnerReference | None, labels: Labels | None = None, **fields: Any) -> Pod:
    return Pod("a", name, f"uid-{name}", owner=owner, labels=labels or {}, **fields)


def make_replicaset_metadata(deployment: str, revision: str) -> tuple[OwnerReference, Labels]:
    return OwnerReference("ReplicaSet", f"{deployment}-{revision}", f"rs-{revision}"), {"pod-template-hash": revision}


PODSET_OWNER = OwnerReference("StrimziPodSet", "my-zk", "set-1")


@pytest.mark.parametrize(
    ("evicted", "other", "expected"),
    [
        (make_pod("my-zk-0", PODSET_OWNER), make_pod("my-zk-1", PODSET_OWNER), True),
        (
            make_pod("zoo1-a-x", *make_replicaset_metadata("zoo1", "a")),
            make_pod("zoo1-a-y", *make_replicaset_metadata("zoo1", "a")),
            True,
        ),
        (
            make_pod("zoo1-a-x", *make_replicaset_metadata("zoo1", "a")),
            make_pod("zoo1-b-x", *make_replicaset_metadata("zoo1", "b")),
            True,
        ),
        (
            make_pod("zoo1-a-x", *make_replicaset_metadata("zoo1", "a")),
            make_pod("zoo2-c-x", *make_replicaset_metadata("zoo2", "c")),
            False,
        ),
        (make_pod("one", None), make_pod("two", None), False),
        (make_pod("one", None), replace(make_pod("one", None), uid="another"), True),
        (make_pod("my-zk-0", PODSET_OWNER), make_pod("my-zk-1", PODSET_OWNER, phase="Failed"), False),
        (make_pod("my-zk-0", PODSET_OWNER), replace(make_pod("my-zk-0", PODSET_OWNER), namespace="b"), False),
    ],
)
def test_is_related_matches_pods_of_same_workload(evicted: Pod, other: Pod, expected: bool) -> None:
    assert is_related(evicted.key, create_tracker(evicted), other) is expected


def test_only_unknown_server_codes_have_confirmation() -> None:
    assert get_confirmation("unknown-zookeeper:podset/my-zk-0") == "my-zk-0"
    assert get_confirmation("no-budget") == get_confirmation("a/b") == ""
