"""Compares records with the znodes below a target, and computes the operations that put them there."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from zktui.core.interfaces.znodes import AclEntry, ZnodeClient, ZnodeError, ZnodeErrorReason
from zktui.znodes.acl import OPEN, format_acl, is_known_to_differ, is_masked, is_same
from zktui.znodes.edit.operations import CreateZnode, UpdateZnode
from zktui.znodes.errors import ChangeRefused
from zktui.znodes.fetch import ZnodeState, batched, fetch_znodes
from zktui.znodes.paths import inside, moved
from zktui.znodes.progress import Pace
from zktui.znodes.protected import is_reserved
from zktui.znodes.transfer.export_format import Record

AclChoice = Literal["source", "target"] | tuple[AclEntry, ...] | None
"""The value of `--acl`: which ACL an existing target ends up with, or one ACL for every znode."""


class Verdict(enum.StrEnum):
    CREATE = "create"
    SAME = "same"
    CONFLICT = "conflict"
    """The target exists with other data or another ACL."""
    LEFT_OUT = "left out"


class Pairing(NamedTuple):
    """A record and the place where it goes."""

    path: str
    source: Record
    target: ZnodeState | None
    exclusion: str = ""
    """The reason why the record cannot be copied."""


def pair_with_targets(link: ZnodeClient, top: str, records: Iterable[Record], pace: Pace) -> Iterator[Pairing]:
    """Yield each record with the znode at its place below `top`. Raises ZnodeError if that znode is unreadable.

    The records must be in the order of a walk. Nothing is looked up below a znode that is known to be missing.
    """
    missing = ""
    for batch in batched(records, lambda record: len(record.path) + len(record.data or b""), max_count=500):
        paths = [moved(record.path, top) for record in batch]
        unknown = [path for path in paths if not (missing and inside(path, missing))]
        targets = fetch_znodes(link, unknown)
        looked_up = set(unknown)
        for path, record in zip(paths, batch, strict=True):
            target = next(targets) if path in looked_up else None
            if target is None and not (missing and inside(path, missing)):
                missing = path
            exclusion = exclusion_reason(record) or ("reserved by ZooKeeper" if is_reserved(link.chroot, path) else "")
            if target is not None and target.problem and not exclusion:
                raise ZnodeError(path, ZnodeErrorReason.NO_AUTH)
            yield Pairing(path, record, target, exclusion)
        pace.spend(len(unknown), at=paths[-1])


def exclusion_reason(record: Record) -> str:
    return "ephemeral" if record.owner else "not readable" if record.problem else ""


def merge_znode(pairing: Pairing, choice: AclChoice) -> CreateZnode | UpdateZnode:
    """Return the operation that makes the target equal to the source. Raises ChangeRefused if an ACL must be chosen."""
    path, source, target, _ = pairing
    if target is None:
        return CreateZnode(path, source.data, choice if isinstance(choice, tuple) else _source_acl(pairing) or OPEN)
    assert target.acl is not None
    acl = _resulting_acl(pairing, target.acl, choice)
    writes = target.data != source.data
    return UpdateZnode(
        target if writes else target._replace(data=None),
        writes=writes,
        data=source.data if writes else None,
        acl=None if acl is None or is_same(acl, target.acl) else acl,
    )


def verdict_of(operation: CreateZnode | UpdateZnode) -> Verdict:
    if isinstance(operation, CreateZnode):
        return Verdict.CREATE
    return Verdict.CONFLICT if operation.writes or operation.acl is not None else Verdict.SAME


def import_acl_choice(pairing: Pairing) -> AclChoice:
    """Return the default of an import: the file's ACL, unless the target's equals it as far as masks let it be seen."""
    source, target = pairing.source.acl, pairing.target.acl if pairing.target is not None else None
    return (
        "target" if source is not None and target is not None and not is_known_to_differ(source, target) else "source"
    )


def _resulting_acl(
    pairing: Pairing, target_acl: tuple[AclEntry, ...], choice: AclChoice
) -> tuple[AclEntry, ...] | None:
    """Return the ACL that an existing target gets, or None if it keeps its own."""
    if isinstance(choice, tuple):
        return choice
    if choice == "target":
        return None
    acl = _source_acl(pairing)
    if choice is None and acl is not None and not is_same(acl, target_acl):
        raise ChangeRefused(
            f"{pairing.path} has the ACL {format_acl(target_acl)}, but its source has {format_acl(acl)}.",
            "Choose the result with --acl source, --acl target or --acl SCHEME:ID:PERMS.",
        )
    return acl


def _source_acl(pairing: Pairing) -> tuple[AclEntry, ...] | None:
    acl = pairing.source.acl
    if acl is not None and is_masked(acl):
        keep = "" if pairing.target is None else ", or keep the target's with --acl target"
        raise ChangeRefused(
            f"The ACL for {pairing.path} is masked ({format_acl(acl)}): the source was read without the admin "
            "permission, and copying this ACL would lock its owner out.",
            f"Read the source with --auth as its owner, or give an ACL with --acl SCHEME:ID:PERMS{keep}.",
        )
    return acl
