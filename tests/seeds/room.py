"""Makes room appear or vanish at one moment of a run."""

from collections import Counter
from collections.abc import Sequence

from tests.scenarios.shapes import KubeObject
from tests.seeds.deploy import FULL, DeployedSeed
from tests.seeds.manifests import make_app
from tests.seeds.spec import RoomChange, Trigger, Workload


class RoomChanger:
    def __init__(self, deployed: DeployedSeed, change: RoomChange) -> None:
        self._deployed = deployed
        self._change = change
        self._deployments = f"/apis/apps/v1/namespaces/{deployed.apps_namespace}/deployments"
        self._first_marks = self._read_marks()
        self.has_acted = False

    def step(self, pods: Sequence[KubeObject]) -> None:
        if self.has_acted or self._read_marks() <= self._first_marks:
            return
        self.has_acted = True
        if self._change.appears:
            self._end_batch()
        else:
            self._start_batch(pods)

    def _read_marks(self) -> set[str]:
        """Return the cordoned nodes or the UIDs of the members' pods. A new one is the trigger."""
        if self._change.trigger is Trigger.CORDON:
            nodes = self._deployed.machines.list_nodes()
            return {name for name, node in nodes.items() if node["spec"].get("unschedulable")}
        return {pod["metadata"]["uid"] for pod in self._deployed.list_member_pods().values()}

    def _end_batch(self) -> None:
        for app in self._deployed.batch_apps:
            self._deployed.api.delete(f"{self._deployments}/{app.name}")

    def _start_batch(self, pods: Sequence[KubeObject]) -> None:
        deployed = self._deployed
        sizes = {workload.name: workload.size for workload in (deployed.spec.ensemble, *deployed.spec.apps)}
        used = Counter[str | None]()
        for pod in pods:
            used[pod["spec"].get("nodeName")] += sizes[pod["metadata"]["labels"]["app"]]

        for node in self._change.nodes:
            if used[node] < FULL:
                app = Workload(f"batch-{node}", FULL - used[node], (node,), selects_host=True)
                (deployment,) = make_app(deployed.apps_namespace, app, deployed.node_memory)
                deployed.api.create(self._deployments, deployment)
