"""What a new workload takes over: what its selector matches and nobody controls any more.

As Kubernetes' controllers do (claimPods and the like of their ControllerRefManager) after a deletion with
``--cascade=orphan``.
"""

from __future__ import annotations

from collections.abc import Callable

from zktui.demo.controllers.revisions import REVISIONS
from zktui.demo.storage.names import ordinal
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.store import Store
from zktui.demo.storage.unstructured import Object, child, controller_of, labels_of, meta, name_of, namespace_of


def adopt(store: Store, stateful_set: Object, owner: Object) -> None:
    """Let a StatefulSet have its revisions, and the pods that are named as its own."""
    adopt_orphans(store, REVISIONS, stateful_set, owner)
    adopt_orphans(store, "pods", stateful_set, owner, lambda pod: ordinal(name_of(stateful_set), name_of(pod)) >= 0)


def adopt_orphans(
    store: Store, resource: str, workload: Object, owner: Object, fits: Callable[[Object], bool] = lambda _: True
) -> None:
    """Give those of a resource ``owner`` as their controller; the rest of their references stay."""
    space, selector = namespace_of(workload), child(workload, "spec").get("selector")

    def take(obj: Object) -> None:
        meta(obj)["ownerReferences"] = [*(meta(obj).get("ownerReferences") or []), owner]

    for obj in store.list(resource, space)[0]:
        free = controller_of(obj) is None and not meta(obj).get("deletionTimestamp")
        if free and fits(obj) and matches_selector(selector, labels_of(obj)):
            store.change(resource, space, name_of(obj), take)
