"""Four-letter words: reading what ZooKeeper 3.4 to 3.9 answer.

Only `srvr` is open by default (`4lw.commands.whitelist`, ZooKeeper 3.5.3 and later, and 3.4.10 of the old line).
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.server_address import is_wildcard_host
from zktui.core.zookeeper.timing import UNKNOWN_TIMING, parse_timing
from zktui.core.zookeeper.types import EnsembleConfig, MemberDetail, Server, ServerMode, ServerRole, Zxid

NOT_SERVING = "This ZooKeeper instance is not currently serving requests"
_CLOSED = re.compile(r"^(\w{4}) is not executed because it is not in the whitelist")
_VERSION = re.compile(r"(?P<version>[^,\s]+?)(?:--?[0-9a-f]{7,})?(?:,|\s|$)")
_ADDRESS = re.compile(r"(?P<host>\[[^\]]+\]|[^:\[\]]+):(?P<peer>\d+)(?::(?P<election>\d+))?(?::(?P<role>\w+))?")
_MODES = (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.OBSERVER, ServerMode.STANDALONE, ServerMode.READ_ONLY)


class Unreadable(ValueError):
    """A configuration in words that are not understood: better none than one with a voter too few."""


def is_zookeeper(text: str) -> bool:
    """Whether only ZooKeeper answers `srvr` so: ClickHouse Keeper, for one, does by its own name."""
    return text.startswith(("Zookeeper version:", NOT_SERVING)) or bool(closed(text))


def closed(text: str) -> str:
    """The server's sentence when it has the word closed; empty when it answered."""
    return text.strip() if _CLOSED.match(text) else ""


class ServerStatus(Struct, frozen=True):
    """What `srvr` says, or why it says nothing: UNKNOWN with an `error`, or LOOKING."""

    mode: ServerMode
    zxid: Zxid | None = None
    version: str = ""
    connections: int | None = None
    latency: tuple[float, float, float] | None = None
    """Minimum, average and maximum in milliseconds; whole numbers before ZooKeeper 3.6."""
    outstanding: int | None = None
    znodes: int | None = None
    error: str = ""


def parse_srvr(text: str) -> ServerStatus:
    """Read a reply to `srvr`. Whatever it is, the outcome is a status."""
    if text.startswith(NOT_SERVING):
        return ServerStatus(ServerMode.LOOKING)
    if reason := closed(text):
        return ServerStatus(ServerMode.UNKNOWN, error=reason)
    found = dict(_pairs(text, ":"))
    mode = next((m for m in _MODES if m == found.get("Mode")), ServerMode.UNKNOWN)
    error = ""
    if mode is ServerMode.UNKNOWN:
        error = (
            f"its mode is {format_excerpt(found['Mode'])}" if "Mode" in found else f"it said: {format_excerpt(text)}"
        )
    return ServerStatus(
        mode,
        zxid=_zxid(found.get("Zxid", "")),
        version=parse_version(found.get("Zookeeper version", "")),
        connections=_whole(found.get("Connections")),
        latency=_latency(found.get("Latency min/avg/max", "")),
        outstanding=_whole(found.get("Outstanding")),
        znodes=_whole(found.get("Node count")),
        error=error,
    )


def parse_version(text: str) -> str:
    """The release alone: without the revision and the date at which it was built."""
    match = _VERSION.match(text.strip())
    return match["version"] if match else ""


class Monitor(NamedTuple):
    """What `mntr` says: who it is (UNKNOWN when it does not say) and the details."""

    mode: ServerMode
    version: str
    detail: MemberDetail


def parse_mntr(text: str) -> Monitor | None:
    """Read a reply to `mntr`; None when it is closed, not serving, or something else."""
    found = dict(_pairs(text, "\t"))
    if "zk_version" not in found:
        return None
    mode = next((m for m in _MODES if m == found.get("zk_server_state")), ServerMode.UNKNOWN)
    detail = MemberDetail(
        synced_followers=_whole(found.get("zk_synced_followers")),
        watches=_whole(found.get("zk_watch_count")),
        ephemerals=_whole(found.get("zk_ephemerals_count")),
        data_bytes=_whole(found.get("zk_approximate_data_size")),
        quorum_size=_whole(found.get("zk_quorum_size")),
        znodes=_whole(found.get("zk_znode_count")),
    )
    return Monitor(mode, parse_version(found["zk_version"]), detail)


_OF_ALL = ("znode_count", "watch_count", "ephemerals_count", "approximate_data_size", "quorum_size")
_OF_LEADERS = ("synced_followers",)


def told_all(text: str) -> bool:
    """Whether these lines of a reply to `mntr` have all that `parse_mntr` looks for, by ZooKeeper 3.6 and later.

    Its end is not known, and some 500 lines of figures that nobody asked for come behind these.
    """
    found = {key.removeprefix("zk_"): value for key, value in _pairs(text, "\t")}
    wanted = (*_OF_ALL, *_OF_LEADERS) if found.get("server_state") == ServerMode.LEADER else _OF_ALL
    return "version" in found and "server_state" in found and all(key in found for key in wanted)


class Conf(NamedTuple):
    """What `conf` says. `config` is None where the server does not tell its membership: 3.4, and standalone."""

    server_id: int | None
    min_session_timeout: int | None
    """Milliseconds."""
    config: EnsembleConfig | None


def parse_conf(text: str) -> Conf | None:
    """Read a reply to `conf`; None when it is closed or not serving. Raises Unreadable as `parse_config` does."""
    found = dict(_pairs(text, "="))
    if "clientPort" not in found and "serverId" not in found:
        return None
    config = parse_config(text)
    if config.servers and not config.version:
        raise Unreadable("the membership in conf is cut")  # its last line is the version
    server_id = _whole(found.get("serverId"))
    return Conf(server_id, _whole(found.get("minSessionTimeout")), config if config.servers else None)


_SESSION = re.compile(r"\bsid=(0x[0-9a-fA-F]+)")
_TIMEOUT = re.compile(r"\bto=(\d+)")


def parse_cons(text: str) -> dict[str, int]:
    """Read a reply to `cons`: session id (as it is written there) to its timeout in milliseconds."""
    found: dict[str, int] = {}
    for line in text.splitlines():
        session, timeout = _SESSION.search(line), _TIMEOUT.search(line)
        if session is not None and timeout is not None:
            found[session[1].lower()] = int(timeout[1])
    return found


_CLIENT = re.compile(r"^\s*/(\S+:\d+)\[")


def parse_clients(text: str) -> dict[str, str]:
    """Read a reply to `cons`: session id, as it is written there, to its client's address."""
    found: dict[str, str] = {}
    for line in text.splitlines():
        session, client = _SESSION.search(line), _CLIENT.match(line)
        if session is not None and client is not None:
            found[session[1].lower()] = client[1]
    return found


def parse_dump(text: str) -> dict[str, int]:
    """Read the ephemeral part of a reply to `dump`: session id to how many ephemeral znodes it has."""
    found: dict[str, int] = {}
    session = ""
    for line in text.splitlines():
        if line.startswith("0x") and line.rstrip().endswith(":"):
            session = line.rstrip().rstrip(":").lower()
        elif line.startswith("\t/") and session:
            found[session] = found.get(session, 0) + 1
        elif not line.startswith("\t"):
            session = ""
    return found


def parse_config(text: str) -> EnsembleConfig:
    """Read `server.N`, `group.N`, `weight.N`, `version` and the ticks of `/zookeeper/config`, `conf` or zoo.cfg.

    `servers` is empty where there is none (a standalone server's znode is empty). Raises Unreadable for a server's
    line that is not understood, and for groups with which no server starts.
    """
    lines: dict[int, str] = {}
    groups: dict[int, int] = {}
    weights: dict[int, int] = {}
    version = ""
    for key, value in _pairs(text, "="):
        kind, _, number = key.partition(".")
        if key == "version":
            version = value
        elif kind in ("server", "group", "weight") and not number.isdecimal():
            raise Unreadable(f"{format_excerpt(key)} has no number")
        elif kind == "server":
            lines[int(number)] = value
        elif kind == "group":
            for member in map(_member, value.split(":")):
                if groups.setdefault(member, int(number)) != int(number):
                    raise Unreadable(f"server {member} is in several groups")
        elif kind == "weight":
            weights[int(number)] = _member(value)
    servers = tuple(
        parse_server(myid, line, group=groups.get(myid), weight=weights.get(myid, 1))
        for myid, line in sorted(lines.items())
    )
    if nameless := sorted(groups.keys() - lines.keys()):
        raise Unreadable(f"server {nameless[0]} is in a group, and no line names it")
    loose = (server.myid for server in servers if server.role is ServerRole.PARTICIPANT and server.group is None)
    if groups and (alone := next(loose, None)) is not None:
        raise Unreadable(f"server {alone} is in no group, and others are")
    return EnsembleConfig(
        servers, version=version, timing=None if (told := parse_timing(text)) == UNKNOWN_TIMING else told
    )


def named(config: EnsembleConfig, pod: Pod) -> EnsembleConfig:
    """A manifest may give a server its own line as 0.0.0.0: in the file that it was started with that is this pod's."""
    servers = tuple(replace(s, host=pod.name) if is_wildcard_host(s.host) else s for s in config.servers)
    return replace(config, servers=servers)


def parse_server(myid: int, line: str, *, group: int | None = None, weight: int = 1) -> Server:
    """Read the value of a `server.N` line: `host:port:port[:role][|host:port:port…][;[address:]clientPort]`.

    It has several addresses in 3.6 and later. Raises Unreadable.
    """
    peers, _, client = line.partition(";")
    role = ServerRole.PARTICIPANT
    hosts: list[str] = []
    for address in peers.split("|"):
        match = _ADDRESS.fullmatch(address.strip())
        if match is None or match["role"] not in (None, "participant", "observer"):
            raise Unreadable(f"server.{myid}={format_excerpt(line)} is not understood")
        hosts.append(match["host"].strip("[]"))
        role = ServerRole(match["role"]) if match["role"] else role
    port = _whole(client.rpartition(":")[2])
    return Server(myid, hosts[0], role, port, group, weight, extra_hosts=tuple(hosts[1:]))


def format_excerpt(text: str, limit: int = 80) -> str:
    """Return untrusted text as one line of at most `limit` characters, with control characters replaced."""
    line = " ".join(text.split())
    safe = "".join(char if char.isprintable() else "\N{REPLACEMENT CHARACTER}" for char in line)
    return safe if len(safe) <= limit else safe[: limit - 1] + "…"


def _pairs(text: str, separator: str) -> Iterator[tuple[str, str]]:
    for line in text.splitlines():
        key, found, value = line.partition(separator)
        if found:
            yield key.strip(), value.strip()


def _member(text: str) -> int:
    if not text.strip().isdecimal():
        raise Unreadable(f"{format_excerpt(text)} is not a number")
    return int(text)


def _whole(text: str | None) -> int | None:
    """A count; mntr writes some as floats (`zk_synced_followers 2.0`) in some versions."""
    try:
        return None if text is None else int(float(text))
    except (ValueError, OverflowError):
        return None


def _zxid(text: str) -> Zxid | None:
    try:
        return Zxid(int(text, 16))
    except ValueError:
        return None


def _latency(text: str) -> tuple[float, float, float] | None:
    try:
        low, average, high = (float(part) for part in text.split("/"))
    except ValueError:
        return None
    return low, average, high
