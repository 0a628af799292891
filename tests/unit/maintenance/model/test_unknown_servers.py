"""How the successor of a ZooKeeper server of no known ensemble is known, and that a run's record keeps it."""

from __future__ import annotations

import json
import random
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.state.test_lease_payload import spoil, state
from zktui.core.kube.labels import Labels
from zktui.core.kube.objects import OwnerReference, Pod, PodKey
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.model.unknown_servers import ReplacementTracker, create_tracker, get_confirmation, is_related
from zktui.maintenance.state.lease_payload import LeaseRecordError, decode_record, encode_record

WRITTEN_BEFORE = (
    '{"v":1,"run":"run-1","who":"ann@laptop/1 (run-1)","started":1800000000.0,"status":"running","at":0,'
    '"ensembles":[["default","zk","sts"]],"nodes":[{"node":"node-1","uid":"n1","step":"drain","cordoned":true,'
    '"pods":[{"ns":"web","pod":"web-1","uid":"w1","step":"gone"},{"ns":"default","pod":"zk-0","uid":"u0",'
    '"step":"placed","ensemble":0,"successor":"u9","on":"node-4"}]}],"options":{},"sent":["u0"]}'
)
"""As a Lease has it from a zktui that did not know of such servers."""
KNOWN = ReplacementTracker("rs-1", "zoo1", frozenset({"a", "b"}), responds=True)


def test_a_state_written_before_there_were_lineages_opens() -> None:
    found = decode_record(WRITTEN_BEFORE)
    assert [(pod.pod.name, pod.unknown_server) for pod in found.nodes[0].pods] == [("web-1", None), ("zk-0", None)]


def test_what_is_known_of_such_a_server_outlives_its_node() -> None:
    base = state()
    server = PodRun(PodKey("podset", "my-zk-0", "s0"), False, PodStep.DELETED, unknown_server=KNOWN)
    first, *rest = base.run.nodes
    over = replace(first, step=NodeStep.VERIFIED, pods=(server, *first.pods))
    text = encode_record(base.with_nodes((over, *rest)))
    found = {pod.pod.name: pod.unknown_server for pod in decode_record(text).nodes[0].pods}
    assert found["my-zk-0"] == KNOWN and "web-1" not in found

    rng = random.Random(7)
    for _ in range(600):
        kept = json.loads(text)
        spoil(kept, rng, [None, True, -1, "x", [], {}])
        try:
            decode_record(json.dumps(kept))
        except LeaseRecordError:
            continue


def pod(name: str, owner: OwnerReference | None, labels: Labels | None = None, **more: Any) -> Pod:
    return Pod("a", name, f"uid-{name}", owner=owner, labels=labels or {}, **more)


def replicas(deployment: str, revision: str) -> tuple[OwnerReference, Labels]:
    return OwnerReference("ReplicaSet", f"{deployment}-{revision}", f"rs-{revision}"), {"pod-template-hash": revision}


SET = OwnerReference("StrimziPodSet", "my-zk", "set-1")


@pytest.mark.parametrize(
    ("gone", "other", "same"),
    [
        (pod("my-zk-0", SET), pod("my-zk-1", SET), True),
        (pod("zoo1-a-x", *replicas("zoo1", "a")), pod("zoo1-a-y", *replicas("zoo1", "a")), True),
        (pod("zoo1-a-x", *replicas("zoo1", "a")), pod("zoo1-b-x", *replicas("zoo1", "b")), True),
        (pod("zoo1-a-x", *replicas("zoo1", "a")), pod("zoo2-c-x", *replicas("zoo2", "c")), False),
        (pod("one", None), pod("two", None), False),
        (pod("one", None), replace(pod("one", None), uid="another"), True),
        (pod("my-zk-0", SET), pod("my-zk-1", SET, phase="Failed"), False),
        (pod("my-zk-0", SET), replace(pod("my-zk-0", SET), namespace="b"), False),
    ],
)
def test_of_one_lineage(gone: Pod, other: Pod, same: bool) -> None:
    assert is_related(gone.key, create_tracker(gone), other) is same


def test_only_these_findings_take_a_word() -> None:
    assert get_confirmation("unknown-zookeeper:podset/my-zk-0") == "my-zk-0"
    assert get_confirmation("no-budget") == get_confirmation("a/b") == ""
