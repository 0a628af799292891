"""Tests that replay recorded requests against the demo API server and compare the responses with a real server's."""

import asyncio
import copy
from collections.abc import AsyncIterator, Callable, Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from tests.deadline import DEADLINE
from tests.unit.demo.apiserver.vector_differences import ALLOWED_DIFFERENCES, find_unexpected, find_used_allowances
from tests.unit.demo.conftest import create_client_context
from tests.vectors import catalogue
from tests.vectors.compare import find_differences
from tests.vectors.recorder import run_case
from zktui.demo.apiserver.server import ApiServer
from zktui.demo.controllers.node_heartbeat import register_node
from zktui.demo.kubelet.container_runner import KubeletDeps
from zktui.demo.kubelet.kubelet import Kubelet
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.kubelet.process import ProcessSupervisor
from zktui.demo.kubelet.runtime import PodRuntime
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore


class EmbeddedServer:
    """An adapter of the demo API server for `tests.vectors.recorder`. As in the recording, no controllers run."""

    def __init__(self, api: ApiServer, store: ObjectStore) -> None:
        self._api, self._store = api, store
        ssl_context = create_client_context(api.certificate)
        auth_headers = {"Authorization": f"Bearer {api.token}"}
        self.session = aiohttp.ClientSession(
            api.url, connector=aiohttp.TCPConnector(ssl=ssl_context), headers=auth_headers
        )
        self.anonymous_session = aiohttp.ClientSession(api.url, connector=aiohttp.TCPConnector(ssl=ssl_context))

    async def close(self) -> None:
        await self.session.close()
        await self.anonymous_session.close()

    @contextmanager
    def deny(self, verb: str, resource: str) -> Generator[dict[str, str]]:
        self._api.deny(verb, resource)
        yield {}
        self._api.allow(verb, resource)

    async def compact(self) -> None:
        self._store.history.compact()

    async def wait_for_kubelet(self) -> None:
        self._store.get("nodes", "", "node-1")


@pytest.fixture
async def embedded_server(runtime: PodRuntime) -> AsyncIterator[EmbeddedServer]:
    store = ObjectStore()
    # A real server creates these namespaces itself.
    for name in ("default", "kube-system", "kube-public", "kube-node-lease"):
        store.create("namespaces", {"metadata": {"name": name}})
    api = ApiServer(store, runtime, bookmark_seconds=60)
    await api.start()
    server = EmbeddedServer(api, store)
    yield server
    await server.close()
    await api.stop()


@pytest.fixture
async def server_with_node(tmp_path: Path) -> AsyncIterator[EmbeddedServer]:
    """Provide a server with one node and its kubelet, whose containers are real processes."""
    store, network, supervisor = ObjectStore(), ClusterNetwork(tmp_path / "run"), ProcessSupervisor()
    for name in ("default", "kube-node-lease"):
        store.create("namespaces", {"metadata": {"name": name}})
    register_node(store, network, 1, "v1")
    distribution = ZooKeeperDistribution(Path("/bin/false"), "", "3.9.4")
    kubelet = Kubelet(KubeletDeps(store, EventRecorder(store), network, supervisor, distribution, tmp_path))
    kubelet.start()
    api = ApiServer(store, kubelet)
    await api.start()
    server = EmbeddedServer(api, store)
    yield server
    await server.close()
    await api.stop()
    await kubelet.stop()
    await supervisor.close()
    network.close()


@pytest.mark.slow
@pytest.mark.parametrize("case", [name for name in catalogue.CASES if name not in catalogue.NODE_CASES])
async def test_api_server_matches_recording(embedded_server: EmbeddedServer, case: str) -> None:
    await assert_matches_recording(embedded_server, case)


@pytest.mark.parametrize("case", list(catalogue.NODE_CASES))
async def test_kubelet_matches_recording(server_with_node: EmbeddedServer, case: str) -> None:
    await assert_matches_recording(server_with_node, case)


def test_comparison_detects_differences() -> None:
    real = catalogue.load_exchanges("eviction-closed")

    def diff_paths(mutate: Callable[[Any], object]) -> list[str]:
        mutated = copy.deepcopy(real)
        mutate(mutated[0]["reply"])
        return [difference.path for difference in find_differences(real, mutated, "eviction-closed")]

    assert diff_paths(lambda reply: None) == []
    assert diff_paths(lambda reply: reply.update(status=409)) == ["status"]
    assert diff_paths(lambda reply: reply["headers"].update({"Retry-After": "0"})) == ["headers.Retry-After"]
    assert diff_paths(lambda reply: reply["body"].update(code=429.0)) == ["body.code"]
    assert diff_paths(lambda reply: reply["body"].pop("details")) == ["body.details"]
    assert diff_paths(lambda reply: reply["body"]["details"]["causes"].append({})) == ["body.details.causes.length"]
    cause = "body.details.causes[0].message"
    assert diff_paths(lambda reply: reply["body"]["details"]["causes"][0].update(message="x")) == [cause]


async def assert_matches_recording(server: EmbeddedServer, case: str) -> None:
    async with asyncio.timeout(2 * DEADLINE):
        exchanges = await run_case(server, case, catalogue.CASES[case])
    diffs = find_differences(catalogue.load_exchanges(case), exchanges, case)
    assert not find_unexpected(diffs), "\n".join(map(str, find_unexpected(diffs)))
    unused = {allowance for allowance in ALLOWED_DIFFERENCES if allowance.case == case} - find_used_allowances(diffs)
    assert not unused, f"allowed differences that no longer occur: {unused}"
