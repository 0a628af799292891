"""Parsers for the replies of ZooKeeper 3.4 to 3.9 to four-letter words.

Only `srvr` is enabled by default (`4lw.commands.whitelist`, ZooKeeper 3.5.3 and later, and 3.4.10 of the old line).
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.server_address import is_wildcard_host
from zktui.core.zookeeper.timing import UNKNOWN_TIMING, parse_timing
from zktui.core.zookeeper.types import EnsembleConfig, PeerAddress, Server, ServerMode, ServerRole, Zxid
from zktui.util.java_properties import parse_properties
from zktui.util.structs import replace

UINT64_MAX = 2**64 - 1
NOT_SERVING_MESSAGE = "This ZooKeeper instance is not currently serving requests"
_DISABLED_PATTERN = re.compile(r"^(\w{4}) is not executed because it is not in the whitelist")
_VERSION_PATTERN = re.compile(r"(?P<version>[^,\s]+?)(?:--?[0-9a-f]{7,})?(?:,|\s|$)")
_ADDRESS_PATTERN = re.compile(r"(?P<host>\[[^\]]+\]|[^:\[\]]+):(?P<peer>\d+)(?::(?P<election>\d+))?(?::(?P<role>\w+))?")
_REPORTED_MODES = (
    ServerMode.LEADER,
    ServerMode.FOLLOWER,
    ServerMode.OBSERVER,
    ServerMode.STANDALONE,
    ServerMode.READ_ONLY,
)


class ConfigParseError(ValueError):
    """A configuration could not be parsed. Having none is safer than having one that lacks a voter."""


def is_zookeeper(text: str) -> bool:
    """Return whether a reply to `srvr` can only come from ZooKeeper.

    ClickHouse Keeper, for example, also replies, but under its own name.
    """
    return text.startswith(("Zookeeper version:", NOT_SERVING_MESSAGE)) or bool(disabled_reason(text))


def disabled_reason(text: str) -> str:
    """Return the server's message if the word is not in its whitelist, else ""."""
    return text.strip() if _DISABLED_PATTERN.match(text) else ""


class ServerStatus(Struct, frozen=True):
    """A parsed reply to `srvr`. Without a usable reply, the mode is LOOKING, or UNKNOWN with an `error`."""

    mode: ServerMode
    zxid: Zxid | None = None
    version: str = ""
    connections: int | None = None
    latency: tuple[float, float, float] | None = None
    """The minimum, average and maximum in milliseconds. They are whole numbers before ZooKeeper 3.6."""
    outstanding: int | None = None
    znodes: int | None = None
    error: str = ""
    received: int | None = None


def parse_srvr(text: str) -> ServerStatus:
    """Parse a reply to `srvr`. Any input yields a status."""
    if text.startswith(NOT_SERVING_MESSAGE):
        return ServerStatus(ServerMode.LOOKING)
    if reason := disabled_reason(text):
        return ServerStatus(ServerMode.UNKNOWN, error=reason)

    fields = dict(_iter_pairs(text, ":"))
    mode = parse_mode(fields.get("Mode"))
    if "Mode" not in fields:
        error = f"unexpected response: {format_excerpt(text)}"
    elif mode is ServerMode.UNKNOWN:
        error = f"unknown mode {format_excerpt(fields['Mode'])}"
    else:
        error = ""
    return ServerStatus(
        mode,
        zxid=_parse_zxid(fields.get("Zxid", "")),
        version=parse_version(fields.get("Zookeeper version", "")),
        connections=_parse_count(fields.get("Connections")),
        latency=_parse_latency(fields.get("Latency min/avg/max", "")),
        outstanding=_parse_count(fields.get("Outstanding")),
        znodes=_parse_count(fields.get("Node count")),
        error=error,
        received=_parse_count(fields.get("Received")),
    )


def parse_mode(name: object) -> ServerMode:
    """Return the mode that a server reports under this name, or UNKNOWN."""
    return ServerMode(name) if name in _REPORTED_MODES else ServerMode.UNKNOWN


def parse_version(text: str) -> str:
    """Return the release number without the revision and the build date."""
    match = _VERSION_PATTERN.match(text.strip())
    return match["version"] if match else ""


def to_count(value: object) -> int | None:
    """Return a count, or None for any other value. The Prometheus metrics provider writes floats, such as 1.0E7."""
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    if isinstance(value, bool) or not isinstance(value, int):
        return None
    return value if 0 <= value <= UINT64_MAX else None


class ConfReply(NamedTuple):
    """A parsed reply to `conf`.

    `config` is None on ZooKeeper 3.4 and on standalone servers, which report no membership.
    """

    server_id: int | None
    min_session_timeout: int | None
    """The minimum session timeout in milliseconds."""
    config: EnsembleConfig | None


def parse_conf(text: str) -> ConfReply | None:
    """Parse a reply to `conf`. Return None if the word is disabled or the server is not serving.

    Raises `ConfigParseError` as `parse_config` does.
    """
    fields = parse_properties(text)
    if "clientPort" not in fields and "serverId" not in fields:
        return None
    config = parse_config(text)
    if config.servers and not config.version:
        raise ConfigParseError("the membership in conf is truncated")  # The version is the last line.
    return ConfReply(
        server_id=_parse_count(fields.get("serverId")),
        min_session_timeout=_parse_count(fields.get("minSessionTimeout")),
        config=config if config.servers else None,
    )


def parse_dump(text: str) -> dict[str, int]:
    """Parse a reply to `dump` into a map from session id to its number of ephemeral znodes."""
    counts: dict[str, int] = {}
    session = ""
    for line in text.splitlines():
        if line.startswith("0x") and line.rstrip().endswith(":"):
            session = line.rstrip().rstrip(":").lower()
        elif line.startswith("\t/") and session:
            counts[session] = counts.get(session, 0) + 1
        elif not line.startswith("\t"):
            session = ""
    return counts


def parse_config(text: str) -> EnsembleConfig:
    """Parse `server.N`, `group.N`, `weight.N`, `version` and tick settings from `/zookeeper/config`, `conf` or zoo.cfg.

    `servers` is empty if the text lists none, as in a standalone server's znode. Raises `ConfigParseError` for a
    malformed server line, and for groups that would keep a server from starting.
    """
    server_lines: dict[int, str] = {}
    groups: dict[int, int] = {}
    weights: dict[int, int] = {}
    version = ""
    for key, value in parse_properties(text).items():
        kind, _, number = key.partition(".")
        if key == "version":
            version = value
        elif kind in ("server", "group", "weight") and not number.isdecimal():
            raise ConfigParseError(f"{format_excerpt(key)} has no numeric id")
        elif kind == "server":
            server_lines[int(number)] = value
        elif kind == "group":
            for member in map(_parse_config_int, value.split(":")):
                if groups.setdefault(member, int(number)) != int(number):
                    raise ConfigParseError(f"server {member} is in several groups")
        elif kind == "weight":
            weights[int(number)] = _parse_config_int(value)

    servers = tuple(
        parse_server(myid, line, group=groups.get(myid), weight=weights.get(myid, 1))
        for myid, line in sorted(server_lines.items())
    )
    _validate_groups(servers, groups)
    timing = parse_timing(text)
    return EnsembleConfig(servers, version=version, timing=None if timing == UNKNOWN_TIMING else timing)


def _validate_groups(servers: tuple[Server, ...], groups: dict[int, int]) -> None:
    """Raise `ConfigParseError` if the groups, keyed by server id, name an unknown server or leave out a voter."""
    if not groups:
        return
    undefined_ids = groups.keys() - {server.myid for server in servers}
    if undefined_ids:
        raise ConfigParseError(f"server {min(undefined_ids)} is in a group but has no server line")
    for server in servers:
        if server.role is ServerRole.PARTICIPANT and server.group is None:
            raise ConfigParseError(f"server {server.myid} is not in any group")


def with_own_host(config: EnsembleConfig, pod: Pod) -> EnsembleConfig:
    """Replace a wildcard host with the pod's name. A server's own line in its zoo.cfg may be 0.0.0.0."""
    servers = tuple(
        replace(server, host=pod.name) if is_wildcard_host(server.host) else server for server in config.servers
    )
    return replace(config, servers=servers)


def parse_server(myid: int, line: str, *, group: int | None = None, weight: int = 1) -> Server:
    """Parse the value of a `server.N` line: `host:port:port[:role][|host:port:port…][;[address:]clientPort]`.

    ZooKeeper 3.6 and later allow several addresses. Raises `ConfigParseError`.
    """
    peers, _, client = line.partition(";")
    role = ServerRole.PARTICIPANT
    hosts: list[str] = []
    addresses: list[PeerAddress] = []
    for address in peers.split("|"):
        match = _ADDRESS_PATTERN.fullmatch(address.strip())
        if match is None or match["role"] not in (None, "participant", "observer"):
            raise ConfigParseError(f"cannot parse server.{myid}={format_excerpt(line)}")
        host = match["host"].strip("[]")
        hosts.append(host)
        if match["election"] and not is_wildcard_host(host):
            addresses.append(PeerAddress(host, int(match["peer"]), int(match["election"])))
        if match["role"]:
            role = ServerRole(match["role"])

    return Server(
        myid=myid,
        host=hosts[0],
        role=role,
        client_port=_parse_count(client.rpartition(":")[2]),
        group=group,
        weight=weight,
        extra_hosts=tuple(hosts[1:]),
        addresses=tuple(addresses),
    )


def format_excerpt(text: str, limit: int = 80) -> str:
    """Return untrusted text as one line of at most `limit` characters, with control characters replaced."""
    line = " ".join(text.split())
    safe = "".join(char if char.isprintable() else "\N{REPLACEMENT CHARACTER}" for char in line)
    return safe if len(safe) <= limit else safe[: limit - 1] + "…"


def _iter_pairs(text: str, separator: str) -> Iterator[tuple[str, str]]:
    for line in text.splitlines():
        key, matched, value = line.partition(separator)
        if matched:
            yield key.strip(), value.strip()


def _parse_config_int(text: str) -> int:
    if not text.strip().isdecimal():
        raise ConfigParseError(f"{format_excerpt(text)} is not a number")
    return int(text)


def _parse_count(text: str | None) -> int | None:
    try:
        return None if text is None else int(float(text))
    except ValueError, OverflowError:
        return None


def _parse_zxid(text: str) -> Zxid | None:
    try:
        return Zxid(int(text, 16))
    except ValueError:
        return None


def _parse_latency(text: str) -> tuple[float, float, float] | None:
    try:
        low, average, high = (float(part) for part in text.split("/"))
    except ValueError:
        return None
    return low, average, high
