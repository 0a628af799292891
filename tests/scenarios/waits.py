"""Reads, waits and cleanup that most scenarios share, mainly on the ensemble's health as zktui reports it."""

import contextlib
import shutil
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, find_kubectl, wait_for
from zktui.maintenance.state.node_annotations import AUTOSCALER_ANNOTATIONS
from zktui.safety.model.object_names import LEASE_NAME, RUN_ANNOTATION, SAVED_AUTOSCALER_ANNOTATION

MANIFEST = Path(__file__).parents[2] / "manifests" / "zookeeper.yaml"
PODS_PATH = "/api/v1/namespaces/default/pods"
LEASES_PATH = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
STATEFUL_SET_PATH = "/apis/apps/v1/namespaces/default/statefulsets/zk"
LEASE_PATH = f"{LEASES_PATH}/{LEASE_NAME}"
PDBS_PATH = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
PDB_PATH = f"{PDBS_PATH}/zk-pdb"
SHORT_DWELL = ("--dwell", "2s")
"""For tests in which the stabilization period does not matter."""


def index_members(ensemble: Any) -> dict[str, Any]:
    return {member["pod"]: member for member in ensemble["members"]}


def list_replaced_members(before: Any, after: Any) -> list[str]:
    """Return the names of the members whose pod UID differs between two observations of an ensemble."""
    current = index_members(after)
    return [name for name, member in index_members(before).items() if current[name]["uid"] != member["uid"]]


def read_nodes(cluster: ScenarioCluster) -> dict[str, Any]:
    return {node["name"]: node for node in cluster.zktui("status", "-o", "json").json()["nodes"]}


def wait_for_serving(cluster: ScenarioCluster, deadline: float = CLUSTER_DEADLINE) -> Any:
    """Wait until all three members are serving and Ready, and return the ensemble. Cordons are ignored."""
    return _wait_for_healthy_status(cluster, deadline)["ensembles"][0]


def wait_for_healthy(cluster: ScenarioCluster) -> Any:
    """Wait until all members are serving, assert that no node is cordoned, and return the ensemble.

    Every scenario must leave the cluster in this state.
    """
    document = _wait_for_healthy_status(cluster)
    assert not [node["name"] for node in document["nodes"] if node["unschedulable"]], "a cordon was left behind"
    return document["ensembles"][0]


def wait_for_member_names(cluster: ScenarioCluster, namespace: str = "default", selector: str = "app=zk") -> None:
    """Wait until the real cluster's DNS has the address of every member of a new ensemble.

    If a member looks up a peer that has no address yet, CoreDNS caches the failure for 30 s. The quorum can form
    regardless, but until then zktui refuses an eviction with `peer-connections`.
    """
    pods = cluster.kubectl("-n", namespace, "get", "pods", "-l", selector, "-o", "json").json()["items"]

    def is_resolved(pod: Any) -> bool:
        # A pod finds its own name in /etc/hosts.
        peer = next(other for other in pods if other is not pod)
        server = next(container for container in peer["spec"]["containers"] if "zookeeper" in container["image"])
        lookup = ("getent", "hosts", f"{get_host_name(pod)}.{namespace}.svc.cluster.local")
        result = cluster.kubectl("-n", namespace, "exec", peer["metadata"]["name"], "-c", server["name"], "--", *lookup)
        return pod["status"]["podIP"] in result.out.split()

    wait_for("the members' names to resolve", lambda: all(map(is_resolved, pods)), interval=1.0)


def get_host_name(pod: Any) -> str:
    """Return a member's DNS name within its namespace. In the tests, a Deployment has a Service of the same name."""
    name = pod["metadata"]["name"]
    if subdomain := pod["spec"].get("subdomain"):
        return f"{name}.{subdomain}"
    deployment, _template_hash, _suffix = name.rsplit("-", 2)
    return deployment


def restore_cluster(cluster: ScenarioCluster) -> None:
    """Clear the leftovers of a failed scenario, and wait for three serving members.

    A timeout is ignored, so the next scenario reports a cluster that did not recover.
    """
    clear_leftovers(cluster)
    with contextlib.suppress(AssertionError):
        _wait_for_healthy_status(cluster)


def clear_leftovers(cluster: ScenarioCluster) -> list[str]:
    """Remove cordons, run annotations, the Lease and journals, and describe each cordon or held Lease that was left.

    A run without a Lease stays unfinished as long as its journal exists, so both are deleted together.
    """
    api = RawApiClient(cluster.kubeconfig)
    leftovers: list[str] = []
    try:
        for node in api.get("/api/v1/nodes")["items"]:
            name, annotations = node["metadata"]["name"], node["metadata"].get("annotations", {})
            removals = {
                key: None
                for key in (RUN_ANNOTATION, SAVED_AUTOSCALER_ANNOTATION, *AUTOSCALER_ANNOTATIONS)
                if key in annotations
            }
            if node["spec"].get("unschedulable"):
                leftovers.append(f"{name} is cordoned")
            elif not removals:
                continue
            api.patch(f"/api/v1/nodes/{name}", {"metadata": {"annotations": removals}, "spec": {"unschedulable": None}})
        lease = api.send("GET", LEASE_PATH)
        if lease.code == 200 and (holder := lease.body["spec"].get("holderIdentity")):
            leftovers.append(f"{holder} holds the Lease")
        api.delete(LEASE_PATH)
    finally:
        api.close()
    for state_dir in (*cluster.folder.glob("state"), *cluster.folder.glob("*/state")):
        shutil.rmtree(state_dir)
    return leftovers


def _wait_for_healthy_status(cluster: ScenarioCluster, deadline: float = CLUSTER_DEADLINE) -> Any:
    """Return the status document once all three members are serving and Ready.

    The pods are polled first, because an API request is cheap and each `zktui status` starts a process.
    """
    api = RawApiClient(cluster.kubeconfig)
    try:
        wait_for("three Ready members", lambda: count_ready_pods(api) == 3, deadline)
    finally:
        api.close()

    def probe() -> Any | None:
        result = cluster.zktui("status", "-o", "json")
        if result.code != 0:
            return None
        document = result.json()
        (ensemble,) = document["ensembles"]
        healthy = ensemble["quorum"]["serving"] == 3 and all(m["ready"] for m in ensemble["members"])
        return document if healthy and len(ensemble["members"]) == 3 else None

    return wait_for("three serving members", probe, deadline, 0.5)


def count_ready_pods(api: RawApiClient) -> int:
    response = api.send("GET", f"{PODS_PATH}?labelSelector=app%3Dzk")
    pods = response.body["items"] if response.code == 200 else ()
    return sum(
        (condition["type"], condition["status"]) == ("Ready", "True")
        for pod in pods
        for condition in pod.get("status", {}).get("conditions", ())
    )


def kubectl(cluster: ScenarioCluster, *arguments: str, code: int = 0) -> str:
    """Run kubectl, assert that it exits with `code`, and return stdout and stderr. Skip if kubectl is missing."""
    require_kubectl()
    result = cluster.kubectl(*arguments)
    assert result.code == code, result
    return result.out + result.err


def require_kubectl() -> None:
    if find_kubectl() is None:
        pytest.skip("kubectl is not on the PATH, and not built yet (make e2e)")


def get_pod(api: RawApiClient, name: str) -> Any:
    """Return a member's pod, or an empty object while it is absent."""
    response = api.send("GET", f"{PODS_PATH}/{name}")
    return response.body if response.code == 200 else {"metadata": {}, "spec": {}, "status": {}}


def is_ready(pod: Any) -> bool:
    return any(c["type"] == "Ready" and c["status"] == "True" for c in pod["status"].get("conditions", ()))


def get_container_status(pod: Any) -> Any:
    """Return the status of the pod's only container, or an empty object before it has one."""
    statuses: list[Any] = pod["status"].get("containerStatuses") or [{}]
    return statuses[0]


def list_events(api: RawApiClient, uid: str) -> list[tuple[str, str]]:
    """Return the (reason, message) of each Event about one object in the default namespace."""
    items = api.get("/api/v1/namespaces/default/events")["items"]
    return [(item["reason"], item["message"]) for item in items if item["involvedObject"].get("uid") == uid]


def list_members_by_age(api: RawApiClient, before: Any) -> list[str]:
    """Assert that every member has a new pod, and return their names, oldest pod first."""
    pods = [get_pod(api, name) for name in index_members(before)]
    assert not {p["metadata"]["uid"] for p in pods} & {m["uid"] for m in before["members"]}
    return [p["metadata"]["name"] for p in sorted(pods, key=lambda p: p["metadata"]["creationTimestamp"])]


def is_rollout_settled(api: RawApiClient) -> bool:
    """Return whether no update is in progress or about to start."""
    stateful_set = api.get(STATEFUL_SET_PATH)
    status = stateful_set["status"]
    observed = status["observedGeneration"] == stateful_set["metadata"]["generation"]
    return observed and status["updateRevision"] == status["currentRevision"] and status["readyReplicas"] == 3
