"""The machines behind a seed's nodes, which join, reboot and are deleted as a cloud provider's do."""

import tempfile
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path

from tests.e2e import power
from tests.e2e.scenario_cluster import RealCluster
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import FAST_HEARTBEAT, ScenarioCluster, wait_for
from tests.scenarios.shapes import KubeObject
from tests.scenarios.waits import is_ready
from tests.seeds.spec import HOST_LABEL, SeedSpec, Work
from zktui.demo.fault_client import call_fault_api
from zktui.demo.kubelet.kubelet import NODE_NUMBER_LABEL

NODES_PATH = "/api/v1/nodes"
MAX_DEMO_NODES = 30
AUTOSCALER_SPARES = 3
"""The real machines that wait, powered off, for the autoscaler."""


class Machines(ABC):
    def __init__(self, cluster: ScenarioCluster, api: RawApiClient) -> None:
        self.cluster = cluster
        self.api = api

    @abstractmethod
    def join(self, labels: Mapping[str, str]) -> str | None:
        """Start a new node with these labels. Return its name, or None if no machine is left."""

    @abstractmethod
    def reboot(self, node: str) -> None: ...

    @abstractmethod
    def delete(self, node: str) -> None: ...

    def list_nodes(self) -> dict[str, KubeObject]:
        return {node["metadata"]["name"]: node for node in self.api.get(NODES_PATH)["items"]}

    def has_started(self, name: str) -> bool:
        """Return whether the node is Ready, and has lost the taints with which Kubernetes marks one that is not."""
        node = self.api.get(f"{NODES_PATH}/{name}")
        keys = {taint["key"] for taint in node["spec"].get("taints", ())}
        return is_ready(node) and not keys & {"node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"}


MachineProvider = Callable[[SeedSpec], AbstractContextManager[Machines]]
"""Provides an empty cluster with exactly the seed's nodes for the length of a block."""


class DemoMachines(Machines):
    def __init__(self, cluster: ScenarioCluster, api: RawApiClient) -> None:
        super().__init__(cluster, api)
        nodes = self.list_nodes()
        self._model = nodes["node-1"]
        self._last_number = len(nodes)

    def join(self, labels: Mapping[str, str]) -> str | None:
        if self._last_number == MAX_DEMO_NODES:
            return None
        self._last_number += 1
        name = f"node-{self._last_number}"
        own_labels = {HOST_LABEL: name, NODE_NUMBER_LABEL: str(self._last_number)}
        metadata = {"name": name, "labels": {**self._model["metadata"]["labels"], **labels, **own_labels}}
        self.api.create(NODES_PATH, {"apiVersion": "v1", "kind": "Node", "metadata": metadata})

        node_info = {**self._model["status"]["nodeInfo"], "bootID": f"first-boot-of-{name}"}
        status = {**self._model["status"], "addresses": [], "nodeInfo": node_info}
        self.api.patch(f"{NODES_PATH}/{name}/status", {"status": status})
        return name

    def reboot(self, node: str) -> None:
        call_fault_api(self.cluster.kubeconfig, {"break": "reboot-node", "target": node})

    def delete(self, node: str) -> None:
        self.api.delete(f"{NODES_PATH}/{node}")


@contextmanager
def provide_demo(spec: SeedSpec) -> Generator[Machines]:
    with tempfile.TemporaryDirectory(prefix="zktui-seed-") as folder:
        cluster = ScenarioCluster(Path(folder), len(spec.nodes), 0, *FAST_HEARTBEAT)
        try:
            wait_for("the kubeconfig", cluster.kubeconfig.exists)
            with closing(RawApiClient(cluster.kubeconfig)) as api:
                yield DemoMachines(cluster, api)
        finally:
            cluster.stop()


class RealMachines(Machines):
    """The machines of a real cluster. A deleted one becomes the last spare, so its name can return with a new UID."""

    def __init__(self, cluster: RealCluster, api: RawApiClient) -> None:
        super().__init__(cluster, api)
        self.folder = cluster.backend.folder
        self._first_labels = {name: node["metadata"]["labels"] for name, node in self.list_nodes().items()}
        self._spares = deque[str]()

    @contextmanager
    def provide(self, spec: SeedSpec) -> Generator[Machines]:
        self._reset(spec.nodes)
        yield self

    def restore(self) -> None:
        """Bring back the nodes that the cluster had at first."""
        self._reset(list(self._first_labels))

    def join(self, labels: Mapping[str, str]) -> str | None:
        if not self._spares:
            return None
        name = self._spares[0]
        self._start(name, labels)
        return name

    def reboot(self, node: str) -> None:
        power.reboot(self.folder, node)

    def delete(self, node: str) -> None:
        power.power_off(self.folder, node)
        self.api.delete(f"{NODES_PATH}/{node}")
        self._spares.append(node)

    def _start(self, name: str, labels: Mapping[str, str]) -> None:
        # The kubelet adopts this object, so that the node is never without its labels.
        metadata = {"name": name, "labels": {**self._first_labels[name], **labels}}
        self.api.create(NODES_PATH, {"apiVersion": "v1", "kind": "Node", "metadata": metadata})
        power.power_on(self.folder, name)
        self._spares.remove(name)

    def _reset(self, names: Sequence[str]) -> None:
        for name in self.list_nodes().keys() - names:
            self.delete(name)
        for name in names:
            if name in self._spares:
                self._start(name, {})
            operation = {"op": "replace", "path": "/metadata/labels", "value": self._first_labels[name]}
            self.api.patch(f"{NODES_PATH}/{name}", [operation], "json")
        wait_for("the nodes to start", lambda: all(map(self.has_started, names)))


def count_real_machines(spec: SeedSpec) -> int:
    """Return how many machines a real cluster needs for this seed."""
    if spec.autoscaler:
        return len(spec.nodes) + AUTOSCALER_SPARES
    if spec.work is Work.REPLACE:
        return len(spec.nodes) + 1  # so that the new node has another name
    return len(spec.nodes)
