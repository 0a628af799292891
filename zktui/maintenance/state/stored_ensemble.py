"""The Lease record's encoding of an ensemble that is not a single StatefulSet.

It holds enough to find the ensemble's pods again, even if none exists at the moment.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, cast

from zktui.core.discovery.merge_groups import combine_ensembles
from zktui.core.kube.objects import OwnerReference, StatefulSet
from zktui.core.kube.pod_labels import build_lasting_selector
from zktui.core.kube.unstructured import get_mapping
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.safety.journal.event import JsonValue


def owner_groups_to_json(ensemble: Ensemble) -> JsonValue:
    """Encode the ensemble's owner groups. The list is empty for a single StatefulSet, which its key identifies."""
    if ensemble.is_statefulset:
        return []
    return [_encode_group(group, ensemble.namespace) for group in ensemble.parts]


def _encode_group(group: Ensemble, namespace: str) -> JsonValue:
    kind, _, name = group.owner_names[0].partition("/")
    labels: dict[str, JsonValue] = {**group.statefulset.template_labels}
    fields: dict[str, JsonValue] = {
        "kind": group.controller.kind if group.controller is not None else kind,
        "name": name,
        "uid": group.key.uid,
        "container": group.container,
        "port": group.client_port,
        "replicas": group.statefulset.replicas,
        "ticks": [group.tick_time, group.init_limit, group.sync_limit],
        "labels": labels if group.controller is not None else {},
    }
    if group.namespace != namespace:
        fields["namespace"] = group.namespace
    return fields


def ensemble_from_json(key: EnsembleKey, encoded: Any, statefulset_groups: Mapping[str, Ensemble]) -> Ensemble | None:
    """Rebuild the ensemble in its current state, or return None if one of its StatefulSets was deleted.

    `statefulset_groups` is keyed by UID. Raise `ValueError`, `KeyError`, `TypeError` or `AttributeError` if `encoded`
    did not come from `owner_groups_to_json`.
    """
    groups = [_decode_group(str(entry.get("namespace", key.namespace)), entry, statefulset_groups) for entry in encoded]
    existing = [group for group in groups if group is not None]
    if not existing or len(existing) < len(groups):
        return None
    return combine_ensembles(existing, key.name)


def get_statefulset_names(encoded: Any) -> dict[str, str]:
    """Return the StatefulSet names by UID in the output of `owner_groups_to_json`. Other input yields no names."""
    statefulsets = [group for group in _list_entries(encoded) if group.get("kind") == "statefulset"]
    return {str(group.get("uid")): str(group.get("name")) for group in statefulsets}


def _list_entries(encoded: object) -> list[Mapping[str, object]]:
    """Return the objects in the output of `owner_groups_to_json`, ignoring anything of another shape."""
    if not isinstance(encoded, list):
        return []
    entries = cast("list[object]", encoded)
    return [cast("dict[str, object]", entry) for entry in entries if isinstance(entry, dict)]


def list_namespaces(keys: Iterable[EnsembleKey], groups: Iterable[object]) -> frozenset[str]:
    """Return every namespace of a record's ensembles. `groups` has the output of `owner_groups_to_json` for each."""
    namespaces = {key.namespace for key in keys}
    for encoded in groups:
        for entry in _list_entries(encoded):
            namespace = entry.get("namespace")
            if isinstance(namespace, str):
                namespaces.add(namespace)
    return frozenset(namespaces)


def list_workloads(keys: Sequence[EnsembleKey], groups: Iterable[object]) -> frozenset[tuple[str, str]]:
    """Return the namespace and name of a record's ensembles and their owner groups. See `list_namespaces`."""
    workloads = {(key.namespace, key.name) for key in keys}
    for key, value in zip(keys, groups, strict=False):
        if not isinstance(value, list):
            continue
        for entry in map(get_mapping, cast("list[object]", value)):
            namespace = str(entry.get("namespace", key.namespace))
            workloads.add((namespace, str(entry.get("name"))))
    return frozenset(workloads)


def _decode_group(
    namespace: str, fields: Mapping[str, Any], statefulset_groups: Mapping[str, Ensemble]
) -> Ensemble | None:
    kind = str(fields["kind"])
    name = str(fields["name"])
    uid = str(fields["uid"])
    if kind == "statefulset":
        return statefulset_groups.get(uid)

    labels = {str(key): str(value) for key, value in fields["labels"].items()}
    tick, init, sync = (int(number) for number in fields["ticks"])
    placeholder = StatefulSet(
        namespace,
        name,
        uid,
        labels=labels,
        replicas=int(fields["replicas"]),
        pod_management="Parallel",
        selector=build_lasting_selector(labels),
        template_labels=labels,
    )
    return Ensemble(
        placeholder,
        str(fields["container"]),
        int(fields["port"]),
        tick_time=tick,
        init_limit=init,
        sync_limit=sync,
        controller=OwnerReference(kind, name, uid),
    )
