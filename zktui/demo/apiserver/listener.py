"""A loopback listening socket that can close every connection it has accepted."""

import asyncio
import socket
from contextlib import suppress
from typing import Any
from weakref import WeakSet

_CLOSE_TIMEOUT_SECONDS = 2.0


class TrackingListener(socket.socket):
    """Tracks connections from the moment they are accepted.

    asyncio passes a TLS connection to the server only after the handshake. A server that closes just the connections
    it knows would leave those in the handshake open, and serve them after it has stopped.
    """

    def __init__(self, port: int = 0) -> None:
        super().__init__(fileno=socket.create_server(("127.0.0.1", port)).detach())
        self.port: int = self.getsockname()[1]
        self._connections = WeakSet[socket.socket]()

    def accept(self) -> tuple[socket.socket, Any]:
        connection, address = super().accept()
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._connections.add(connection)
        return connection, address

    async def stop_accepting(self) -> None:
        """Accept no more connections. Call this before the asyncio server is closed.

        asyncio creates a connection's transport one loop iteration after it has accepted it. If the server is closed in
        between, that fails, and nothing closes the connection.
        """
        asyncio.get_running_loop().remove_reader(self)
        await asyncio.sleep(0)

    async def close_connections(self) -> None:
        """Shut down every accepted connection, and wait until the event loop has closed it."""
        for connection in self._connections:
            with suppress(OSError):  # already closed
                connection.shutdown(socket.SHUT_RDWR)
        with suppress(TimeoutError):
            async with asyncio.timeout(_CLOSE_TIMEOUT_SECONDS):
                while any(connection.fileno() >= 0 for connection in self._connections):  # noqa: ASYNC110
                    await asyncio.sleep(0.001)
