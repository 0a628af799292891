"""Tests of the official Python client against the demo API server: calls, watches, exec and port-forward."""

import asyncio
import importlib
import threading
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from zktui.demo.storage.store import ObjectStore

# The client has no type hints, so its modules are typed as Any.
client: Any = importlib.import_module("kubernetes.client")
config: Any = importlib.import_module("kubernetes.config")
stream: Any = importlib.import_module("kubernetes.stream")
watch: Any = importlib.import_module("kubernetes.watch")


def _find_thread(name: str) -> threading.Thread:
    return next(thread for thread in threading.enumerate() if thread.name.startswith(name))


@pytest.fixture
async def core_api(kubeconfig: Path) -> AsyncIterator[Any]:
    """Provide a CoreV1Api for the server's kubeconfig. Its calls block, so make them in a thread."""
    api_client = await asyncio.to_thread(config.new_client_from_config, str(kubeconfig))
    yield client.CoreV1Api(api_client)
    api_client.rest_client.pool_manager.clear()
    api_client.close()


async def test_list_and_not_found_error(core_api: Any) -> None:
    pod_list = await asyncio.to_thread(core_api.list_namespaced_pod, "default", label_selector="app=zk")
    assert [pod.metadata.name for pod in pod_list.items] == ["zk-0", "zk-1", "zk-2"]
    with pytest.raises(client.ApiException) as caught:
        await asyncio.to_thread(core_api.read_namespaced_pod, "zk-9", "default")
    assert (caught.value.status, caught.value.reason) == (404, "Not Found")


async def test_watch(core_api: Any, store: ObjectStore) -> None:
    events: list[tuple[str, str]] = []
    initial_events_received = threading.Event()

    def read_events() -> None:
        watcher = watch.Watch()
        for event in watcher.stream(core_api.list_namespaced_pod, "default", timeout_seconds=20):
            events.append((event["type"], event["object"].metadata.name))
            if len(events) == 3:
                initial_events_received.set()
            if len(events) == 5:
                watcher.stop()

    read_task = asyncio.create_task(asyncio.to_thread(read_events))
    assert await asyncio.to_thread(initial_events_received.wait, 10)
    store.delete("pods", "default", "zk-2", grace_seconds=0)
    await asyncio.wait_for(read_task, DEADLINE)
    assert events[:3] == [("ADDED", "zk-0"), ("ADDED", "zk-1"), ("ADDED", "zk-2")]
    assert events[3:] == [("MODIFIED", "zk-2"), ("DELETED", "zk-2")]


async def test_exec(core_api: Any) -> None:
    def run_exec() -> tuple[int, str]:
        exec_stream = stream.stream(
            core_api.connect_get_namespaced_pod_exec,
            "zk-0",
            "default",
            command=["both"],
            stdout=True,
            stderr=True,
            _preload_content=False,
        )
        # The library drops its socket without closing it.
        with exec_stream.sock.sock:
            exec_stream.run_forever(timeout=DEADLINE)
            code: int = exec_stream.returncode
        return code, exec_stream.read_all()

    code, text = await asyncio.to_thread(run_exec)
    assert code == 3
    assert sorted(text.splitlines()) == ["err", "out"]


async def test_port_forward(core_api: Any) -> None:
    async def serve_request(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # Read a request, reply and close, as ZooKeeper does for a four-letter word.
        await reader.readexactly(4)
        writer.write(b"x" * 300_000)
        writer.close()
        await writer.wait_closed()

    listener = await asyncio.start_server(serve_request, "127.0.0.1", 0)
    port: int = listener.sockets[0].getsockname()[1]

    def read_reply_size() -> int:
        forward = stream.portforward(
            core_api.connect_get_namespaced_pod_portforward, "zk-0", "default", ports=str(port)
        )
        raw_socket, proxy_thread = forward.websocket.sock, _find_thread("Kubernetes port forward proxy")
        socket = forward.socket(port)
        socket.settimeout(DEADLINE)
        socket.sendall(b"srvr")
        size = 0
        while chunk := socket.recv(65536):
            size += len(chunk)
        socket.close()
        proxy_thread.join(DEADLINE)
        raw_socket.close()
        return size

    assert await asyncio.to_thread(read_reply_size) == 300_000
    listener.close()
    await listener.wait_closed()
