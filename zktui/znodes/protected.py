"""Recognizes znodes that other systems depend on, and the subtree that ZooKeeper reserves for itself.

A protected znode is recognized by the end of its path on the server. The user has to name it (`--unprotect PATH`) to
change or delete it. The reserved subtree cannot be changed at all.
"""

from zktui.znodes.paths import is_within, to_absolute

RESERVED_PATH = "/zookeeper"
_PROTECTED_SUFFIXES: dict[tuple[str, ...], str] = {
    ("brokers", "ids"): "Kafka broker registrations",
    ("brokers", "topics"): "Kafka topics and partition assignments",
    ("cluster", "id"): "Kafka cluster ID; brokers cannot start without it",
    ("config", "topics"): "Kafka topic configuration",
    ("config", "users"): "Kafka user credentials",
    ("kafka-acl",): "Kafka ACLs",
    ("hbase", "hbaseid"): "HBase cluster ID",
    ("hbase", "meta-region-server"): "location of the HBase meta table",
    ("hbase", "replication"): "HBase replication state",
    ("live_nodes",): "Solr live nodes",
    ("collections",): "Solr collections",
    ("configs",): "Solr configsets",
    ("clickhouse", "tables"): "ClickHouse replicated tables",
    ("clickhouse", "task_queue"): "ClickHouse distributed DDL",
    ("hadoop-ha",): "HDFS active NameNode election",
    ("rmstore",): "YARN application state",
    ("managed-ledgers",): "Pulsar managed ledgers",
    ("ledgers", "LAYOUT"): "BookKeeper ledger layout",
    ("ledgers", "INSTANCEID"): "BookKeeper cluster ID",
    ("druid", "segments"): "Druid segments",
    ("accumulo",): "Accumulo instance state",
    ("flink",): "Flink checkpoint metadata",
    ("nifi",): "NiFi cluster state",
    ("mesos",): "Mesos cluster state",
}
_LONGEST_SUFFIX = max(map(len, _PROTECTED_SUFFIXES))


def to_server_path(chroot: str, path: str) -> str:
    return to_absolute(path, chroot or "/")


def protection_reason(chroot: str, path: str) -> str:
    """Return what the znode holds if it is protected, or ""."""
    names = tuple(to_server_path(chroot, path).rsplit("/", _LONGEST_SUFFIX)[1:])
    for start in range(len(names)):
        suffix = names[start:]
        if suffix in _PROTECTED_SUFFIXES:
            return _PROTECTED_SUFFIXES[suffix]
    return ""


def is_reserved(chroot: str, path: str) -> bool:
    return is_within(to_server_path(chroot, path), RESERVED_PATH)


def get_reserved_roots(chroot: str) -> tuple[str, ...]:
    """Return the path of the reserved subtree as seen under `chroot`, if it is visible there."""
    return {"": (RESERVED_PATH,), RESERVED_PATH: ("/",)}.get(chroot, ())
