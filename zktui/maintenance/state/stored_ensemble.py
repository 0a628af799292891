"""What a run's record keeps of an ensemble that is more than one StatefulSet: enough to find its pods again, also while
none of them is there."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, cast

from zktui.core.discovery.membership import combine_ensembles
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import OwnerReference, StatefulSet
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.maintenance.model.run import JsonValue


def crews_to_json(ensemble: Ensemble) -> JsonValue:
    """Empty for one StatefulSet, which its key tells."""
    if ensemble.is_statefulset:
        return []
    return [_crew(crew, ensemble.namespace) for crew in ensemble.parts]


def _crew(crew: Ensemble, namespace: str) -> JsonValue:
    kind, _, name = crew.owner_names[0].partition("/")
    labels: dict[str, JsonValue] = {**crew.statefulset.template_labels}
    return {
        "kind": crew.controller.kind if crew.controller is not None else kind,
        "name": name,
        "uid": crew.key.uid,
        "container": crew.container,
        "port": crew.client_port,
        "replicas": crew.statefulset.replicas,
        "ticks": [crew.tick_time, crew.init_limit, crew.sync_limit],
        "labels": labels if crew.controller is not None else {},
        **({"namespace": crew.namespace} if crew.namespace != namespace else {}),
    }


def crews_from_json(key: EnsembleKey, found: Any, sets: Mapping[str, Ensemble]) -> Ensemble | None:
    """The ensemble as it is now; `sets` are the crews of StatefulSets by UID. None where one of its own is gone.

    Raises ValueError, KeyError, TypeError or AttributeError for what `crews_to_json` has not written.
    """
    crews = [_read(str(each.get("namespace", key.namespace)), each, sets) for each in found]
    there = [crew for crew in crews if crew is not None]
    return combine_ensembles(there, key.name) if there and len(there) == len(crews) else None


def crews_in_record(found: Any) -> dict[str, str]:
    """By UID, the names of the StatefulSets in what `crews_to_json` has written; of anything else none."""
    crews = cast("list[Any]", found) if isinstance(found, list) else []
    mine = (cast("dict[str, Any]", crew) for crew in crews if isinstance(crew, dict))
    return {str(crew.get("uid")): str(crew.get("name")) for crew in mine if crew.get("kind") == "statefulset"}


def list_namespaces(keys: Iterable[EnsembleKey], crews: Iterable[object]) -> frozenset[str]:
    """Return every namespace of a record's ensembles. `crews` is what `crews_to_json` wrote for each of them."""
    entries = (entry for value in crews if isinstance(value, list) for entry in cast("list[object]", value))
    others = (cast("dict[str, object]", entry).get("namespace") for entry in entries if isinstance(entry, dict))
    return frozenset({key.namespace for key in keys} | {name for name in others if isinstance(name, str)})


def _read(namespace: str, found: Mapping[str, Any], sets: Mapping[str, Ensemble]) -> Ensemble | None:
    kind, name, uid = str(found["kind"]), str(found["name"]), str(found["uid"])
    if kind == "statefulset":
        return sets.get(uid)
    labels = {str(key): str(value) for key, value in found["labels"].items()}
    tick, init, sync = (int(number) for number in found["ticks"])
    stand_in = StatefulSet(
        namespace,
        name,
        uid,
        labels=labels,
        replicas=int(found["replicas"]),
        pod_management="Parallel",
        selector=Selector.from_labels(labels),
        template_labels=labels,
    )
    return Ensemble(
        stand_in,
        str(found["container"]),
        int(found["port"]),
        tick_time=tick,
        init_limit=init,
        sync_limit=sync,
        controller=OwnerReference(kind, name, uid),
    )
