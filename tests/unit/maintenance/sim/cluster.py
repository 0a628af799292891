"""A small simulated cluster with a ZooKeeper ensemble, shared by the fake clients and the random schedules.

It is modeled on the behavior of Kubernetes and ZooKeeper, not on the engine. controllers.py has the controllers and the
scheduler, and servers.py has the ZooKeeper servers. This module has the API: the eviction handler, cordons, Leases, and
the conversion to API objects.
"""

import functools
import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from msgspec.structs import replace

from tests.unit.maintenance.sim.controllers import EPOCH, SimControllers, SimNode
from tests.unit.maintenance.sim.guarded_pods import SimGuard
from tests.unit.maintenance.sim.servers import SimPod
from zktui.core.interfaces import EvictionReceipt, Rejection, Reply, StatusCause, Success
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import (
    HOSTNAME_TOPOLOGY,
    AffinityTerm,
    Container,
    ContainerExit,
    DisruptionBudget,
    Lease,
    Node,
    OwnerReference,
    PersistentVolume,
    Pod,
    PodKey,
    PodSpec,
    StatefulSet,
    Toleration,
    VolumeClaim,
)
from zktui.core.zookeeper.types import Ensemble, MemberReport, Zxid
from zktui.maintenance.state.effects import CreateBudget, DeleteClaim, DeletePod, Remediation, TaintNode

if TYPE_CHECKING:
    from tests.unit.maintenance.sim.unknown_servers import UnknownServerGroup
    from tests.unit.maintenance.sim.workloads import SimWorkload

__all__ = ["EPOCH", "NAMESPACE", "SimNode", "SimPod", "SimWorld"]

TICK = 0.25
NAMESPACE = "default"
LABELS = {"app": "zk"}
SELECTOR = Selector.from_labels(LABELS)
ANTI_AFFINITY = AffinityTerm(HOSTNAME_TOPOLOGY, SELECTOR)
POD_SPEC = PodSpec(containers=(Container("zk", "zookeeper:3.9"),), anti_affinity=(ANTI_AFFINITY,), grace_period=10)
TOLERANT_SPEC = PodSpec(tolerations=(Toleration(operator="Exists"),))
OUT_OF_SERVICE_TAINT = "node.kubernetes.io/out-of-service"
PDB_VIOLATION_MESSAGE = "Cannot evict pod as it would violate the pod's disruption budget."


@dataclass
class SimWorld(SimControllers):
    """A simulated cluster with members zk-0… on node-1…, and a DaemonSet pod and a web pod on each node."""

    spare_nodes: int = 1
    web_budget: int | None = None
    """The number of disruptions that the web pods' PDB allows, or None if they have no PDB."""
    web_owner_kind: str = "ReplicaSet"
    data_on_empty_dir: bool = False
    """Whether the members' dataDir is an emptyDir."""
    heartbeat_interval: float = 0.01
    """The seconds between renewals of a kubelet's Lease."""
    parent: SimWorld | None = None
    """For an additional ensemble, the world that it runs in and whose nodes, pods and Leases it shares."""
    last_tick_at: float = 0.0
    neighbors: list[SimWorld] = field(default_factory=list["SimWorld"])
    """The additional ensembles on these nodes."""
    unknown_groups: list[UnknownServerGroup] = field(default_factory=list["UnknownServerGroup"])
    """The groups of ZooKeeper servers on these nodes that belong to no known ensemble."""
    workloads: dict[str, SimWorkload] = field(default_factory=dict[str, "SimWorkload"])
    guards: dict[str, SimGuard] = field(default_factory=dict[str, SimGuard])
    """The PDB and the operator of each guarded pod, by its UID."""
    agent_report_delay: float = 0.0
    """The seconds after a boot for which the API still shows the old status of the node's agents."""
    leases: dict[str, Lease] = field(default_factory=dict[str, Lease])
    evicted: list[PodKey] = field(default_factory=list[PodKey])
    """The evictions that the API server granted, of members and of other pods."""
    disruption_targets: set[str] = field(default_factory=set[str])
    """The UIDs of the pods that have a DisruptionTarget condition, regardless of who evicted them."""

    def __post_init__(self) -> None:
        if self.parent is None:
            self._populate()
        else:
            parent = self.parent
            self.nodes, self.pods, self.leases, self.evicted = parent.nodes, parent.pods, parent.leases, parent.evicted
            self.disruption_targets = parent.disruption_targets
            parent.neighbors.append(self)
        self.current_revision = self.update_revision = f"{self.name}-1"
        for index in range(self.replicas):
            name, node = f"{self.name}-{index}", f"node-{index + 1}"
            pod = SimPod(
                name, self.new_uid("pod"), node, created_at=-999, running_at=-999, up_at=-999, owner_name=self.name
            )
            pod.joined, pod.revision, pod.serving_since, pod.last_serving_at = True, self.current_revision, -999, 0.0
            if not self.anti_affinity and not self.local_volumes:
                pod.node = self.rng.choice(sorted(self.nodes))
            self.add_pod(pod)
            self.volume_nodes[name] = pod.node
        self.leader = self.rng.choice([p for p in self.list_members() if self.is_voter(p)]).uid
        self.write()
        self.sync_budget()

    def _populate(self) -> None:
        for number in range(1, self.replicas + self.spare_nodes + 1):
            name = f"node-{number}"
            self.nodes[name] = SimNode(name, self.new_uid("node"))
            self.add_pod(
                SimPod(f"daemon-{number}", self.new_uid("pod"), name, is_member=False, is_daemon=True, running_at=-99)
            )
            self.add_pod(SimPod(f"web-{number}", self.new_uid("pod"), name, is_member=False, running_at=-99))

    def new_uid(self, kind: str) -> str:
        return self.parent.new_uid(kind) if self.parent is not None else super().new_uid(kind)

    def find_pod(self, name: str) -> SimPod | None:
        return next((p for p in self.pods.values() if p.name == name), None)

    def get_owner_world(self, pod: SimPod) -> SimWorld:
        """Return the world of a member's ensemble, or this world for any other pod."""
        return next((w for w in self.neighbors if pod.is_member and w.name == pod.owner_name), self)

    # -- time --

    def advance(self, to: float) -> None:
        """Advance the time to `to`, running every tick that falls due."""
        while self.last_tick_at + TICK <= to:
            self.last_tick_at += TICK
            self.now = self.last_tick_at
            self._tick()
        for ensemble in (self, *self.neighbors):
            ensemble.now = max(self.now, to)

    def _tick(self) -> None:
        for pod in [p for p in self.pods.values() if self.now >= p.deleted_at]:
            node = self.nodes.get(pod.node)
            # A pod on an unreachable node keeps terminating until the out-of-service taint force-deletes it.
            if node is None or node.ready or OUT_OF_SERVICE_TAINT in {taint.key for taint in node.taints}:
                self.remove_pod(pod)
        if self.missing_web_pods:
            self.replace_web_pods()
        for group in (*self.unknown_groups, *self.workloads.values(), *self.guards.values()):
            group.tick()
        for ensemble in (self, *self.neighbors):
            ensemble.now, ensemble.clock_offset = self.now, self.clock_offset
            ensemble.sync_statefulset()
            ensemble.schedule_pods()
            ensemble.tick_servers()
            ensemble.sync_budget()

    # -- the API --

    def evict(self, key: PodKey, *, partial: bool = False) -> Reply[EvictionReceipt]:
        """Handle an eviction. With `partial`, the API server dies after updating the PDB and never deletes the pod."""
        pod = self.find_pod(key.name)
        if pod is None:
            return Rejection(404, "NotFound", f'pods "{key.name}" not found', self.now)
        if pod.deletion_timestamp is not None:
            return Success(EvictionReceipt(), self.now)
        if pod.node and pod.is_running(self.now) and not pod.is_daemon and pod.unknown_group is None:
            rejection = self._check_budget(pod)
            if rejection is not None:
                return rejection
        if pod.uid != key.uid:
            return Rejection(409, "Conflict", "the UID in the precondition does not match", self.now)
        self.disruption_targets.add(pod.uid)
        if not partial:
            self.evicted.append(key)
            self.delete_pod(pod)
        return Success(EvictionReceipt(), self.now)

    def _check_budget(self, pod: SimPod) -> Rejection | None:
        if pod.is_member:
            return self.get_owner_world(pod).consume_budget(pod)
        if pod.uid in self.guards:
            return self.guards[pod.uid].check_eviction()
        return self._check_web_budget()

    def consume_budget(self, pod: SimPod) -> Rejection | None:
        """Check the PDB as the eviction handler does, and consume a disruption if needed. Return None if granted."""
        if self.budget_count > 1:
            text = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
            return Rejection(500, "InternalError", text, self.now)
        if not self.budget_count:
            return None
        if not self.is_ready(pod) and (
            self.unhealthy_policy == "AlwaysAllow" or self.current_healthy >= self.desired_healthy > 0
        ):
            return None
        if self.observed_generation < self.generation:
            text = "The disruption budget zk-pdb is still being processed by the server."
            return Rejection(
                429, "TooManyRequests", PDB_VIOLATION_MESSAGE, self.now, (StatusCause("DisruptionBudget", text),), 10.0
            )
        if self.disruptions_allowed < 1:
            desired, current = self.desired_healthy, self.current_healthy
            text = f"The disruption budget zk-pdb needs {desired} healthy pods and has {current} currently"
            return Rejection(
                429, "TooManyRequests", PDB_VIOLATION_MESSAGE, self.now, (StatusCause("DisruptionBudget", text),)
            )
        self.disruptions_allowed -= 1
        self.disrupted_pods[pod.name] = self.timestamp
        self.budget_version += 1
        return None

    def _check_web_budget(self) -> Rejection | None:
        """Return the rejection by the web pods' PDB, or None. Only their owner can unblock that PDB."""
        if self.web_budget != 0:
            return None
        text = "The disruption budget web-pdb needs 4 healthy pods and has 4 currently"
        return Rejection(
            429, "TooManyRequests", PDB_VIOLATION_MESSAGE, self.now, (StatusCause("DisruptionBudget", text),), 10.0
        )

    def cordon(
        self, node: Node, unschedulable: bool, annotations: Mapping[str, str | None] | None = None
    ) -> Reply[Node]:
        sim_node = self.nodes.get(node.name)
        if sim_node is None:
            return Rejection(404, "NotFound", f'nodes "{node.name}" not found', self.now)
        if sim_node.uid != node.uid or str(sim_node.version) != node.resource_version:
            return Rejection(409, "Conflict", "the object has been modified", self.now)
        sim_node.unschedulable = unschedulable
        sim_node.cordoned_by_engine, sim_node.has_merged_managers = unschedulable, False
        return self.annotate(node, annotations or {})

    def annotate(self, node: Node, annotations: Mapping[str, str | None]) -> Reply[Node]:
        sim_node = self.nodes.get(node.name)
        if sim_node is None or sim_node.uid != node.uid:
            return Rejection(404 if sim_node is None else 409, "Conflict", "another node of that name", self.now)
        sim_node.version += 1
        for key, value in annotations.items():
            if value is None:
                sim_node.annotations.pop(key, None)
            else:
                sim_node.annotations[key] = value
        return Success(self.to_api_node(sim_node), self.now)

    def apply_remediation(self, change: Remediation) -> Reply[object]:
        """Apply a remediation that the user requested."""
        match change:
            case TaintNode(node, taint, present, annotations):
                sim_node = self.nodes[node.name]
                if str(sim_node.version) != node.resource_version:
                    return Rejection(409, "Conflict", "the object has been modified", self.now)
                others = tuple(existing for existing in sim_node.taints if existing != taint)
                sim_node.taints = (*others, taint) if present else others
                self.annotate(node, annotations)
                terminating = [
                    p for p in self.pods.values() if p.node == sim_node.name and p.deletion_timestamp is not None
                ]
                for pod in terminating if present else ():
                    pod.deleted_at = min(pod.deleted_at, self.now + 1)
            case DeletePod(key):
                pod = self.pods.get(key.uid)
                if pod is None:
                    return Rejection(404, "NotFound", f'pods "{key.name}" not found', self.now)
                self.delete_pod(pod)
            case DeleteClaim(claim):
                self.volume_nodes[claim.name.removeprefix("data-")] = ""
            case CreateBudget():
                self.budget_count = 1
        return Success(True, self.now)

    def put_lease(self, lease: Lease, *, create: bool) -> Reply[Lease]:
        old = self.leases.get(lease.namespace)
        if create and old is not None:
            return Rejection(409, "AlreadyExists", "exists", self.now)
        if not create and (old is None or old.resource_version != lease.resource_version):
            return Rejection(404 if old is None else 409, "Conflict", "the object has been modified", self.now)
        version, uid = self.new_uid("version"), old.uid if old else self.new_uid("lease")
        stored = replace(lease, uid=uid, resource_version=version)
        self.leases[lease.namespace] = stored
        return Success(stored, self.now)

    def get_node_lease(self, name: str) -> Reply[Lease]:
        if name not in self.nodes:
            return Rejection(404, "NotFound", "not found", self.now)
        renewals = int(min(self.now, self.nodes[name].powered_off_at) / self.heartbeat_interval)
        return Success(Lease("kube-node-lease", name, resource_version=str(renewals)), self.now)

    def kubectl_cordon(self, name: str, *, unschedulable: bool = True) -> None:
        """Cordon or uncordon like kubectl, which keeps the annotations and sends nothing if nothing would change."""
        node = self.nodes[name]
        if node.unschedulable != unschedulable:
            node.unschedulable, node.cordoned_by_engine, node.version = unschedulable, False, node.version + 1
            node.has_merged_managers = False

    def kubectl_uncordon(self, name: str) -> None:
        self.kubectl_cordon(name, unschedulable=False)

    def add_web_pod(self, workload: str, node: str, *, tolerates_cordon: bool = False) -> SimPod:
        uid = self.new_uid("pod")
        pod = SimPod(
            f"{workload}.{uid}", uid, node, is_member=False, tolerates_cordon=tolerates_cordon, running_at=self.now
        )
        self.add_pod(pod)
        return pod

    def boot_node(self, name: str) -> None:
        """Bring a node up with a new boot ID and a newer kernel."""
        node = self.nodes[name]
        number = int(node.info.boot_id.rpartition("-")[2]) + 1
        node.info = replace(node.info, boot_id=f"boot-{number}", kernel_version=f"6.1.0-{number}")
        node.ready, node.powered_off_at, node.version = True, math.inf, node.version + 1
        for pod in self.pods.values():
            if pod.node == name and not pod.is_member:
                pod.restart_times += (self.now + self.agent_report_delay,)

    def delete_node(self, name: str, *, replaced: bool) -> None:
        """Delete a node and its pods. With `replaced`, a new node registers under the same name."""
        old = self.nodes.pop(name)
        for pod in [p for p in self.pods.values() if p.node == name]:
            pod.up_at = float("inf")
            pod.deletion_timestamp, pod.deleting_at, pod.deleted_at = self.timestamp, self.now, self.now + 0.5
        if replaced:
            self.nodes[name] = SimNode(name, f"{old.uid}-again", version=99)
            self.add_agent(name)

    def join_node(self, name: str) -> None:
        """Add an empty node, as an autoscaler does."""
        self.nodes[name] = SimNode(name, self.new_uid("node"))

    def add_agent(self, node: str, daemonset: str = "", **fields) -> SimPod:
        """Start a DaemonSet's pod. By default, each node has a DaemonSet of its own, which selects only that node."""
        uid = self.new_uid("pod")
        name = f"{daemonset or node.replace('node', 'daemon')}.{uid}"
        pod = SimPod(name, uid, node, is_member=False, is_daemon=True, **{"running_at": self.now, **fields})
        self.add_pod(pod)
        return pod

    # -- conversion to API objects --

    def to_api_node(self, node: SimNode) -> Node:
        return Node(
            node.name,
            node.uid,
            str(node.version),
            node.unschedulable,
            node.ready,
            labels={HOSTNAME_TOPOLOGY: node.name, **node.labels},
            pressures=node.conditions,
            volumes_in_use=node.volumes_in_use,
            annotations=dict(node.annotations),
            taints=node.taints,
            pod_limit=110,
            info=node.info,
            cordon_managers=(node.cordon_manager,) if node.unschedulable else (),
        )

    def get_statefulset(self) -> StatefulSet:
        return StatefulSet(
            self.namespace,
            self.name,
            f"sts-{self.name}",
            replicas=self.desired_replicas,
            updated_replicas=sum(p.revision == self.update_revision for p in self.list_members()),
            current_revision=self.current_revision,
            update_revision=self.update_revision,
            pod_management="OrderedReady" if self.ordered else "Parallel",
            update_strategy=self.strategy,
            partition=self.partition,
            selector=self.selector,
            template_labels=self.labels,
            template=self.pod_spec,
        )

    @property
    def labels(self) -> dict[str, str]:
        return {"app": self.name}

    @functools.cached_property
    def selector(self) -> Selector:
        return Selector.from_labels(self.labels)

    @functools.cached_property
    def pod_spec(self) -> PodSpec:
        """The pod spec of a member, without its PVC."""
        if self.name == "zk" and self.anti_affinity and not self.data_on_empty_dir:
            return POD_SPEC
        anti_affinity = (AffinityTerm(HOSTNAME_TOPOLOGY, self.selector),) if self.anti_affinity else ()
        spec = replace(POD_SPEC, anti_affinity=anti_affinity)
        return replace(spec, empty_dirs=("data",), mounts=(("data", "/data"),)) if self.data_on_empty_dir else spec

    def get_ensemble(self) -> Ensemble:
        return Ensemble(self.get_statefulset(), "zk", tick_time=500, sync_limit=4)

    def list_claims(self) -> tuple[VolumeClaim, ...]:
        names = self.volume_nodes if self.local_volumes else ()
        bound = {n: f"volume-{n}" if self.volume_nodes[n] else "" for n in names}
        return tuple(VolumeClaim(self.namespace, f"data-{n}", f"claim-{n}", volume) for n, volume in bound.items())

    def list_volumes(self) -> tuple[PersistentVolume, ...]:
        """Return the volumes of all ensembles in this world."""
        volumes: list[PersistentVolume] = []
        for world in (self, *self.neighbors):
            for name, node_name in world.volume_nodes.items() if world.local_volumes else ():
                if not node_name:
                    continue  # its PVC was recreated, and binds wherever the pod is scheduled
                node_affinity = ((Requirement(HOSTNAME_TOPOLOGY, "In", (node_name,)),),)
                volumes.append(PersistentVolume(f"volume-{name}", f"volume-{name}", node_affinity))
        return tuple(volumes)

    def to_api_pod(self, pod: SimPod) -> Pod:
        if pod.unknown_group is not None:
            return pod.unknown_group.to_api_pod(pod)
        if (workload := self.workloads.get(pod.owner_name)) is not None:
            return workload.to_api_pod(pod)
        return self.get_owner_world(pod)._build_member_pod(pod) if pod.is_member else self._build_other_pod(pod)

    def _build_other_pod(self, pod: SimPod) -> Pod:
        kind = "Node" if pod.is_static else "DaemonSet" if pod.is_daemon else self.web_owner_kind
        workload = pod.name.split(".")[0]
        guard = self.guards.get(pod.uid)
        starts = sorted(EPOCH + at for at in (pod.running_at, *pod.restart_times) if at <= self.now)
        return Pod(
            NAMESPACE,
            pod.name,
            pod.uid,
            node=pod.node,
            phase="Running" if pod.is_running(self.now) else "Pending",
            ready=self.now >= pod.unready_until,
            mirror=pod.is_static,
            container_id=f"{pod.uid}/{sum(at <= self.now for at in pod.restart_times)}",
            start_times=tuple(("main", at) for at in starts[-1:]),
            exits=(ContainerExit("main", 1, *starts[-2:]),) if starts[1:] else (),
            ready_since=EPOCH + pod.running_at if pod.running_at > 0 else EPOCH - 999,
            created_at=pod.created_at,
            deleting_since=pod.deletion_timestamp,
            labels=guard.labels if guard else {"app": "daemon" if pod.is_daemon else "web"},
            owner=OwnerReference(kind, workload, f"owner-{workload}", "apps/v1"),
            spec=TOLERANT_SPEC if pod.tolerates_cordon else PodSpec(),
            ip=f"10.0.0.{pod.uid.partition('-')[2]}",
            disruption_target="EvictionByEvictionAPI" if pod.uid in self.disruption_targets else "",
        )

    def _build_member_pod(self, pod: SimPod) -> Pod:
        running = pod.is_running(self.now)
        spec = self.pod_spec
        return Pod(
            self.namespace,
            pod.name,
            pod.uid,
            node=pod.node,
            phase="Running" if running else "Pending",
            ready=self.is_ready(pod),
            ready_since=EPOCH + pod.running_at if running and pod.running_at > 0 else EPOCH - 999,
            created_at=pod.created_at,
            deleting_since=pod.deletion_timestamp,
            labels={**self.labels, "controller-revision-hash": pod.revision},
            owner=OwnerReference("StatefulSet", self.name, f"sts-{self.name}", "apps/v1"),
            ip=f"10.0.0.{pod.uid.partition('-')[2]}",
            reason="" if pod.node else "Unschedulable",
            message="" if pod.node else "0 nodes are available",
            disruption_target="EvictionByEvictionAPI" if pod.uid in self.disruption_targets else "",
            spec=replace(spec, claims=(f"data-{pod.name}",)) if self.local_volumes else spec,
            subdomain=f"{self.name}-hs",
        )

    def get_budget(self) -> DisruptionBudget:
        return DisruptionBudget(
            self.namespace,
            f"{self.name}-pdb",
            f"pdb-{self.name}",
            str(self.budget_version),
            self.selector,
            max_unavailable=str(self.max_unavailable),
            unhealthy_policy=self.unhealthy_policy,
            generation=self.generation,
            observed_generation=self.observed_generation,
            disruptions_allowed=self.disruptions_allowed,
            current_healthy=self.current_healthy,
            desired_healthy=self.desired_healthy,
            expected_pods=self.desired_replicas,
            disrupted_pods=dict(self.disrupted_pods),
        )

    def list_budgets(self) -> tuple[DisruptionBudget, ...]:
        """Return the PDBs in this ensemble's namespace."""
        budget = self.get_budget()
        budgets = tuple(replace(budget, name=f"{budget.name}{'' if n == 0 else n}") for n in range(self.budget_count))
        budgets += tuple(guard.get_budget() for guard in self.guards.values() if guard.is_closed)
        if self.web_budget is None:
            return budgets
        web_selector = Selector.from_labels({"app": "web"})
        web_pdb = DisruptionBudget(
            NAMESPACE,
            "web-pdb",
            "web-pdb",
            f"w{self.web_budget}",
            web_selector,
            generation=1,
            current_healthy=4,
            desired_healthy=4,
        )
        return (
            *budgets,
            replace(
                web_pdb, observed_generation=1, disruptions_allowed=self.web_budget, current_healthy=4, expected_pods=4
            ),
        )

    def get_report(self, pod: SimPod) -> MemberReport:
        mode = self.get_mode(pod)
        zxid = Zxid(pod.zxid) if mode.is_serving else None
        key = PodKey(self.namespace, pod.name, pod.uid)
        detail = self.get_detail(pod) if mode.is_serving else None
        return MemberReport(key, self.now, mode, zxid, "3.9.4", source="srvr", detail=detail)
