"""Fixtures: a store with the tutorial's objects, an API server over real HTTPS, and a fake pod runtime."""

import asyncio
import json
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from zktui.demo.apiserver.server import ApiServer
from zktui.demo.certificates import KeyPair
from zktui.demo.kubelet.runtime import ExecProcess, PodLogOptions
from zktui.demo.kubelet.zk_distribution import ProgressCallback, ZooKeeperDistribution
from zktui.demo.storage.errors import new_bad_request
from zktui.demo.storage.store import ObjectStore

Object = dict[str, Any]
ApiCall = Callable[..., Awaitable[tuple[int, Object]]]
PDB = "poddisruptionbudgets.policy"


async def _iter_chunks(*parts: bytes) -> AsyncIterator[bytes]:
    for part in parts:
        yield part


class FakeProcess:
    """An exec process with predetermined output and exit code."""

    def __init__(self, stdout: AsyncIterator[bytes], stderr: AsyncIterator[bytes], code: int) -> None:
        self._stdout, self._stderr, self._code = stdout, stderr, code
        self.killed = False

    @property
    def stdout(self) -> AsyncIterator[bytes]:
        return self._stdout

    @property
    def stderr(self) -> AsyncIterator[bytes]:
        return self._stderr

    async def wait(self) -> int:
        return self._code

    def kill(self) -> None:
        self.killed = True


class FakeRuntime:
    """A pod runtime with 100 log lines and the commands `echo`, `false`, `both` and `cat`.

    It dials 127.0.0.1 for every pod.
    """

    def __init__(self) -> None:
        self.log_requests: list[PodLogOptions] = []
        self.follow_chunks: asyncio.Queue[bytes | None] = asyncio.Queue()
        self.log_closed = asyncio.Event()

    async def stream_logs(self, namespace: str, pod: str, options: PodLogOptions) -> AsyncIterator[bytes]:
        self.log_requests.append(options)
        if options.previous:
            message = f'previous terminated container "{options.container}" in pod "{pod}" not found'
            raise new_bad_request(message)
        lines = [f"line {number}\n".encode() for number in range(100)]
        for line in lines if options.tail is None else lines[len(lines) - options.tail :]:
            yield line
        try:
            while options.follow and (chunk := await self.follow_chunks.get()) is not None:
                yield chunk
        finally:
            self.log_closed.set()

    async def exec(
        self,
        namespace: str,
        pod: str,
        container: str,
        command: list[str],
        stdin: AsyncIterator[bytes] | None = None,
    ) -> ExecProcess:
        if command[0] == "cat" and stdin is not None:
            return FakeProcess(stdin, _iter_chunks(), 0)
        if command[0] == "both":
            return FakeProcess(_iter_chunks(b"out\n"), _iter_chunks(b"err\n"), 3)
        if command[0] == "false":
            return FakeProcess(_iter_chunks(), _iter_chunks(), 1)
        return FakeProcess(_iter_chunks(" ".join(command[1:]).encode() + b"\n"), _iter_chunks(), 0)

    async def dial(self, namespace: str, pod: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        return await asyncio.open_connection("127.0.0.1", port)


def make_member_pod(name: str, node: str = "", *, ready: bool = True, phase: str = "Running") -> Object:
    """Return a member's pod as its kubelet reports it."""
    running = {"running": {"startedAt": "2026-01-01T00:00:00Z"}}
    status = {"name": "zookeeper", "ready": ready, "restartCount": 0, "state": running, "image": "", "imageID": ""}
    return {
        "metadata": {"name": name, "namespace": "default", "labels": {"app": "zk"}},
        "spec": {"nodeName": node, "containers": [{"name": "zookeeper", "image": "zookeeper:3.9"}]},
        "status": {
            "phase": phase,
            "podIP": "127.0.0.1",
            "conditions": [{"type": "Ready", "status": str(ready)}],
            "containerStatuses": [status],
        },
    }


def update_pdb_status(store: ObjectStore, name: str = "zk-pdb", **status: Any) -> None:
    """Write a PDB's status as the disruption controller would."""

    def write(budget: Object) -> None:
        budget["status"].update(status)

    store.modify(PDB, "default", name, write, status=True)


@pytest.fixture
def make_member() -> Callable[..., Object]:
    return make_member_pod


@pytest.fixture
def pdb_status_setter() -> Callable[..., None]:
    return update_pdb_status


@pytest.fixture
def store() -> ObjectStore:
    """Provide a store with four nodes, members on the first three, and a PDB that allows one disruption."""
    store = ObjectStore()
    for name in ("default", "kube-system"):
        store.create("namespaces", {"metadata": {"name": name}})
    for number in range(1, 5):
        ready = [{"type": "Ready", "status": "True"}]
        store.create("nodes", {"metadata": {"name": f"node-{number}"}, "spec": {}, "status": {"conditions": ready}})
    for number in range(3):
        store.create("pods", make_member_pod(f"zk-{number}", f"node-{number + 1}"))
    selector = {"matchLabels": {"app": "zk"}}
    store.create(PDB, {"metadata": {"name": "zk-pdb"}, "spec": {"maxUnavailable": 1, "selector": selector}})
    update_pdb_status(
        store, currentHealthy=3, desiredHealthy=2, expectedPods=3, disruptionsAllowed=1, observedGeneration=1
    )
    return store


@pytest.fixture
def runtime() -> FakeRuntime:
    return FakeRuntime()


@pytest.fixture
async def server(store: ObjectStore, runtime: FakeRuntime) -> AsyncIterator[ApiServer]:
    server = ApiServer(store, runtime, bookmark_seconds=0.2)
    await server.start()
    yield server
    await server.stop()


@pytest.fixture
async def http(server: ApiServer) -> AsyncIterator[aiohttp.ClientSession]:
    """Provide a session that has the server's base URL and token, and trusts its certificate."""
    connector = aiohttp.TCPConnector(ssl=create_client_context(server.certificate))
    headers = {"Authorization": f"Bearer {server.token}"}
    async with aiohttp.ClientSession(server.url, connector=connector, headers=headers) as session:
        yield session


@pytest.fixture
def kubeconfig(server: ApiServer, tmp_path: Path) -> Path:
    path = tmp_path / "kubeconfig"
    path.write_text(json.dumps(server.build_kubeconfig()))
    return path


@pytest.fixture
def api_call(http: aiohttp.ClientSession) -> ApiCall:
    """Provide `await api_call(method, path, body=None, **headers)`, which returns the status code and decoded JSON."""

    async def api_call(method: str, path: str, body: Any = None, **headers: str) -> tuple[int, Object]:
        async with http.request(method, path, json=body, headers=headers or None) as reply:
            return reply.status, await reply.json()

    return api_call


def create_client_context(certificate: KeyPair) -> ssl.SSLContext:
    """Create a TLS context that trusts this certificate and no other."""
    return ssl.create_default_context(cadata=certificate.certificate)


def find_stub_distribution(_progress: ProgressCallback) -> ZooKeeperDistribution:
    """Replace `find_distribution` in tests that start a cluster without members, so that they need no Java."""
    return ZooKeeperDistribution(Path("/bin/false"), "", "3.9.4")
