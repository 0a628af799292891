"""A simulated workload beside the ensemble, with one pod per node, its controller and its scheduler."""

import math
from dataclasses import dataclass

from tests.unit.maintenance.sim.cluster import EPOCH, SimPod, SimWorld
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, AffinityTerm, OwnerReference, Pod, PodSpec, ReplicaCounts

WORKLOAD_NAMESPACE = "apps"


@dataclass
class SimWorkload:
    world: SimWorld
    name: str
    replicas: int
    kind: str = "ReplicaSet"
    api_version: str = "apps/v1"
    start_delay: float = 1.0
    """The seconds until a scheduled pod is Ready."""
    node_label: str = ""
    """A label that its nodes must have."""
    creates_pods: bool = True

    def list_pods(self):
        return [pod for pod in self.world.pods.values() if pod.owner_name == self.name]

    def list_ready(self):
        return [pod for pod in self.list_pods() if pod.is_running(self.world.now) and pod.deletion_timestamp is None]

    def add_pod(self, node="", running_at=math.inf):
        uid = self.world.new_uid("pod")
        pod = SimPod(f"{self.name}-{uid}", uid, node, is_member=False, owner_name=self.name, running_at=running_at)
        pod.created_at = EPOCH + self.world.now
        self.world.add_pod(pod)
        return pod

    def tick(self):
        if self.creates_pods and len(self.list_pods()) < self.replicas:
            self.add_pod()
        for pod in (pod for pod in self.list_pods() if not pod.node):
            taken = {other.node for other in self.list_pods()}
            free = (node for node in self.world.nodes.values() if node.is_schedulable and node.name not in taken)
            if node := next((node for node in free if not self.node_label or self.node_label in node.labels), None):
                pod.node, pod.running_at = node.name, self.world.now + self.start_delay

    def get_counts(self):
        selector = Selector.from_labels({"app": self.name})
        return ReplicaCounts(self.replicas, len(self.list_pods()), len(self.list_ready()), selector)

    def to_api_pod(self, pod):
        labels, is_running = {"app": self.name}, pod.is_running(self.world.now)
        return Pod(
            WORKLOAD_NAMESPACE,
            pod.name,
            pod.uid,
            node=pod.node,
            phase="Running" if pod.node else "Pending",
            ready=is_running,
            created_at=pod.created_at,
            deleting_since=pod.deletion_timestamp,
            labels=labels,
            owner=OwnerReference(self.kind, self.name, f"owner-{self.name}", self.api_version),
            reason="" if is_running else "CrashLoopBackOff" if pod.node else "Unschedulable",
            spec=PodSpec(
                node_selector={self.node_label: ""} if self.node_label else {},
                anti_affinity=(AffinityTerm(HOSTNAME_TOPOLOGY, Selector.from_labels(labels)),),
            ),
        )


def add_workload(world, *nodes, name="broker", **fields):
    """Add a workload with one Ready pod on each of the nodes."""
    workload = world.workloads[name] = SimWorkload(world, name, len(nodes), **fields)
    for node in nodes:
        workload.add_pod(node, running_at=-99)
    return workload
