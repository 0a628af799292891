"""What a command hands to `execute`: at most one operation for each znode, in any order."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, NamedTuple

from zktui.core.interfaces.znodes import AclEntry, CreateMode, ZnodeClient, ZnodeError
from zktui.znodes.edit.actions import Action, Skip
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.progress import Pace

if TYPE_CHECKING:
    from zktui.znodes.edit.backup import Backup


class CreateZnode(NamedTuple):
    path: str
    data: bytes | None
    acl: tuple[AclEntry, ...]
    mode: CreateMode = CreateMode.PERSISTENT
    ttl: int = 0
    """Milliseconds."""


class UpdateZnode(NamedTuple):
    """Replaces the data, the ACL, both or neither."""

    current: ZnodeState
    """With its ACL, and with its data if that is replaced."""
    writes: bool = False
    data: bytes | None = None
    acl: tuple[AclEntry, ...] | None = None
    skip_protection: bool = False
    """It reverses a change that has already passed the guard."""
    holds_copy: bool = False
    """Its data must be unchanged before anything is deleted, even if it is not written."""

    @property
    def path(self) -> str:
        return self.current.path


class DeleteZnode(NamedTuple):
    current: ZnodeState
    """With its ACL. The data is read for the backup right before the deletion."""
    skip_protection: bool = False

    @property
    def path(self) -> str:
        return self.current.path


Operation = CreateZnode | UpdateZnode | DeleteZnode


class Blocker(NamedTuple):
    """A reason to refuse the change, raised after the plan has been shown."""

    error: ChangeRefused | ZnodeError


class Failure(NamedTuple):
    """An error that the server is certain to return. It is reported as the outcome, without sending anything."""

    error: ZnodeError


PlanItem = Operation | Skip | Blocker | Failure


class Edit(NamedTuple):
    """One change as the user means it. It is undone as a whole."""

    description: str
    """The command in short, such as `rm -r /a`. It is stored in the backup."""
    compute: Callable[[ZnodeClient, Pace], Iterable[PlanItem]]
    advances_counters: bool = False
    """It recreates znodes whose names may come from a sequence counter."""
    undoes: Backup | None = None
    """The backup that it restores. An undo skips what it cannot restore, where any other edit stops."""


def actions_of(operation: Operation) -> tuple[Action, ...]:
    if isinstance(operation, UpdateZnode):
        return (Action.WRITE,) * operation.writes + (Action.ACL,) * (operation.acl is not None)
    return (Action.CREATE,) if isinstance(operation, CreateZnode) else (Action.DELETE,)
