"""Tests of the object store: versions, generations, conflicts, graceful deletion, history and past states."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.unit.demo.conftest import Object
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.store import ObjectStore, deep_copy
from zktui.demo.storage.watch_history import StoreChange

STATEFUL_SETS = "statefulsets.apps"


def make_stateful_set(**spec: Any) -> Object:
    template = {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": [{"name": "a", "image": "b:1"}]}}
    selector = {"matchLabels": {"app": "zk"}}
    return {"metadata": {"name": "zk"}, "spec": {"selector": selector, "template": template, **spec}}


def test_create_sets_metadata_and_defaults(store: ObjectStore) -> None:
    sts = store.create(STATEFUL_SETS, make_stateful_set())
    assert sts["metadata"]["generation"] == 1
    assert sts["metadata"]["namespace"] == "default"
    assert len(sts["metadata"]["uid"]) == 36
    assert sts["spec"]["updateStrategy"] == {
        "type": "RollingUpdate",
        "rollingUpdate": {"maxUnavailable": 1, "partition": 0},
    }
    assert sts["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] == 30
    assert sts["metadata"]["resourceVersion"] == str(store.version)


def test_create_copies_its_input(store: ObjectStore) -> None:
    sts = make_stateful_set()
    store.create(STATEFUL_SETS, sts)
    sts["spec"]["replicas"] = 99
    assert store.get(STATEFUL_SETS, "default", "zk")["spec"]["replicas"] == 1


def test_generate_name_and_duplicates(store: ObjectStore, make_member: Callable[..., Object]) -> None:
    pod = make_member("zk-9")
    pod["metadata"].update(generateName="zk-")
    del pod["metadata"]["name"]
    first, second = store.create("pods", pod), store.create("pods", pod)
    assert first["metadata"]["name"].startswith("zk-")
    assert first["metadata"]["name"] != second["metadata"]["name"]
    with pytest.raises(ApiError, match='pods "zk-0" already exists') as caught:
        store.create("pods", make_member("zk-0"))
    assert caught.value.code == 409


def test_create_in_unknown_namespace_is_rejected(store: ObjectStore, make_member: Callable[..., Object]) -> None:
    pod = make_member("zk-9")
    pod["metadata"]["namespace"] = "nowhere"
    with pytest.raises(ApiError, match='namespaces "nowhere" not found'):
        store.create("pods", pod)


def test_generation_increases_only_with_spec(store: ObjectStore) -> None:
    sts = store.create(STATEFUL_SETS, make_stateful_set())
    labeled = deep_copy(sts)
    labeled["metadata"]["labels"] = {"a": "b"}
    labeled = store.update(STATEFUL_SETS, labeled)
    assert labeled["metadata"]["generation"] == 1
    scaled = deep_copy(labeled)
    scaled["spec"]["replicas"] = 3
    scaled = store.update(STATEFUL_SETS, scaled)
    assert scaled["metadata"]["generation"] == 2
    reported = deep_copy(scaled)
    reported["status"]["readyReplicas"] = 3
    reported["spec"]["replicas"] = 7
    reported = store.update_status(STATEFUL_SETS, reported)
    assert reported["metadata"]["generation"] == 2
    assert reported["spec"]["replicas"] == 3
    assert reported["status"]["readyReplicas"] == 3


def test_update_does_not_change_status(store: ObjectStore) -> None:
    pod = deep_copy(store.get("pods", "default", "zk-0"))
    pod["status"] = {"phase": "Failed"}
    pod["metadata"]["annotations"] = {"a": "b"}
    assert store.update("pods", pod)["status"]["phase"] == "Running"


def test_stale_update_conflicts(store: ObjectStore) -> None:
    stale = deep_copy(store.get("pods", "default", "zk-0"))
    store.modify("pods", "default", "zk-0", lambda pod: pod["metadata"]["labels"].update(a="b"))
    stale["metadata"]["labels"]["a"] = "c"
    with pytest.raises(ApiError) as caught:
        store.update("pods", stale)
    assert caught.value.code == 409
    assert caught.value.message == (
        'Operation cannot be fulfilled on pods "zk-0": the object has been modified; please apply your changes '
        "to the latest version and try again"
    )
    del stale["metadata"]["resourceVersion"]
    assert store.update("pods", stale)["metadata"]["labels"]["a"] == "c"


def test_no_op_update_keeps_version(store: ObjectStore) -> None:
    before = store.version
    store.update("pods", deep_copy(store.get("pods", "default", "zk-0")))
    assert store.version == before


def test_immutable_fields_cannot_be_changed(store: ObjectStore) -> None:
    store.create(STATEFUL_SETS, make_stateful_set())
    with pytest.raises(ApiError, match="field is immutable") as caught:
        store.modify(STATEFUL_SETS, "default", "zk", lambda obj: obj["spec"].update(serviceName="other"))
    assert (caught.value.code, (caught.value.details or {})["causes"][0]["field"]) == (422, "spec.serviceName")
    with pytest.raises(ApiError, match="pod updates may not change fields other than"):
        store.modify("pods", "default", "zk-0", lambda pod: pod["spec"].update(nodeName="node-4"))


def test_unscheduled_pod_can_be_bound(store: ObjectStore, make_member: Callable[..., Object]) -> None:
    store.create("pods", make_member("zk-9", ""))
    bound = store.modify("pods", "default", "zk-9", lambda pod: pod["spec"].update(nodeName="node-4"))
    assert bound["spec"]["nodeName"] == "node-4"


def test_scheduled_pod_remains_until_kubelet_finishes_deletion(store: ObjectStore) -> None:
    pod = store.get("pods", "default", "zk-0")
    terminating, removed = store.delete("pods", "default", "zk-0")
    assert not removed
    assert terminating["metadata"]["deletionGracePeriodSeconds"] == 30
    assert terminating["metadata"]["generation"] == pod["metadata"]["generation"] + 1
    version = store.version
    assert store.delete("pods", "default", "zk-0") == (terminating, False)
    assert store.delete("pods", "default", "zk-0", grace_seconds=60) == (terminating, False)
    assert store.version == version
    shortened, _ = store.delete("pods", "default", "zk-0", grace_seconds=5)
    assert shortened["metadata"]["deletionGracePeriodSeconds"] == 5
    assert shortened["metadata"]["deletionTimestamp"] < terminating["metadata"]["deletionTimestamp"]
    store.finish_deletion("pods", "default", "zk-0", "another-uid")
    assert store.find("pods", "default", "zk-0") is not None
    store.finish_deletion("pods", "default", "zk-0", pod["metadata"]["uid"])
    assert store.find("pods", "default", "zk-0") is None


@pytest.mark.parametrize(("node", "phase"), [("", "Pending"), ("node-4", "Failed"), ("node-4", "Succeeded")])
def test_unscheduled_and_finished_pods_are_deleted_immediately(
    store: ObjectStore, make_member: Callable[..., Object], node: str, phase: str
) -> None:
    store.create("pods", make_member("zk-9", node, phase=phase))
    assert store.delete("pods", "default", "zk-9")[1]
    assert store.find("pods", "default", "zk-9") is None


def test_force_deletion_needs_no_kubelet(store: ObjectStore) -> None:
    assert store.delete("pods", "default", "zk-0", grace_seconds=0)[1]
    assert store.find("pods", "default", "zk-0") is None


def test_finalizers_block_deletion(store: ObjectStore) -> None:
    sts = make_stateful_set()
    sts["metadata"]["finalizers"] = ["example.com/wait"]
    store.create(STATEFUL_SETS, sts)
    assert not store.delete(STATEFUL_SETS, "default", "zk")[1]
    store.modify(STATEFUL_SETS, "default", "zk", lambda obj: obj["metadata"].pop("finalizers"))
    assert store.find(STATEFUL_SETS, "default", "zk") is None


def set_owner(store: ObjectStore, pod_name: str) -> None:
    owner = store.get(STATEFUL_SETS, "default", "zk")["metadata"]
    reference = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "zk", "uid": owner["uid"], "controller": True}
    store.modify("pods", "default", pod_name, lambda obj: obj["metadata"].update(ownerReferences=[reference]))


def test_orphans_lose_their_owner(store: ObjectStore) -> None:
    store.create(STATEFUL_SETS, make_stateful_set())
    set_owner(store, "zk-0")
    assert store.delete(STATEFUL_SETS, "default", "zk", propagation="Orphan")[1]
    assert store.get("pods", "default", "zk-0")["metadata"]["ownerReferences"] == []


def test_foreground_deletion_waits_for_dependents(store: ObjectStore) -> None:
    store.create(STATEFUL_SETS, make_stateful_set())
    set_owner(store, "zk-0")
    assert not store.delete(STATEFUL_SETS, "default", "zk", propagation="Foreground")[1]
    assert "deletionTimestamp" in store.get("pods", "default", "zk-0")["metadata"]
    assert "deletionTimestamp" in store.get(STATEFUL_SETS, "default", "zk")["metadata"]
    store.finish_deletion("pods", "default", "zk-0")
    assert store.find(STATEFUL_SETS, "default", "zk") is None


def test_old_version_can_be_listed_until_compaction(store: ObjectStore) -> None:
    old_version = store.version
    store.delete("pods", "default", "zk-0", grace_seconds=0)
    store.modify("pods", "default", "zk-1", lambda pod: pod["metadata"]["labels"].update(a="b"))
    current_names = [pod["metadata"]["name"] for pod in store.list("pods")[0]]
    past, version = store.list("pods", at_version=old_version)
    assert current_names == ["zk-1", "zk-2"]
    assert [pod["metadata"]["name"] for pod in past] == ["zk-0", "zk-1", "zk-2"]
    assert past[1]["metadata"]["labels"] == {"app": "zk"}
    assert version == str(old_version)
    store.history.compact()
    with pytest.raises(ApiError, match="resourceVersion for the provided list is too old") as caught:
        store.list("pods", at_version=old_version)
    assert (caught.value.code, caught.value.reason) == (410, "Expired")


def test_selectors_in_lists(store: ObjectStore) -> None:
    def list_names(label_selector: str = "", field_selector: str = "") -> list[str]:
        return [pod["metadata"]["name"] for pod in store.list("pods", None, label_selector, field_selector)[0]]

    assert list_names(label_selector="app in (zk, other),!missing") == ["zk-0", "zk-1", "zk-2"]
    assert list_names(label_selector="app!=zk") == []
    store.modify("pods", "default", "zk-1", lambda pod: pod["metadata"]["labels"].update(tier="5"))
    assert list_names(label_selector="tier>4") == list_names(label_selector="tier < 6,app") == ["zk-1"]
    assert list_names(label_selector="tier>5") == list_names(label_selector="app>1") == []
    assert list_names(field_selector="spec.nodeName=node-2,status.phase!=Failed") == ["zk-1"]
    with pytest.raises(ApiError, match=r"field label not supported: spec\.hostIP"):
        list_names(field_selector="spec.hostIP=1")


async def test_subscription_sees_every_change_in_order(store: ObjectStore) -> None:
    changes: list[StoreChange] = []
    since = store.version

    async def collect_changes() -> None:
        async for change in store.subscribe("pods", "default", since):
            changes.append(change)
            if len(changes) == 4:
                return

    store.modify("pods", "default", "zk-0", lambda pod: pod["metadata"]["labels"].update(a="1"))
    task = asyncio.create_task(collect_changes())
    await asyncio.sleep(0)
    store.modify("nodes", "", "node-1", lambda node: node["spec"].update(unschedulable=True))
    store.modify("pods", "default", "zk-0", lambda pod: pod["metadata"]["labels"].update(a="2"))
    store.delete("pods", "default", "zk-0", grace_seconds=0)
    await asyncio.wait_for(task, DEADLINE)
    assert [change.type for change in changes] == ["MODIFIED", "MODIFIED", "MODIFIED", "DELETED"]
    assert [change.version for change in changes] == sorted(change.version for change in changes)
    assert changes[2].obj["metadata"]["deletionGracePeriodSeconds"] == 0
    assert changes[3].obj["metadata"]["resourceVersion"] == str(store.version)


async def test_subscription_from_expired_version_fails(
    make_member: Callable[..., Object], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("zktui.demo.storage.watch_history.HISTORY_SIZE", 2)
    store = ObjectStore()
    store.create("namespaces", {"metadata": {"name": "default"}})
    for number in range(4):
        store.create("pods", make_member(f"zk-{number}"))
    with pytest.raises(ApiError, match=r"too old resource version: 1 \(4\)"):
        await anext(store.subscribe("pods", since_rv=1))
    # The version just before the oldest retained change is still valid, and so is the current version.
    assert [change.version for change in store.history.list_changes_after(store.history.oldest_version)] == [5, 6]
    store.history.compact()
    assert store.history.list_changes_after(store.version) == []


def test_listener_is_called_until_removed(store: ObjectStore) -> None:
    calls: list[tuple[str, str]] = []
    remove_listener = store.add_listener(lambda kind, resource, _obj: calls.append((kind, resource)))
    store.modify("nodes", "", "node-1", lambda node: node["spec"].update(unschedulable=True))
    remove_listener()
    store.modify("nodes", "", "node-1", lambda node: node["spec"].update(unschedulable=False))
    assert calls == [("MODIFIED", "nodes")]


def test_dry_run_stores_nothing(store: ObjectStore, make_member: Callable[..., Object]) -> None:
    before = store.version
    store.create("pods", make_member("zk-9"), dry_run=True)
    store.delete("pods", "default", "zk-0", grace_seconds=0, dry_run=True)
    patch = {"metadata": {"labels": {"a": "b"}}}
    merge = "application/merge-patch+json"
    patched = store.patch("pods", "default", "zk-0", patch, patch_type=merge, dry_run=True)
    assert patched["metadata"]["labels"]["a"] == "b"
    assert store.version == before
    assert len(store.list("pods")[0]) == 3
