"""A StatefulSet's history: its ControllerRevisions, and what changed from each to the next."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from zktui.core.interfaces import ApiResource, DynamicClient, Rejection, Reply, Success
from zktui.core.kube.objects import StatefulSet
from zktui.core.kube.unstructured import Document, get_int, get_mapping, get_objects, get_text
from zktui.operations.rollout.diff import Difference, differences

REVISIONS = ApiResource("/apis/apps/v1", "controllerrevisions")
CAUSE = "kubernetes.io/change-cause"


class Revision(Struct, frozen=True):
    number: int
    name: str
    created: str
    """As the server writes it: RFC 3339, UTC."""
    template: Document
    data: Document
    """The strategic merge patch that brings the template back."""
    cause: str = ""
    """What was noted down for people."""
    changes: tuple[Difference, ...] = ()
    """From the revision with the number before; empty for the first."""


async def history(port: DynamicClient, sts: StatefulSet) -> Reply[tuple[Revision, ...]]:
    """Oldest first. A template that came back (rollout undo) has got its old revision with a new number."""
    listed = await port.list(REVISIONS, sts.namespace)
    if not isinstance(listed, Success):
        return listed
    return Success(revisions_of(listed.value, sts.uid), listed.at)


def revisions_of(documents: Sequence[Document], uid: str) -> tuple[Revision, ...]:
    """Those that the StatefulSet with this UID owns."""
    mine = [
        d for d in documents if any(get_text(o, "uid") == uid for o in get_objects(d, "metadata", "ownerReferences"))
    ]
    found: list[Revision] = []
    for document in sorted(mine, key=lambda d: get_int(d, "revision") or 0):
        template = {k: v for k, v in get_mapping(document, "data", "spec", "template").items() if k != "$patch"}
        found.append(
            Revision(
                get_int(document, "revision") or 0,
                get_text(document, "metadata", "name"),
                get_text(document, "metadata", "creationTimestamp"),
                template,
                get_mapping(document, "data"),
                get_text(document, "metadata", "annotations", CAUSE),
                differences(found[-1].template, template) if found else (),
            )
        )
    return tuple(found)


def is_rollback(sts: StatefulSet, revisions: Sequence[Revision]) -> bool:
    """Whether the open update goes back to an earlier template, so that undoing it would restore the rejected one."""
    reused = len(revisions) > 1 and revisions[-1].created < revisions[-2].created
    return reused or sts.update_revision == sts.current_revision


def chosen(revisions: Sequence[Revision], wanted: int | None) -> Revision | Rejection:
    """The one to go back to: of this number, else the one before the newest, as kubectl rollout undo takes it."""
    if wanted is not None:
        found = next((r for r in revisions if r.number == wanted), None)
        known = ", ".join(str(r.number) for r in revisions)
        return found or Rejection(404, "NotFound", f"there is no revision {wanted}; there are {known or 'none'}", 0.0)
    if len(revisions) < 2:
        return Rejection(404, "NotFound", "there is no revision before this one", 0.0)
    return revisions[-2]
