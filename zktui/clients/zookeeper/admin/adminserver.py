"""AdminServer: what a server shows over HTTP, of itself and of the voters that it counts.

It answers also where `srvr` is out of reach: behind TLS, and at a leader that serves no clients (`leaderServes=no`).
"""

from __future__ import annotations

import errno
import socket
from http.client import HTTPException, HTTPResponse

from zktui.clients.zookeeper.admin.four_letter import is_nobody, line_of
from zktui.clients.zookeeper.admin.parsers import NOT_SERVING, ServerStatus, format_excerpt, parse_version
from zktui.clients.zookeeper.connection.endpoints import Approach
from zktui.core.interfaces import Clock, Dialer
from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import get_mapping, get_objects, get_string, parse_object
from zktui.core.zookeeper.types import EnsembleConfig, Server, ServerMode, ServerRole, Zxid

SOURCE = "AdminServer"
_LARGEST = 1_048_576


class Mute(Exception):
    """AdminServer tells nothing. The message is one line for people."""


def ask(
    dialer: Dialer,
    clock: Clock,
    pod: PodKey,
    approach: Approach,
    command: str,
    timeout: float,
    *,
    patient: bool = True,
) -> tuple[bytes, float]:
    """What it answers, and when that was asked on a connection that stood. Blocks. Raises Mute."""
    if approach.admin is None:
        raise Mute("there is none")
    try:
        told = _ask(dialer, clock, pod, approach, approach.admin, command, timeout)
    except TimeoutError as error:
        if approach.admin_told or not patient:
            raise Mute(f"no answer in {timeout:g} s") from error
        try:  # its first answer may take seconds, and the next none
            told = _ask(dialer, clock, pod, approach, approach.admin, command, timeout)
        except TimeoutError as again:
            raise Mute(f"no answer in {2 * timeout:g} s") from again
    approach.admin_told = True
    return told


def _ask(
    dialer: Dialer, clock: Clock, pod: PodKey, approach: Approach, port: int, command: str, timeout: float
) -> tuple[bytes, float]:
    """Raises Mute, and TimeoutError."""
    try:
        sock = dialer.dial(pod, port, timeout)
        asked = clock.now()
        return _put(sock, command, timeout), asked
    except TimeoutError:
        raise
    except ConnectionError as error:
        approach.no_admin(clock.now())
        raise Mute(line_of(error)) from error
    except HTTPException as error:
        approach.no_admin(clock.now())
        raise Mute(f"port {port} is not AdminServer's") from error
    except OSError as error:
        if error.errno == errno.ECONNREFUSED or is_nobody(str(error)):
            approach.no_admin(clock.now())
        raise Mute(line_of(error)) from error


def _put(sock: socket.socket, command: str, timeout: float) -> bytes:
    """One question on a connection that stands, which is closed. Raises OSError and HTTPException."""
    with sock:
        sock.settimeout(timeout)
        sock.sendall(f"GET /commands/{command} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
        with HTTPResponse(sock) as reply:  # The socket stays open for as long as the response is.
            reply.begin()
            text = reply.read(_LARGEST)
    if reply.status != 200:
        raise HTTPException(f"HTTP {reply.status}")
    return text


def parse_stats(text: bytes) -> ServerStatus:
    """Read `server_stats`. Whatever it is, the outcome is a status."""
    found = parse_object(text)
    if str(found.get("error") or "").startswith(NOT_SERVING):
        return ServerStatus(ServerMode.LOOKING)
    stats = get_mapping(found, "server_stats")
    mode = next(
        (m for m in ServerMode if m.is_serving or m is ServerMode.READ_ONLY if m == stats.get("server_state")),
        ServerMode.UNKNOWN,
    )
    zxid = _count(stats.get("last_processed_zxid"))
    times = [stats.get(f"{which}_latency") for which in ("min", "avg", "max")]
    low, average, high = (float(each) if isinstance(each, (int, float)) else None for each in times)
    return ServerStatus(
        mode,
        zxid=Zxid(zxid) if zxid is not None else None,
        version=parse_version(str(found.get("version") or "")),
        connections=_count(stats.get("num_alive_client_connections")),
        latency=(low, average, high) if low is not None and average is not None and high is not None else None,
        outstanding=_count(stats.get("outstanding_requests")),
        znodes=_count(found.get("node_count")),
        error=""
        if mode is not ServerMode.UNKNOWN
        else f"{SOURCE} said: {format_excerpt(text.decode('utf-8', 'replace'))}",
    )


def parse_client_port(text: bytes) -> int | None:
    """Return the client port in a reply to `configuration`, or None if it names none."""
    return _count(parse_object(text).get("client_port"))


def parse_voting_view(text: bytes) -> EnsembleConfig | str:
    """Read `voting_view`: the voters alone. A text says why it is not understood."""
    found = parse_object(text)
    view = get_mapping(found, "current_config")
    if not view:
        return format_excerpt(str(found["error"])) if found.get("error") else "its answer has no current_config"
    servers: list[Server] = []
    for myid, server in view.items():
        if not myid.isdecimal():
            return f"{format_excerpt(myid)} is no server's id"
        servers.append(Server(int(myid), _host(server), ServerRole.PARTICIPANT))
    return EnsembleConfig(tuple(sorted(servers, key=lambda server: server.myid)), source=SOURCE)


def parse_clients(text: bytes) -> dict[str, str]:
    """Read a reply to `connections`: session (0x…) to its client's address."""
    told = parse_object(text)
    found: dict[str, str] = {}
    for kind in ("connections", "secure_connections"):
        for client in get_objects(told, kind):
            session, address = client.get("session_id"), client.get("remote_socket_address")
            if isinstance(session, int) and isinstance(address, str):
                # As Java writes it: a name, if one is known, a slash, and the address with its port.
                found[f"0x{session & 0xFFFF_FFFF_FFFF_FFFF:x}"] = address.rpartition("/")[2]
    return found


def _host(server: object) -> str:
    return get_string(server, "server_addresses", 0).rpartition(":")[0].strip("[]")


def _count(value: object) -> int | None:
    return value if isinstance(value, int) and not isinstance(value, bool) and value >= 0 else None
