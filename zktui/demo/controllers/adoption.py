"""Adoption of orphans: objects that match a workload's selector and have no controller.

Kubernetes' controllers do this with their ControllerRefManager (claimPods and the like) after a deletion with
`--cascade=orphan`.
"""

from collections.abc import Callable

from zktui.demo.controllers.revisions import CONTROLLER_REVISIONS
from zktui.demo.storage.names import parse_ordinal
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_controller_ref,
    get_labels,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_terminating,
)


def adopt_for_statefulset(store: ObjectStore, stateful_set: JsonObject, owner_ref: JsonObject) -> None:
    """Adopt a StatefulSet's orphaned revisions, and the orphaned pods that have its pod names."""
    adopt_orphans(store, CONTROLLER_REVISIONS, stateful_set, owner_ref)
    adopt_orphans(
        store,
        "pods",
        stateful_set,
        owner_ref,
        predicate=lambda pod: parse_ordinal(get_name(stateful_set), get_name(pod)) >= 0,
    )


def adopt_orphans(
    store: ObjectStore,
    resource: str,
    workload: JsonObject,
    owner_ref: JsonObject,
    predicate: Callable[[JsonObject], bool] = lambda _: True,
) -> None:
    """Make `owner_ref` the controller of the matching orphans of a resource, keeping their other owner references."""
    namespace = get_namespace(workload)
    selector = get_map(workload, "spec").get("selector")

    def add_owner_ref(obj: JsonObject) -> None:
        get_meta(obj)["ownerReferences"] = [*(get_meta(obj).get("ownerReferences") or []), owner_ref]

    for obj in store.list(resource, namespace)[0]:
        orphaned = get_controller_ref(obj) is None and not is_terminating(obj)
        if orphaned and predicate(obj) and matches_selector(selector, get_labels(obj)):
            store.modify(resource, namespace, get_name(obj), add_owner_ref)
