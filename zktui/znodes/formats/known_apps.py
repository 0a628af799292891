"""Describes the znodes of well-known applications from their path and value, such as `Kafka broker 1`."""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import cast

from zktui.core.kube.unstructured import get_nested, parse_object
from zktui.util.text import format_count

_HOST_PATTERN = re.compile(r"[A-Za-z0-9](?:[\w.-]*[A-Za-z0-9])?")
"""Matches a word that may be a host name. The caller checks for a dot, which would be quadratic in the pattern."""


def describe_known_znode(path: str, text: str) -> str:
    """Return one line on the znode's purpose, or "" if it is not recognized. `text` is its value, or "" for none."""
    fields = _parse_fields(text)
    for pattern, describe in _DESCRIBERS:
        if (match := pattern.search(path)) is not None and (description := describe(match, fields, text)):
            return description
    return _describe_curator_service(fields)


Fields = Mapping[str, object]
_Describer = Callable[[re.Match[str], Fields, str], str]


def _parse_fields(text: str) -> Fields:
    if not text.lstrip().startswith("{") or len(text) > 1 << 20:
        return {}
    return parse_object(text)


def _format_list(value: object) -> str:
    if not isinstance(value, list):
        return "none"
    return ", ".join(str(item) for item in cast("Sequence[object]", value))


def _describe_kafka_broker(match: re.Match[str], fields: Fields, _: str) -> str:
    endpoints = fields.get("endpoints")
    host = fields.get("host")
    port = fields.get("port")
    address = f"{host}:{port}" if host else ""
    if not address and isinstance(endpoints, list) and endpoints:
        address = str(cast("Sequence[object]", endpoints)[0])
    broker = f"Kafka broker {match[1]}"
    return f"{broker} at {address}" if address else broker


def _describe_kafka_controller(_: re.Match[str], fields: Fields, __: str) -> str:
    return f"Kafka controller: broker {fields['brokerid']}" if "brokerid" in fields else ""


def _describe_kafka_topic(match: re.Match[str], fields: Fields, _: str) -> str:
    partitions = fields.get("partitions")
    if not isinstance(partitions, dict):
        return ""
    assignments = cast("dict[str, object]", partitions).values()
    if not all(isinstance(brokers, list) for brokers in assignments):
        return ""

    replicas = {len(cast("Sequence[object]", brokers)) for brokers in assignments}
    replica_counts = " or ".join(str(number) for number in sorted(replicas))
    partition_count = format_count(len(assignments), "partition")
    return f"Kafka topic {match[1]}: {partition_count}, {replica_counts} replicas each"


def _describe_kafka_partition(match: re.Match[str], fields: Fields, _: str) -> str:
    if "leader" not in fields:
        return ""
    leader = fields["leader"]
    leadership = "no leader" if leader == -1 else f"led by broker {leader}"
    return f"Kafka partition {match[1]}-{match[2]}: {leadership}, in sync: {_format_list(fields.get('isr'))}"


def _describe_hbase_server(match: re.Match[str], _: Fields, __: str) -> str:
    host, port, *_rest = match[1].split(",")
    return f"HBase region server {host}:{port}"


def _describe_hbase_master(_: re.Match[str], __: Fields, text: str) -> str:
    host = next((word for word in _HOST_PATTERN.findall(text) if "." in word), "")
    return f"Active HBase master, {host}" if host else "Active HBase master"


def _describe_solr_overseer(_: re.Match[str], fields: Fields, __: str) -> str:
    return f"Solr overseer: {str(fields['id']).partition('-')[2]}" if "id" in fields else ""


def _describe_solr_shard(match: re.Match[str], fields: Fields, _: str) -> str:
    leader = fields.get("core") or fields.get("node_name")
    return f"Solr: {leader} leads {match[2]} of {match[1]}" if leader else ""


def _describe_solr_collection(match: re.Match[str], fields: Fields, _: str) -> str:
    shards = get_nested(fields, match[1], "shards")
    description = f"Solr collection {match[1]}"
    if isinstance(shards, dict):
        count = len(cast("dict[str, object]", shards))
        description += f": {format_count(count, 'shard')}"
    return description


def _from_template(template: str) -> _Describer:
    return lambda match, _fields, _text: match.expand(template)


_DESCRIBERS: tuple[tuple[re.Pattern[str], _Describer], ...] = tuple(
    (re.compile(pattern), describe)
    for pattern, describe in (
        (r"/brokers/ids/(\d+)$", _describe_kafka_broker),
        (r"/brokers/topics/([^/]+)$", _describe_kafka_topic),
        (r"/brokers/topics/([^/]+)/partitions/(\d+)/state$", _describe_kafka_partition),
        (r"/controller$", _describe_kafka_controller),
        (r"/admin/delete_topics/([^/]+)$", _from_template(r"Kafka topic \1 is marked for deletion")),
        (r"/config/(topic|client|user|broker)s/([^/]+)$", _from_template(r"Kafka configuration of \1 \2")),
        (r"/consumers/([^/]+)/offsets/([^/]+)/(\d+)$", _from_template(r"Kafka offset of group \1 in \2-\3")),
        (r"/rs/([^/,]+,\d+,\d+)$", _describe_hbase_server),
        (r"/hbase[^/]*/master$", _describe_hbase_master),
        (r"/backup-masters/([^/,]+),(\d+),\d+$", _from_template(r"HBase backup master \1:\2")),
        (r"/live_nodes/([^/]+?)_solr$", _from_template(r"Solr node \1, live")),
        (r"/overseer_elect/leader$", _describe_solr_overseer),
        (r"/collections/([^/]+)/leaders/([^/]+)/leader$", _describe_solr_shard),
        (r"/collections/([^/]+)/state\.json$", _describe_solr_collection),
        (r"/replicas/([^/]+)/is_active$", _from_template(r"ClickHouse replica \1 is active")),
        (r"/replicas/([^/]+)/queue/(queue-\d+)$", _from_template(r"ClickHouse replication queue of replica \1")),
        # The atomic group tries only the first /tables/. Trying all of them would be quadratic.
        (r"^(?>.*?/tables/)(.+)/replicas/([^/]+)$", _from_template(r"ClickHouse replica \2 of \1")),
        (r"/task_queue/ddl/(query-\d+)$", _from_template(r"ClickHouse distributed DDL query (ON CLUSTER)")),
        (r"^/zookeeper/config$", _from_template("Ensemble membership (dynamic configuration)")),
    )
)


def _describe_curator_service(fields: Fields) -> str:
    """Describe a Curator service discovery instance, which is stored as JSON under any path."""
    if {"name", "id", "address", "serviceType"} <= fields.keys():
        port = fields.get("port") or fields.get("sslPort")
        description = f"Curator: service {fields['name']} at {fields['address']}"
        return f"{description}:{port}" if port else description
    return ""
