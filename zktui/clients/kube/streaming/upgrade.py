"""Connections that stop speaking HTTP: to a port or a command, by the first protocol that all on the way let through.

kubectl tries a WebSocket, then SPDY. A gateway may know neither; a role may allow one and not the other, since a
WebSocket asks for `get` (and since Kubernetes 1.35 for `create` too) and SPDY for `create`.
"""

from __future__ import annotations

import contextlib
import re
import socket
import time
from collections.abc import Sequence

from msgspec import Struct
from urllib3 import BaseHTTPResponse, HTTPHeaderDict
from urllib3.exceptions import HTTPError

from zktui.clients.kube.net import handshake, http1
from zktui.clients.kube.rest import errors
from zktui.clients.kube.rest.endpoint import Access
from zktui.clients.kube.streaming.websocket import accept_of, new_key
from zktui.core.interfaces import DialError
from zktui.util.errors import ZktuiError
from zktui.util.text import sanitize

IN_VAIN = 30.0
"""Seconds for which only one protocol is tried where all were refused: a broken pod is asked for each second."""
MAX_ERROR_BODY = 65536
_OF_PROTOCOL = re.compile(r"upgrad|protocol|websocket|spdy", re.IGNORECASE)


class Way(Struct, frozen=True):
    """A protocol to ask for. `offered` are its versions, the first the best."""

    name: str
    offered: tuple[str, ...]

    @property
    def spdy(self) -> bool:
        return self.name == "SPDY"


class _No(Struct, frozen=True):
    """Why a way is closed."""

    way: Way
    status: int
    said: str
    hop: str
    """Who said so, where it was not the API server."""

    @property
    def final(self) -> bool:
        """It is about the pod, the user or the server's load, not about the protocol."""
        if self.status == 429:
            return True
        if self.hop or self.status == 403:
            return False
        return not (self.status == 400 and _OF_PROTOCOL.search(self.said))


class Upgrades:
    """The ways to one subresource of pods. Thread-safe."""

    def __init__(self, access: Access, subresource: str, ways: Sequence[Way]) -> None:
        self._access = access
        self._subresource = subresource
        self._ways = tuple(ways)
        self._worked = self._ways[0]
        """The one that got through last; before any has, the best."""
        self._next = self._worked
        """Where the next search begins: there, or where one that is under way or ran out of time has got to."""
        self._vain: dict[str, float] = {}
        """By path, until when."""

    def open(self, path: str, timeout: float) -> tuple[socket.socket, bytes, Way]:
        """A connected socket, what has come on it already, and the protocol that it speaks from here on.

        Raises DialError in `timeout` s; its status is that of a refusal.
        """
        deadline = time.monotonic() + timeout
        search = self._vain.get(path, 0.0) <= time.monotonic()
        first = self._ways.index(self._next)
        refusals: list[_No] = []
        for way in self._ways[first:] + self._ways[:first] if search else (self._worked,):
            if refusals:
                # Who asks next begins here, also when our time ends before the answer: a slow network is learned too.
                self._next = way
            try:
                found = self._try(way, path, deadline)
            except DialError:
                if time.monotonic() < deadline:  # the server itself is away: that shows nothing of protocols
                    self._next = self._worked
                raise
            if not isinstance(found, _No):
                self._next = self._worked = way
                return (*found, way)
            refusals.append(found)
            if found.final:
                break
        if search and not refusals[-1].final:
            now = time.monotonic()
            self._vain = {key: until for key, until in self._vain.items() if until > now} | {path: now + IN_VAIN}
        self._next = self._worked
        raise self._error(refusals)

    def _try(self, way: Way, path: str, deadline: float) -> tuple[socket.socket, bytes] | _No:
        found = self._ask(way, path, deadline)
        if isinstance(found, _No) and found.status == 401 and self._access.renew():
            return self._ask(way, path, deadline)
        return found

    def _ask(self, way: Way, path: str, deadline: float) -> tuple[socket.socket, bytes] | _No:
        access, key = self._access, new_key()
        method = "POST" if way.spdy else "GET"
        try:
            client, headers = access.upgrade_client, _request_headers(way, key, access.headers())
            response = client.request(method, access.server + path, headers, http1.left(deadline))
        except handshake.NoResponse:
            return _No(way, 0, "it closes the connection", access.server)
        except (HTTPError, OSError) as error:
            raise DialError(errors.explain(errors.chain_of(error), access.server)) from error
        except ZktuiError as error:
            raise DialError(str(error)) from error
        with contextlib.closing(response):
            if response.status == 101 and _agreed(way, response.headers, key):
                return handshake.take_socket(response)
            return _refusal(way, response.status, response.headers, _read_error_body(response))

    def _error(self, refusals: Sequence[_No]) -> DialError:
        if all(no.status == 401 for no in refusals):  # it is the login, whoever says so
            text = errors.unauthorized(self._access.trouble or refusals[0].said)
        else:
            text = _told(refusals)
        if any(no.status == 403 and not no.hop for no in refusals):
            text += f"; it takes a role with get and create on pods/{self._subresource}"
        error = DialError(text)
        error.status = next((no.status for no in refusals if not no.hop), refusals[-1].status)
        return error


def _told(refusals: Sequence[_No]) -> str:
    """What each on the way said, once."""
    told: dict[tuple[str, str], dict[str, None]] = {}
    for no in refusals:
        said = (no.said or "no reason given") + (f" ({no.status})" if no.status else "")
        told.setdefault((no.hop, said), {})[no.way.name] = None
    return "; ".join(
        f"{hop} refuses {' and '.join(names)}: {said}" if hop else said for (hop, said), names in told.items()
    )


def _request_headers(way: Way, key: str, identity: Sequence[tuple[str, str]]) -> HTTPHeaderDict:
    own = [("User-Agent", "zktui"), ("Connection", "Upgrade")]
    if way.spdy:
        own += [("Upgrade", "SPDY/3.1"), ("Content-Length", "0")]
        own += [("X-Stream-Protocol-Version", version) for version in way.offered]
    else:
        own += [("Upgrade", "websocket"), ("Sec-WebSocket-Version", "13"), ("Sec-WebSocket-Key", key)]
        own += [("Sec-WebSocket-Protocol", ", ".join(way.offered))]
    return HTTPHeaderDict([*own, *identity])


def _agreed(way: Way, fields: HTTPHeaderDict, key: str) -> bool:
    if way.spdy:
        return fields.get("upgrade", "").lower() == "spdy/3.1"
    chosen = fields.get("sec-websocket-protocol", way.offered[0])
    return fields.get("sec-websocket-accept") == accept_of(key) and chosen in way.offered


def _refusal(way: Way, status: int, fields: HTTPHeaderDict, body: bytes) -> _No:
    """An API server says no with a Status; anything else comes from somebody before or behind it."""
    said = errors.message_of(body)
    if (status, said) == (400, "Upgrade request required"):  # we did ask for one
        return _No(way, status, "it does not pass the Upgrade header on to the API server", "a gateway on the way")
    if errors.is_status(body):
        return _No(way, status, said or "the API server refused", "")
    name = sanitize(fields.get("server", "") or fields.get("via", ""))[:40]
    hop = f"a gateway on the way ({name})" if name else "a gateway on the way, or the kubelet,"
    if status in (101, 200):
        said = f"it answers as if no {way.name} had been asked for"
    plain = " ".join(re.sub(r"<[^>]*>", " ", said).split())
    return _No(way, status, plain[:200], hop)


def _read_error_body(response: BaseHTTPResponse) -> bytes:
    """Return as much of a refusal's body as arrives before the deadline."""
    closes = response.headers.get("Connection", "").lower() == "close"
    if response.length_remaining is None and not response.chunked and not closes:
        return b""  # nothing marks its end, and the next protocol needs the time
    body = b""
    with contextlib.suppress(HTTPError, OSError):
        while len(body) < MAX_ERROR_BODY and (more := response.read1(MAX_ERROR_BODY, decode_content=False)):
            body += more
    return body
