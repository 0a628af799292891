"""Everything that a change will do, with the totals and warnings that the user sees first."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import NamedTuple, Self

from zktui.core.interfaces.znodes import AclEntry, ZnodeError, ZnodeOp
from zktui.core.zookeeper.types import Stat
from zktui.znodes.disk_map import PathStore
from zktui.znodes.edit.actions import Action
from zktui.znodes.edit.operations import CreateZnode, DeleteZnode, Edit, Operation, actions_of
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.protected import protection_reason
from zktui.znodes.stat import session_of
from zktui.znodes.transfer.export_format import Record

MAX_LISTED = 1_000
"""Entries that are kept of each list. Totals count all of them."""


class PathNotes:
    """Counts remarks about znodes, and keeps the first MAX_LISTED."""

    def __init__(self) -> None:
        self.count = 0
        self.listed: dict[str, str] = {}

    def __bool__(self) -> bool:
        return self.count > 0

    def add(self, path: str, text: str) -> None:
        if path not in self.listed:
            self.count += 1
            if len(self.listed) < MAX_LISTED:
                self.listed[path] = text


class CombinedNotes(PathNotes):
    """Keeps every distinct note about a listed znode, so that the first one cannot hide the others."""

    def add(self, path: str, text: str) -> None:
        super().add(path, text)
        if path in self.listed and text not in self.listed[path]:
            self.listed[path] += f"; {text}"


class NotesByCause(PathNotes):
    """Notes with a few fixed texts. Each is counted separately, so that a frequent one cannot hide the others."""

    def __init__(self) -> None:
        super().__init__()
        self.causes: dict[str, PathNotes] = {}

    def add(self, path: str, text: str) -> None:
        super().add(path, text)
        self.causes.setdefault(text, PathNotes()).add(path, text)


class SetAcl(NamedTuple):
    path: str
    acl: tuple[AclEntry, ...]
    version: int


class AdvanceCounter(NamedTuple):
    """Raises a znode's sequence counter by `steps`."""

    path: str
    steps: int


class Step(NamedTuple):
    """One request, and what must hold when it is sent."""

    request: ZnodeOp | SetAcl | AdvanceCounter
    expected: Stat | None = None
    """The znode must still have this czxid and aversion, and for a write or a delete this version."""
    previous: Record | None = None
    """What a write replaces, for the backup."""
    final_acl: tuple[AclEntry, ...] | None = None
    """The ACL to set at the end, because this step sets a temporary one."""
    counted: bool = True
    """False for an auxiliary request, which is not one of the changes that the user is told about."""


class Plan:
    """The operations and their steps are kept in temporary storage until the plan is closed."""

    def __init__(self, edit: Edit, place: str, chroot: str) -> None:
        self.edit = edit
        self.place = place
        self.chroot = chroot
        self.operations = PathStore[Operation]()
        self.acls_first = PathStore[Step]()
        self.writes = PathStore[list[Step]]()
        self.counters = PathStore[Step]()
        self.deletes = PathStore[Step]()
        self.acls_last = PathStore[Step]()

        self.counts = Counter[Action]()
        self.sizes = Counter[Action]()
        """Bytes of data that are created, written or deleted."""
        self.resulting_acls: dict[tuple[AclEntry, ...], PathNotes] = {}
        self.protected: dict[str, str] = {}
        self.deletes_protected = False
        self.sessions = Counter[str]()
        """Ephemeral znodes that are deleted, by session."""
        self.session_examples: dict[str, str] = {}
        self.clients: Mapping[str, str] = {}
        """Client addresses by session."""
        self.skipped = PathNotes()
        self.counter_steps = PathNotes()
        self.temporary_acls = PathNotes()
        self.irreversible = NotesByCause()
        """Changed or deleted znodes that undo cannot restore."""
        self.unremovable = NotesByCause()
        """Created znodes that undo cannot remove."""
        self.denials = PathNotes()
        """Operations that an ACL seems to forbid. The server decides: it may have ACL checks turned off."""
        self.warnings = CombinedNotes()
        self.blocker: ChangeRefused | ZnodeError | None = None
        self.failure: ZnodeError | None = None
        """An error that the server is certain to return."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for store in (self.operations, self.acls_first, self.writes, self.counters, self.deletes, self.acls_last):
            store.close()

    @property
    def total(self) -> int:
        return self.counts.total()

    @property
    def has_warnings(self) -> bool:
        return bool(self.irreversible or self.unremovable or self.warnings)

    def steps(self) -> Iterator[Step]:
        """Yield the steps in the order in which they are sent. Nothing is deleted before everything is written."""
        yield from self.acls_first
        for steps in self.writes:
            yield from steps
        yield from self.counters
        yield from reversed(self.deletes)
        yield from reversed(self.acls_last)

    def add_to_totals(self, operation: Operation) -> None:
        actions, path = actions_of(operation), operation.path
        for action in actions:
            self.counts[action] += 1
        if isinstance(operation, DeleteZnode):
            self.sizes[Action.DELETE] += operation.current.stat.data_length
            if session := session_of(operation.current.stat):
                self.sessions[session] += 1
                self.session_examples.setdefault(session, path)
        elif actions:
            self.sizes[actions[0]] += len(operation.data or b"")
            self._add_resulting_acl(path, operation.acl or _current_acl(operation))
        is_guarded = actions and not isinstance(operation, CreateZnode) and not operation.skip_protection
        if is_guarded and (reason := protection_reason(self.chroot, path)):
            self.protected[path] = reason
            self.deletes_protected |= isinstance(operation, DeleteZnode)

    def _add_resulting_acl(self, path: str, acl: tuple[AclEntry, ...]) -> None:
        if acl not in self.resulting_acls and len(self.resulting_acls) < MAX_LISTED:
            self.resulting_acls[acl] = PathNotes()
        if acl in self.resulting_acls:
            self.resulting_acls[acl].add(path, "")


def _current_acl(operation: Operation) -> tuple[AclEntry, ...]:
    return () if isinstance(operation, CreateZnode) else operation.current.acl or ()
