"""A proxy between a program and the API server that injects faults into chosen requests and responses."""

import json
import math
import re
import select
import socket
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

from tests.status_errors import EXPIRED_ERROR, STATUS_ERRORS
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.demo.certificates import KeyPair
from zktui.demo.storage.errors import ApiError

REPLY_LOST = "reply lost"
"""The request is forwarded and executed, but the connection breaks before the response arrives."""
REQUEST_LOST = "lost"
"""The connection breaks before the request is forwarded."""
THROTTLED = "throttled"
"""The proxy responds like an overloaded API server: with 429, Retry-After, and a body that is not a Status."""
RETRY_AFTER = 2
THROTTLED_BODY = b"Too many requests, please try again later.\n"
DELAYED, STALLED, TRUNCATED, GARBAGE = "delayed", "stalled", "truncated", "garbage"
"""Respectively: forwarded after `DELAY` seconds, never answered, cut off mid-response, and answered with non-JSON."""
DELAY = 1.5
TRUNCATED_BYTES = 300
"""The number of bytes that a truncated response keeps."""
GARBAGE_BODY = b"\x00\xff<html>{]"
CHUNK_SIZE = 65536
STATUS_FAULTS = {**STATUS_ERRORS, "expired": EXPIRED_ERROR}
"""The faults for which the proxy itself responds with an API server's error Status."""
CORDON_REQUEST = r"^PATCH /api/v1/nodes/"
EVICT_REQUEST = r"^POST /api/v1/namespaces/default/pods/[^/]+/eviction"
LEASE_REQUEST = r"^PUT /apis/coordination.k8s.io/"


@dataclass
class FaultProxy:
    """A TLS proxy on loopback, with its own certificate, that injects faults.

    `kubeconfig` points at the proxy, which forwards every request as the user of `server_kubeconfig`. Requests are
    identified as "METHOD /path?query". Each entry of `rules` applies once, to the first request that it matches.
    """

    server_kubeconfig: Path
    kubeconfig: Path
    rules: list[tuple[str, str]] = field(default_factory=list[tuple[str, str]])
    """Pairs of (regular expression, fault), tried in order."""
    requests: list[str] = field(default_factory=list[str])
    """Every request received, in order, with its fault in brackets."""
    srvr_queries: list[tuple[int, str]] = field(default_factory=list[tuple[int, str]])
    """For each `srvr` through a port-forward, the number of requests so far and the request that opened its tunnel."""
    on_request: Callable[[str, bytes], None] | None = None
    """Called with each request and its body before it is forwarded, whatever its fault."""

    choose_fault: Callable[[str], str] | None = None
    """Returns the fault for a request that no rule matches: a fault constant or a key of `STATUS_FAULTS`."""
    token_lifetime: float = math.inf
    """Seconds for which a credential is accepted after its first use. After that it gets a 401."""
    token_first_seen: dict[str, float] = field(default_factory=dict[str, float], repr=False)
    """The time at which each credential was first used."""

    def __enter__(self) -> FaultProxy:
        key_pair = KeyPair.create_self_signed("127.0.0.1")
        self._tls = key_pair.create_server_context()
        self._endpoint = ApiEndpoint.from_kubeconfig(str(self.server_kubeconfig), None, None)
        self._endpoint.prepare()
        self._lock = threading.Lock()
        self._sockets = set[socket.socket]()
        self._listen(0)
        config: Any = yaml.safe_load(self.server_kubeconfig.read_text())
        for cluster in config["clusters"]:
            server = f"https://127.0.0.1:{self._listener.getsockname()[1]}"
            cluster["cluster"] = {"server": server, "certificate-authority-data": key_pair.to_base64()}
        self.kubeconfig.write_text(json.dumps(config))
        self.kubeconfig.chmod(0o600)
        return self

    def __exit__(self, *_: object) -> None:
        self._disconnect_all()
        self._endpoint.close()

    def restart(self, seconds: float) -> None:
        """Simulate a gateway restart: cut every connection, and refuse new ones for `seconds`."""
        port = self._listener.getsockname()[1]
        self._disconnect_all()
        time.sleep(seconds)
        self.requests.append("[restarted]")
        self._listen(port)

    def _listen(self, port: int) -> None:
        self._listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self._accept, args=(self._listener,), daemon=True).start()

    def _disconnect_all(self) -> None:
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        with self._lock:
            sockets = list(self._sockets)
        for sock in sockets:
            _shut_down(sock)

    def authenticate(self, credential: str) -> str | None:
        """Return the header lines that authenticate to the server, or None if the credential has expired."""
        with self._lock:
            first_seen = self.token_first_seen.setdefault(credential, time.monotonic())
        if time.monotonic() - first_seen > self.token_lifetime:
            return None
        return "".join(f"{name}: {value}\r\n" for name, value in self._endpoint.build_headers())

    def find_requests(self, pattern: str) -> list[str]:
        """Return the requests so far that match the pattern."""
        return [line for line in self.requests if re.search(pattern, line)]

    def _accept(self, listener: socket.socket) -> None:
        with suppress(OSError):  # closed
            while True:
                client, _ = listener.accept()
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, plain: socket.socket) -> None:
        # Either side may disconnect at any time.
        with (
            suppress(OSError),
            plain,
            self._tls.wrap_socket(plain, server_side=True) as client,
            self._dial() as upstream,
        ):
            with self._lock:
                self._sockets |= {client, upstream}
            try:
                _ProxyConnection(self, client, upstream).run()
            finally:
                with self._lock:
                    self._sockets -= {client, upstream}
                _shut_down(client)
                _shut_down(upstream)

    def _dial(self) -> socket.socket:
        url = urlsplit(self._endpoint.server)
        plain = socket.create_connection((url.hostname or "", url.port or (443 if url.scheme == "https" else 80)))
        options = self._endpoint.client.pool_manager.connection_pool_kw
        tls, name = options["ssl_context"], options.get("server_hostname", url.hostname)
        return tls.wrap_socket(plain, server_hostname=name) if tls is not None else plain

    def take_fault(self, line: str) -> str:
        """Record the request and return its fault, or "" for none. A matching rule is used up."""
        with self._lock:
            rule = next((candidate for candidate in self.rules if re.search(candidate[0], line)), None)
            if rule is not None:
                self.rules.remove(rule)
            fault = rule[1] if rule is not None else self.choose_fault(line) if self.choose_fault is not None else ""
            self.requests.append(f"{line} [{fault}]" if fault else line)
        return fault


@dataclass
class _ProxyConnection:
    """One proxied HTTP/1.1 connection without pipelining. The bytes after a request's body start the next request.

    One thread serves both directions, because a concurrent read and write on one TLS connection can make it hang.
    """

    proxy: FaultProxy
    client: socket.socket
    upstream: socket.socket
    cut_after: int | None = None
    """The number of response bytes still to forward before the connection is cut, or None for no limit."""
    upgraded: bool = False
    request_line: str = ""

    def run(self) -> None:
        buffer = b""
        while True:
            ready = self._wait_for_readable()
            if self.upstream in ready and not self._forward_response():
                return
            if self.client not in ready:
                continue
            chunk = self.client.recv(CHUNK_SIZE)
            if not chunk:
                return
            buffer += chunk
            while not self.upgraded and (request := _split_request(buffer)) is not None:
                head, body, buffer = request
                if not self._handle_request(head, body):
                    return
            if self.upgraded:
                if b"srvr" in _unmask_frames(buffer):
                    self.proxy.srvr_queries.append((len(self.proxy.requests), self.request_line))
                self.upstream.sendall(buffer)
                buffer = b""

    def _wait_for_readable(self) -> list[socket.socket]:
        sockets = (self.client, self.upstream)
        pending = [sock for sock in sockets if isinstance(sock, ssl.SSLSocket) and sock.pending()]
        return pending or select.select([self.client, self.upstream], [], [])[0]

    def _handle_request(self, head: bytes, body: bytes) -> bool:
        """Authenticate and forward one request. Return False if the connection must be closed."""
        text = head.decode("latin-1")
        start_line, fields = text.split("\r\n", 1)
        line = self.request_line = " ".join(start_line.split()[:2])
        authorization = re.search(r"(?im)^authorization: *(.*)\r\n", fields)
        auth_headers = self.proxy.authenticate(authorization[1] if authorization is not None else "")
        if auth_headers is None:
            self.proxy.requests.append(f"{line} [401]")
            self.client.sendall(b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n")
            return True
        if authorization is not None:
            fields = fields.replace(authorization[0], "")
        if self.proxy.on_request is not None:
            self.proxy.on_request(line, body)
        self.upgraded = re.search(r"(?im)^upgrade:", text) is not None
        return self._forward_request(line, f"{start_line}\r\n{auth_headers}{fields}".encode("latin-1") + body)

    def _forward_request(self, line: str, request: bytes) -> bool:
        """Forward the request or inject its fault. Return False if the connection must be closed."""
        fault = self.proxy.take_fault(line)
        if fault == REQUEST_LOST:
            return False
        if fault == THROTTLED:
            head = f"HTTP/1.1 429 Too Many Requests\r\nRetry-After: {RETRY_AFTER}\r\n"
            head += f"Content-Length: {len(THROTTLED_BODY)}\r\n"
            self.client.sendall(f"{head}Content-Type: text/plain; charset=utf-8\r\n\r\n".encode() + THROTTLED_BODY)
            return True
        if fault in STATUS_FAULTS or fault == GARBAGE:
            self.client.sendall(
                _build_error_response(STATUS_FAULTS[fault])
                if fault in STATUS_FAULTS
                else _build_response(200, GARBAGE_BODY)
            )
            self.upgraded = False
            return True
        if fault == STALLED:
            self.client.settimeout(60)
            self.client.recv(CHUNK_SIZE)  # returns b"" once the client gives up
            return False
        if fault == DELAYED:
            time.sleep(DELAY)
        self.cut_after = {REPLY_LOST: 0, TRUNCATED: TRUNCATED_BYTES}.get(fault)
        self.upstream.sendall(request)
        return True

    def _forward_response(self) -> bool:
        """Forward the server's next bytes. Return False if the stream has ended or must be cut off."""
        self.upstream.settimeout(0)
        try:
            data = self.upstream.recv(CHUNK_SIZE)
        except BlockingIOError, ssl.SSLWantReadError:
            return True  # a TLS record without data, such as a session ticket
        finally:
            self.upstream.settimeout(None)
        if not data or self.cut_after == 0:
            return False
        self.client.sendall(data[: self.cut_after])
        if self.cut_after is not None:
            self.cut_after = max(0, self.cut_after - len(data))
        return self.cut_after != 0


def _build_error_response(error: ApiError) -> bytes:
    return _build_response(
        error.code, json.dumps(error.to_status()).encode(), (error.details or {}).get("retryAfterSeconds", 0)
    )


def _build_response(code: int, body: bytes, retry_after: int = 0) -> bytes:
    head = f"HTTP/1.1 {code} -\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n"
    return (head + (f"Retry-After: {retry_after}\r\n" if retry_after else "") + "\r\n").encode() + body


def _split_request(buffer: bytes) -> tuple[bytes, bytes, bytes] | None:
    """Return the head and body of the first request and the remaining bytes, or None while it is incomplete."""
    head, separator, rest = buffer.partition(b"\r\n\r\n")
    length = re.search(rb"(?im)^content-length: *(\d+)", head)
    size = int(length[1]) if length is not None else 0
    return (head + separator, rest[:size], rest[size:]) if separator and len(rest) >= size else None


def _unmask_frames(data: bytes) -> bytes:
    """Return the payloads of a client's WebSocket frames of up to 64 kB, unmasked."""
    payloads = b""
    while len(data) >= 6:
        start, size = (8, int.from_bytes(data[2:4])) if data[1] & 0x7F == 126 else (6, data[1] & 0x7F)
        payloads += bytes(byte ^ data[start - 4 + i % 4] for i, byte in enumerate(data[start : start + size]))
        data = data[start + size :]
    return payloads


def _shut_down(sock: socket.socket) -> None:
    with suppress(OSError):
        sock.shutdown(socket.SHUT_RDWR)
