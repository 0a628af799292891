"""Tests of pod scheduling, and of the scheduler's messages for unschedulable pods."""

from decimal import Decimal
from typing import Any

import pytest

from zktui.demo.controllers import scheduler_filters
from zktui.demo.controllers.scheduler import Scheduler
from zktui.demo.controllers.scheduler_filters import is_tolerated
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.quantity import parse_quantity
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, find_condition

ANTI_AFFINITY = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {"labelSelector": {"matchLabels": {"app": "zk"}}, "topologyKey": "kubernetes.io/hostname"}
        ]
    }
}


class SchedulerHarness:
    def __init__(self, nodes: int = 4) -> None:
        self.store = ObjectStore()
        self.store.create("namespaces", {"metadata": {"name": "default"}})
        for number in range(1, nodes + 1):
            self.add_node(f"node-{number}")
        self.scheduler = Scheduler(self.store, EventRecorder(self.store))

    def add_node(self, name: str) -> None:
        status = {"allocatable": {"cpu": "4", "memory": "4Gi", "pods": "110"}}
        labels = {"kubernetes.io/hostname": name, "disk": "ssd" if name == "node-2" else "hdd"}
        self.store.create("nodes", {"metadata": {"name": name, "labels": labels}, "spec": {}, "status": status})

    def add_pod(self, name: str, labels: dict[str, str] | None = None, cpu: str = "0.5", **spec: Any) -> None:
        container = {"name": "c", "image": "pause:1", "resources": {"requests": {"cpu": cpu, "memory": "1Gi"}}}
        body = {"metadata": {"name": name, "labels": labels or {}}, "spec": {"containers": [container], **spec}}
        self.store.create("pods", body)

    def add_member(self, number: int) -> None:
        self.add_pod(f"zk-{number}", {"app": "zk"}, affinity=ANTI_AFFINITY)

    def cordon(self, name: str) -> None:
        self.store.modify("nodes", "", name, lambda node: node["spec"].update(unschedulable=True))

    def schedule(self, name: str) -> str | None:
        self.scheduler.reconcile()
        return self.store.get("pods", "default", name)["spec"].get("nodeName")

    def unschedulable_message(self, name: str) -> str:
        condition = find_condition(self.store.get("pods", "default", name), "PodScheduled")
        assert condition is not None and condition["status"] == "False" and condition["reason"] == "Unschedulable"
        return condition["message"]


def test_members_spread_over_first_three_nodes():
    cluster = SchedulerHarness()
    for number in range(3):
        cluster.add_member(number)
    assert [cluster.schedule(f"zk-{number}") for number in range(3)] == ["node-1", "node-2", "node-3"]
    event = cluster.store.list("events", field_selector="reason=Scheduled")[0][0]
    assert event["message"] == "Successfully assigned default/zk-0 to node-1"


def test_unconstrained_pod_goes_to_least_loaded_node():
    cluster = SchedulerHarness(nodes=2)
    cluster.add_pod("a")
    cluster.add_pod("b", cpu="1")
    assert [cluster.schedule(name) for name in "ab"] == ["node-1", "node-2"]
    cluster.add_pod("c")
    assert cluster.schedule("c") == "node-1", "with equal pod counts, the node with less requested CPU wins"


def test_unschedulable_member_reports_reason_and_schedules_after_uncordon():
    cluster = SchedulerHarness()
    for number in range(3):
        cluster.add_member(number)
    cluster.scheduler.reconcile()
    cluster.cordon("node-4")
    cluster.add_member(3)
    assert cluster.schedule("zk-3") is None
    assert cluster.unschedulable_message("zk-3") == (
        "0/4 nodes are available: 1 node(s) were unschedulable, 3 node(s) didn't match pod anti-affinity rules. "
        "preemption: 0/4 nodes are available: 1 Preemption is not helpful for scheduling, "
        "3 No preemption victims found for incoming pod."
    )
    cluster.store.modify("nodes", "", "node-4", lambda node: node["spec"].pop("unschedulable"))
    assert cluster.schedule("zk-3") == "node-4"
    scheduled = find_condition(cluster.store.get("pods", "default", "zk-3"), "PodScheduled")
    assert scheduled is not None and scheduled["status"] == "True" and "message" not in scheduled


def test_scheduling_failure_is_recorded_once():
    cluster = SchedulerHarness(nodes=1)
    cluster.cordon("node-1")
    cluster.add_member(0)
    cluster.scheduler.reconcile()
    version = cluster.store.version
    cluster.scheduler.reconcile()
    assert cluster.store.version == version


def test_terminating_pod_occupies_node_until_deleted():
    cluster = SchedulerHarness(nodes=1)
    cluster.add_member(0)
    assert cluster.schedule("zk-0") == "node-1"
    cluster.store.delete("pods", "default", "zk-0")
    cluster.add_member(1)
    assert cluster.schedule("zk-1") is None
    cluster.store.finish_deletion("pods", "default", "zk-0")
    assert cluster.schedule("zk-1") == "node-1"


def test_anti_affinity_of_existing_pod_applies():
    cluster = SchedulerHarness(nodes=1)
    cluster.add_member(0)
    cluster.scheduler.reconcile()
    cluster.add_pod("stranger", {"app": "zk"})
    assert cluster.schedule("stranger") is None
    assert "1 node(s) didn't satisfy existing pods anti-affinity rules" in cluster.unschedulable_message("stranger")


def test_anti_affinity_terms_are_read_once_per_pod_not_per_node(monkeypatch: pytest.MonkeyPatch):
    """Otherwise the API server would block for seconds with 1,000 nodes and 10,000 pods."""
    cluster = SchedulerHarness(nodes=20)
    for number in range(10):
        cluster.add_pod(f"other-{number}", nodeName="node-1")
    queried: list[str] = []

    def get_required_terms(pod: JsonObject, kind: str) -> list[JsonObject]:
        queried.append(pod["metadata"]["name"])
        return []

    monkeypatch.setattr(scheduler_filters, "get_required_terms", get_required_terms)
    cluster.add_pod("zk-0")
    assert cluster.schedule("zk-0") == "node-10"
    assert {queried.count(f"other-{number}") for number in range(10)} == {1}


def test_scheduler_honors_requests_taints_and_selectors():
    cluster = SchedulerHarness(nodes=2)
    cluster.add_pod("big", cpu="5")
    assert cluster.schedule("big") is None
    assert cluster.unschedulable_message("big").startswith("0/2 nodes are available: 2 Insufficient cpu. ")
    cluster.add_pod("picky", nodeSelector={"disk": "ssd"})
    assert cluster.schedule("picky") == "node-2"
    cluster.add_pod("lost", nodeSelector={"disk": "tape"})
    assert cluster.schedule("lost") is None
    assert "2 node(s) didn't match Pod's node affinity/selector" in cluster.unschedulable_message("lost")
    taint = {"key": "maintenance", "effect": "NoSchedule"}
    for name in ("node-1", "node-2"):
        cluster.store.modify("nodes", "", name, lambda node: node["spec"].update(taints=[taint]))
    cluster.add_pod("shy")
    assert cluster.schedule("shy") is None
    assert "2 node(s) had untolerated taint {maintenance: }" in cluster.unschedulable_message("shy")
    cluster.add_pod("brave", tolerations=[{"key": "maintenance", "operator": "Exists"}])
    assert cluster.schedule("brave") == "node-1"


def test_pod_waits_for_bound_pvc():
    cluster = SchedulerHarness(nodes=1)
    claim = {"name": "d", "persistentVolumeClaim": {"claimName": "datadir"}}
    cluster.add_pod("zk-0", volumes=[claim])
    assert cluster.schedule("zk-0") is None
    assert (
        cluster.unschedulable_message("zk-0") == '0/1 nodes are available: persistentvolumeclaim "datadir" not found.'
    )
    cluster.store.create("persistentvolumeclaims", {"metadata": {"name": "datadir"}, "spec": {}})
    assert cluster.schedule("zk-0") is None
    cluster.store.modify(
        "persistentvolumeclaims", "default", "datadir", lambda obj: obj["status"].update(phase="Bound"), status=True
    )
    assert cluster.schedule("zk-0") == "node-1"


def make_node_selector(*names: str) -> Any:
    """Return a node selector that matches the named nodes."""
    expression = {"key": "kubernetes.io/hostname", "operator": "In", "values": list(names)}
    return {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}


def test_pod_follows_node_affinity_of_volume():
    cluster = SchedulerHarness()
    claim = {"name": "d", "persistentVolumeClaim": {"claimName": "datadir"}}
    body = {"metadata": {"name": "datadir"}, "spec": {"volumeName": "local"}, "status": {"phase": "Bound"}}
    cluster.store.create("persistentvolumeclaims", body)
    cluster.add_pod("zk-0", volumes=[claim])
    assert cluster.schedule("zk-0") is None
    assert cluster.unschedulable_message("zk-0") == (
        "0/4 nodes are available: 4 node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s). "
        "preemption: 0/4 nodes are available: 4 Preemption is not helpful for scheduling."
    )
    cluster.cordon("node-3")
    affinity = {"nodeAffinity": {"required": make_node_selector("node-3")}}
    cluster.store.create("persistentvolumes", {"metadata": {"name": "local"}, "spec": affinity})
    assert cluster.schedule("zk-0") is None
    assert cluster.unschedulable_message("zk-0") == (
        "0/4 nodes are available: 1 node(s) were unschedulable, 3 node(s) didn't match PersistentVolume's node "
        "affinity. preemption: 0/4 nodes are available: 4 Preemption is not helpful for scheduling."
    )
    cluster.store.modify("nodes", "", "node-3", lambda node: node["spec"].pop("unschedulable"))
    assert cluster.schedule("zk-0") == "node-3"


SELECTOR_TERM_CASES: list[tuple[list[dict[str, Any]], str | None]] = [
    ([{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["node-4"]}]}], "node-4"),
    ([{}], None),
    ([{}, *make_node_selector("node-2")["nodeSelectorTerms"]], "node-2"),
    ([{"matchExpressions": [{"key": "disk", "operator": "Gt", "values": ["1"]}]}], None),
    ([{"matchExpressions": [{"key": "size", "operator": "Gt", "values": ["1"]}]}], "node-3"),
    ([{"matchExpressions": [{"key": "size", "operator": "Lt", "values": ["1"]}]}], None),
]


@pytest.mark.parametrize(("terms", "node"), SELECTOR_TERM_CASES)
def test_node_selector_terms_are_ored_and_empty_term_matches_nothing(terms: Any, node: str | None):
    cluster = SchedulerHarness()
    cluster.store.modify("nodes", "", "node-3", lambda obj: obj["metadata"]["labels"].update(size="3"))
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    cluster.add_pod("zk-0", affinity={"nodeAffinity": required})
    assert cluster.schedule("zk-0") == node


@pytest.mark.parametrize(
    ("text", "value"), [("0.5", "0.5"), ("500m", "0.5"), ("1Gi", str(2**30)), ("2k", "2000"), (3, "3")]
)
def test_quantities(text: str, value: str):
    assert parse_quantity(text) == Decimal(value)


def test_tolerations():
    taint = {"key": "a", "value": "1", "effect": "NoExecute"}
    assert is_tolerated(taint, [{"operator": "Exists"}])
    assert is_tolerated(taint, [{"key": "a", "value": "1"}])
    assert not is_tolerated(taint, [{"key": "a", "value": "2"}])
    assert not is_tolerated(taint, [{"key": "a", "operator": "Exists", "effect": "NoSchedule"}])


ZK_LABELS = {"app": "zk"}
ZK_TERM = {"labelSelector": {"matchLabels": ZK_LABELS}, "topologyKey": "kubernetes.io/hostname"}


def make_spread(**fields: Any) -> list[JsonObject]:
    return [{**ZK_TERM, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", **fields}]


def make_preference(affinity_type: str) -> JsonObject:
    preference = {"weight": 1, "podAffinityTerm": ZK_TERM}
    return {affinity_type: {"preferredDuringSchedulingIgnoredDuringExecution": [preference]}}


def make_cluster_with_cordoned_empty_node() -> SchedulerHarness:
    cluster = SchedulerHarness(nodes=2)
    cluster.add_pod("zk-0", ZK_LABELS, nodeName="node-1")
    cluster.cordon("node-2")
    taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    cluster.store.modify("nodes", "", "node-2", lambda node: node["spec"].update(taints=[taint]))
    return cluster


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, None),
        ({"topologyKey": "disk"}, None),
        ({"maxSkew": 2}, "node-1"),
        ({"whenUnsatisfiable": "ScheduleAnyway"}, "node-1"),
        ({"nodeTaintsPolicy": "Honor"}, "node-1"),
        ({"nodeTaintsPolicy": "Honor", "minDomains": 2}, None),
        ({"matchLabelKeys": ["revision"]}, "node-1"),
        ({"labelSelector": {}}, "node-1"),
    ],
    ids=str,
)
def test_spread_beside_cordoned_empty_node(fields: JsonObject, expected: str | None):
    cluster = make_cluster_with_cordoned_empty_node()
    cluster.add_pod("zk-1", {**ZK_LABELS, "revision": "new"}, topologySpreadConstraints=make_spread(**fields))
    assert cluster.schedule("zk-1") == expected


@pytest.mark.parametrize(("fields", "expected"), [({}, "node-1"), ({"nodeAffinityPolicy": "Ignore"}, None)])
def test_spread_leaves_out_unselected_nodes_by_default(fields: JsonObject, expected: str | None):
    cluster = make_cluster_with_cordoned_empty_node()
    cluster.add_pod("zk-1", ZK_LABELS, nodeSelector={"disk": "hdd"}, topologySpreadConstraints=make_spread(**fields))
    assert cluster.schedule("zk-1") == expected


def test_spread_does_not_count_terminating_pod():
    cluster = make_cluster_with_cordoned_empty_node()
    cluster.add_pod("zk-1", ZK_LABELS, topologySpreadConstraints=make_spread())
    assert cluster.schedule("zk-1") is None
    assert "1 node(s) didn't match pod topology spread constraints," in cluster.unschedulable_message("zk-1")
    cluster.store.delete("pods", "default", "zk-0")
    assert cluster.store.get("pods", "default", "zk-0")["metadata"]["deletionTimestamp"]
    assert cluster.schedule("zk-1") == "node-1"


def test_required_spread_needs_topology_label():
    cluster = SchedulerHarness()
    cluster.add_pod("zk-0", ZK_LABELS, topologySpreadConstraints=make_spread(topologyKey="rack"))
    assert cluster.schedule("zk-0") is None
    assert "spread constraints (missing required label)" in cluster.unschedulable_message("zk-0")


@pytest.mark.parametrize(
    ("existing", "incoming", "expected"),
    [
        ({}, {}, "node-1"),
        ({}, {"affinity": make_preference("podAntiAffinity")}, "node-2"),
        ({"affinity": make_preference("podAntiAffinity")}, {}, "node-2"),
        ({}, {"topologySpreadConstraints": make_spread(whenUnsatisfiable="ScheduleAnyway")}, "node-2"),
    ],
    ids=["no preference", "own anti-affinity", "existing pod's anti-affinity", "soft spread"],
)
def test_preference_outweighs_pod_count(existing: JsonObject, incoming: JsonObject, expected: str):
    cluster = SchedulerHarness(nodes=2)
    cluster.add_pod("zk-0", ZK_LABELS, nodeName="node-1", **existing)
    cluster.add_pod("a", nodeName="node-2")
    cluster.add_pod("b", nodeName="node-2")
    cluster.add_pod("zk-1", ZK_LABELS, **incoming)
    assert cluster.schedule("zk-1") == expected


def test_preferred_affinity_draws_pod_to_its_peer():
    cluster = SchedulerHarness()
    cluster.add_pod("zk-0", ZK_LABELS, nodeName="node-3")
    cluster.add_pod("client", affinity=make_preference("podAffinity"))
    assert cluster.schedule("client") == "node-3"
