"""Fake pods, which run no process and make it possible to try a program against a large cluster.

They have an owner, a node and a Ready status, but support neither exec nor logs. When evicted or deleted, they
disappear at once and are not recreated. Nodes without a loopback address are tainted, so that pods that need a process
are scheduled elsewhere.
"""

from zktui.demo.kubelet.network import MAX_ADDRESSABLE_NODES
from zktui.demo.kubelet.pod_status import KUBELET_CONDITION_TYPES
from zktui.demo.name_schemes import NameScheme
from zktui.demo.storage.defaults import apply_defaults
from zktui.demo.storage.resources import RESOURCES_BY_KEY
from zktui.demo.storage.store import ObjectStore, deep_copy
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import JsonObject, get_meta

FAKE_POD_NAMESPACE = "sleeping"
REPLICA_SET_NAME = "sleep"
FAKE_POD_LABELS = {"app": "sleep"}
FAKE_NODE_TAINT = {"key": "zktui.demo/sleeping", "effect": "NoSchedule"}


def is_fake_pod(pod: JsonObject) -> bool:
    return get_meta(pod).get("namespace") == FAKE_POD_NAMESPACE and get_meta(pod).get("labels") == FAKE_POD_LABELS


def create_fake_pods(store: ObjectStore, node_count: int, count: int, names: NameScheme) -> None:
    """Create `count` fake pods, spread evenly over the nodes without an address, or over all nodes if each has one."""
    store.create("namespaces", {"metadata": {"name": FAKE_POD_NAMESPACE}})
    template = {
        "metadata": {"labels": FAKE_POD_LABELS},
        "spec": {"containers": [_build_container()], "tolerations": [_build_toleration()]},
    }
    spec = {"replicas": count, "selector": {"matchLabels": FAKE_POD_LABELS}, "template": template}
    body = {"metadata": {"name": REPLICA_SET_NAME, "namespace": FAKE_POD_NAMESPACE}, "spec": spec}
    replica_set = store.create("replicasets.apps", {**body, "status": {"replicas": count, "readyReplicas": count}})

    owner_ref = {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "name": REPLICA_SET_NAME,
        "uid": get_meta(replica_set)["uid"],
        "controller": True,
        "blockOwnerDeletion": True,
    }
    prototype = _build_prototype(template["spec"], owner_ref)

    first_node = MAX_ADDRESSABLE_NODES + 1 if node_count > MAX_ADDRESSABLE_NODES else 1
    for index in range(count):
        node = names.format_node_name(first_node + index % (node_count - first_node + 1))
        name = f"{REPLICA_SET_NAME}-{index:05}"
        metadata = {**get_meta(prototype), "name": name, "uid": f"5ee90000-0000-4000-8000-{index:012}"}
        store.insert_raw(
            "pods",
            {**prototype, "metadata": metadata, "spec": {**prototype["spec"], "nodeName": node}},
        )


def _build_container() -> JsonObject:
    return {"name": "sleep", "image": "zookeeper:3.9", "command": ["sleep", "86400"]}


def _build_toleration() -> JsonObject:
    return {"key": FAKE_NODE_TAINT["key"], "operator": "Exists"}


def _build_prototype(spec: JsonObject, owner_ref: JsonObject) -> JsonObject:
    """Build the parts that all fake pods share. Sharing is safe because stored objects are never mutated."""
    timestamp = format_now()
    pod: JsonObject = {"kind": "Pod", "apiVersion": "v1", "metadata": {}, "spec": deep_copy(spec)}
    apply_defaults(RESOURCES_BY_KEY["pods"], pod)
    pod["metadata"] = {
        "namespace": FAKE_POD_NAMESPACE,
        "labels": FAKE_POD_LABELS,
        "ownerReferences": [owner_ref],
        "creationTimestamp": timestamp,
        "generation": 1,
        "generateName": f"{REPLICA_SET_NAME}-",
    }
    container_status = {
        "name": "sleep",
        "ready": True,
        "started": True,
        "restartCount": 0,
        "image": "zookeeper:3.9",
        "imageID": "rehearsal://zookeeper:3.9",
        "state": {"running": {"startedAt": timestamp}},
        "lastState": {},
    }
    pod["status"] = {
        "phase": "Running",
        "qosClass": "BestEffort",
        "startTime": timestamp,
        "conditions": [
            {"type": condition_type, "status": "True", "lastProbeTime": None, "lastTransitionTime": timestamp}
            for condition_type in KUBELET_CONDITION_TYPES
        ],
        "containerStatuses": [container_status],
    }
    return pod
