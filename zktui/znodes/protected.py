"""Recognizes znodes that other systems depend on, and the subtree that ZooKeeper reserves for itself.

A protected znode is recognized by the end of its path on the server. The user has to name it (`--unprotect PATH`) to
change or delete it. The reserved subtree cannot be changed at all.
"""

from __future__ import annotations

from zktui.znodes.paths import is_within, to_absolute

RESERVED_PATH = "/zookeeper"
_PROTECTED_SUFFIXES: dict[tuple[str, ...], str] = {
    ("brokers", "ids"): "Kafka's brokers",
    ("brokers", "topics"): "Kafka's topics and where their partitions are",
    ("cluster", "id"): "the id of a Kafka cluster, without which no broker starts",
    ("config", "topics"): "the settings of Kafka's topics",
    ("config", "users"): "the credentials of Kafka's users",
    ("kafka-acl",): "Kafka's access rules",
    ("hbase", "hbaseid"): "the id of an HBase cluster",
    ("hbase", "meta-region-server"): "where HBase finds its tables",
    ("hbase", "replication"): "how far HBase has replicated",
    ("live_nodes",): "Solr's nodes",
    ("collections",): "Solr's collections",
    ("configs",): "the settings of Solr's collections",
    ("clickhouse", "tables"): "ClickHouse's replicated tables",
    ("clickhouse", "task_queue"): "ClickHouse's distributed DDL",
    ("hadoop-ha",): "which NameNode of HDFS is active",
    ("rmstore",): "the state of YARN's applications",
    ("managed-ledgers",): "where Pulsar has its messages",
    ("ledgers", "LAYOUT"): "BookKeeper's ledgers",
    ("ledgers", "INSTANCEID"): "the id of a BookKeeper cluster",
    ("druid", "segments"): "Druid's segments",
    ("accumulo",): "an Accumulo instance",
    ("flink",): "where Flink has its checkpoints",
    ("nifi",): "the state of a NiFi cluster",
    ("mesos",): "a Mesos cluster",
}
_LONGEST_SUFFIX = max(map(len, _PROTECTED_SUFFIXES))


def to_server_path(chroot: str, path: str) -> str:
    return to_absolute(path, chroot or "/")


def protection_reason(chroot: str, path: str) -> str:
    """Return what the znode holds if it is protected, or ""."""
    names = tuple(to_server_path(chroot, path).rsplit("/", _LONGEST_SUFFIX)[1:])
    suffixes = (names[start:] for start in range(len(names)))
    return next((_PROTECTED_SUFFIXES[suffix] for suffix in suffixes if suffix in _PROTECTED_SUFFIXES), "")


def is_reserved(chroot: str, path: str) -> bool:
    return is_within(to_server_path(chroot, path), RESERVED_PATH)


def get_reserved_roots(chroot: str) -> tuple[str, ...]:
    """Return the path of the reserved subtree as seen under `chroot`, if it is visible there."""
    return {"": (RESERVED_PATH,), RESERVED_PATH: ("/",)}.get(chroot, ())
