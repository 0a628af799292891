"""Node registration, boots, heartbeats, and the taint for cordoned nodes."""

import platform
import re
import uuid
from typing import Any, ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.kubelet.fake_pods import FAKE_NODE_TAINT
from zktui.demo.kubelet.kubelet import NODE_NUMBER_LABEL, get_node_number
from zktui.demo.kubelet.network import MAX_ADDRESSABLE_NODES, ClusterNetwork
from zktui.demo.name_schemes import DEFAULT_NAMES, NameScheme
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore, deep_copy
from zktui.demo.storage.times import format_now, format_now_micro, measure_age
from zktui.demo.storage.unstructured import (
    JsonObject,
    find_condition,
    get_labels,
    get_list,
    get_map,
    get_meta,
    get_name,
)

LEASES = "leases.coordination.k8s.io"
LEASE_NAMESPACE = "kube-node-lease"
LEASE_RENEW_INTERVAL = 10.0
STATUS_REPORT_INTERVAL = 300.0
"""The kubelet's intervals, in seconds, for renewing the node's Lease and for reporting its conditions."""
INITIAL_KERNEL_VERSION = "6.12.40-demo"
UNSCHEDULABLE_TAINT = "node.kubernetes.io/unschedulable"
INITIAL_CONDITIONS = (
    ("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
    ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
)


def register_node(
    store: ObjectStore,
    network: ClusterNetwork,
    suffix: int,
    version: str,
    *,
    names: NameScheme = DEFAULT_NAMES,
    replaces: JsonObject | None = None,
) -> JsonObject:
    """Create node number `suffix` as its kubelet would register it, and return it. `version` is the kubelet version.

    A node that `replaces` a deleted one has a newer kernel, and takes over its labels and its addresses, so that the
    cluster never runs out of them.
    """
    name = names.format_node_name(suffix)
    number = suffix if replaces is None else get_node_number(replaces)
    arch = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    labels = {
        "kubernetes.io/hostname": name,
        "kubernetes.io/os": "linux",
        "kubernetes.io/arch": arch,
        "topology.kubernetes.io/region": names.region,
        "topology.kubernetes.io/zone": names.zones[(number - 1) % len(names.zones)],
        NODE_NUMBER_LABEL: str(number),
    }
    if replaces is not None:
        labels = {**get_labels(replaces), "kubernetes.io/hostname": name}

    timestamp = format_now()
    capacity = {"cpu": "4", "memory": "4Gi", "pods": "110", "ephemeral-storage": "100Gi"}
    status: JsonObject = {
        "capacity": capacity,
        "allocatable": capacity,
        "addresses": [
            {"type": "InternalIP", "address": network.get_node_ip(number)},
            {"type": "Hostname", "address": name},
        ],
        "conditions": [
            {
                "type": condition_type,
                "status": value,
                "reason": reason,
                "message": message,
                "lastHeartbeatTime": timestamp,
                "lastTransitionTime": timestamp,
            }
            for condition_type, value, reason, message in INITIAL_CONDITIONS
        ],
        "nodeInfo": {
            "architecture": arch,
            "bootID": str(uuid.uuid4()),
            "containerRuntimeVersion": "rehearsal://1",
            "kernelVersion": INITIAL_KERNEL_VERSION if replaces is None else _get_next_kernel_version(replaces),
            "kubeProxyVersion": "",
            "kubeletVersion": version,
            "machineID": name,
            "operatingSystem": "linux",
            "osImage": "zktui demo cluster",
            "systemUUID": name,
        },
    }

    cidr = network.get_node_cidr(number)
    spec: JsonObject = {"podCIDR": cidr, "podCIDRs": [cidr], "providerID": f"zktui-demo:///i-{uuid.uuid4().hex[:17]}"}
    if number > MAX_ADDRESSABLE_NODES:
        spec["taints"] = [FAKE_NODE_TAINT]
    return store.create("nodes", {"metadata": {"name": name, "labels": labels}, "spec": spec, "status": status})


def report_boot(store: ObjectStore, events: EventRecorder, node: JsonObject) -> None:
    """Do what a kubelet does when its node has booted again: renew the Lease, and post the new boot ID and kernel."""
    name = get_name(node)
    boot_id = str(uuid.uuid4())
    renew_lease(store, node)
    status = deep_copy(get_map(node, "status"))
    status["nodeInfo"] = {
        **get_map(status, "nodeInfo"),
        "bootID": boot_id,
        "kernelVersion": _get_next_kernel_version(node),
    }
    for condition in get_list(status, "conditions"):
        condition["lastHeartbeatTime"] = format_now()
    store.update_status("nodes", {"metadata": {"name": name}, "status": status})
    message = f"Node {name} has been rebooted, boot id: {boot_id}"
    events.record(node, "Warning", "Rebooted", message, component="kubelet", host=name)


def _get_next_kernel_version(node: JsonObject) -> str:
    """Return the patch release that follows the node's kernel."""
    current = get_map(node, "status", "nodeInfo").get("kernelVersion", "")
    match = re.fullmatch(r"(\d+\.\d+\.)(\d{1,9})(.*)", current)
    return f"{match[1]}{int(match[2]) + 1}{match[3]}" if match else INITIAL_KERNEL_VERSION


def renew_lease(store: ObjectStore, node: JsonObject, min_age: float = 0.0) -> None:
    """Create the node's Lease, or renew it if its last renewal is at least `min_age` seconds old."""
    name = get_name(node)
    lease = store.find(LEASES, LEASE_NAMESPACE, name)
    if lease is None:
        owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": get_meta(node)["uid"]}
        metadata = {"name": name, "namespace": LEASE_NAMESPACE, "ownerReferences": [owner]}
        spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": format_now_micro()}
        store.create(LEASES, {"metadata": metadata, "spec": spec})
    elif _is_older_than(get_map(lease, "spec").get("renewTime"), min_age):
        updated = deep_copy(lease)
        updated["spec"] = {**get_map(lease, "spec"), "renewTime": format_now_micro()}
        store.update(LEASES, updated)


class NodeHeartbeatController(Controller):
    """Sends heartbeats on behalf of each node's kubelet, and taints cordoned nodes as Kubernetes does."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({"nodes"})

    def __init__(
        self,
        store: ObjectStore,
        events: EventRecorder,
        stopped_nodes: set[str] | None = None,
        renew_interval: float = LEASE_RENEW_INTERVAL,
    ) -> None:
        """`stopped_nodes` holds the names of the nodes that send no heartbeats."""
        super().__init__(store, events)
        self._stopped_nodes = stopped_nodes if stopped_nodes is not None else set[str]()
        self._renew_interval = renew_interval

    def reconcile(self) -> float | None:
        for node in self.store.list("nodes")[0]:
            self._sync_unschedulable_taint(node)
            if get_name(node) not in self._stopped_nodes:
                renew_lease(self.store, node, self._renew_interval)
                self._report_status(self.store.get("nodes", "", get_name(node)))
        return self._renew_interval / 2

    def _sync_unschedulable_taint(self, node: JsonObject) -> None:
        cordoned = bool(get_map(node, "spec").get("unschedulable"))
        taints: list[Any] = get_list(node, "spec", "taints")
        if cordoned == any(taint["key"] == UNSCHEDULABLE_TAINT for taint in taints):
            return

        new_taints = [taint for taint in taints if taint["key"] != UNSCHEDULABLE_TAINT]
        if cordoned:
            new_taints.append({"key": UNSCHEDULABLE_TAINT, "effect": "NoSchedule", "timeAdded": format_now()})
        updated = deep_copy(node)
        updated["spec"]["taints"] = new_taints
        if not new_taints:
            del updated["spec"]["taints"]
        self.store.update("nodes", updated)

        reason = "NodeNotSchedulable" if cordoned else "NodeSchedulable"
        message = f"Node {get_name(node)} status is now: {reason}"
        self.events.record(node, "Normal", reason, message, component="kubelet", host=get_name(node))

    def _report_status(self, node: JsonObject) -> None:
        ready = find_condition(node, "Ready")
        if ready is not None and _is_older_than(ready.get("lastHeartbeatTime"), STATUS_REPORT_INTERVAL):
            status = deep_copy(get_map(node, "status"))
            for entry in status["conditions"]:
                entry["lastHeartbeatTime"] = format_now()
            self.set_status("nodes", node, status)


def _is_older_than(timestamp: str | None, seconds: float) -> bool:
    return not timestamp or measure_age(timestamp) >= seconds
