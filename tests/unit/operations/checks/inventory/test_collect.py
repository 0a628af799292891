"""Tests that inventory collection runs commands in each member's own container and reads the pod's controller."""

from collections.abc import Sequence
from typing import Any

import pytest

from tests.unit.clocks import FakeClock
from tests.unit.operations.checks.manifest_inventory import make_inventory
from tests.unit.operations.checks.topologies import NAMESPACE, TOPOLOGIES, make_server_lines, make_statefulset_objects
from zktui.core.interfaces import ExecResult, LogBatch, NoResponse, Rejection, Reply, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.processes import PROCESSES_COMMAND
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberDetail, MemberReport
from zktui.operations.checks.inventory import containers
from zktui.operations.checks.inventory.collect import InventoryClients, collect_inventory
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.runner import run_checks


class FakeInventoryClients:
    """A fake for every client that collection uses. It replies from an existing inventory."""

    def __init__(self, inventory: Inventory) -> None:
        self.inventory = inventory
        self.exec_targets: set[tuple[str, str]] = set()
        """The pod and container of each command that was run."""
        self.selectors: list[str] = []

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        self.selectors.append(selector)
        return Success(self.inventory.pods, 0.0)

    async def list_nodes(self):
        return Success((), 0.0)

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberReport:
        return self.inventory.reports[pod.uid]

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        assert self.inventory.config.value is not None
        return Success(self.inventory.config.value, 0.0)

    async def read_metrics(self, ensemble: Ensemble, pod: Pod) -> MemberDetail:
        return MemberDetail(data_bytes=7)

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod) -> Reply[bool]:
        return Success(True, 0.0)

    async def send_command(self, ensemble: Ensemble, pod: Pod, command: str, timeout: float = 4.0) -> Reply[str]:
        return Rejection(403, "Forbidden", "closed", 0.0)

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Any]:
        controller = self.inventory.controllers.get(f"{resource.plural.removesuffix('s')}/{name}")
        return (
            Success(controller.value, 0.0) if controller is not None else Rejection(404, "NotFound", "not found", 0.0)
        )

    async def list(self, resource: ApiResource, namespace: str = "", selector: str = "", **_) -> Reply[Any]:
        objects = {"pods": tuple(self.inventory.pod_documents.values()), "services": self.inventory.services.value}
        return Success(objects.get(resource.plural) or (), 0.0)

    async def run(self, pod: PodKey, container: str, command: Sequence[str], **_: float) -> Reply[ExecResult]:
        self.exec_targets.add((pod.name, container))
        inspection = self.inventory.inspections[pod.name]
        name = {("hostname",): "hostname", ("hostname", "-f"): "fqdn", ("id",): "id"}.get(tuple(command), "")
        name = (
            "processes"
            if command == PROCESSES_COMMAND
            else f"resolve {command[-1]}"
            if command[0] == "getent"
            else name
        )
        name = {inspection.paths.config_file: "config", f"{inspection.paths.data_dir}/myid": "myid"}.get(
            command[-1], name
        )
        outcome = inspection.commands.get(name)
        missing = ExecResult("", f"{command[-1]}: No such file or directory", 1)
        return Success(outcome.value or missing if outcome is not None else missing, 0.0)


class EmptyLogs:
    async def follow(self, *_: object, **__: object) -> Any:
        yield LogBatch((), None, "ended")

    read = follow


@pytest.fixture(autouse=True)
def _single_commands(monkeypatch) -> None:
    """Give the fake each command by itself, because it runs no shell."""
    monkeypatch.setattr(containers, "BatchingExecutor", lambda executor: executor)


async def collect_with_fakes(source: Inventory) -> tuple[FakeInventoryClients, Inventory]:
    clients: Any = FakeInventoryClients(source)
    logs: Any = EmptyLogs()
    return clients, await collect_inventory(
        source.ensemble, InventoryClients(clients, clients, clients, clients, clients, clients, FakeClock(), logs)
    )


async def test_deployments_are_inspected_in_their_own_containers() -> None:
    clients, inventory = await collect_with_fakes(make_inventory(TOPOLOGIES["kompose"](), NAMESPACE))
    assert clients.exec_targets == {(f"zoo{n}-5d9-x7k2p", f"zoo{n}") for n in (1, 2, 3)}
    assert inventory.controllers.keys() == {"deployment/zoo1", "deployment/zoo2", "deployment/zoo3"}
    assert inventory.statefulset.value is None
    assert clients.selectors == [f"io.kompose.service=zoo{n}" for n in (1, 2, 3)]
    names = {name for name in inventory.get_inspection("zoo1-5d9-x7k2p").commands if name.startswith("resolve ")}
    assert names == {"resolve zoo1", "resolve zoo2", "resolve zoo3"}
    assert len(inventory.pod_documents) == 3


async def test_statefulset_is_read_and_only_host_names_are_resolved() -> None:
    objects = make_statefulset_objects(make_server_lines("zk-0.zk-hs", "zk-1.zk-hs", "10.0.0.3"))
    _, inventory = await collect_with_fakes(make_inventory(objects, NAMESPACE))
    assert inventory.statefulset.value is not None
    names = {name for name in inventory.get_inspection("zk-0").commands if name.startswith("resolve ")}
    assert names == {"resolve zk-0.zk-hs", "resolve zk-1.zk-hs"}, "IP addresses are not resolved"


async def test_controller_of_custom_kind_is_not_read() -> None:
    _, inventory = await collect_with_fakes(make_inventory(TOPOLOGIES["strimzi"](), "strimzi"))
    (reason,) = (lookup.reason for lookup in inventory.controllers.values())
    assert "StrimziPodSet my-cluster-zookeeper" in reason
    assert run_checks(inventory).checks


async def test_timed_out_synced_read_is_retried_once(monkeypatch) -> None:
    timed_out, success = NoResponse("no answer in 5 s", 0.0), Success(True, 0.0)
    replies = {"zk-0": [success], "zk-1": [timed_out, success], "zk-2": [timed_out, timed_out]}

    async def fake_synced_read(self, ensemble, pod):
        return replies[pod.name].pop(0)

    monkeypatch.setattr(FakeInventoryClients, "check_synced_read", fake_synced_read)
    objects = make_statefulset_objects(make_server_lines("zk-0.zk-hs", "zk-1.zk-hs", "zk-2.zk-hs"))
    _, inventory = await collect_with_fakes(make_inventory(objects, NAMESPACE))
    assert {name: read.value for name, read in inventory.synced.items()} == {"zk-0": True, "zk-1": True, "zk-2": None}
