"""A threaded fake proxy on loopback that supports every scheme kubectl does and forwards to one fixed port."""

import base64
import contextlib
import selectors
import socket
import ssl
import threading
from collections.abc import Iterator

from zktui.demo.certificates import KeyPair


class FakeProxy:
    """An HTTP, HTTPS or SOCKS5 proxy.

    An integer `rejection` is the HTTP status or SOCKS code to return instead of a tunnel. A bytes `rejection` is sent
    verbatim to every client.
    """

    def __init__(
        self,
        scheme: str,
        target_port: int,
        *,
        credentials: tuple[str, str] | None = None,
        rejection: int | bytes = 0,
        certificate: KeyPair | None = None,
    ) -> None:
        self.scheme = scheme
        self._target_port = target_port
        self._credentials = credentials
        self._rejection = rejection
        self._tls = certificate.create_server_context() if certificate else None
        self.targets: list[str] = []
        """The host:port of each tunnel, or the URL of each forwarded request."""
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._sockets: list[socket.socket] = []
        threading.Thread(target=self._accept, daemon=True).start()

    def format_url(self, userinfo: str = "") -> str:
        return f"{self.scheme}://{userinfo}{'@' if userinfo else ''}127.0.0.1:{self.port}"

    def close(self) -> None:
        for sock in (self._listener, *self._sockets):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._sockets.append(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError, ssl.SSLError, ValueError, EOFError):
            if self._tls is not None:
                client = self._tls.wrap_socket(client, server_side=True)
                self._sockets.append(client)
            with client:
                if isinstance(self._rejection, bytes):
                    client.recv(65536)
                    client.sendall(self._rejection)
                    return
                initial_data = (
                    self._handshake_socks(client) if self.scheme.startswith("socks") else self._handshake_http(client)
                )
                if initial_data is not None:
                    with socket.create_connection(("127.0.0.1", self._target_port)) as server:
                        server.sendall(initial_data)
                        _relay(client, server)

    def _handshake_http(self, client: socket.socket) -> bytes | None:
        head = b""
        while b"\r\n\r\n" not in head:
            head += client.recv(65536) or _raise_eof()
        method, target, _ = head.split(b"\r\n")[0].decode().split(" ")
        self.targets.append(target)
        expected_auth = base64.b64encode(":".join(self._credentials).encode()).decode() if self._credentials else ""
        if expected_auth and f"Proxy-Authorization: Basic {expected_auth}".encode() not in head:
            client.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
            return None
        if self._rejection:
            client.sendall(f"HTTP/1.1 {self._rejection} No Way\r\nContent-Length: 0\r\n\r\n".encode())
            return None
        if method != "CONNECT":
            return head.replace(f"http://{target.split('/')[2]}".encode(), b"", 1)
        client.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
        return b""

    def _handshake_socks(self, client: socket.socket) -> bytes | None:
        methods = _recv_exactly(client, _recv_exactly(client, 2)[1])
        if self._credentials:
            if 2 not in methods:
                client.sendall(b"\x05\xff")
                return None
            client.sendall(b"\x05\x02")
            offered = [_recv_exactly(client, _recv_exactly(client, size)[-1]).decode() for size in (2, 1)]
            client.sendall(b"\x01" + bytes([offered != list(self._credentials)]))
            if offered != list(self._credentials):
                return None
        else:
            client.sendall(b"\x05\x00")
        address_type = _recv_exactly(client, 4)[3]
        host = (
            _recv_exactly(client, _recv_exactly(client, 1)[0]).decode()
            if address_type == 3
            else socket.inet_ntoa(_recv_exactly(client, 4))
        )
        self.targets.append(f"{host}:{int.from_bytes(_recv_exactly(client, 2), 'big')}")
        client.sendall(bytes([5, int(self._rejection), 0, 3, 2]) + b"me\0\0")
        return None if self._rejection else b""


def _recv_exactly(sock: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        data += sock.recv(size - len(data)) or _raise_eof()
    return data


def _raise_eof() -> bytes:
    raise EOFError


def _relay(client: socket.socket, server: socket.socket) -> None:
    """Copy data in both directions until either socket closes."""
    with selectors.DefaultSelector() as selector:
        selector.register(client, selectors.EVENT_READ, server)
        selector.register(server, selectors.EVENT_READ, client)
        while True:
            pending = isinstance(client, ssl.SSLSocket) and client.pending()
            for source, sink in [(client, server)] if pending else [(k.fileobj, k.data) for k, _ in selector.select()]:
                data = source.recv(65536)
                if not data:
                    return
                sink.sendall(data)


@contextlib.contextmanager
def run_proxy(scheme: str, target_port: int, **options: object) -> Iterator[FakeProxy]:
    server = FakeProxy(scheme, target_port, **options)  # type: ignore[arg-type]
    try:
        yield server
    finally:
        server.close()
