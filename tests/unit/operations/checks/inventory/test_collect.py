"""Gathering asks each member in its own container, and reads what makes its pod."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from tests.unit.core.builders import FakeClock
from tests.unit.operations.checks.manifests import inventory_of
from tests.unit.operations.checks.rules.test_fixes import SHAPES, SPACE, by_name, one_set
from zktui.core.interfaces import ApiResource, ExecResult, LogBatch, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport
from zktui.operations.checks.inventory.collect import InventoryClients, collect_inventory
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.registry import run_checks


class Played:
    """Every port, as the ensemble of an inventory would answer."""

    def __init__(self, seen: Inventory) -> None:
        self.seen = seen
        self.asked: set[tuple[str, str]] = set()
        """Pod and container of each command."""
        self.selectors: list[str] = []

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        self.selectors.append(selector)
        return Success(self.seen.pods, 0.0)

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberReport:
        return self.seen.reports[pod.uid]

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        assert self.seen.config.value is not None
        return Success(self.seen.config.value, 0.0)

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod) -> Reply[bool]:
        return Success(True, 0.0)

    async def send_command(self, ensemble: Ensemble, pod: Pod, send_command: str, timeout: float = 4.0) -> Reply[str]:
        return Rejection(403, "Forbidden", "closed", 0.0)

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Any]:
        found = self.seen.controllers.get(f"{resource.plural.removesuffix('s')}/{name}")
        return Success(found.value, 0.0) if found is not None else Rejection(404, "NotFound", "not found", 0.0)

    async def list(self, resource: ApiResource, namespace: str = "", selector: str = "") -> Reply[Any]:
        held = {"pods": tuple(self.seen.pod_documents.values()), "services": self.seen.services.value}
        return Success(held.get(resource.plural) or (), 0.0)

    async def run(self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float) -> Reply[ExecResult]:
        self.asked.add((pod.name, container))
        inside = self.seen.inspections[pod.name]
        name = {("hostname",): "hostname", ("hostname", "-f"): "fqdn", ("id",): "id"}.get(tuple(command), "")
        name = {"ps": "processes", "getent": f"resolve {command[-1]}"}.get(command[0], name)
        name = {inside.paths.config_file: "config", f"{inside.paths.data_dir}/myid": "myid"}.get(command[-1], name)
        found = inside.commands.get(name)
        missing = ExecResult("", f"{command[-1]}: No such file or directory", 1)
        return Success(found.value or missing if found is not None else missing, 0.0)

    async def follow(self, pod: PodKey, container: str, *, tail: int) -> Any:
        yield LogBatch((), None, "ended")


async def gathered(seen: Inventory) -> tuple[Played, Inventory]:
    ports: Any = Played(seen)
    return ports, await collect_inventory(
        seen.ensemble, InventoryClients(ports, ports, ports, ports, ports, ports, FakeClock(), ports)
    )


async def test_deployments_whose_containers_have_names_of_their_own() -> None:
    played, found = await gathered(inventory_of(SHAPES["composed"](), SPACE))
    assert played.asked == {(f"zoo{n}-5d9-x7k2p", f"zoo{n}") for n in (1, 2, 3)}
    assert found.controllers.keys() == {"deployment/zoo1", "deployment/zoo2", "deployment/zoo3"}
    assert found.statefulset.value is None
    assert played.selectors == [f"io.kompose.service=zoo{n}" for n in (1, 2, 3)]
    names = {name for name in found.get_inspection("zoo1-5d9-x7k2p").commands if name.startswith("resolve ")}
    assert names == {"resolve zoo1", "resolve zoo2", "resolve zoo3"}
    assert len(found.pod_documents) == 3


async def test_one_statefulset() -> None:
    _, found = await gathered(inventory_of(one_set(by_name("zk-0.zk-hs", "zk-1.zk-hs", "10.0.0.3")), SPACE))
    assert found.statefulset.value is not None
    names = {name for name in found.get_inspection("zk-0").commands if name.startswith("resolve ")}
    assert names == {"resolve zk-0.zk-hs", "resolve zk-1.zk-hs"}, "an address is looked up nowhere"


async def test_an_operators_own_kind_is_not_read() -> None:
    _, found = await gathered(inventory_of(SHAPES["strimzi"](), "strimzi"))
    (why,) = (known.reason for known in found.controllers.values())
    assert why == "StrimziPodSet my-cluster-zookeeper is not one of Kubernetes' own kinds"
    assert run_checks(found).checks


async def test_a_late_synced_read_is_tried_once_more(monkeypatch) -> None:
    late, good = NoResponse("no answer in 5 s", 0.0), Success(True, 0.0)
    replies = {"zk-0": [good], "zk-1": [late, good], "zk-2": [late, late]}

    async def synced_read(self, ensemble, pod):
        return replies[pod.name].pop(0)

    monkeypatch.setattr(Played, "check_synced_read", synced_read)
    _, found = await gathered(inventory_of(one_set(by_name("zk-0.zk-hs", "zk-1.zk-hs", "zk-2.zk-hs")), SPACE))
    assert {name: read.value for name, read in found.synced.items()} == {"zk-0": True, "zk-1": True, "zk-2": None}
