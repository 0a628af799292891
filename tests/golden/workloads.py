"""The pods beside the ensemble in the recorded runs. They run on the demo cluster, in the namespace `apps`."""

from contextlib import contextmanager

from tests.e2e.busy_cluster import make_budget, make_workload
from tests.scenarios.cluster import wait_for

NAMESPACE = "apps"
PODS_PATH = f"/api/v1/namespaces/{NAMESPACE}/pods"
APPS_PATH = f"/apis/apps/v1/namespaces/{NAMESPACE}"
BUDGETS_PATH = f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets"
CONTAINER = {"name": "main", "image": "zookeeper:3.9", "command": ["sleep", "infinity"]}
SLOW_CONTAINER = {**CONTAINER, "readinessProbe": {"exec": {"command": ["true"]}, "initialDelaySeconds": 15}}


def count_ready_pods(api):
    statuses = [pod["status"] for pod in api.get(PODS_PATH)["items"]]
    conditions = [condition for status in statuses for condition in status.get("conditions", ())]
    return sum(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


@contextmanager
def run_replica_set(cluster, api, node, replicas=1, container=CONTAINER):
    """Keep the ReplicaSet `web`, whose pods all start on this node."""
    replica_set = make_workload(
        NAMESPACE, "web", replicas, kind="ReplicaSet", container=container, terminationGracePeriodSeconds=1
    )
    other_nodes = [name for name in cluster.kubectl("get", "nodes", "-o", "name").out.split() if node not in name]
    cluster.kubectl("cordon", *other_nodes)
    api.create(f"{APPS_PATH}/replicasets", replica_set)
    wait_for(
        "the pods to be Ready",
        lambda: api.get(f"{APPS_PATH}/replicasets/web").get("status", {}).get("readyReplicas") == replicas,
    )
    cluster.kubectl("uncordon", *other_nodes)
    yield
    _delete_with_pods(api, f"{APPS_PATH}/replicasets/web")


@contextmanager
def keep_budget(api, max_unavailable):
    api.create(BUDGETS_PATH, make_budget(NAMESPACE, "web", maxUnavailable=max_unavailable))
    wait_for("the PDB's status", lambda: api.get(f"{BUDGETS_PATH}/web").get("status", {}).get("disruptionsAllowed"))
    yield
    api.delete(f"{BUDGETS_PATH}/web")


@contextmanager
def run_daemon_set(api, node):
    """Keep the DaemonSet `agent` with a pod on this node. The demo cluster has no controller that would create it."""
    manifest = make_workload(NAMESPACE, "agent", kind="DaemonSet", container=CONTAINER, terminationGracePeriodSeconds=1)
    api.create(f"{APPS_PATH}/daemonsets", manifest)
    uid = api.get(f"{APPS_PATH}/daemonsets/agent")["metadata"]["uid"]

    template = manifest["spec"]["template"]
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "agent", "uid": uid, "controller": True}
    metadata = {**template["metadata"], "name": f"agent-{node}", "ownerReferences": [owner]}
    spec = {**template["spec"], "nodeName": node}
    api.create(PODS_PATH, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    wait_for("the pod to be Ready", lambda: count_ready_pods(api))
    yield
    _delete_with_pods(api, f"{APPS_PATH}/daemonsets/agent")


def _delete_with_pods(api, path):
    api.delete(path)
    wait_for("the pods to be deleted", lambda: not api.get(PODS_PATH)["items"])
