"""Sets a seed up on empty nodes, with the same placement and the same leader every time."""

import asyncio
import json
import secrets
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.e2e.busy_cluster import make_object
from tests.e2e.quorum_monitor import query_srvr
from tests.e2e.quorum_stats import LEADER_MODES, SERVING_MODES
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.nodes import patch_nodes
from tests.scenarios.shapes import KubeObject
from tests.scenarios.waits import clear_leftovers, get_container_status, is_ready
from tests.seeds import node_changes
from tests.seeds.machines import Machines, RealMachines
from tests.seeds.manifests import make_app, make_ensemble
from tests.seeds.spec import SeedSpec, Storage, Workload, get_member_name, sum_sizes
from tests.seeds.volumes import StorageDriver, is_bound
from zktui.demo.storage.quantity import parse_quantity

FULL = 97
"""The percentage to which batch pods fill a node. No member and no replicated pod fits into the rest."""


@contextmanager
def deploy_seed(machines: Machines, spec: SeedSpec, folder: Path) -> Generator[DeployedSeed]:
    """Run the seed's pods during the block. Only a real cluster is emptied afterwards, as a demo is not used again."""
    deployed = DeployedSeed(machines, spec)
    try:
        deployed.create(folder / "manifest.json")
        yield deployed
    finally:
        if isinstance(machines, RealMachines):
            deployed.delete()


class DeployedSeed:
    def __init__(self, machines: Machines, spec: SeedSpec) -> None:
        self.machines = machines
        self.cluster = machines.cluster
        self.api = machines.api
        self.spec = spec
        # A new name keeps the data and the cached DNS records of an earlier set-up away.
        self.namespace = f"seed-{spec.seed}-{secrets.token_hex(2)}"
        self.apps_namespace = f"{self.namespace}-apps"
        self.node_memory = int(parse_quantity(machines.list_nodes()[spec.nodes[0]]["status"]["allocatable"]["memory"]))

        disks = machines.folder / "disks" if isinstance(machines, RealMachines) else None
        self._is_real = disks is not None
        self._start_dir = disks / f"{self.namespace}-start" if disks else None
        self._storage = StorageDriver(self.api, disks)
        self.batch_apps = _make_first_batch(spec)
        """The pods that end when room appears."""

    def create(self, manifest: Path) -> None:
        apps = (*self.spec.apps, *self.batch_apps)
        objects = self._make_objects(apps)
        manifest.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}, indent=1))
        if self._start_dir:
            self._start_dir.mkdir(parents=True)
        node_changes.label_nodes(self.api, self.spec)

        # A real scheduler breaks ties at random. The cordons keep the pods Pending until they are bound here.
        with patch_nodes(self.api, "spec", {node: {"unschedulable": True} for node in self.spec.nodes}):
            run_kubectl(self.cluster, "create", "--validate=false", "-f", str(manifest))
            app_pods = [self._wait_for_pods(self.apps_namespace, app) for app in apps]
            self._wait_for_pods(self.namespace, self.spec.ensemble)
            wait_for("the PVCs to be bound", self._provision_first_volumes)
            for app, pods in zip(apps, app_pods, strict=True):
                for pod, node in zip(pods, app.nodes, strict=True):
                    self._bind(self.apps_namespace, pod["metadata"]["name"], node)
            self._start_ensemble()

        if self.spec.is_ordered:
            self._switch_to_ordered_ready()
        self._wait_until_settled()
        self.sync_volumes(self.list_pods())
        node_changes.make_late_changes(self.api, self.spec)

    def list_pods(self) -> list[KubeObject]:
        return self._list_all("/api/v1", "pods")

    def list_member_pods(self) -> dict[str, KubeObject]:
        pods = self.api.get(f"/api/v1/namespaces/{self.namespace}/pods")["items"]
        return {pod["metadata"]["name"]: pod for pod in pods}

    def find_current_pods(self) -> dict[str, KubeObject]:
        """Return each member's pod, by the member's name. A replacement pod counts before one that is terminating."""
        pods = sorted(self.list_member_pods().values(), key=lambda pod: "deletionTimestamp" not in pod["metadata"])
        return {get_member_name(pod["metadata"]["name"]): pod for pod in pods}

    def find_pod_name(self, member: str) -> str:
        return self.find_current_pods()[member]["metadata"]["name"]

    def sync_volumes(self, pods: Sequence[KubeObject]) -> None:
        """Do a storage driver's work for the ephemeral volumes of these pods."""
        if any(workload.storage is Storage.EPHEMERAL for workload in (self.spec.ensemble, *self.spec.apps)):
            claims = self._list_all("/api/v1", "persistentvolumeclaims")
            self._storage.provision(claims)
            self._storage.pin_ephemeral(claims, pods)

    def make_room(self) -> None:
        """Remove the cordons, the late changes and the other pods, so that every member can return."""
        node_changes.undo_late_changes(self.api)
        clear_leftovers(self.cluster)
        self._delete_workloads(self.apps_namespace, "deployments")

    def delete(self) -> None:
        self.make_room()
        for resource in ("statefulsets", "deployments"):
            self._delete_workloads(self.namespace, resource)
        for namespace in (self.namespace, self.apps_namespace):
            self.api.delete(f"/api/v1/namespaces/{namespace}")
        self._storage.delete_volumes()
        wait_for("the seed's pods to be deleted", lambda: not self.list_pods())

    def _delete_workloads(self, namespace: str, resource: str) -> None:
        path = f"/apis/apps/v1/namespaces/{namespace}/{resource}"
        for workload in self.api.get(path)["items"]:
            self.api.delete(f"{path}/{workload['metadata']['name']}")

    def _make_objects(self, apps: Sequence[Workload]) -> list[KubeObject]:
        objects: list[KubeObject] = [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
            for name in (self.namespace, self.apps_namespace)
        ]
        objects += make_ensemble(self.namespace, self.spec, self.node_memory, start_dir=self._start_dir)
        for app in apps:
            objects += make_app(self.apps_namespace, app, self.node_memory)
        return objects

    def _provision_first_volumes(self) -> bool:
        """Give each PVC a volume, and return whether all PVCs exist and are bound."""
        claims = self._list_all("/api/v1", "persistentvolumeclaims")
        self._storage.provision(claims)
        workloads = (self.spec.ensemble, *self.spec.apps)
        claimed = (Storage.NETWORK, Storage.LOCAL, Storage.EPHEMERAL)
        expected = sum(len(workload.nodes) for workload in workloads if workload.storage in claimed)
        return sum(map(is_bound, claims)) == expected

    def _start_ensemble(self) -> None:
        """Start a bare majority in which the seed's leader has the highest ID, and then the other members."""
        ensemble = self.spec.ensemble
        members = len(ensemble.nodes)
        if ensemble.storage is Storage.LOCAL:
            for ordinal, node in enumerate(ensemble.nodes):
                self._storage.pin(self._read_claim(ordinal), node)

        if self._is_real:
            # CoreDNS caches a failed lookup for 30 s, so every pod gets its address before any server starts.
            for ordinal in range(members):
                self._bind_member(ordinal)
            wait_for("the members' addresses to be published", lambda: self._count_endpoints() == members)

        if self.spec.down_member is not None:
            self._damage_epoch(self.spec.down_member)
            self._start_server(self.spec.down_member)
        majority = [*range(members // 2), self.spec.leader]
        started = [*majority, self.spec.down_member]
        self._start_servers(majority)
        self._start_servers([ordinal for ordinal in range(members) if ordinal not in started])
        wait_for(f"zk-{self.spec.leader} to lead", lambda: self._read_mode(self.spec.leader) in LEADER_MODES)

    def _read_claim(self, ordinal: int) -> KubeObject:
        return self.api.get(f"/api/v1/namespaces/{self.namespace}/persistentvolumeclaims/datadir-zk-{ordinal}")

    def _damage_epoch(self, ordinal: int) -> None:
        """Leave an empty currentEpoch, as a full disk does. The server then exits at every start."""
        directory = self._storage.find_directory(self._read_claim(ordinal))
        for name in ("data", "version-2"):
            directory /= name
            directory.mkdir()
            directory.chmod(0o777)  # the server runs as another user
        (directory / "currentEpoch").touch()

    def _start_server(self, ordinal: int) -> None:
        if self._start_dir:
            (self._start_dir / f"zk-{ordinal}").touch()
        else:
            self._bind_member(ordinal)

    def _bind_member(self, ordinal: int) -> None:
        self._bind(self.namespace, self.find_pod_name(f"zk-{ordinal}"), self.spec.ensemble.nodes[ordinal])

    def _start_servers(self, ordinals: Sequence[int]) -> None:
        for ordinal in ordinals:
            self._start_server(ordinal)
        wait_for(
            f"members {ordinals} to serve",
            lambda: all(self._read_mode(ordinal) in SERVING_MODES for ordinal in ordinals),
        )

    def _switch_to_ordered_ready(self) -> None:
        """Recreate the StatefulSet over its running pods. The policy is immutable, and would start no first quorum."""
        collection = f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets"
        spec = {**self.api.get(f"{collection}/zk")["spec"], "podManagementPolicy": "OrderedReady"}
        run_kubectl(self.cluster, "-n", self.namespace, "delete", "statefulset", "zk", "--cascade=orphan")
        self.api.create(collection, make_object("apps/v1", "StatefulSet", self.namespace, "zk", spec))

        def has_adopted_pods() -> bool:
            return self.api.get(f"{collection}/zk")["status"].get("updatedReplicas") == spec["replicas"]

        wait_for("the new StatefulSet to adopt the pods", has_adopted_pods)

    def _wait_until_settled(self) -> None:
        down = 0
        if self.spec.down_member is not None:
            down = 1
            wait_for("the damaged member to crash again", lambda: self._is_crash_looping(f"zk-{self.spec.down_member}"))
        wait_for("the pods to be Ready", lambda: sum(not is_ready(pod) for pod in self.list_pods()) == down)
        wait_for("the PDBs to count all pods", self._are_budgets_current)

    def _is_crash_looping(self, name: str) -> bool:
        status = get_container_status(self.find_current_pods()[name])
        return status.get("restartCount", 0) > 0 and "running" not in status["state"]

    def _bind(self, namespace: str, name: str, node: str) -> None:
        path = f"/api/v1/namespaces/{namespace}/pods/{name}"
        if self._is_real:
            self.api.create(f"{path}/binding", {"metadata": {"name": name}, "target": {"kind": "Node", "name": node}})
            return
        # The demo has no binding subresource, so make the two writes that its scheduler makes.
        self.api.patch(path, {"spec": {"nodeName": node}})
        scheduled = {"type": "PodScheduled", "status": "True", "reason": None, "message": None}
        self.api.patch(f"{path}/status", {"status": {"conditions": [scheduled]}}, "strategic")

    def _read_mode(self, ordinal: int) -> str | None:
        address = self.find_current_pods()[f"zk-{ordinal}"]["status"].get("podIP")
        if not address:
            return None
        mode, _epoch = asyncio.run(query_srvr(address))
        return mode

    def _count_endpoints(self) -> int:
        path = f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices"
        slices = self.api.get(f"{path}?labelSelector=kubernetes.io/service-name%3Dzk-hs")["items"]
        return sum(len(endpoint_slice.get("endpoints") or ()) for endpoint_slice in slices)

    def _wait_for_pods(self, namespace: str, workload: Workload) -> list[KubeObject]:
        path = f"/api/v1/namespaces/{namespace}/pods?labelSelector=app%3D{workload.name}"
        wait_for(f"the pods of {workload.name}", lambda: len(self.api.get(path)["items"]) == len(workload.nodes))
        return self.api.get(path)["items"]

    def _are_budgets_current(self) -> bool:
        healthy = {app.name: len(app.nodes) for app in self.spec.apps}
        healthy[self.spec.ensemble.name] = len(self.spec.healthy_members)
        budgets = self._list_all("/apis/policy/v1", "poddisruptionbudgets")
        return all(budget["status"]["currentHealthy"] == healthy[budget["metadata"]["name"]] for budget in budgets)

    def _list_all(self, group_path: str, resource: str) -> list[KubeObject]:
        objects: list[KubeObject] = []
        for namespace in (self.namespace, self.apps_namespace):
            objects += self.api.get(f"{group_path}/namespaces/{namespace}/{resource}")["items"]
        return objects


def _make_first_batch(spec: SeedSpec) -> list[Workload]:
    """Return the pods that fill the nodes on which room is to appear."""
    if spec.room_change is None or not spec.room_change.appears:
        return []
    used = sum_sizes([spec.ensemble, *spec.apps])
    return [Workload(f"batch-{node}", FULL - used[node], (node,)) for node in spec.room_change.nodes]
