"""A wire between a program and the API server, on which chosen requests and answers come to grief."""

from __future__ import annotations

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

from tests.status_errors import EXPIRED, REFUSALS
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.demo.certificates import KeyPair
from zktui.demo.storage.errors import ApiError

REPLY_LOST = "reply lost"
"""Passed on and carried out; the connection breaks before the answer comes back."""
LOST = "lost"
"""The connection breaks before the request is passed on."""
THROTTLED = "throttled"
"""Refused on the way as an API server does that has too much to do: 429, Retry-After, and a text that is no Status."""
RETRY_AFTER = 2
BUSY = b"Too many requests, please try again later.\n"
DELAYED, STALLED, TRUNCATED, GARBAGE = "delayed", "stalled", "truncated", "garbage"
"""Passed on after DELAY seconds; never answered; answered in part, and cut; answered by what is no JSON."""
DELAY = 1.5
PART = 300
"""Bytes of an answer that is truncated."""
NO_JSON = b"\x00\xff<html>{]"
BLOCK = 65536
SAID = {**REFUSALS, "expired": EXPIRED}
"""Refused on the way, in an API server's words."""


@dataclass
class Between:
    """Listens on loopback, with a certificate of its own; `kubeconfig` leads there, and on to the server as the same
    user, whoever asks.

    Requests are known by "METHOD /path?query". Each rule of `fates` is used once, for the first that it matches.
    """

    server_kubeconfig: Path
    kubeconfig: Path
    fates: list[tuple[str, str]] = field(default_factory=list[tuple[str, str]])
    """(regular expression, what becomes of it), in their order."""
    asked: list[str] = field(default_factory=list[str])
    """Every request that has come, in its order, with what became of it in brackets."""
    questions: list[tuple[int, str]] = field(default_factory=list[tuple[int, str]])
    """Each `srvr` through a port-forward: how many requests had come by then, and the one that opened its way."""
    before: Callable[[str, bytes], None] | None = None
    """Told of each request and its body before it is passed on, whatever becomes of it."""

    storm: Callable[[str], str] | None = None
    """Says what becomes of each request that no rule is for: a fate, or one of SAID."""
    lasting: float = math.inf
    """Seconds for which a login is taken, from when it first came. Then it gets a 401."""
    logins: dict[str, float] = field(default_factory=dict[str, float], repr=False)
    """When each came first."""

    def __enter__(self) -> Between:
        own = KeyPair.create_self_signed("127.0.0.1")
        self._tls = own.create_server_context()
        self._access = ApiEndpoint.from_kubeconfig(str(self.server_kubeconfig), None, None)
        self._access.prepare()
        self._lock = threading.Lock()
        self._open = set[socket.socket]()
        self._listen(0)
        config: Any = yaml.safe_load(self.server_kubeconfig.read_text())
        for cluster in config["clusters"]:
            server = f"https://127.0.0.1:{self._listener.getsockname()[1]}"
            cluster["cluster"] = {"server": server, "certificate-authority-data": own.to_base64()}
        self.kubeconfig.write_text(json.dumps(config))
        self.kubeconfig.chmod(0o600)
        return self

    def __exit__(self, *_: object) -> None:
        self._hang_up()
        self._access.close()

    def restart(self, seconds: float) -> None:
        """As a gateway is: every connection is cut, and for so long there is nobody to take another."""
        port = self._listener.getsockname()[1]
        self._hang_up()
        time.sleep(seconds)
        self.asked.append("[restarted]")
        self._listen(port)

    def _listen(self, port: int) -> None:
        self._listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self._accept, args=(self._listener,), daemon=True).start()

    def _hang_up(self) -> None:
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        with self._lock:
            left = list(self._open)
        for end in left:
            _cut(end)

    def login(self, given: str) -> str | None:
        """The header lines that the server takes; None for somebody whose time is over."""
        with self._lock:
            since = self.logins.setdefault(given, time.monotonic())
        if time.monotonic() - since > self.lasting:
            return None
        return "".join(f"{name}: {value}\r\n" for name, value in self._access.build_headers())

    def came(self, pattern: str) -> list[str]:
        """The requests so far that match."""
        return [line for line in self.asked if re.search(pattern, line)]

    def _accept(self, listener: socket.socket) -> None:
        with suppress(OSError):  # closed
            while True:
                near, _ = listener.accept()
                threading.Thread(target=self._serve, args=(near,), daemon=True).start()

    def _serve(self, plain: socket.socket) -> None:
        # Either side may break off at any time.
        with suppress(OSError), plain, self._tls.wrap_socket(plain, server_side=True) as near, self._dial() as far:
            with self._lock:
                self._open |= {near, far}
            try:
                _Wire(self, near, far).run()
            finally:
                with self._lock:
                    self._open -= {near, far}
                _cut(near)
                _cut(far)

    def _dial(self) -> socket.socket:
        to = urlsplit(self._access.server)
        plain = socket.create_connection((to.hostname or "", to.port or (443 if to.scheme == "https" else 80)))
        options = self._access.client.pool_manager.connection_pool_kw
        tls, name = options["ssl_context"], options.get("server_hostname", to.hostname)
        return tls.wrap_socket(plain, server_hostname=name) if tls is not None else plain

    def fate_of(self, line: str) -> str:
        """What becomes of this request."""
        with self._lock:
            found = next((each for each in self.fates if re.search(each[0], line)), None)
            if found is not None:
                self.fates.remove(found)
            fate = found[1] if found is not None else self.storm(line) if self.storm is not None else ""
            self.asked.append(f"{line} [{fate}]" if fate else line)
        return fate


@dataclass
class _Wire:
    """One connection. HTTP/1.1 without pipelining: what comes after a request and its body is the next one.

    One thread for both directions: two that read from and write to one TLS connection at once can make it hang.
    """

    between: Between
    near: socket.socket
    far: socket.socket
    cut_after: int | None = None
    """Bytes of the answer that still come."""
    upgraded: bool = False
    line: str = ""

    def run(self) -> None:
        kept = b""
        while True:
            ready = self._ready()
            if self.far in ready and not self._answered():
                return
            if self.near not in ready:
                continue
            more = self.near.recv(BLOCK)
            if not more:
                return
            kept += more
            while not self.upgraded and (found := _request(kept)) is not None:
                head, body, kept = found
                if not self._request_came(head, body):
                    return
            if self.upgraded:
                if b"srvr" in _unmasked(kept):
                    self.between.questions.append((len(self.between.asked), self.line))
                self.far.sendall(kept)
                kept = b""

    def _ready(self) -> list[socket.socket]:
        ends = (self.near, self.far)
        waiting = [end for end in ends if isinstance(end, ssl.SSLSocket) and end.pending()]
        return waiting or select.select([self.near, self.far], [], [])[0]

    def _request_came(self, head: bytes, body: bytes) -> bool:
        """False when the connection is at its end."""
        text = head.decode("latin-1")
        first, fields = text.split("\r\n", 1)
        line = self.line = " ".join(first.split()[:2])
        given = re.search(r"(?im)^authorization: *(.*)\r\n", fields)
        login = self.between.login(given[1] if given is not None else "")
        if login is None:
            self.between.asked.append(f"{line} [401]")
            self.near.sendall(b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n")
            return True
        if given is not None:
            fields = fields.replace(given[0], "")
        if self.between.before is not None:
            self.between.before(line, body)
        self.upgraded = re.search(r"(?im)^upgrade:", text) is not None
        return self._passed_on(line, f"{first}\r\n{login}{fields}".encode("latin-1") + body)

    def _passed_on(self, line: str, request: bytes) -> bool:
        """False when the connection is at its end."""
        fate = self.between.fate_of(line)
        if fate == LOST:
            return False
        if fate == THROTTLED:
            head = f"HTTP/1.1 429 Too Many Requests\r\nRetry-After: {RETRY_AFTER}\r\nContent-Length: {len(BUSY)}\r\n"
            self.near.sendall(f"{head}Content-Type: text/plain; charset=utf-8\r\n\r\n".encode() + BUSY)
            return True
        if fate in SAID or fate == GARBAGE:
            self.near.sendall(_refusal(SAID[fate]) if fate in SAID else _answer(200, NO_JSON))
            self.upgraded = False
            return True
        if fate == STALLED:
            self.near.settimeout(60)
            self.near.recv(BLOCK)  # nothing, once the client gives up
            return False
        if fate == DELAYED:
            time.sleep(DELAY)
        self.cut_after = {REPLY_LOST: 0, TRUNCATED: PART}.get(fate)
        self.far.sendall(request)
        return True

    def _answered(self) -> bool:
        """Pass on what the server says. False at its end, and where its answer is to be lost."""
        self.far.settimeout(0)
        try:
            data = self.far.recv(BLOCK)
        except (BlockingIOError, ssl.SSLWantReadError):
            return True  # a part of TLS's own, such as a session ticket
        finally:
            self.far.settimeout(None)
        if not data or self.cut_after == 0:
            return False
        self.near.sendall(data[: self.cut_after])
        if self.cut_after is not None:
            self.cut_after = max(0, self.cut_after - len(data))
        return self.cut_after != 0


def _refusal(error: ApiError) -> bytes:
    return _answer(
        error.code, json.dumps(error.to_status()).encode(), (error.details or {}).get("retryAfterSeconds", 0)
    )


def _answer(code: int, body: bytes, retry_after: int = 0) -> bytes:
    head = f"HTTP/1.1 {code} -\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n"
    return (head + (f"Retry-After: {retry_after}\r\n" if retry_after else "") + "\r\n").encode() + body


def _request(kept: bytes) -> tuple[bytes, bytes, bytes] | None:
    """Head and body of the first request, and what comes after them; None while it is not all there."""
    head, end, rest = kept.partition(b"\r\n\r\n")
    length = re.search(rb"(?im)^content-length: *(\d+)", head)
    size = int(length[1]) if length is not None else 0
    return (head + end, rest[:size], rest[size:]) if end and len(rest) >= size else None


def _unmasked(frame: bytes) -> bytes:
    """The beginning of a client's short WebSocket frame."""
    return bytes(byte ^ frame[2 + at % 4] for at, byte in enumerate(frame[6:22]))


def _cut(end: socket.socket) -> None:
    with suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)
