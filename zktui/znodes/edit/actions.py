"""The kinds of change that plans and backups record, and the znodes that they leave out."""

import enum
from typing import NamedTuple


class SkippedZnode(NamedTuple):
    """A znode that the command leaves out."""

    path: str
    reason: str


class ChangeKind(enum.StrEnum):
    """The kinds of change, as plans and backups name them."""

    CREATE = "create"
    WRITE = "write"
    ACL = "acl"
    DELETE = "delete"
