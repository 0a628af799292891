"""A small proxy on loopback, of every kind that kubectl knows, which leads all targets to one port. Threads."""

from __future__ import annotations

import base64
import contextlib
import selectors
import socket
import ssl
import threading
from collections.abc import Iterator

from zktui.demo.certificates import KeyPair


class ProxyServer:
    """`refusal`: an HTTP status or a SOCKS code that it gives instead of a way; bytes are said to whoever connects."""

    def __init__(
        self,
        scheme: str,
        target: int,
        *,
        account: tuple[str, str] | None = None,
        refusal: int | bytes = 0,
        certificate: KeyPair | None = None,
    ) -> None:
        self.scheme = scheme
        self._target = target
        self._account = account
        self._refusal = refusal
        self._tls = certificate.create_server_context() if certificate else None
        self.asked: list[str] = []
        """host:port of every tunnel, or the address of a request that was handed over."""
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._open: list[socket.socket] = []
        threading.Thread(target=self._accept, daemon=True).start()

    def url(self, account: str = "") -> str:
        return f"{self.scheme}://{account}{'@' if account else ''}127.0.0.1:{self.port}"

    def close(self) -> None:
        for sock in (self._listener, *self._open):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._open.append(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError, ssl.SSLError, ValueError, EOFError):
            if self._tls is not None:
                client = self._tls.wrap_socket(client, server_side=True)
                self._open.append(client)
            with client:
                if isinstance(self._refusal, bytes):
                    client.recv(65536)
                    client.sendall(self._refusal)
                    return
                first = self._socks(client) if self.scheme.startswith("socks") else self._http(client)
                if first is not None:
                    with socket.create_connection(("127.0.0.1", self._target)) as server:
                        server.sendall(first)
                        _join(client, server)

    def _http(self, client: socket.socket) -> bytes | None:
        head = b""
        while b"\r\n\r\n" not in head:
            head += client.recv(65536) or _end()
        method, target, _ = head.split(b"\r\n")[0].decode().split(" ")
        self.asked.append(target)
        wanted = base64.b64encode(":".join(self._account).encode()).decode() if self._account else ""
        if wanted and f"Proxy-Authorization: Basic {wanted}".encode() not in head:
            client.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
            return None
        if self._refusal:
            client.sendall(f"HTTP/1.1 {self._refusal} No Way\r\nContent-Length: 0\r\n\r\n".encode())
            return None
        if method != "CONNECT":
            return head.replace(f"http://{target.split('/')[2]}".encode(), b"", 1)
        client.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
        return b""

    def _socks(self, client: socket.socket) -> bytes | None:
        methods = _take(client, _take(client, 2)[1])
        if self._account:
            if 2 not in methods:
                client.sendall(b"\x05\xff")
                return None
            client.sendall(b"\x05\x02")
            given = [_take(client, _take(client, size)[-1]).decode() for size in (2, 1)]
            client.sendall(b"\x01" + bytes([given != list(self._account)]))
            if given != list(self._account):
                return None
        else:
            client.sendall(b"\x05\x00")
        kind = _take(client, 4)[3]
        host = _take(client, _take(client, 1)[0]).decode() if kind == 3 else socket.inet_ntoa(_take(client, 4))
        self.asked.append(f"{host}:{int.from_bytes(_take(client, 2), 'big')}")
        client.sendall(bytes([5, int(self._refusal), 0, 3, 2]) + b"me\0\0")
        return None if self._refusal else b""


def _take(sock: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        data += sock.recv(size - len(data)) or _end()
    return data


def _end() -> bytes:
    raise EOFError


def _join(one: socket.socket, two: socket.socket) -> None:
    """Until either ends."""
    with selectors.DefaultSelector() as selector:
        selector.register(one, selectors.EVENT_READ, two)
        selector.register(two, selectors.EVENT_READ, one)
        while True:
            pending = isinstance(one, ssl.SSLSocket) and one.pending()
            for source, sink in [(one, two)] if pending else [(k.fileobj, k.data) for k, _ in selector.select()]:
                data = source.recv(65536)
                if not data:
                    return
                sink.sendall(data)


@contextlib.contextmanager
def proxying(scheme: str, target: int, **options: object) -> Iterator[ProxyServer]:
    server = ProxyServer(scheme, target, **options)  # type: ignore[arg-type]
    try:
        yield server
    finally:
        server.close()
