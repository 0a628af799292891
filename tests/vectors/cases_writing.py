"""Cases for writes and their rejection: permissions, validation, conflicts and warnings."""

from pathlib import Path
from typing import Any

import yaml

from tests.vectors.cases_reading import make_statefulset_body, run_with_node
from tests.vectors.recorder import MERGE_PATCH, WRONG_UID, Case, Object, Recorder, make_pod_body

MANIFEST = Path(__file__).parent / "manifest.yaml"
STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"
JSON_PATCH = "application/json-patch+json"


async def deny_requests(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    pod, node = recorder.core_path("pods", "zk-0"), "/api/v1/nodes/node-7"
    await recorder.record("get a pod", "GET", pod, denied=("get", "pods"))
    await recorder.record("list pods of a namespace", "GET", recorder.core_path("pods"), denied=("list", "pods"))
    await recorder.record("list pods of all", "GET", "/api/v1/pods", denied=("list", "pods"))
    await recorder.record("list nodes", "GET", "/api/v1/nodes", denied=("list", "nodes"))
    cordon = {"spec": {"unschedulable": True}}
    await recorder.record(
        "cordon", "PATCH", node, cordon, headers={"Content-Type": MERGE_PATCH}, denied=("patch", "nodes")
    )
    leases = recorder.group_path("coordination.k8s.io", "leases")
    await recorder.record("create a lease", "POST", leases, make_lease_body(), denied=("create", "leases"))
    await recorder.record("read a log", "GET", f"{pod}/log", denied=("get", "pods/log"))
    await recorder.record("forward a port", "GET", f"{pod}/portforward?ports=2181", denied=("get", "pods/portforward"))
    await recorder.record("delete many", "DELETE", recorder.core_path("pods"), denied=("deletecollection", "pods"))
    wrong_token = {"Authorization": "Bearer nonsense"}
    await recorder.record("a wrong token", "GET", recorder.core_path("pods"), headers=wrong_token, anonymous=True)
    await recorder.record("a wrong token for what is public", "GET", "/version", headers=wrong_token, anonymous=True)
    await recorder.record("no token", "GET", recorder.core_path("pods"), anonymous=True)
    await recorder.record("no token for a node", "GET", "/api/v1/nodes/node-7", anonymous=True)


async def review_access(recorder: Recorder) -> None:
    path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"

    def make_review(**attributes: str) -> Object:
        spec = {"resourceAttributes": attributes}
        return {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": spec}

    attributes = {"verb": "create", "resource": "pods", "subresource": "eviction", "namespace": recorder.namespace}
    await recorder.record("may", "POST", path, make_review(**attributes))
    await recorder.record("may not", "POST", path, make_review(**attributes), denied=("create", "pods/eviction"))
    empty: Object = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": {}}
    await recorder.record("asks nothing", "POST", path, empty)


def make_lease_body(**metadata: Any) -> Object:
    spec = {"holderIdentity": "a", "leaseDurationSeconds": 30, "renewTime": "2026-01-01T00:00:00.000000Z"}
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": "zktui", **metadata},
        "spec": spec,
    }


async def write_leases(recorder: Recorder) -> None:
    path = recorder.group_path("coordination.k8s.io", "leases")
    await recorder.record("not there", "GET", f"{path}/zktui")
    created = await recorder.record("created", "POST", path, make_lease_body())
    await recorder.record("created again", "POST", path, make_lease_body())
    version, uid = created["metadata"]["resourceVersion"], created["metadata"]["uid"]
    renewed = await recorder.record(
        "renewed", "PUT", f"{path}/zktui", make_lease_body(resourceVersion=version, uid=uid)
    )
    newer = make_lease_body(resourceVersion=version)
    newer["spec"]["holderIdentity"] = "b"
    updated = await recorder.send("PUT", f"{path}/zktui", {**newer, "metadata": renewed["metadata"]})
    await recorder.record("renewed with an old version", "PUT", f"{path}/zktui", newer)
    await recorder.record("renewed without a version", "PUT", f"{path}/zktui", make_lease_body())
    wrong_uid_body = make_lease_body(resourceVersion=updated["metadata"]["resourceVersion"], uid=WRONG_UID)
    await recorder.record("renewed with another uid", "PUT", f"{path}/zktui", wrong_uid_body)
    await recorder.record("renewed, though not there", "PUT", f"{path}/other", {**newer, "metadata": {"name": "other"}})
    await recorder.record("under another name", "PUT", f"{path}/other", newer)
    bad = make_lease_body(name="bad")
    bad["spec"]["leaseDurationSeconds"] = 0
    await recorder.record("for no time", "POST", path, bad)
    wrong_uid_options = {"preconditions": {"uid": WRONG_UID}}
    await recorder.record("deleted with another uid", "DELETE", f"{path}/zktui", wrong_uid_options)
    old_version_options = {"preconditions": {"resourceVersion": version}}
    await recorder.record("deleted with an old version", "DELETE", f"{path}/zktui", old_version_options)
    await recorder.record("deleted", "DELETE", f"{path}/zktui")
    await recorder.record("deleted again", "DELETE", f"{path}/zktui")


async def cordon_node(recorder: Recorder) -> None:
    await run_with_node(recorder, "cordon-node", lambda: _record_cordons(recorder))


async def _record_cordons(recorder: Recorder) -> None:
    path = "/api/v1/nodes/cordon-node"
    node = await recorder.send("GET", path)
    uid, version = node["metadata"]["uid"], node["metadata"]["resourceVersion"]

    async def patch(label: str, spec: Any, content_type: str = MERGE_PATCH, **metadata: Any) -> Any:
        body = {"metadata": metadata, "spec": spec} if metadata else {"spec": spec}
        return await recorder.record(label, "PATCH", path, body, headers={"Content-Type": content_type})

    await patch("another uid", {"unschedulable": True}, uid=WRONG_UID)
    await patch("another uid and an old version", {"unschedulable": True}, uid=WRONG_UID, resourceVersion="1")
    await patch("cordoned", {"unschedulable": True}, uid=uid, resourceVersion=version)
    await patch("an old version", {"unschedulable": None}, uid=uid, resourceVersion=version)
    await patch("cordoned again", {"unschedulable": True})
    await patch("uncordoned", {"unschedulable": None}, uid=uid)
    await patch("as kubectl does", {"unschedulable": True}, STRATEGIC_MERGE_PATCH)
    await patch("annotated", {}, uid=uid, annotations={"zktui.io/run": "r1"})
    await patch("not a truth value", {"unschedulable": "yes"})
    await recorder.record(
        "of a node that is not there", "PATCH", "/api/v1/nodes/nowhere", {}, headers={"Content-Type": MERGE_PATCH}
    )


async def write_conflicts(recorder: Recorder) -> None:
    statefulsets = recorder.group_path("apps", "statefulsets")
    created = await recorder.send("POST", statefulsets, make_statefulset_body())
    await recorder.send("PATCH", f"{statefulsets}/zk", {"spec": {"replicas": 5}}, MERGE_PATCH)
    await recorder.record("created again", "POST", statefulsets, make_statefulset_body())
    await recorder.record("an old version", "PUT", f"{statefulsets}/zk", created)
    metadata = {"uid": WRONG_UID}
    await recorder.record(
        "another uid", "PATCH", f"{statefulsets}/zk", {"metadata": metadata}, headers={"Content-Type": MERGE_PATCH}
    )
    test = [{"op": "test", "path": "/spec/replicas", "value": 3}]
    await recorder.record(
        "a test that fails", "PATCH", f"{statefulsets}/zk", test, headers={"Content-Type": JSON_PATCH}
    )
    missing = [{"op": "replace", "path": "/spec/nothing/at/all", "value": 3}]
    await recorder.record(
        "a path that is none", "PATCH", f"{statefulsets}/zk", missing, headers={"Content-Type": JSON_PATCH}
    )
    await recorder.record(
        "a version to be created", "POST", statefulsets, {**created, "metadata": {"name": "b", "resourceVersion": "1"}}
    )
    await recorder.record("deleted", "DELETE", f"{statefulsets}/zk")
    await recorder.create_pod("zk-0")
    wrong_uid_options = {"preconditions": {"uid": WRONG_UID}}
    await recorder.record(
        "a pod deleted with another uid", "DELETE", recorder.core_path("pods", "zk-0"), wrong_uid_options
    )
    await recorder.record("a pod deleted", "DELETE", recorder.core_path("pods", "zk-0"))
    await recorder.record(
        "a pod deleted for good", "DELETE", recorder.core_path("pods", "zk-0"), {"gracePeriodSeconds": 0}
    )


async def write_invalid_objects(recorder: Recorder) -> None:
    budgets = recorder.group_path("policy", "poddisruptionbudgets")
    selector: Object = {"selector": {"matchLabels": {"app": "zk"}}}
    both = {"metadata": {"name": "both"}, "spec": {"minAvailable": 1, "maxUnavailable": 1, **selector}}
    await recorder.record("a budget with both bounds", "POST", budgets, both)
    policy = {"metadata": {"name": "policy"}, "spec": {"unhealthyPodEvictionPolicy": "Never", **selector}}
    await recorder.record("a policy that is none", "POST", budgets, policy)
    bad_percentage = {"metadata": {"name": "share"}, "spec": {"minAvailable": "half", **selector}}
    await recorder.record("a share that is none", "POST", budgets, bad_percentage)
    await recorder.record("a name that is none", "POST", recorder.core_path("pods"), make_pod_body("Zk_0", None))
    await recorder.record("no name", "POST", recorder.core_path("pods"), {"spec": make_pod_body("x", None)["spec"]})
    await recorder.record(
        "no containers", "POST", recorder.core_path("pods"), {"metadata": {"name": "zk-0"}, "spec": {"containers": []}}
    )
    statefulsets = recorder.group_path("apps", "statefulsets")
    mismatched = make_statefulset_body(selector={"matchLabels": {"app": "other"}})
    await recorder.record("a selector unlike its template", "POST", statefulsets, mismatched)
    await recorder.send("POST", statefulsets, make_statefulset_body())
    change = {"spec": {"serviceName": "other"}}
    await recorder.record(
        "a field for good", "PATCH", f"{statefulsets}/zk", change, headers={"Content-Type": MERGE_PATCH}
    )
    await recorder.create_pod("zk-0")
    moved = {"spec": {"nodeName": "elsewhere"}}
    await recorder.record(
        "a pod to be moved", "PATCH", recorder.core_path("pods", "zk-0"), moved, headers={"Content-Type": MERGE_PATCH}
    )


async def send_malformed_requests(recorder: Recorder) -> None:
    pods, json_type = recorder.core_path("pods"), {"Content-Type": "application/json"}
    await recorder.create_pod("zk-0")
    await recorder.record("no JSON", "POST", pods, "{", headers=json_type)
    await recorder.record("another kind", "POST", pods, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}})
    await recorder.record(
        "another version", "POST", pods, {"apiVersion": "v2", "kind": "Pod", "metadata": {"name": "a"}}
    )
    other_namespace = {"metadata": {"name": "a", "namespace": "other"}}
    await recorder.record("another namespace", "POST", pods, other_namespace)
    await recorder.record("another name", "PUT", f"{pods}/zk-0", {"metadata": {"name": "zk-1"}})
    await recorder.record("as text", "POST", pods, "hello", headers={"Content-Type": "text/plain"})
    await recorder.record("a patch as JSON", "PATCH", f"{pods}/zk-0", {}, headers=json_type)
    await recorder.record("a list for a merge", "PATCH", f"{pods}/zk-0", [], headers={"Content-Type": MERGE_PATCH})
    await recorder.record(
        "an object for a JSON patch", "PATCH", f"{pods}/zk-0", {}, headers={"Content-Type": JSON_PATCH}
    )
    await recorder.record("put on all", "PUT", pods, make_pod_body("a", None))
    await recorder.record("post on one", "POST", f"{pods}/zk-0", make_pod_body("zk-0", None))
    await recorder.record("delete a status", "DELETE", f"{pods}/zk-0/status")
    await recorder.record("post on all namespaces", "POST", "/api/v1/pods", make_pod_body("a", None))
    await recorder.record("post a node's path", "POST", "/api/v1/nodes/a", {})
    await recorder.record(
        "a namespace that is none", "POST", "/api/v1/namespaces/nowhere/pods", make_pod_body("a", None)
    )


async def write_to_terminating_namespace(recorder: Recorder) -> None:
    """Without controllers, the namespace remains Terminating."""
    namespace = {"metadata": {"name": "ending"}}
    await recorder.send("POST", "/api/v1/namespaces", namespace)
    await recorder.send("POST", "/api/v1/namespaces/ending/serviceaccounts", {"metadata": {"name": "default"}})
    await recorder.record("deleted", "DELETE", "/api/v1/namespaces/ending")
    await recorder.record("a pod in it", "POST", "/api/v1/namespaces/ending/pods", make_pod_body("a", None))
    await recorder.record("default, deleted", "DELETE", "/api/v1/namespaces/default")


async def trigger_warnings(recorder: Recorder) -> None:
    """Send requests that succeed, but with a warning."""
    await recorder.record("endpoints", "GET", recorder.core_path("endpoints"))
    await recorder.record(
        "a pod whose name is no label", "POST", recorder.core_path("pods"), make_pod_body("zk.0", None)
    )
    duplicate_env = [{"name": "A", "value": "1"}, {"name": "A", "value": "2"}]
    pod = make_pod_body("zk-1", None, containers=[{"name": "c", "image": "i:1", "env": duplicate_env}])
    await recorder.record("a pod with a variable twice", "POST", recorder.core_path("pods"), pod)
    deprecated_label = make_pod_body("zk-2", None, nodeSelector={"beta.kubernetes.io/os": "linux"})
    await recorder.record("a pod with an old label", "POST", recorder.core_path("pods"), deprecated_label)
    unknown_field = make_pod_body("zk-3", None, nonsense=1)
    await recorder.record(
        "an unknown field", "POST", recorder.core_path("pods") + "?fieldValidation=Warn", unknown_field
    )
    await recorder.record(
        "an unknown field, strictly", "POST", recorder.core_path("pods") + "?fieldValidation=Strict", unknown_field
    )
    await recorder.record(
        "an unknown field, by default", "POST", recorder.core_path("pods"), make_pod_body("zk-4", None, nonsense=1)
    )


async def deploy_manifest(recorder: Recorder) -> None:
    """Create the ensemble of the project's manifest, to record the objects with the server's defaults."""
    for obj in yaml.safe_load_all(MANIFEST.read_text()):
        group, _, _ = obj["apiVersion"].rpartition("/")
        plural = obj["kind"].lower() + "s"
        path = recorder.group_path(group, plural) if group else recorder.core_path(plural)
        await recorder.record(f"{plural} {obj['metadata']['name']}", "POST", path, obj)


async def patch_update_strategy(recorder: Recorder) -> None:
    """Record the defaults of a StatefulSet's update strategy, and what remains when a part of it is removed."""
    statefulsets = recorder.group_path("apps", "statefulsets")
    await recorder.record("none", "POST", statefulsets, make_statefulset_body())
    await recorder.send("DELETE", f"{statefulsets}/zk")
    await recorder.record(
        "a type alone", "POST", statefulsets, make_statefulset_body(updateStrategy={"type": "RollingUpdate"})
    )

    async def patch(label: str, rolling: Object | None) -> None:
        body = {"spec": {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling}}}
        await recorder.record(
            label, "PATCH", f"{statefulsets}/zk", body, headers={"Content-Type": STRATEGIC_MERGE_PATCH}
        )

    await patch("a partition", {"partition": 3})
    await patch("no partition", {"partition": None})
    await patch("nothing beside the type", None)
    await patch("two unavailable", {"maxUnavailable": 2})
    on_delete = {"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}}
    await recorder.record(
        "by hand", "PATCH", f"{statefulsets}/zk", on_delete, headers={"Content-Type": STRATEGIC_MERGE_PATCH}
    )


async def read_public_paths(recorder: Recorder) -> None:
    """Request the health endpoints and an unknown path, with and without a token."""
    await recorder.record("ready", "GET", "/readyz")
    await recorder.record("alive, without a token", "GET", "/livez", anonymous=True)
    await recorder.record("nowhere", "GET", "/nowhere")
    await recorder.record("nowhere, without a token", "GET", "/nowhere", anonymous=True)


CASES: dict[str, Case] = {
    "deployed": deploy_manifest,
    "permissions": deny_requests,
    "access-reviews": review_access,
    "leases": write_leases,
    "cordons": cordon_node,
    "conflicts": write_conflicts,
    "invalid": write_invalid_objects,
    "malformed": send_malformed_requests,
    "terminating-namespace": write_to_terminating_namespace,
    "warned": trigger_warnings,
    "strategies": patch_update_strategy,
    "public": read_public_paths,
}
