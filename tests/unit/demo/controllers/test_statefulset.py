"""Tests of the StatefulSet controller, with pod readiness set by the test."""

from typing import Any

import pytest

from zktui.demo.controllers.revisions import REVISION_HASH_LABEL
from zktui.demo.controllers.statefulset import StatefulSetController
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import get_labels, get_meta


class StatefulSetHarness:
    """A StatefulSet `zk` whose pods the test binds and marks as ready."""

    def __init__(self, replicas: int = 3, policy: str = "OrderedReady", **spec: Any) -> None:
        self.store = ObjectStore()
        self.store.create("namespaces", {"metadata": {"name": "default"}})
        self.controller = StatefulSetController(self.store, EventRecorder(self.store))
        template = {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": [{"name": "c", "image": "zk:1"}]}}
        body = {
            "serviceName": "zk-hs",
            "replicas": replicas,
            "podManagementPolicy": policy,
            "selector": {"matchLabels": {"app": "zk"}},
            "template": template,
            "volumeClaimTemplates": [{"metadata": {"name": "datadir"}, "spec": {"accessModes": ["ReadWriteOnce"]}}],
            **spec,
        }
        self.store.create("statefulsets.apps", {"metadata": {"name": "zk"}, "spec": body})
        self.sync()

    def sync(self) -> list[str]:
        """Reconcile until nothing changes, and return the pod names."""
        version = -1
        while version != self.store.version:
            version = self.store.version
            self.controller.reconcile()
        return [pod["metadata"]["name"] for pod in self.store.list("pods")[0]]

    def set_ready(self, *ordinals: int, ready: bool = True) -> list[str]:
        condition = {"type": "Ready", "status": "True" if ready else "False"}
        status = {"phase": "Running", "conditions": [condition]}
        for ordinal in ordinals:
            name = f"zk-{ordinal}"
            if not self.get_pod(ordinal)["spec"].get("nodeName"):
                self.store.modify("pods", "default", name, lambda pod: pod["spec"].update(nodeName="node-1"))
            self.store.modify("pods", "default", name, lambda pod: pod["status"].update(status), status=True)
        return self.sync()

    def get_pod(self, ordinal: int) -> dict[str, Any]:
        return self.store.get("pods", "default", f"zk-{ordinal}")

    def terminating_pods(self) -> list[str]:
        return [get_meta(pod)["name"] for pod in self.store.list("pods")[0] if get_meta(pod).get("deletionTimestamp")]

    def finish_deletion(self, ordinal: int) -> list[str]:
        self.store.finish_deletion("pods", "default", f"zk-{ordinal}")
        return self.sync()

    def update_spec(self, **spec: Any) -> list[str]:
        self.store.modify("statefulsets.apps", "default", "zk", lambda obj: obj["spec"].update(spec))
        return self.sync()

    def set_image(self, image: str) -> list[str]:
        template = {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": [{"name": "c", "image": image}]}}
        return self.update_spec(template=template)

    @property
    def status(self) -> dict[str, Any]:
        return self.store.get("statefulsets.apps", "default", "zk")["status"]


def test_ordered_ready_creates_pods_one_at_a_time():
    sts = StatefulSetHarness()
    assert sts.sync() == ["zk-0"]
    assert sts.set_ready(0) == ["zk-0", "zk-1"]
    assert sts.set_ready(1) == ["zk-0", "zk-1", "zk-2"]
    assert sts.status["readyReplicas"] == 2
    sts.set_ready(2)
    assert sts.status["readyReplicas"] == 3
    assert sts.status["currentRevision"] == sts.status["updateRevision"]


def test_parallel_creates_all_pods_at_once():
    assert StatefulSetHarness(policy="Parallel").sync() == ["zk-0", "zk-1", "zk-2"]


def test_pod_has_stable_identity_and_pvc():
    sts = StatefulSetHarness(policy="Parallel")
    pod = sts.get_pod(1)
    assert (pod["spec"]["hostname"], pod["spec"]["subdomain"]) == ("zk-1", "zk-hs")
    assert get_labels(pod)["statefulset.kubernetes.io/pod-name"] == "zk-1"
    assert get_labels(pod)["apps.kubernetes.io/pod-index"] == "1"
    claim = {"name": "datadir", "persistentVolumeClaim": {"claimName": "datadir-zk-1"}}
    assert claim in pod["spec"]["volumes"]
    names = [get_meta(claim)["name"] for claim in sts.store.list("persistentvolumeclaims", None, "app=zk")[0]]
    assert names == ["datadir-zk-0", "datadir-zk-1", "datadir-zk-2"]


def test_deleted_pod_is_recreated_with_new_uid_and_same_pvc():
    sts = StatefulSetHarness(policy="Parallel")
    sts.set_ready(0, 1, 2)
    uid, claims = get_meta(sts.get_pod(1))["uid"], sts.store.list("persistentvolumeclaims")[0]
    sts.store.delete("pods", "default", "zk-1")
    sts.sync()
    assert get_meta(sts.get_pod(1))["uid"] == uid, "a terminating pod must not be replaced yet"
    assert sts.finish_deletion(1) == ["zk-0", "zk-1", "zk-2"]
    assert get_meta(sts.get_pod(1))["uid"] != uid
    assert sts.store.list("persistentvolumeclaims")[0] == claims


def test_pending_pod_gets_its_missing_pvc():
    sts = StatefulSetHarness(replicas=1)
    sts.store.delete("persistentvolumeclaims", "default", "datadir-zk-0")
    sts.sync()
    assert sts.store.find("persistentvolumeclaims", "default", "datadir-zk-0") is not None


def test_ordered_ready_recreation_waits_for_unready_lower_ordinal():
    sts = StatefulSetHarness()
    for ordinal in range(3):
        sts.set_ready(ordinal)
    sts.set_ready(0, ready=False)
    sts.store.delete("pods", "default", "zk-2")
    assert sts.finish_deletion(2) == ["zk-0", "zk-1"]
    assert sts.set_ready(0) == ["zk-0", "zk-1", "zk-2"]


def test_scale_down_deletes_highest_ordinal_first():
    sts = StatefulSetHarness()
    for ordinal in range(3):
        sts.set_ready(ordinal)
    sts.update_spec(replicas=1)
    assert sts.terminating_pods() == ["zk-2"]
    sts.finish_deletion(2)
    assert sts.terminating_pods() == ["zk-1"]
    assert sts.finish_deletion(1) == ["zk-0"]


def test_pod_is_available_after_min_ready_seconds():
    sts = StatefulSetHarness(minReadySeconds=30)
    pod = sts.get_pod(0)
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": format_now()}
    status = {"phase": "Running", "conditions": [ready]}
    sts.store.modify("pods", "default", "zk-0", lambda pod: pod["status"].update(status), status=True)
    assert sts.sync() == ["zk-0"]
    assert (sts.status["readyReplicas"], sts.status["availableReplicas"]) == (1, 0)
    assert 0 < (sts.controller.reconcile() or 0) <= 30
    ready["lastTransitionTime"] = "2026-01-01T00:00:00Z"
    sts.store.modify("pods", "default", "zk-0", lambda pod: pod["status"].update(status), status=True)
    assert sts.sync() == ["zk-0", "zk-1"]
    assert sts.status["availableReplicas"] == 1
    assert sts.get_pod(0)["metadata"]["uid"] == pod["metadata"]["uid"]


RETENTION_CASES: list[tuple[dict[str, str], list[list[str]], list[list[str]]]] = [
    ({}, [[], [], []], [[], []]),
    ({"whenDeleted": "Delete"}, [["zk"], ["zk"], ["zk"]], [["zk"], ["zk"]]),
    ({"whenScaled": "Delete"}, [[], [], []], [[], ["zk-2"]]),
    ({"whenDeleted": "Delete", "whenScaled": "Delete"}, [["zk"], ["zk"], ["zk"]], [["zk"], ["zk-2"]]),
]
"""Each case has a retention policy, the owners of all three PVCs, and the owners of the last two after scaling to 2."""


@pytest.mark.parametrize(("policy", "before", "after"), RETENTION_CASES)
def test_retention_policy_sets_pvc_owners(policy: dict[str, str], before: list[list[str]], after: list[list[str]]):
    sts = StatefulSetHarness(policy="Parallel", persistentVolumeClaimRetentionPolicy=policy)
    sts.set_ready(0, 1, 2)

    def get_owner_names(ordinal: int) -> list[str]:
        claim = sts.store.get("persistentvolumeclaims", "default", f"datadir-zk-{ordinal}")
        return [owner["name"] for owner in get_meta(claim).get("ownerReferences", [])]

    assert [get_owner_names(ordinal) for ordinal in range(3)] == before
    sts.update_spec(replicas=2)
    assert [get_owner_names(1), get_owner_names(2)] == after
    sts.update_spec(replicas=3)
    assert get_owner_names(2) == before[2]


def test_rolling_update_replaces_pods_one_at_a_time_from_highest():
    sts = StatefulSetHarness(policy="Parallel")
    sts.set_ready(0, 1, 2)
    old_revision = sts.status["currentRevision"]
    sts.set_image("zk:2")
    assert sts.terminating_pods() == ["zk-2"]
    assert sts.status["updateRevision"] != old_revision
    sts.finish_deletion(2)
    assert sts.terminating_pods() == [], "zk-2 is not ready yet"
    sts.set_ready(2)
    assert sts.terminating_pods() == ["zk-1"]
    sts.finish_deletion(1)
    sts.set_ready(1)
    sts.finish_deletion(0)
    sts.set_ready(0)
    assert sts.terminating_pods() == []
    assert sts.status["currentRevision"] == sts.status["updateRevision"] != old_revision
    pod_revisions = {get_labels(sts.get_pod(ordinal))[REVISION_HASH_LABEL] for ordinal in range(3)}
    assert pod_revisions == {sts.status["updateRevision"]}


def test_parallel_update_deletes_all_unavailable_old_pods_at_once():
    """In Kubernetes 1.37, zk-2 uses up maxUnavailable, but members that become unready as a result are deleted too."""
    sts = StatefulSetHarness(policy="Parallel")
    sts.set_ready(0, 1, 2)
    sts.set_image("zk:2")
    assert sts.terminating_pods() == ["zk-2"]
    sts.set_ready(0, ready=False)
    assert sts.terminating_pods() == ["zk-0", "zk-2"]
    sts.finish_deletion(2)
    sts.set_ready(2)
    assert sts.terminating_pods() == ["zk-0"], "zk-1 is available, so maxUnavailable protects it"


def test_ordered_ready_update_waits_for_unavailable_pod():
    sts = StatefulSetHarness()
    for ordinal in range(3):
        sts.set_ready(ordinal)
    sts.set_ready(0, ready=False)
    sts.set_image("zk:2")
    assert sts.terminating_pods() == []
    sts.set_ready(0)
    assert sts.terminating_pods() == ["zk-2"]


@pytest.mark.parametrize(("value", "deleted_count"), [(1, 1), (2, 2), ("50%", 1), ("67%", 2), ("1%", 1), ("100%", 3)])
def test_rolling_update_honors_max_unavailable(value: int | str, deleted_count: int):
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": value}}
    sts = StatefulSetHarness(policy="Parallel", updateStrategy=strategy)
    sts.set_ready(0, 1, 2)
    sts.set_image("zk:2")
    assert sts.terminating_pods() == ["zk-0", "zk-1", "zk-2"][3 - deleted_count :]


def test_rollback_reuses_revision_with_new_number():
    sts = StatefulSetHarness(policy="Parallel")
    sts.set_ready(0, 1, 2)
    first = sts.status["updateRevision"]
    sts.set_image("zk:2")
    sts.set_image("zk:1")
    assert sts.status["updateRevision"] == first
    revisions = {get_meta(entry)["name"]: entry["revision"] for entry in sts.store.list("controllerrevisions.apps")[0]}
    assert revisions[first] == 3
    assert sorted(revisions.values()) == [2, 3]


def test_on_delete_updates_only_deleted_pods():
    sts = StatefulSetHarness(policy="Parallel", updateStrategy={"type": "OnDelete"})
    sts.set_ready(0, 1, 2)
    sts.set_image("zk:2")
    assert sts.terminating_pods() == []
    sts.store.delete("pods", "default", "zk-0")
    sts.finish_deletion(0)
    assert sts.get_pod(0)["spec"]["containers"][0]["image"] == "zk:2"
    assert sts.get_pod(1)["spec"]["containers"][0]["image"] == "zk:1"


def test_pod_below_partition_is_recreated_with_old_revision():
    sts = StatefulSetHarness(
        policy="Parallel", updateStrategy={"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}
    )
    sts.set_ready(0, 1, 2)
    sts.set_image("zk:2")
    assert sts.terminating_pods() == ["zk-2"]
    sts.finish_deletion(2)
    sts.set_ready(2)
    assert sts.terminating_pods() == []
    sts.store.delete("pods", "default", "zk-0")
    sts.finish_deletion(0)
    assert sts.get_pod(0)["spec"]["containers"][0]["image"] == "zk:1"
    assert sts.get_pod(2)["spec"]["containers"][0]["image"] == "zk:2"


def test_failed_pod_is_recreated():
    sts = StatefulSetHarness(policy="Parallel")
    uid = get_meta(sts.get_pod(0))["uid"]
    sts.store.modify("pods", "default", "zk-0", lambda pod: pod["status"].update(phase="Failed"), status=True)
    sts.sync()
    assert get_meta(sts.get_pod(0))["uid"] != uid


def test_unrelated_pod_with_same_name_is_not_adopted():
    sts = StatefulSetHarness(policy="Parallel", replicas=0)
    container = {"name": "c", "image": "x:1"}
    sts.store.create("pods", {"metadata": {"name": "zk-0"}, "spec": {"containers": [container]}})
    sts.update_spec(replicas=1)
    assert "ownerReferences" not in get_meta(sts.get_pod(0))


def test_new_stateful_set_adopts_orphaned_pods_and_revisions() -> None:
    sts = StatefulSetHarness()
    sts.set_ready(0)
    sts.set_ready(1)
    sts.set_ready(2)
    pod_uids = [get_meta(sts.get_pod(ordinal))["uid"] for ordinal in range(3)]
    revisions = [entry["metadata"]["name"] for entry in sts.store.list("controllerrevisions.apps")[0]]
    old_sts = sts.store.get("statefulsets.apps", "default", "zk")
    sts.store.delete("statefulsets.apps", "default", "zk", propagation="Orphan")
    assert [get_meta(sts.get_pod(ordinal)).get("ownerReferences") for ordinal in range(3)] == [[], [], []]
    containers = [{"name": "c", "image": "zk:1"}]
    labels = {"app": "other"}
    unrelated_pod = {
        "metadata": {"name": "zk-9", "namespace": "default", "labels": labels},
        "spec": {"containers": containers},
    }
    sts.store.create("pods", unrelated_pod)
    sts.store.create("statefulsets.apps", {"metadata": {"name": "zk"}, "spec": old_sts["spec"]})
    sts.sync()
    new_uid = get_meta(sts.store.get("statefulsets.apps", "default", "zk"))["uid"]
    assert new_uid != get_meta(old_sts)["uid"]
    assert [get_meta(sts.get_pod(ordinal))["uid"] for ordinal in range(3)] == pod_uids
    assert {get_meta(sts.get_pod(ordinal))["ownerReferences"][0]["uid"] for ordinal in range(3)} == {new_uid}
    assert not get_meta(sts.get_pod(9)).get("ownerReferences")
    assert [entry["metadata"]["name"] for entry in sts.store.list("controllerrevisions.apps")[0]] == revisions
    status = sts.store.get("statefulsets.apps", "default", "zk")["status"]
    assert (status["readyReplicas"], status["currentRevision"]) == (3, revisions[0])
