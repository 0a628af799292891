"""A proxy on loopback that adds latency and a bandwidth limit in both directions to and from the API server."""

import asyncio
import json
import math
import re
import ssl
import threading
from collections import deque
from collections.abc import Coroutine
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

from tests.deadline import DEADLINE
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.demo.apiserver.listener import TrackingListener
from zktui.demo.certificates import KeyPair

CHUNK_SIZE = 65536
MAX_QUEUE_SECONDS = 0.25
"""Seconds of data that may queue for a slow link. Beyond that the sender blocks, as with TCP."""


class SimulatedLink:
    """One direction of a network link, shared by all connections. It computes when each chunk arrives."""

    def __init__(self, latency: float = 0.0, bits_per_second: float = math.inf) -> None:
        self.latency = latency
        self.bits_per_second = bits_per_second
        self.bytes_carried = 0
        self.free_at = 0.0

    @property
    def chunk_size(self) -> int:
        """Bytes to send at once: only a few packets on a slow link, where the first arrives before the last is sent."""
        return int(min(CHUNK_SIZE, max(1448, self.bits_per_second / 400)))

    def schedule(self, at: float, size: int) -> float:
        """Queue `size` bytes that are sent at time `at`, behind all earlier data, and return their arrival time."""
        self.bytes_carried += size
        self.free_at = max(at, self.free_at) + size * 8 / self.bits_per_second
        return self.free_at + self.latency


class LatencyProxy:
    """A proxy on loopback that delays traffic. `kubeconfig` points at it, and keeps the same user.

    `round_trip` applies to every connection. `slow_requests` overrides it for connections whose first request matches a
    regular expression. To read that request, the proxy terminates TLS itself and adds the round trip that the handshake
    would have taken. All connections share `bits_per_second` in each direction, and `uplink` and `downlink` count the
    bytes.
    """

    def __init__(
        self,
        server_kubeconfig: Path,
        kubeconfig: Path,
        round_trip: float = 0.0,
        slow_requests: dict[str, float] | None = None,
        bits_per_second: float = math.inf,
    ) -> None:
        self.uplink = SimulatedLink(bits_per_second=bits_per_second)
        self.downlink = SimulatedLink(bits_per_second=bits_per_second)
        self.round_trip = round_trip
        self.slow_requests = slow_requests or {}
        self.first_requests: list[str] = []
        """The first request of each connection, or "" if the proxy does not terminate TLS."""
        self.kubeconfig = kubeconfig
        self._server_kubeconfig = server_kubeconfig
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="latency-proxy", daemon=True)
        self._tasks = set[asyncio.Task[None]]()
        self._key_pair = KeyPair.create_self_signed("127.0.0.1")

    def __enter__(self) -> LatencyProxy:
        self._endpoint = ApiEndpoint.from_kubeconfig(str(self._server_kubeconfig), None, None)
        self._endpoint.prepare()
        self._thread.start()
        port = self._run_on_loop(self._listen())
        config: Any = yaml.safe_load(self._server_kubeconfig.read_text())
        for cluster in config["clusters"]:
            if self.slow_requests:
                trust = {"certificate-authority-data": self._key_pair.to_base64()}
                cluster["cluster"] = {"server": f"https://127.0.0.1:{port}", **trust}
            else:
                host = urlsplit(str(cluster["cluster"]["server"])).hostname
                cluster["cluster"] |= {"server": f"https://127.0.0.1:{port}", "tls-server-name": host}
        self.kubeconfig.write_text(json.dumps(config))
        self.kubeconfig.chmod(0o600)
        return self

    def __exit__(self, *_: object) -> None:
        self._run_on_loop(self._shut_down())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        self._endpoint.close()

    def _run_on_loop(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(DEADLINE)

    async def _listen(self) -> int:
        tls = self._key_pair.create_server_context() if self.slow_requests else None
        self._socket = TrackingListener()
        self._listener = await asyncio.start_server(self._accept, sock=self._socket, ssl=tls)
        return self._socket.port

    async def _shut_down(self) -> None:
        await self._socket.stop_accepting()
        self._listener.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._socket.close_connections()

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = self._loop.create_task(self._serve(reader, writer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        upstream_writer: asyncio.StreamWriter | None = None
        try:
            with suppress(OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
                head = await reader.readuntil(b"\r\n\r\n") if self.slow_requests else b""
                line = " ".join(head.decode("latin-1").split()[:2])
                self.first_requests.append(line)
                round_trip = next(
                    (s for pattern, s in self.slow_requests.items() if re.search(pattern, line)), self.round_trip
                )
                # The kernel answered the client's SYN immediately, so add the handshake's delay here.
                await asyncio.sleep(round_trip * (2 if self.slow_requests else 1))
                upstream_reader, upstream_writer = await self._dial()
                upload = self._loop.create_task(_relay(reader, upstream_writer, self.uplink, round_trip / 2, head))
                download = self._loop.create_task(_relay(upstream_reader, writer, self.downlink, round_trip / 2))
                try:
                    await asyncio.wait({upload, download}, return_when=asyncio.FIRST_COMPLETED)
                finally:
                    upload.cancel()
                    download.cancel()
                    await asyncio.gather(upload, download, return_exceptions=True)
        finally:
            for stream in (writer, upstream_writer):
                if stream is not None:
                    stream.transport.abort()

    async def _dial(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        url = urlsplit(self._endpoint.server)
        options = self._endpoint.client.pool_manager.connection_pool_kw
        tls: ssl.SSLContext | None = options["ssl_context"] if self.slow_requests else None
        name = options.get("server_hostname", url.hostname) if tls is not None else None
        return await asyncio.open_connection(url.hostname, url.port, ssl=tls, server_hostname=name)


async def _relay(
    source: asyncio.StreamReader,
    destination: asyncio.StreamWriter,
    link: SimulatedLink,
    delay: float,
    initial_data: bytes = b"",
) -> None:
    """Forward each chunk, and the end of the stream, `delay` seconds after the link has carried it."""
    loop = asyncio.get_running_loop()
    queue = deque[tuple[float, bytes]]()
    if initial_data:
        queue.append((link.schedule(loop.time(), len(initial_data)) + delay, initial_data))
    received = asyncio.Event()

    async def read() -> None:
        while True:
            data = await source.read(link.chunk_size)
            queue.append((link.schedule(loop.time(), len(data)) + delay, data))
            received.set()
            if not data:
                return
            await asyncio.sleep(max(0.0, link.free_at - loop.time() - MAX_QUEUE_SECONDS))

    read_task = loop.create_task(read())
    try:
        while True:
            while not queue:
                received.clear()
                await received.wait()
            at, data = queue.popleft()
            await asyncio.sleep(at - loop.time())
            if not data:
                return
            destination.write(data)
            await destination.drain()
    finally:
        read_task.cancel()
        with suppress(asyncio.CancelledError, OSError):
            await read_task
