"""A stand-in for an autoscaler. It adds a node only for an unschedulable pod that a new node could take."""

import time
from collections import Counter
from collections.abc import Mapping, Sequence

from tests.scenarios.nodes import ZONE_LABEL
from tests.scenarios.shapes import KubeObject
from tests.seeds.machines import Machines
from tests.seeds.node_changes import make_node_labels
from tests.seeds.spec import SeedSpec

PATIENCE = 3.0
"""The seconds for which a pod must be unschedulable, and for which the scheduler may try the last new node."""


class AutoscalerStandIn:
    def __init__(self, machines: Machines, spec: SeedSpec) -> None:
        self._machines = machines
        self._spec = spec
        self._waiting_since: dict[str, float] = {}
        """By the pod's UID."""
        self._starting_node: str | None = None
        self.added_nodes: list[str] = []
        self.is_exhausted = False
        """Whether a pod needed a node when no machine was left."""

    def step(self, pods: Sequence[KubeObject]) -> None:
        if self._starting_node and not self._machines.has_started(self._starting_node):
            return
        self._starting_node = None

        now = time.monotonic()
        waiting = {pod["metadata"]["uid"]: pod for pod in pods if self._needs_node(pod)}
        self._waiting_since = {uid: self._waiting_since.get(uid, now) for uid in waiting}
        overdue = [waiting[uid] for uid, since in self._waiting_since.items() if now - since >= PATIENCE]
        if overdue:
            self._add_node(self._choose_zone(overdue[0], pods))

    def _needs_node(self, pod: KubeObject) -> bool:
        movable = {workload.name for workload in (self._spec.ensemble, *self._spec.apps) if not workload.is_bound}
        if _get_app(pod) not in movable or pod["spec"].get("nodeName"):
            return False
        conditions = pod["status"].get("conditions", ())
        return any(map(_is_refused_by_nodes, conditions))

    def _choose_zone(self, pod: KubeObject, pods: Sequence[KubeObject]) -> str:
        """Return the zone with the fewest of the pod's fellows, which every spread constraint allows."""
        zones = {name: node["metadata"]["labels"][ZONE_LABEL] for name, node in self._machines.list_nodes().items()}
        fellows = [other for other in pods if _get_app(other) == _get_app(pod)]
        counts = Counter(zones.get(fellow["spec"].get("nodeName")) for fellow in fellows)
        return min(self._spec.zones.values(), key=lambda zone: counts[zone])

    def _add_node(self, zone: str) -> None:
        self._waiting_since.clear()
        self._starting_node = self._machines.join(make_node_labels(self._spec, zone))
        if self._starting_node:
            self.added_nodes.append(self._starting_node)
        else:
            self.is_exhausted = True


def _get_app(pod: KubeObject) -> str:
    return pod["metadata"]["labels"]["app"]


def _is_refused_by_nodes(condition: Mapping[str, str]) -> bool:
    """Return whether the condition says that no node fits. A pod without its PVC is unschedulable too."""
    return condition.get("reason") == "Unschedulable" and "persistentvolumeclaim" not in condition["message"].lower()
