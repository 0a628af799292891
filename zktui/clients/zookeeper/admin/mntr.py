"""Parses a server's metrics. `mntr` and the AdminServer's `monitor` report the same fields."""

import math
import re
from collections.abc import Mapping
from typing import NamedTuple

from zktui.clients.zookeeper.admin.parsers import parse_mode, parse_version, to_count
from zktui.core.kube.unstructured import parse_object
from zktui.core.zookeeper.metrics import ServerMetrics, Timing, WorkCounters
from zktui.core.zookeeper.types import MemberDetail, ServerMode
from zktui.util.structs import replace

_MNTR_LINE_PATTERN = re.compile(r"^zk_([^\t\n]+)\t([^\n]*)\n", re.MULTILINE)
"""Matches only whole lines, because a number that is cut off looks like a smaller one."""
_PATH_PATTERN = re.compile(r"cnt_(?P<name>.+)_(?P<kind>read|write)_per_namespace")
_PROMETHEUS_PATH_PATTERN = re.compile(r'(?P<kind>read|write)_per_namespace_count\{key="(?P<name>.+)"\}')

_COMMON_KEYS = {
    "znodes": "znode_count",
    "watches": "watch_count",
    "ephemerals": "ephemerals_count",
    "data_bytes": "approximate_data_size",
    "quorum_size": "quorum_size",
    "expired_sessions": "stale_sessions_expired",
}
_LEADER_KEYS = {"synced_followers": "synced_followers", "leader_uptime": "leader_uptime"}
_DETAIL_KEYS = {**_COMMON_KEYS, **_LEADER_KEYS, "local_sessions": "local_sessions"}
"""The server's key for each field of `MemberDetail`."""
_COUNTER_KEYS = ("connection_rejected", "digest_mismatches_count", "global_sessions", "local_sessions")
_TEXT_KEYS = ("version", "server_state")


class MntrReply(NamedTuple):
    """What a poll needs from a reply to `mntr`. The mode is UNKNOWN if the reply names none."""

    mode: ServerMode
    version: str
    detail: MemberDetail


def parse_mntr(text: str) -> MntrReply | None:
    """Parse a reply to `mntr`. Return None if the word is disabled, or the text is not from a serving server."""
    fields = _split_fields(text)
    if "version" not in fields:
        return None
    mode = parse_mode(fields.get("server_state"))
    detail = replace(_build_detail(fields), metrics=_build_counters(fields))
    return MntrReply(mode, parse_version(str(fields["version"])), detail)


def parse_monitor(body: bytes) -> MemberDetail:
    """Return the details in the AdminServer's reply to `monitor`."""
    return _build_detail(parse_object(body))


def parse_mntr_metrics(text: str) -> ServerMetrics | None:
    """Parse a reply to `mntr`, or return None if it has no metrics."""
    return _build_metrics(_split_fields(text))


def parse_monitor_metrics(body: bytes) -> ServerMetrics | None:
    """Parse the AdminServer's reply to `monitor`, or return None if it has no metrics."""
    return _build_metrics(parse_object(body))


def has_all_mntr_keys(text: str) -> bool:
    """Return whether a partial reply to `mntr` has every key that `parse_mntr` reads, as of ZooKeeper 3.6 and later.

    The reply has no end marker, and about 400 lines of unneeded metrics follow these keys.
    """
    fields = _split_fields(f"{text}\n")
    required = [*_COMMON_KEYS.values(), *_COUNTER_KEYS]
    if fields.get("server_state") == ServerMode.LEADER:
        required += _LEADER_KEYS.values()
    has_counts = all(_find_count(fields, key) is not None for key in required)
    return has_counts and all(key in fields for key in _TEXT_KEYS) and _find_timing(fields, "fsynctime") is not None


def _split_fields(text: str) -> dict[str, object]:
    """Return the fields of a reply to `mntr` with the keys and types that `monitor` gives them."""
    lines = _MNTR_LINE_PATTERN.findall(text)
    return {key: value.strip() if key in _TEXT_KEYS else _parse_number(value) for key, value in lines}


def _parse_number(text: str) -> float | None:
    try:
        return float(text)
    except ValueError:
        return None


def _find_count(fields: Mapping[str, object], key: str) -> int | None:
    """Return a counter or a gauge. Newer Prometheus clients, such as Pulsar's, append `_total` to a counter's name."""
    return to_count(fields.get(key, fields.get(f"{key}_total")))


def _build_detail(fields: Mapping[str, object]) -> MemberDetail:
    counts = {name: _find_count(fields, key) for name, key in _DETAIL_KEYS.items()}
    return MemberDetail(**counts, metrics=None, at=-math.inf)


def _build_metrics(fields: Mapping[str, object]) -> ServerMetrics | None:
    if "version" not in fields:
        return None
    return replace(_build_counters(fields), work=_build_work_counters(fields))


def _build_counters(fields: Mapping[str, object]) -> ServerMetrics:
    """Return the metrics that come early in a reply, which are all but `work`."""
    detail = _build_detail(fields)
    return ServerMetrics(
        fsyncs=_find_timing(fields, "fsynctime"),
        refused_connections=_find_count(fields, "connection_rejected"),
        expired_sessions=detail.expired_sessions,
        digest_mismatches=_find_count(fields, "digest_mismatches_count"),
        uptime=_find_count(fields, "uptime"),
        global_sessions=_find_count(fields, "global_sessions"),
        local_sessions=detail.local_sessions,
        watches=detail.watches,
        data_bytes=detail.data_bytes,
        open_files=_find_count(fields, "open_file_descriptor_count"),
        max_files=_find_count(fields, "max_file_descriptor_count"),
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
        if match is not None and (count := to_count(value)) is not None:
            paths[match["kind"]][f"/{match['name']}"] = count
    return WorkCounters(writes=writes, reads=reads, fsyncs=fsyncs, path_reads=paths["read"], path_writes=paths["write"])


def _find_timing(fields: Mapping[str, object], name: str) -> Timing | None:
    """Return a summary, as the default metrics provider or the one for Prometheus names it."""

    def find(prefix: str, suffix: str) -> int | None:
        return to_count(fields.get(f"{prefix}_{name}", fields.get(f"{name}_{suffix}")))

    count = find("cnt", "count")
    total = find("sum", "sum")
    if count is None or total is None:
        return None
    return Timing(count, total)
