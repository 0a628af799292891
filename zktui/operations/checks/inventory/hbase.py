"""Translate hbase-site.xml for the ZooKeeper servers that HBase manages (HQuorumPeer), which have no zoo.cfg.

Source: HBase's ZKConfig.makeZKProps. `hbase.zookeeper.property.X` becomes X, and `hbase.zookeeper.quorum` becomes the
server lines, with ids starting at 0.
"""

import re

from zktui.core.zookeeper.config_file import HIDDEN_VALUE, SECRET_KEY_PATTERN
from zktui.operations.checks.inventory.safe_xml import parse_xml

HBASE_SITE_FILE = "hbase-site.xml"
# After the comments are removed, each property gets a line of its own.
PRINT_SITE_SCRIPT = (
    r"""c=$(cat "$1") && printf '%s\n' "$c" | tr '\r\n' '  ' """
    r"""| sed -E -e 's/<!--([^-]|-[^-])*-->//g' -e 's/<\/property>/&<CR>/g' | tr '\r' '\n' """
    rf"""| sed -E -e 's/<property[ >].*(<name>[^<]*{SECRET_KEY_PATTERN}[^<]*<\/name>).*/"""
    rf"""<property>\1<value>{HIDDEN_VALUE}<\/value><\/property>/I' | grep -a '^'"""
).replace("<CR>", "\r")
"""Prints the hbase-site.xml `$1` without its secrets."""
_PROPERTY_PREFIX = "hbase.zookeeper.property."
_VARIABLE_PATTERN = re.compile(r"\$\{(?P<key>[^}]+)\}")


def to_zoo_cfg(site_xml: str) -> str:
    """Return the zoo.cfg that is equivalent to this hbase-site.xml, or "" if it cannot be parsed."""
    root = parse_xml(site_xml)
    if root is None:
        return ""

    properties: dict[str, str] = {}
    for element in root.iter("property"):
        name = element.findtext("name", default="").strip()
        properties[name] = element.findtext("value", default="").strip()

    def expand(value: str) -> str:
        for _ in range(5):
            value = _VARIABLE_PATTERN.sub(lambda m: properties.get(m["key"], m[0]), value)
        return value

    settings = {"clientPort": "2181"}
    for key, value in properties.items():
        if key.startswith(_PROPERTY_PREFIX):
            settings[key.removeprefix(_PROPERTY_PREFIX)] = expand(value)

    peer_port = properties.get("hbase.zookeeper.peerport", "2888")
    leader_port = properties.get("hbase.zookeeper.leaderport", "3888")
    quorum = expand(properties.get("hbase.zookeeper.quorum", ""))
    addresses = [address.strip() for address in quorum.split(",") if address.strip()]
    for number, address in enumerate(addresses):
        host = address.partition(":")[0]
        settings.setdefault(f"server.{number}", f"{host}:{peer_port}:{leader_port}")
    return "".join(f"{key}={value}\n" for key, value in settings.items())
