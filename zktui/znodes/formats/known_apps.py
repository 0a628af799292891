"""What well-known programs keep in ZooKeeper, told by the path and the value: `Kafka broker 1`, a lock's queue."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import cast

from zktui.core.kube.unstructured import get_mapping, get_nested
from zktui.util.text import format_count

_NUMBERED = re.compile(r"((?<=[-_])-(?:\d{9}|[12]\d{9})|\d{10})$", re.ASCII)
_HOST = re.compile(r"[A-Za-z0-9](?:[\w.-]*[A-Za-z0-9])?")
"""Matches a word that may be a host name. The caller checks for a dot, which would be quadratic in the pattern."""


def number_of(name: str) -> int | None:
    """What ZooKeeper appended to a sequential znode's name; None for any other. It goes on below zero after 2³¹."""
    found = _NUMBERED.search(name)
    if found is None:
        return None
    number = int(found[0])
    return number + (1 << 32) if number < 0 else number


def in_turn(names: Iterable[str]) -> list[str]:
    """Sequential znodes in the order in which they were made, whatever stands before their numbers."""
    numbered = ((number, name) for name in names if (number := number_of(name)) is not None)
    return [name for _, name in sorted(numbered)]


def known(path: str, text: str) -> str:
    """One line on what a znode is for; empty for one of no known shape. `text` is its value, empty for none."""
    fields = _fields(text)
    for pattern, tell in _SHAPES:
        if (found := pattern.search(path)) is not None and (said := tell(found, fields, text)):
            return said
    return _discovered(fields)


Fields = Mapping[str, object]
_Teller = Callable[[re.Match[str], Fields, str], str]


def _fields(text: str) -> Fields:
    if not text.lstrip().startswith("{") or len(text) > 1 << 20:
        return {}
    try:
        found: object = json.loads(text)
    except (ValueError, RecursionError):
        return {}
    return get_mapping(found)


def _numbers(value: object) -> str:
    return ", ".join(str(one) for one in cast("Sequence[object]", value)) if isinstance(value, list) else "none"


def _broker(found: re.Match[str], fields: Fields, _: str) -> str:
    ends = fields.get("endpoints")
    host, port = fields.get("host"), fields.get("port")
    at = f"{host}:{port}" if host else ""
    if not at and isinstance(ends, list) and ends:
        at = str(cast("Sequence[object]", ends)[0])
    return f"Kafka broker {found[1]}{f' at {at}' if at else ''}"


def _controller(_: re.Match[str], fields: Fields, __: str) -> str:
    return f"The Kafka controller is broker {fields['brokerid']}" if "brokerid" in fields else ""


def _topic(found: re.Match[str], fields: Fields, _: str) -> str:
    parts = fields.get("partitions")
    if not isinstance(parts, dict):
        return ""
    assignments = cast("dict[str, object]", parts).values()
    if not all(isinstance(brokers, list) for brokers in assignments):
        return ""
    replicas = {len(cast("Sequence[object]", brokers)) for brokers in assignments}
    copies = " or ".join(str(number) for number in sorted(replicas))
    many = format_count(len(cast("dict[str, object]", parts)), "partition")
    return f"Kafka topic {found[1]}: {many}, {copies} replicas each"


def _partition(found: re.Match[str], fields: Fields, _: str) -> str:
    if "leader" not in fields:
        return ""
    leader = fields["leader"]
    led = "no leader" if leader == -1 else f"led by broker {leader}"
    return f"Kafka partition {found[1]}-{found[2]}: {led}, in sync: {_numbers(fields.get('isr'))}"


def _server(found: re.Match[str], _: Fields, __: str) -> str:
    host, port, *_rest = found[1].split(",")
    return f"HBase region server {host}:{port}"


def _master(_: re.Match[str], __: Fields, text: str) -> str:
    host = next((one for one in _HOST.findall(text) if "." in one), "")
    return f"The active HBase master{f', {host}' if host else ''}"


def _solr_leader(_: re.Match[str], fields: Fields, __: str) -> str:
    return f"The Solr overseer is {str(fields['id']).partition('-')[2]}" if "id" in fields else ""


def _shard(found: re.Match[str], fields: Fields, _: str) -> str:
    who = fields.get("core") or fields.get("node_name")
    return f"Solr: {who} leads {found[2]} of {found[1]}" if who else ""


def _collection(found: re.Match[str], fields: Fields, _: str) -> str:
    shards = get_nested(fields, found[1], "shards")
    many = f": {format_count(len(cast('dict[str, object]', shards)), 'shard')}" if isinstance(shards, dict) else ""
    return f"Solr collection {found[1]}{many}"


def _plain(words: str) -> _Teller:
    return lambda found, _fields, _text: found.expand(words)


_SHAPES: tuple[tuple[re.Pattern[str], _Teller], ...] = tuple(
    (re.compile(pattern), tell)
    for pattern, tell in (
        (r"/brokers/ids/(\d+)$", _broker),
        (r"/brokers/topics/([^/]+)$", _topic),
        (r"/brokers/topics/([^/]+)/partitions/(\d+)/state$", _partition),
        (r"/controller$", _controller),
        (r"/admin/delete_topics/([^/]+)$", _plain(r"Kafka topic \1 is to be deleted")),
        (r"/config/(topic|client|user|broker)s/([^/]+)$", _plain(r"Kafka's settings of \1 \2")),
        (r"/consumers/([^/]+)/offsets/([^/]+)/(\d+)$", _plain(r"Kafka offset of group \1 in \2-\3")),
        (r"/rs/([^/,]+,\d+,\d+)$", _server),
        (r"/hbase[^/]*/master$", _master),
        (r"/backup-masters/([^/,]+),(\d+),\d+$", _plain(r"HBase master in waiting, \1:\2")),
        (r"/live_nodes/([^/]+?)_solr$", _plain(r"Solr node \1, live")),
        (r"/overseer_elect/leader$", _solr_leader),
        (r"/collections/([^/]+)/leaders/([^/]+)/leader$", _shard),
        (r"/collections/([^/]+)/state\.json$", _collection),
        (r"/replicas/([^/]+)/is_active$", _plain(r"ClickHouse replica \1 is active")),
        (r"/replicas/([^/]+)/queue/(queue-\d+)$", _plain(r"ClickHouse: what replica \1 has still to do")),
        # The atomic group tries only the first /tables/. Trying all of them would be quadratic.
        (r"^(?>.*?/tables/)(.+)/replicas/([^/]+)$", _plain(r"ClickHouse replica \2 of \1")),
        (r"/task_queue/ddl/(query-\d+)$", _plain(r"ClickHouse: a statement ON CLUSTER")),
        (r"^/zookeeper/config$", _plain("The ensemble's own membership")),
    )
)


def _discovered(fields: Fields) -> str:
    """Curator's service discovery writes an instance as JSON, wherever it is told to."""
    if {"name", "id", "address", "serviceType"} <= fields.keys():
        port = fields.get("port") or fields.get("sslPort")
        return f"Curator: service {fields['name']} at {fields['address']}{f':{port}' if port else ''}"
    return ""
