"""Parsers for a server's counters and connections, from four-letter words and from the AdminServer."""

from __future__ import annotations

import re
from collections.abc import Mapping

from zktui.core.kube.unstructured import get_objects, parse_object
from zktui.core.zookeeper.metrics import ClientConnection, ServerMetrics, Timing, WorkCounters

_UINT64_MASK = 2**64 - 1
_MNTR_LINE_PATTERN = re.compile(r"^zk_([^\t\n]+)\t([^\n]*)\n", re.MULTILINE)
"""Matches only whole lines, because a number that is cut off looks like a smaller one."""
_PATH_PATTERN = re.compile(r"cnt_(?P<name>.+)_(?P<kind>read|write)_per_namespace")
_PROMETHEUS_PATH_PATTERN = re.compile(r'(?P<kind>read|write)_per_namespace_count\{key="(?P<name>.+)"\}')
_CONS_LINE_PATTERN = re.compile(
    r"^ ?[\w.-]*/(?P<address>\S{1,80}:\d+)\[\d+\]"
    r"\(queued=-?\d+,recved=(?P<received>\d{1,19}),sent=\d+,sid=0x(?P<session>[0-9a-fA-F]{1,16})\b",
    re.MULTILINE,
)


def parse_mntr_metrics(text: str) -> ServerMetrics | None:
    """Parse a reply to `mntr`, or return None if it has no metrics."""
    return _build_metrics(dict(_MNTR_LINE_PATTERN.findall(text)))


def parse_monitor_metrics(body: bytes) -> ServerMetrics | None:
    """Parse the AdminServer's reply to `monitor`, or return None if it has no metrics."""
    return _build_metrics(parse_object(body))


def parse_cons_connections(text: str) -> tuple[ClientConnection, ...] | None:
    """Return the connections with a session in a reply to `cons`, or None if it lacks its empty last line."""
    if not text.endswith("\n\n"):
        return None
    return tuple(
        ClientConnection(int(match["session"], 16), match["address"], int(match["received"]))
        for match in _CONS_LINE_PATTERN.finditer(text)
    )


def parse_admin_connections(body: bytes) -> tuple[ClientConnection, ...] | None:
    """Return the connections with a session in a reply to `connections`, or None if it has no list."""
    reply = parse_object(body)
    if "connections" not in reply:
        return None

    connections: list[ClientConnection] = []
    for client in (*get_objects(reply, "connections"), *get_objects(reply, "secure_connections")):
        session = client.get("session_id")
        address = client.get("remote_socket_address")
        if session and isinstance(session, int) and isinstance(address, str):
            received = _to_count(client.get("packets_received")) or 0
            # Java's format is an optional host name, a slash, and the address with its port.
            connections.append(ClientConnection(session & _UINT64_MASK, address.rpartition("/")[2], received))
    return tuple(connections)


def _build_metrics(fields: Mapping[str, object]) -> ServerMetrics | None:
    if "version" not in fields:
        return None
    return ServerMetrics(
        work=_build_work_counters(fields),
        uptime=_to_count(fields.get("uptime")),
        global_sessions=_to_count(fields.get("global_sessions")),
        watches=_to_count(fields.get("watch_count")),
        data_bytes=_to_count(fields.get("approximate_data_size")),
        open_files=_to_count(fields.get("open_file_descriptor_count")),
        max_files=_to_count(fields.get("max_file_descriptor_count")),
    )


def _build_work_counters(fields: Mapping[str, object]) -> WorkCounters | None:
    writes = _find_timing(fields, "updatelatency")
    reads = _find_timing(fields, "readlatency")
    fsyncs = _find_timing(fields, "fsynctime")
    if writes is None or reads is None or fsyncs is None:
        return None

    paths: dict[str, dict[str, int]] = {"read": {}, "write": {}}
    for key, value in fields.items():
        if "_per_namespace" not in key:
            continue
        match = _PATH_PATTERN.fullmatch(key) or _PROMETHEUS_PATH_PATTERN.fullmatch(key)
        if match is not None and (count := _to_count(value)) is not None:
            paths[match["kind"]][f"/{match['name']}"] = count
    return WorkCounters(writes=writes, reads=reads, fsyncs=fsyncs, path_reads=paths["read"], path_writes=paths["write"])


def _find_timing(fields: Mapping[str, object], name: str) -> Timing | None:
    """Return a summary, as the default metrics provider or the one for Prometheus names it."""

    def find(prefix: str, suffix: str) -> int | None:
        return _to_count(fields.get(f"{prefix}_{name}", fields.get(f"{name}_{suffix}")))

    count = find("cnt", "count")
    total = find("sum", "sum")
    if count is None or total is None:
        return None
    return Timing(count, total)


def _to_count(value: object) -> int | None:
    """Return a count, which the Prometheus metrics provider writes as a float such as 1.0E7."""
    if not isinstance(value, str | int | float):
        return None
    try:
        count = int(float(value))
    except (ValueError, OverflowError):
        return None
    return count if 0 <= count <= _UINT64_MASK else None
