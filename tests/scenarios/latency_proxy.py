"""A long way to the API server: a proxy on loopback that holds back what passes it, in both directions."""

from __future__ import annotations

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

BLOCK = 65536
QUEUE = 0.25
"""Seconds' worth of data that may wait before a slow line; then its sender has to wait, as TCP has it."""


class Line:
    """One direction of a line, shared by all that goes over it: says when each part arrives at the other end."""

    def __init__(self, seconds: float = 0.0, bits: float = math.inf) -> None:
        self.seconds = seconds
        self.bits = bits
        """A second."""
        self.carried = 0
        """Bytes so far."""
        self.free_at = 0.0

    @property
    def block(self) -> int:
        """Bytes to send at once: a few packets on a slow line, since the first arrives before the last is sent."""
        return int(min(BLOCK, max(1448, self.bits / 400)))

    def arrival(self, at: float, size: int) -> float:
        """When that many bytes are there, sent at this moment and after all before them."""
        self.carried += size
        self.free_at = max(at, self.free_at) + size * 8 / self.bits
        return self.free_at + self.seconds


class Distance:
    """Listens on loopback; `kubeconfig` leads there, and on to the server as the same user.

    `round_trip` holds for every connection, `slow` for those whose first request matches an expression: to see it, the
    proxy then ends TLS itself, and adds the round trip that it would have taken. All connections together get so
    many `bits` a second, there and back; `there` and `back` count what they carried.
    """

    def __init__(
        self,
        server_kubeconfig: Path,
        kubeconfig: Path,
        round_trip: float = 0.0,
        slow: dict[str, float] | None = None,
        bits: float = math.inf,
    ) -> None:
        self.there, self.back = Line(bits=bits), Line(bits=bits)
        self.round_trip = round_trip
        self.slow = slow or {}
        self.asked: list[str] = []
        """The first request of each connection, as far as it can be seen."""
        self.kubeconfig = kubeconfig
        self._server = server_kubeconfig
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="distance", daemon=True)
        self._tasks = set[asyncio.Task[None]]()
        self._own = KeyPair.create_self_signed("127.0.0.1")

    def __enter__(self) -> Distance:
        self._access = ApiEndpoint.from_kubeconfig(str(self._server), None, None)
        self._access.prepare()
        self._thread.start()
        port = self._do(self._listen())
        config: Any = yaml.safe_load(self._server.read_text())
        for cluster in config["clusters"]:
            if self.slow:
                trust = {"certificate-authority-data": self._own.to_base64()}
                cluster["cluster"] = {"server": f"https://127.0.0.1:{port}", **trust}
            else:
                host = urlsplit(str(cluster["cluster"]["server"])).hostname
                cluster["cluster"] |= {"server": f"https://127.0.0.1:{port}", "tls-server-name": host}
        self.kubeconfig.write_text(json.dumps(config))
        self.kubeconfig.chmod(0o600)
        return self

    def __exit__(self, *_: object) -> None:
        self._do(self._end())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        self._access.close()

    def _do(self, work: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(DEADLINE)

    async def _listen(self) -> int:
        tls = self._own.create_server_context() if self.slow else None
        self._socket = TrackingListener()
        self._listener = await asyncio.start_server(self._accept, sock=self._socket, ssl=tls)
        return self._socket.port

    async def _end(self) -> None:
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
        far: asyncio.StreamWriter | None = None
        try:
            with suppress(OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
                head = await reader.readuntil(b"\r\n\r\n") if self.slow else b""
                line = " ".join(head.decode("latin-1").split()[:2])
                self.asked.append(line)
                trip = next((s for pattern, s in self.slow.items() if re.search(pattern, line)), self.round_trip)
                # The kernel has answered the client's SYN at once.
                await asyncio.sleep(trip * (2 if self.slow else 1))
                answers, far = await self._dial()
                there = self._loop.create_task(_carry(reader, far, self.there, trip / 2, head))
                back = self._loop.create_task(_carry(answers, writer, self.back, trip / 2))
                try:
                    await asyncio.wait({there, back}, return_when=asyncio.FIRST_COMPLETED)
                finally:
                    there.cancel()
                    back.cancel()
                    await asyncio.gather(there, back, return_exceptions=True)
        finally:
            for end in (writer, far):
                if end is not None:
                    end.transport.abort()

    async def _dial(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        to = urlsplit(self._access.server)
        options = self._access.client.pool_manager.connection_pool_kw
        tls: ssl.SSLContext | None = options["ssl_context"] if self.slow else None
        name = options.get("server_hostname", to.hostname) if tls is not None else None
        return await asyncio.open_connection(to.hostname, to.port, ssl=tls, server_hostname=name)


async def _carry(
    source: asyncio.StreamReader, to: asyncio.StreamWriter, line: Line, seconds: float, first: bytes = b""
) -> None:
    """Each part when the line has carried it, and so much later, and the end of the stream, too."""
    loop = asyncio.get_running_loop()
    due = deque[tuple[float, bytes]]()
    if first:
        due.append((line.arrival(loop.time(), len(first)) + seconds, first))
    came = asyncio.Event()

    async def read() -> None:
        while True:
            data = await source.read(line.block)
            due.append((line.arrival(loop.time(), len(data)) + seconds, data))
            came.set()
            if not data:
                return
            await asyncio.sleep(max(0.0, line.free_at - loop.time() - QUEUE))

    reading = loop.create_task(read())
    try:
        while True:
            while not due:
                came.clear()
                await came.wait()
            at, data = due.popleft()
            await asyncio.sleep(at - loop.time())
            if not data:
                return
            to.write(data)
            await to.drain()
    finally:
        reading.cancel()
        with suppress(asyncio.CancelledError, OSError):
            await reading
