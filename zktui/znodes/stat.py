"""What a stat tells of a znode's life. Containers and znodes with a TTL look persistent: servers tell no client."""

from __future__ import annotations

import enum

from zktui.core.zookeeper.types import Stat


class Kind(enum.StrEnum):
    PERSISTENT = "persistent"
    EPHEMERAL = "ephemeral"


def kind_of(stat: Stat) -> Kind:
    return Kind.EPHEMERAL if stat.ephemeral_owner else Kind.PERSISTENT


def session_of(stat: Stat) -> str:
    """The session that owns an ephemeral znode, as `cons` and `dump` write it; empty for any other."""
    return f"0x{stat.ephemeral_owner & 0xFFFF_FFFF_FFFF_FFFF:x}" if stat.ephemeral_owner else ""
