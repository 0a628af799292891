"""Sets a seed up on four empty nodes, with the same placement and the same leader every time."""

from __future__ import annotations

import asyncio
import json
import secrets
from collections.abc import Generator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path

from tests.e2e.quorum_monitor import query_srvr
from tests.e2e.quorum_stats import SERVING_MODES
from tests.e2e.scenario_cluster import RealCluster
from tests.e2e.volumes import make_volume
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import NODES, run_kubectl
from tests.scenarios.nodes import ZONE_LABEL, patch_nodes
from tests.scenarios.shapes import KubeObject
from tests.scenarios.waits import clear_leftovers, is_ready
from tests.seeds.generate import HOST_LABEL, SeedSpec, Workload
from tests.seeds.manifests import START_FILE, make_app, make_ensemble
from zktui.demo.storage.quantity import parse_quantity

VOLUMES_PATH = "/api/v1/persistentvolumes"


@contextmanager
def deploy_seed(cluster: ScenarioCluster, spec: SeedSpec, folder: Path) -> Generator[DeployedSeed]:
    """Run the seed's pods during the block, and leave the nodes empty and schedulable."""
    zone_labels = {node: {ZONE_LABEL: zone} for node, zone in spec.zones.items()}
    with closing(RawApiClient(cluster.kubeconfig)) as api, patch_nodes(api, "labels", zone_labels):
        deployed = DeployedSeed(cluster, api, spec)
        try:
            deployed.create(folder / "manifest.json")
            yield deployed
        finally:
            deployed.delete()


class DeployedSeed:
    def __init__(self, cluster: ScenarioCluster, api: RawApiClient, spec: SeedSpec) -> None:
        self.cluster = cluster
        self.spec = spec
        # A new name keeps the data and the cached DNS records of an earlier set-up away.
        self.namespace = f"seed-{spec.seed}-{secrets.token_hex(2)}"
        self._apps_namespace = f"{self.namespace}-apps"
        self._api = api
        self._claims = [f"datadir-zk-{ordinal}" for ordinal in range(len(spec.ensemble.nodes))]
        self._is_real = isinstance(cluster, RealCluster)
        self._static_volumes: list[KubeObject] = []
        if isinstance(cluster, RealCluster):
            disks = cluster.backend.folder / "disks"
            self._static_volumes = [make_volume(disks, self.namespace, claim) for claim in self._claims]

    def create(self, manifest: Path) -> None:
        manifest.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": self._make_objects()}, indent=1))
        # A real scheduler breaks ties at random. The cordons keep the pods Pending until they are bound here.
        with patch_nodes(self._api, "spec", {node: {"unschedulable": True} for node in NODES}):
            run_kubectl(self.cluster, "create", "--validate=false", "-f", str(manifest))
            for app in self.spec.apps:
                for pod, node in zip(self._wait_for_pods(self._apps_namespace, app), app.nodes, strict=True):
                    self._bind(self._apps_namespace, pod["metadata"]["name"], node)
            self._start_ensemble()
        wait_for("all pods to be Ready", lambda: all(map(is_ready, self._list_all_pods())))
        wait_for("the PDBs to count all pods", self._are_budgets_current)

    def make_room(self) -> None:
        """Remove the cordons and the other pods, so that every member can return after a drain that failed."""
        clear_leftovers(self.cluster)
        self._delete_workloads(self._apps_namespace, "deployments")

    def delete(self) -> None:
        self.make_room()
        self._delete_workloads(self.namespace, "statefulsets")
        for namespace in (self.namespace, self._apps_namespace):
            self._api.delete(f"/api/v1/namespaces/{namespace}")
        for volume in self._static_volumes:
            self._api.delete(f"{VOLUMES_PATH}/{volume['metadata']['name']}")
        wait_for("the seed's pods to be deleted", lambda: not self._list_all_pods())

    def _delete_workloads(self, namespace: str, resource: str) -> None:
        path = f"/apis/apps/v1/namespaces/{namespace}/{resource}"
        for workload in self._api.get(path)["items"]:
            self._api.delete(f"{path}/{workload['metadata']['name']}")

    def _make_objects(self) -> list[KubeObject]:
        node = self._api.get(f"/api/v1/nodes/{NODES[0]}")
        memory = int(parse_quantity(node["status"]["allocatable"]["memory"]))
        objects: list[KubeObject] = [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
            for name in (self.namespace, self._apps_namespace)
        ]
        objects += self._static_volumes
        objects += make_ensemble(self.namespace, self.spec.ensemble, memory, needs_start_file=self._is_real)
        for app in self.spec.apps:
            objects += make_app(self._apps_namespace, app, memory)
        return objects

    def _start_ensemble(self) -> None:
        """Start a bare majority in which the seed's leader has the highest ID, and then the other members."""
        ensemble = self.spec.ensemble
        members = len(ensemble.nodes)
        self._wait_for_pods(self.namespace, ensemble)
        for claim, node in zip(self._claims, ensemble.nodes, strict=True):
            self._prepare_volume(claim, node)

        if self._is_real:
            # CoreDNS caches a failed lookup for 30 s, so every pod gets its address before any server starts.
            for ordinal, node in enumerate(ensemble.nodes):
                self._bind(self.namespace, f"zk-{ordinal}", node)
            wait_for("the members' addresses to be published", lambda: self._count_endpoints() == members)

        majority = [*range(members // 2), self.spec.leader]
        self._start_servers(majority)
        self._start_servers([ordinal for ordinal in range(members) if ordinal not in majority])
        wait_for(f"zk-{self.spec.leader} to lead", lambda: self._read_mode(self.spec.leader) == "leader")

    def _prepare_volume(self, claim: str, node: str) -> None:
        path = f"/api/v1/namespaces/{self.namespace}/persistentvolumeclaims/{claim}"
        wait_for(f"{claim} to be bound", lambda: self._api.get(path)["status"].get("phase") == "Bound")
        if self.spec.ensemble.is_pinned:
            volume = self._api.get(path)["spec"]["volumeName"]
            term = {"matchExpressions": [{"key": HOST_LABEL, "operator": "In", "values": [node]}]}
            affinity = {"required": {"nodeSelectorTerms": [term]}}
            self._api.patch(f"{VOLUMES_PATH}/{volume}", {"spec": {"nodeAffinity": affinity}})

    def _start_servers(self, ordinals: Sequence[int]) -> None:
        for ordinal in ordinals:
            if self._is_real:
                Path(self._static_volumes[ordinal]["spec"]["hostPath"]["path"], START_FILE).touch()
            else:
                self._bind(self.namespace, f"zk-{ordinal}", self.spec.ensemble.nodes[ordinal])
        wait_for(
            f"members {ordinals} to serve",
            lambda: all(self._read_mode(ordinal) in SERVING_MODES for ordinal in ordinals),
        )

    def _bind(self, namespace: str, name: str, node: str) -> None:
        path = f"/api/v1/namespaces/{namespace}/pods/{name}"
        if self._is_real:
            self._api.create(f"{path}/binding", {"metadata": {"name": name}, "target": {"kind": "Node", "name": node}})
            return
        # The demo has no binding subresource, so make the two writes that its scheduler makes.
        self._api.patch(path, {"spec": {"nodeName": node}})
        scheduled = {"type": "PodScheduled", "status": "True", "reason": None, "message": None}
        self._api.patch(f"{path}/status", {"status": {"conditions": [scheduled]}}, "strategic")

    def _read_mode(self, ordinal: int) -> str | None:
        address = self._api.get(f"/api/v1/namespaces/{self.namespace}/pods/zk-{ordinal}")["status"].get("podIP")
        if not address:
            return None
        mode, _epoch = asyncio.run(query_srvr(address))
        return mode

    def _count_endpoints(self) -> int:
        path = f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices"
        slices = self._api.get(f"{path}?labelSelector=kubernetes.io/service-name%3Dzk-hs")["items"]
        return sum(len(endpoint_slice.get("endpoints") or ()) for endpoint_slice in slices)

    def _wait_for_pods(self, namespace: str, workload: Workload) -> list[KubeObject]:
        path = f"/api/v1/namespaces/{namespace}/pods?labelSelector=app%3D{workload.name}"
        wait_for(f"the pods of {workload.name}", lambda: len(self._api.get(path)["items"]) == len(workload.nodes))
        return self._api.get(path)["items"]

    def _are_budgets_current(self) -> bool:
        statuses = [budget["status"] for budget in self._list_all("/apis/policy/v1", "poddisruptionbudgets")]
        return all(0 < status["currentHealthy"] == status["expectedPods"] for status in statuses)

    def _list_all_pods(self) -> list[KubeObject]:
        return self._list_all("/api/v1", "pods")

    def _list_all(self, group_path: str, resource: str) -> list[KubeObject]:
        objects: list[KubeObject] = []
        for namespace in (self.namespace, self._apps_namespace):
            objects += self._api.get(f"{group_path}/namespaces/{namespace}/{resource}")["items"]
        return objects
