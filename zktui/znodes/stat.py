"""Derives a znode's kind and session from its stat. Servers report container and TTL znodes as persistent."""

import enum

from zktui.core.zookeeper.types import Stat


class ZnodeKind(enum.StrEnum):
    PERSISTENT = "persistent"
    EPHEMERAL = "ephemeral"


def get_znode_kind(stat: Stat) -> ZnodeKind:
    return ZnodeKind.EPHEMERAL if stat.ephemeral_owner else ZnodeKind.PERSISTENT


def get_owner_session(stat: Stat) -> str:
    """Return the session that owns an ephemeral znode, formatted as in `cons` and `dump`, or "" for any other znode."""
    return f"0x{stat.ephemeral_owner & 0xFFFF_FFFF_FFFF_FFFF:x}" if stat.ephemeral_owner else ""
