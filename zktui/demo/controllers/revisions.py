"""ControllerRevisions, which hold a StatefulSet's template history for `kubectl rollout history` and `undo`."""

import copy
import hashlib
import json

from zktui.demo.storage.names import NAME_ALPHABET
from zktui.demo.storage.store import ObjectStore, deep_copy
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map, get_meta, get_name, get_namespace

CONTROLLER_REVISIONS = "controllerrevisions.apps"
REVISION_HASH_LABEL = "controller-revision-hash"


def build_revision_patch(stateful_set: JsonObject) -> JsonObject:
    """Build the patch that restores the StatefulSet's template, in the form that Kubernetes stores."""
    return {"spec": {"template": {**copy.deepcopy(get_map(stateful_set, "spec")["template"]), "$patch": "replace"}}}


def get_revision_template(revision: JsonObject) -> JsonObject:
    """Return a copy of the pod template that a revision holds."""
    template = copy.deepcopy(get_map(revision, "data", "spec")["template"])
    template.pop("$patch", None)
    return template


def _build_revision_name(stateful_set: JsonObject, data: JsonObject) -> str:
    digest = hashlib.sha256(json.dumps(data, sort_keys=True).encode()).digest()
    suffix = "".join(NAME_ALPHABET[byte % len(NAME_ALPHABET)] for byte in digest[:10])
    return f"{get_name(stateful_set)}-{suffix}"


def sync_revisions(
    store: ObjectStore, stateful_set: JsonObject, owner_ref: JsonObject
) -> tuple[JsonObject, JsonObject]:
    """Return the StatefulSet's current revision and its update revision, creating the latter if needed.

    A template that was used before gets its old revision back with a new number, as after `kubectl rollout undo`.
    """
    namespace = get_namespace(stateful_set)
    uid = get_meta(stateful_set)["uid"]
    revisions = [revision for revision in store.list(CONTROLLER_REVISIONS, namespace)[0] if _is_owned_by(revision, uid)]
    revisions.sort(key=lambda revision: revision["revision"])
    data = build_revision_patch(stateful_set)
    latest = revisions[-1]["revision"] if revisions else 0
    equal_revision = next((revision for revision in revisions if revision["data"] == data), None)

    if equal_revision is None:
        labels = dict(get_map(get_map(stateful_set, "spec", "template"), "metadata").get("labels") or {})
        name = _build_revision_name(stateful_set, data)
        labels[REVISION_HASH_LABEL] = name
        metadata = {"name": name, "namespace": namespace, "labels": labels, "ownerReferences": [owner_ref]}
        update = store.create(CONTROLLER_REVISIONS, {"metadata": metadata, "data": data, "revision": latest + 1})
    elif equal_revision["revision"] < latest:
        update = store.update(CONTROLLER_REVISIONS, {**deep_copy(equal_revision), "revision": latest + 1})
    else:
        update = equal_revision

    current_name = get_map(stateful_set, "status").get("currentRevision")
    current = next((revision for revision in revisions if get_name(revision) == current_name), update)
    return current, update


def truncate_history(store: ObjectStore, stateful_set: JsonObject, live: set[str]) -> None:
    """Delete the oldest revisions that are not in `live`, beyond the StatefulSet's revisionHistoryLimit."""
    uid = get_meta(stateful_set)["uid"]
    revisions = store.list(CONTROLLER_REVISIONS, get_namespace(stateful_set))[0]
    unused = [revision for revision in revisions if _is_owned_by(revision, uid) and get_name(revision) not in live]
    unused.sort(key=lambda revision: revision["revision"])
    limit = int(get_map(stateful_set, "spec").get("revisionHistoryLimit", 10))
    for revision in unused[: max(len(unused) - limit, 0)]:
        store.delete(CONTROLLER_REVISIONS, get_namespace(revision), get_name(revision))


def _is_owned_by(obj: JsonObject, uid: str) -> bool:
    return any(owner["uid"] == uid for owner in get_list(get_meta(obj), "ownerReferences"))
