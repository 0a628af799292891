"""Everything that acts on a seed's cluster during an operation, apart from Kubernetes and the tool that runs it."""

import shlex
from pathlib import Path

from tests.seeds.autoscaler import AutoscalerStandIn
from tests.seeds.deploy import DeployedSeed
from tests.seeds.node_changes import make_node_labels
from tests.seeds.room import RoomChanger
from tests.seeds.spec import Work


class Surroundings:
    """Call `step` regularly. A file in `requests` asks for the seed's work on the node of that name."""

    def __init__(self, deployed: DeployedSeed, requests: Path) -> None:
        spec = deployed.spec
        self._deployed = deployed
        self._requests = requests
        self._autoscaler = AutoscalerStandIn(deployed.machines, spec) if spec.autoscaler else None
        self._room = RoomChanger(deployed, spec.room_change) if spec.room_change else None
        self.worked_nodes: list[str] = []
        requests.mkdir()

    @property
    def command(self) -> str:
        """The command for `--exec`. Like a cloud provider's, it returns before anything has happened."""
        return f"touch {shlex.quote(str(self._requests))}/{{node}}"

    @property
    def added_nodes(self) -> tuple[str, ...]:
        return tuple(self._autoscaler.added_nodes) if self._autoscaler else ()

    @property
    def has_changed(self) -> bool:
        """Whether something happened that no review could foresee. A node for a Pending pod is foreseeable."""
        has_room_changed = self._room is not None and self._room.has_acted
        lacked_machines = self._autoscaler is not None and self._autoscaler.is_exhausted
        return has_room_changed or lacked_machines

    def request_work(self, node: str) -> None:
        (self._requests / node).touch()

    def list_requested_nodes(self) -> set[str]:
        return {path.name for path in self._requests.iterdir()}

    def step(self) -> None:
        for node in self.list_requested_nodes().difference(self.worked_nodes):
            self._work_on(node)
            self.worked_nodes.append(node)

        pods = self._deployed.list_pods()
        self._deployed.sync_volumes(pods)
        if self._room:
            self._room.step(pods)
        if self._autoscaler:
            self._autoscaler.step(pods)

    def _work_on(self, node: str) -> None:
        machines = self._deployed.machines
        spec = self._deployed.spec
        if spec.work is Work.REBOOT:
            machines.reboot(node)
        elif spec.work is Work.REPLACE:
            machines.delete(node)
            if spec.autoscaler is None:
                # A node group of a fixed size starts a like node at once.
                machines.join(make_node_labels(spec, spec.zones[node]))
