"""Queries to the AdminServer, which reports a server's status and voter list over HTTP.

It also works where `srvr` does not: behind TLS, and on a leader that serves no clients (`leaderServes=no`).
"""

import re
import socket
import time
from collections.abc import Mapping
from functools import partial
from http.client import HTTPException, HTTPResponse

from zktui.clients.zookeeper.admin.four_letter import describe_error
from zktui.clients.zookeeper.admin.parsers import (
    NOT_SERVING_MESSAGE,
    ServerStatus,
    format_excerpt,
    parse_mode,
    parse_version,
    to_count,
)
from zktui.clients.zookeeper.admin.request_log import log_query
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.connection.failures import QueryError, get_port_failure
from zktui.core.interfaces import Clock, Dialer
from zktui.core.interfaces.zookeeper import PortFailure
from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import get_mapping, get_string, get_strings, parse_object
from zktui.core.zookeeper.server_address import is_ip_address
from zktui.core.zookeeper.types import EnsembleConfig, PeerAddress, Server, ServerMode, Zxid
from zktui.util.text import format_size

SOURCE = "AdminServer"
_MAX_REPLY_BYTES = 16 * 2**20
"""`connections` has no paging, and takes about 500 bytes for each client."""
_CHUNK_BYTES = 65536
_ADDRESS_PATTERN = re.compile(r"([\w.-]+):(\d{1,5})", re.ASCII)


class AdminServerError(QueryError):
    """The AdminServer gave no usable reply. The message is one line for the user."""


def query(
    dialer: Dialer,
    clock: Clock,
    pod: PodKey,
    endpoint: Endpoint,
    command: str,
    timeout: float,
    *,
    retry: bool = True,
) -> tuple[bytes, float]:
    """Run an AdminServer command, and return the reply and the time at which the request was sent.

    The time excludes connecting. Blocks, and raises `AdminServerError`.
    """
    if endpoint.admin_port is None:
        raise AdminServerError("not enabled")

    send = partial(
        _query_once, dialer, clock, pod, endpoint, port=endpoint.admin_port, command=command, timeout=timeout
    )
    try:
        reply = send()
    except TimeoutError as error:
        if endpoint.admin_responded or not retry:
            raise AdminServerError(f"no response in {timeout:g}s") from error
        try:  # The first reply can take seconds, while later ones are fast.
            reply = send()
        except TimeoutError as retry_error:
            raise AdminServerError(f"no response in {2 * timeout:g}s") from retry_error
    endpoint.admin_responded = True
    return reply


def _query_once(
    dialer: Dialer, clock: Clock, pod: PodKey, endpoint: Endpoint, port: int, command: str, timeout: float
) -> tuple[bytes, float]:
    """Connect and send one request. Raises `AdminServerError` or `TimeoutError`."""

    def record_miss() -> None:
        if port == endpoint.admin_port:  # zoo.cfg may have named another one meanwhile.
            endpoint.record_admin_miss(clock.now())

    try:
        with log_query(f"GET /commands/{command}", pod, port):
            sock = dialer.dial(pod, port, timeout)
            sent_at = clock.now()
            return _send_request(sock, command, timeout), sent_at
    except TimeoutError:
        raise
    except ConnectionError as error:
        record_miss()
        raise AdminServerError(describe_error(error), get_port_failure(error)) from error
    except HTTPException as error:
        record_miss()
        raise AdminServerError(f"port {port} is not an AdminServer") from error
    except OSError as error:
        if get_port_failure(error) is PortFailure.REFUSED:
            record_miss()
        raise AdminServerError(describe_error(error), get_port_failure(error)) from error


def _send_request(sock: socket.socket, command: str, timeout: float) -> bytes:
    """Send one request on an open connection, then close it. Raises `OSError` or `HTTPException`."""
    with sock:
        sock.settimeout(timeout)
        sock.sendall(f"GET /commands/{command} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
        with HTTPResponse(sock) as response:  # The socket stays open for as long as the response is.
            response.begin()
            body = _read_body(response, timeout)
    if response.status != 200:
        raise HTTPException(f"HTTP {response.status}")
    return body


def _read_body(response: HTTPResponse, timeout: float) -> bytes:
    """Read a body of limited size. The socket's timeout alone would let one that trickles in go on for ever."""
    deadline = time.monotonic() + timeout
    body = bytearray()
    while chunk := response.read1(_CHUNK_BYTES):
        body += chunk
        if len(body) > _MAX_REPLY_BYTES:
            raise OSError(f"the response is larger than {format_size(_MAX_REPLY_BYTES)}")
        if response.length != 0 and time.monotonic() > deadline:
            raise TimeoutError
    return bytes(body)


def parse_stats(body: bytes) -> ServerStatus:
    """Parse a reply to `server_stats`. Any input yields a status."""
    reply = parse_object(body)
    if str(reply.get("error") or "").startswith(NOT_SERVING_MESSAGE):
        return ServerStatus(ServerMode.LOOKING)

    stats = get_mapping(reply, "server_stats")
    mode = parse_mode(stats.get("server_state"))
    zxid = to_count(stats.get("last_processed_zxid"))
    error = ""
    if mode is ServerMode.UNKNOWN:
        error = f"unexpected {SOURCE} response: {format_excerpt(body.decode('utf-8', 'replace'))}"
    return ServerStatus(
        mode,
        zxid=Zxid(zxid) if zxid is not None else None,
        version=parse_version(str(reply.get("version") or "")),
        connections=to_count(stats.get("num_alive_client_connections")),
        latency=_parse_latency(stats),
        outstanding=to_count(stats.get("outstanding_requests")),
        znodes=to_count(reply.get("node_count")),
        error=error,
        received=to_count(stats.get("packets_received")),
    )


def _parse_latency(stats: Mapping[str, object]) -> tuple[float, float, float] | None:
    low = stats.get("min_latency")
    average = stats.get("avg_latency")
    high = stats.get("max_latency")
    if isinstance(low, int | float) and isinstance(average, int | float) and isinstance(high, int | float):
        return float(low), float(average), float(high)
    return None


def parse_client_port(body: bytes) -> int | None:
    """Return the client port in a reply to `configuration`, or None if it names none."""
    return to_count(parse_object(body).get("client_port"))


def parse_voting_view(body: bytes) -> EnsembleConfig | str:
    """Parse a reply to `voting_view`, which lists only the voters. Return an error message if it is not understood."""
    reply = parse_object(body)
    view = get_mapping(reply, "current_config")
    if not view:
        return format_excerpt(str(reply["error"])) if reply.get("error") else "the response has no current_config"
    servers: list[Server] = []
    for myid, server in view.items():
        if not myid.isdecimal() or len(myid) > 19:
            return f"invalid server id {format_excerpt(myid)}"
        servers.append(Server(int(myid), _parse_host(server), addresses=_parse_addresses(server)))
    return EnsembleConfig(tuple(sorted(servers, key=lambda server: server.myid)), source=SOURCE)


def _parse_host(server: object) -> str:
    return get_string(server, "server_addresses", 0).rpartition(":")[0].strip("[]")


def _parse_addresses(server: object) -> tuple[PeerAddress, ...]:
    """Return the addresses that have a name. An IP address may be what a name resolved to long ago."""
    quorum_ports = _parse_ports_by_host(server, "server_addresses")
    election_ports = _parse_ports_by_host(server, "election_addresses")
    named = (host for host in quorum_ports if host in election_ports and not is_ip_address(host))
    return tuple(PeerAddress(host, quorum_ports[host], election_ports[host]) for host in named)


def _parse_ports_by_host(server: object, key: str) -> dict[str, int]:
    ports: dict[str, int] = {}
    for address in get_strings(server, key):
        if match := _ADDRESS_PATTERN.fullmatch(address):
            host, port = match.groups()
            ports[host] = int(port)
    return ports
