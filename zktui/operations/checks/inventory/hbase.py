"""HBase's own ZooKeeper servers (HQuorumPeer) have no zoo.cfg: hbase-site.xml says it all.

Source: HBase's ZKConfig.makeZKProps: `hbase.zookeeper.property.X` becomes X, and `hbase.zookeeper.quorum` the server
lines, whose ids begin with 0.
"""

from __future__ import annotations

import re

from zktui.operations.checks.inventory.safe_xml import parse

SITE = "hbase-site.xml"
_PROPERTY = "hbase.zookeeper.property."
_VARIABLE = re.compile(r"\$\{(?P<key>[^}]+)\}")


def zoo_cfg(site: str) -> str:
    """The zoo.cfg that this hbase-site.xml stands for; empty where it is not understood."""
    root = parse(site)
    if root is None:
        return ""
    told = {(p.findtext("name") or "").strip(): (p.findtext("value") or "").strip() for p in root.iter("property")}

    def filled(value: str) -> str:
        for _ in range(5):
            value = _VARIABLE.sub(lambda m: told.get(m["key"], m[0]), value)
        return value

    settings = {"clientPort": "2181"}
    settings |= {key.removeprefix(_PROPERTY): filled(told[key]) for key in told if key.startswith(_PROPERTY)}
    peer, leader = told.get("hbase.zookeeper.peerport", "2888"), told.get("hbase.zookeeper.leaderport", "3888")
    hosts = [host.strip() for host in filled(told.get("hbase.zookeeper.quorum", "")).split(",") if host.strip()]
    for number, host in enumerate(hosts):
        settings.setdefault(f"server.{number}", f"{host.partition(':')[0]}:{peer}:{leader}")
    return "".join(f"{key}={value}\n" for key, value in settings.items())
