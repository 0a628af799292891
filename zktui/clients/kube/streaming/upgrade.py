"""Upgrades HTTP connections for exec and port-forward, using the first protocol that every hop allows.

kubectl tries a WebSocket, then SPDY. A gateway may support neither. RBAC may allow only one of them, because a
WebSocket needs `get` (and also `create` since Kubernetes 1.35), while SPDY needs `create`.
"""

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
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.clients.kube.streaming.websocket import compute_accept, generate_key
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import TunnelUnavailableError
from zktui.util.debug_log import kube_log
from zktui.util.errors import ZktuiError
from zktui.util.text import sanitize

NEGOTIATION_COOLDOWN = 30.0
"""Seconds for which only one protocol is tried after all were rejected. A broken pod is polled every second."""
MAX_ERROR_BODY = 65536
_POD_ERROR_STATUSES = (400, 404)
"""The statuses for a pod that has no node or does not exist."""
_PROTOCOL_ERROR_PATTERN = re.compile(r"upgrad|protocol|websocket|spdy", re.IGNORECASE)


class UpgradeProtocol(Struct, frozen=True):
    """A protocol to request. `versions` lists its subprotocols in order of preference."""

    name: str
    versions: tuple[str, ...]

    @property
    def is_spdy(self) -> bool:
        return self.name == "SPDY"


class _UpgradeRejection(Struct, frozen=True):
    """The rejection of one protocol."""

    protocol: UpgradeProtocol
    status: int
    message: str
    hop: str
    """The hop that rejected the request, or "" if it was the API server."""

    @property
    def is_final(self) -> bool:
        """Whether the cause is the pod, the user or the server's load, so that another protocol would not help."""
        if self.status == 429:
            return True
        if self.hop or self.status == 403:
            return False
        is_protocol_error = self.status == 400 and _PROTOCOL_ERROR_PATTERN.search(self.message)
        return not is_protocol_error


class Upgrader:
    """Negotiates and remembers the protocol for one pod subresource. It is thread-safe."""

    def __init__(self, endpoint: ApiEndpoint, subresource: str, protocols: Sequence[UpgradeProtocol]) -> None:
        self._endpoint = endpoint
        self._subresource = subresource
        self._protocols = tuple(protocols)
        self._last_working = self._protocols[0]
        """The protocol that last succeeded, or the preferred one if none has yet."""
        self._next_protocol = self._last_working
        """Where the next negotiation starts: at `_last_working`, or where a running or timed-out one has got to."""
        self._has_succeeded = False
        self._cooldowns: dict[str, float] = {}
        """The monotonic time at which the cooldown ends, by request path."""

    def open(self, path: str, timeout: float) -> tuple[socket.socket, bytes, UpgradeProtocol]:
        """Return a connected socket, the bytes already received on it, and the negotiated protocol.

        Raises `DialError` within `timeout` seconds. If the request was rejected, the error has the HTTP status.
        """
        deadline = time.monotonic() + timeout
        negotiate = self._cooldowns.get(path, 0.0) <= time.monotonic()
        protocols = self._order_protocols() if negotiate else (self._last_working,)

        rejections: list[_UpgradeRejection] = []
        for protocol in protocols:
            if rejections:
                # The next caller starts here even if this attempt times out, so negotiation advances on a slow network.
                self._next_protocol = protocol
            try:
                result = self._try_protocol(protocol, path, deadline)
            except DialError:
                if time.monotonic() < deadline:  # the server itself is unreachable, which says nothing about protocols
                    self._next_protocol = self._last_working
                raise
            if not isinstance(result, _UpgradeRejection):
                self._record_success(protocol, after_rejection=bool(rejections))
                sock, buffered = result
                return sock, buffered, protocol

            hop = "a gateway or the kubelet" if result.hop else "the API server"
            kube_log.debug("%s over %s rejected by %s: %d", self._subresource, protocol.name, hop, result.status)
            rejections.append(result)
            if result.is_final:
                break

        if negotiate and not rejections[-1].is_final:
            self._start_cooldown(path)
        self._next_protocol = self._last_working
        raise self._make_dial_error(rejections)

    def _order_protocols(self) -> tuple[UpgradeProtocol, ...]:
        """Return all protocols, rotated so that `_next_protocol` comes first."""
        first = self._protocols.index(self._next_protocol)
        return self._protocols[first:] + self._protocols[:first]

    def _record_success(self, protocol: UpgradeProtocol, *, after_rejection: bool) -> None:
        if after_rejection or not self._has_succeeded:
            kube_log.debug("%s uses %s (offered: %s)", self._subresource, protocol.name, ", ".join(protocol.versions))
        self._has_succeeded = True
        self._next_protocol = protocol
        self._last_working = protocol

    def _start_cooldown(self, path: str) -> None:
        now = time.monotonic()
        active = {key: until for key, until in self._cooldowns.items() if until > now}
        self._cooldowns = active | {path: now + NEGOTIATION_COOLDOWN}

    def _try_protocol(
        self, protocol: UpgradeProtocol, path: str, deadline: float
    ) -> tuple[socket.socket, bytes] | _UpgradeRejection:
        result = self._send_handshake(protocol, path, deadline)
        if isinstance(result, _UpgradeRejection) and result.status == 401 and self._endpoint.renew():
            return self._send_handshake(protocol, path, deadline)
        return result

    def _send_handshake(
        self, protocol: UpgradeProtocol, path: str, deadline: float
    ) -> tuple[socket.socket, bytes] | _UpgradeRejection:
        endpoint = self._endpoint
        key = generate_key()
        method = "POST" if protocol.is_spdy else "GET"
        try:
            client = endpoint.upgrade_client
            headers = _build_request_headers(protocol, key, endpoint.build_headers())
            response = client.request(method, endpoint.server + path, headers, http1.get_remaining_time(deadline))
        except handshake.NoHttpResponseError:
            return _UpgradeRejection(
                protocol, status=0, message="connection closed without a response", hop=endpoint.server
            )
        except (HTTPError, OSError) as error:
            reason = errors.describe_failure(errors.get_error_chain(error), endpoint.server)
            raise TunnelUnavailableError(reason) from error
        except ZktuiError as error:
            raise TunnelUnavailableError(str(error)) from error

        with contextlib.closing(response):
            if response.status == 101 and _is_upgrade_accepted(protocol, response.headers, key):
                return handshake.take_socket(response)
            return _parse_rejection(protocol, response.status, response.headers, _read_error_body(response))

    def _make_dial_error(self, rejections: Sequence[_UpgradeRejection]) -> DialError:
        if all(rejection.status == 401 for rejection in rejections):  # a credentials problem, whichever hop reports it
            text = errors.describe_unauthorized(self._endpoint.renewal_error or rejections[0].message)
        else:
            text = _describe_rejections(rejections)
        server_statuses = [rejection.status for rejection in rejections if not rejection.hop]
        if 403 in server_statuses:
            text += f"; requires get and create on pods/{self._subresource}"

        status = server_statuses[0] if server_statuses else rejections[-1].status
        error = DialError(text) if status in _POD_ERROR_STATUSES else TunnelUnavailableError(text)
        error.status = status
        return error


def _describe_rejections(rejections: Sequence[_UpgradeRejection]) -> str:
    """Describe the rejections, listing each distinct message of each hop once."""
    protocol_names: dict[tuple[str, str], list[str]] = {}
    for rejection in rejections:
        message = rejection.message or "no reason given"
        if rejection.status:
            message += f" ({rejection.status})"
        names = protocol_names.setdefault((rejection.hop, message), [])
        if rejection.protocol.name not in names:
            names.append(rejection.protocol.name)

    clauses: list[str] = []
    for (hop, message), names in protocol_names.items():
        protocols = " and ".join(names)
        clauses.append(f"{hop} rejected {protocols}: {message}" if hop else message)
    return "; ".join(clauses)


def _build_request_headers(
    protocol: UpgradeProtocol, key: str, auth_headers: Sequence[tuple[str, str]]
) -> HTTPHeaderDict:
    headers = [("User-Agent", "zktui"), ("Connection", "Upgrade")]
    if protocol.is_spdy:
        headers += [("Upgrade", "SPDY/3.1"), ("Content-Length", "0")]
        headers += [("X-Stream-Protocol-Version", version) for version in protocol.versions]
    else:
        headers += [("Upgrade", "websocket"), ("Sec-WebSocket-Version", "13"), ("Sec-WebSocket-Key", key)]
        headers += [("Sec-WebSocket-Protocol", ", ".join(protocol.versions))]
    return HTTPHeaderDict([*headers, *auth_headers])


def _is_upgrade_accepted(protocol: UpgradeProtocol, headers: HTTPHeaderDict, key: str) -> bool:
    if protocol.is_spdy:
        return headers.get("upgrade", "").lower() == "spdy/3.1"
    subprotocol = headers.get("sec-websocket-protocol", protocol.versions[0])
    return headers.get("sec-websocket-accept") == compute_accept(key) and subprotocol in protocol.versions


def _parse_rejection(protocol: UpgradeProtocol, status: int, headers: HTTPHeaderDict, body: bytes) -> _UpgradeRejection:
    """Parse a rejection. The API server sends a Status, so any other body comes from a gateway or the kubelet."""
    message = errors.extract_message(body)
    if (status, message) == (400, "Upgrade request required"):  # the request did ask for an upgrade
        return _UpgradeRejection(
            protocol, status, "the Upgrade header was not forwarded to the API server", hop="a gateway"
        )
    if errors.is_status(body):
        return _UpgradeRejection(protocol, status, message or "rejected by the API server", hop="")

    name = sanitize(headers.get("server", "") or headers.get("via", ""))[:40]
    hop = f"a gateway ({name})" if name else "a gateway or the kubelet"
    if status in (101, 200):
        message = f"the {protocol.name} upgrade was ignored"
    without_html = " ".join(re.sub(r"<[^>]*>", " ", message).split())
    return _UpgradeRejection(protocol, status, without_html[:200], hop)


def _read_error_body(response: BaseHTTPResponse) -> bytes:
    """Return as much of a rejection's body as arrives before the deadline."""
    closes = response.headers.get("Connection", "").lower() == "close"
    if response.length_remaining is None and not response.chunked and not closes:
        return b""  # nothing marks its end, and the next protocol needs the time
    body = b""
    with contextlib.suppress(HTTPError, OSError):
        while len(body) < MAX_ERROR_BODY and (chunk := response.read1(MAX_ERROR_BODY, decode_content=False)):
            body += chunk
    return body
