"""Tests that invalid objects and options are rejected with a Status, and that no stored object stops a controller."""

import asyncio
import copy
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from tests.deadline import DEADLINE
from tests.unit.demo.conftest import ApiCall, Object
from zktui.demo.controllers.base import Controller
from zktui.demo.controllers.node_heartbeat import NodeHeartbeatController, register_node
from zktui.demo.controllers.pv_binder import PersistentVolumeController
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore, deep_copy

PODS = "/api/v1/namespaces/default/pods"
STATEFUL_SETS = "/apis/apps/v1/namespaces/default/statefulsets"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
VOLUMES = "persistentvolumes"


def make_pod(**spec: Any) -> Object:
    return {"metadata": {"name": "odd"}, "spec": {"containers": [{"name": "c", "image": "pause"}], **spec}}


def make_stateful_set(**spec: Any) -> Object:
    template = {"metadata": {"labels": {"app": "odd"}}, "spec": make_pod()["spec"]}
    defaults = {"serviceName": "odd", "selector": {"matchLabels": {"app": "odd"}}, "template": template}
    return {"metadata": {"name": "odd"}, "spec": {**defaults, **spec}}


def make_containers_with_mount(volume: str) -> list[Object]:
    return [{"name": "c", "volumeMounts": [{"name": volume, "mountPath": "/v"}]}]


@pytest.mark.parametrize(
    ("path", "obj", "field", "message"),
    [
        (PODS, make_pod(containers=[{"image": "pause"}]), "spec.containers[0].name", "Required value"),
        (PODS, make_pod(containers=[None]), "spec.containers[0].name", "Required value"),
        (PODS, make_pod(containers=[{"name": "../../home"}]), "spec.containers[0].name", "a lowercase RFC 1123 label"),
        (PODS, make_pod(containers=[{"name": "c\n"}]), "spec.containers[0].name", "a lowercase RFC 1123 label"),
        (PODS, make_pod(containers=[{"name": "c"}, {"name": "c"}]), "spec.containers[1].name", 'Duplicate value: "c"'),
        (
            PODS,
            make_pod(containers=make_containers_with_mount("gone")),
            "spec.containers[0].volumeMounts[0].name",
            'Not found: "gone"',
        ),
        (
            PODS,
            make_pod(volumes=[{"name": "..", "emptyDir": {}}]),
            "spec.volumes[0].name",
            "a lowercase RFC 1123 label",
        ),
        (PODS, make_pod(volumes=[{"name": "v", "configMap": {}}]), "spec.volumes[0].configMap.name", "Required value"),
        (PODS, make_pod(tolerations=[]) | {"metadata": {"name": "odd\n"}}, "metadata.name", "RFC 1123 subdomain"),
        (
            STATEFUL_SETS,
            make_stateful_set(replicas=-1),
            "spec.replicas",
            "Invalid value: -1: must be greater than or equal to 0",
        ),
    ],
)
async def test_invalid_spec_is_rejected_with_field_cause(
    api_call: ApiCall, path: str, obj: Object, field: str, message: str
) -> None:
    code, status = await api_call("POST", path, obj)
    assert (code, status["reason"]) == (422, "Invalid")
    causes = {cause["field"]: cause["message"] for cause in status["details"]["causes"]}
    assert message in causes[field]


async def test_volume_mount_may_name_volume_claim_template(api_call: ApiCall) -> None:
    obj = make_stateful_set(volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": {}}])
    obj["spec"]["template"]["spec"]["containers"] = make_containers_with_mount("data")
    assert (await api_call("POST", STATEFUL_SETS, obj))[0] == 201


@pytest.mark.parametrize(
    ("path", "obj", "message"),
    [
        (LEASES, {"metadata": {"name": "odd"}, "spec": {"renewTime": "soon"}}, 'parsing time "soon"'),
        (LEASES, {"metadata": {"name": "odd"}, "spec": {"renewTime": "2026-01-01T00:00:00"}}, "parsing time"),
        (PODS, make_pod(containers=[{"name": "c", "resources": {"limits": {"cpu": "much"}}}]), "quantities must match"),
        (
            STATEFUL_SETS,
            make_stateful_set(replicas=2**40),
            "cannot unmarshal number into Go struct field StatefulSetSpec",
        ),
    ],
)
async def test_undecodable_value_is_bad_request(api_call: ApiCall, path: str, obj: Object, message: str) -> None:
    code, status = await api_call("POST", path, obj)
    assert (code, status["reason"]) == (400, "BadRequest")
    assert message in status["message"]


@pytest.mark.parametrize("body", [{"preconditions": "x"}, {"gracePeriodSeconds": "now"}, [], {"dryRun": 1}])
async def test_malformed_delete_options_are_rejected(api_call: ApiCall, store: ObjectStore, body: Any) -> None:
    code, status = await api_call("DELETE", f"{PODS}/zk-0", body or ["x"])
    assert (code, status["reason"]) == (400, "BadRequest")
    assert "deletionTimestamp" not in store.get("pods", "default", "zk-0")["metadata"]


@pytest.mark.parametrize(("body", "code"), [({"target": "node-1"}, 400), ({"target": {}}, 422), ({}, 422)])
async def test_binding_without_valid_target_is_rejected(api_call: ApiCall, body: Object, code: int) -> None:
    await api_call("POST", PODS, make_pod())
    actual_code, status = await api_call("POST", f"{PODS}/odd/binding", {"metadata": {"name": "odd"}, **body})
    assert (actual_code, status["kind"]) == (code, "Status")


@pytest.mark.parametrize(
    ("patch_type", "body"),
    [
        ("json-patch", [{"op": "replace", "path": "", "value": "nothing"}]),
        ("strategic-merge-patch", {"spec": {"containers": ["c"]}}),
    ],
)
async def test_patch_that_yields_invalid_object_is_bad_request(
    http: aiohttp.ClientSession, patch_type: str, body: Any
) -> None:
    headers = {"Content-Type": f"application/{patch_type}+json"}
    async with http.patch(f"{PODS}/zk-0", json=body, headers=headers) as reply:
        assert (reply.status, (await reply.json())["reason"]) == (400, "BadRequest")


async def test_negative_list_limit_means_no_limit(api_call: ApiCall) -> None:
    code, pod_list = await api_call("GET", f"{PODS}?limit=-1")
    assert (code, len(pod_list["items"])) == (200, 3)


async def test_status_patch_fills_in_required_fields(http: aiohttp.ClientSession, store: ObjectStore) -> None:
    patch = {"status": {"conditions": [{"type": "Ready"}, None], "addresses": [{"type": "InternalIP"}]}}
    headers = {"Content-Type": "application/merge-patch+json"}
    async with http.patch("/api/v1/nodes/node-1/status", json=patch, headers=headers) as reply:
        assert reply.status == 200
    status = store.get("nodes", "", "node-1")["status"]
    assert status["conditions"] == [{"type": "Ready", "status": ""}, {"type": "", "status": ""}]
    assert status["addresses"] == [{"type": "InternalIP", "address": ""}]
    table_headers = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
    async with http.get("/api/v1/nodes", headers=table_headers) as reply:
        assert reply.status == 200


async def test_impersonation_is_forbidden(api_call: ApiCall) -> None:
    code, status = await api_call("GET", PODS, **{"Impersonate-User": "bob", "Impersonate-Group": "a"})
    assert code == 403
    assert status["message"] == (
        'users "bob" is forbidden: User "zktui-demo" cannot impersonate resource "users" in API group "" at the '
        "cluster scope"
    )


async def test_creating_daemon_set_warns_that_no_pods_are_created(http: aiohttp.ClientSession) -> None:
    spec = {key: make_stateful_set()["spec"][key] for key in ("selector", "template")}
    daemon_set = {"metadata": {"name": "odd"}, "spec": spec}
    async with http.post("/apis/apps/v1/namespaces/default/daemonsets", json=daemon_set) as reply:
        assert reply.status == 201
        assert "DaemonSet" in reply.headers["Warning"]


class FailOnceController(Controller):
    """A controller whose first reconcile raises, as it would on an unexpected object."""

    watched_resources = frozenset({"pods"})
    retried: asyncio.Event | None = None

    def reconcile(self) -> float | None:
        if self.retried is None:
            self.retried = asyncio.Event()
            raise KeyError("name")
        self.retried.set()
        return None


async def test_controller_retries_after_unexpected_exception(
    store: ObjectStore, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("zktui.demo.controllers.base.RETRY_SECONDS", 0.01)
    controller = FailOnceController(store, EventRecorder(store))
    task = asyncio.create_task(controller.run())
    await asyncio.sleep(0)
    assert controller.retried is not None
    await asyncio.wait_for(controller.retried.wait(), DEADLINE)
    task.cancel()
    assert "FailOnceController" in caplog.text


def test_node_without_kubelet_does_not_block_other_heartbeats(store: ObjectStore, tmp_path: Path) -> None:
    store.create("namespaces", {"metadata": {"name": "kube-node-lease"}})
    store.create("nodes", {"metadata": {"name": "a-node-that-never-was"}})
    network = ClusterNetwork(tmp_path)
    register_node(store, network, 5, "v1.37.2")
    network.close()
    NodeHeartbeatController(store, EventRecorder(store)).reconcile()
    assert store.find("leases.coordination.k8s.io", "kube-node-lease", "node-5") is not None


@pytest.mark.parametrize("namespace", ["..", "../..", ""])
def test_reclaiming_user_created_volume_deletes_no_directory(
    store: ObjectStore, tmp_path: Path, namespace: str
) -> None:
    root = tmp_path / "state"
    controller = PersistentVolumeController(store, EventRecorder(store), root)
    directories = [root / "kept", tmp_path / "kept", root / "volumes" / "default" / "kept"]
    for directory in directories:
        directory.mkdir(parents=True)
    claim = {"namespace": namespace, "name": "kept" if namespace else ""}
    spec = {"capacity": {"storage": "1Gi"}, "persistentVolumeReclaimPolicy": "Delete"}
    for name, reference in (("bound", {**claim, "uid": "gone"}), ("waiting", claim)):
        store.create(VOLUMES, {"metadata": {"name": name}, "spec": {**copy.deepcopy(spec), "claimRef": reference}})
    controller.reconcile()
    assert all(directory.is_dir() for directory in directories)
    assert store.find(VOLUMES, "", "waiting") is not None, "a volume that was never bound must not be reclaimed"


def test_pvc_with_missing_volume_name_stays_pending(store: ObjectStore, tmp_path: Path) -> None:
    store.create("persistentvolumeclaims", {"metadata": {"name": "odd"}, "spec": {"volumeName": "elsewhere"}})
    PersistentVolumeController(store, EventRecorder(store), tmp_path).reconcile()
    assert deep_copy(store.get("persistentvolumeclaims", "default", "odd"))["status"]["phase"] == "Pending"
