"""The recording of core/v1 Events, which `kubectl describe` shows."""

import time
from collections import OrderedDict

from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import JsonObject, get_map, get_meta, get_name, get_namespace

MAX_EVENTS = 500
"""The limit on all events together, beyond which the oldest are deleted. A real cluster keeps them for an hour."""


class EventRecorder:
    """Records events. Identical events about the same object are merged into one with a count."""

    def __init__(self, store: ObjectStore) -> None:
        self._store = store
        self._recorded: OrderedDict[tuple[str, ...], tuple[str, str]] = OrderedDict()

    def record(
        self,
        obj: JsonObject,
        event_type: str,
        reason: str,
        message: str,
        *,
        component: str,
        host: str = "",
        field_path: str = "",
    ) -> None:
        """Record an event about `obj`.

        `event_type` is Normal or Warning. `host` is the reporter's node, and `field_path` identifies a container.
        """
        key = (get_meta(obj)["uid"], event_type, reason, message, component, field_path)
        existing = self._recorded.get(key)
        if existing is not None and self._store.find("events", *existing) is not None:
            self._recorded.move_to_end(key)
            self._store.modify("events", *existing, _increment_count)
            return

        reference = {
            "kind": obj["kind"],
            "namespace": get_namespace(obj),
            "name": get_name(obj),
            "uid": get_meta(obj)["uid"],
            "apiVersion": obj["apiVersion"],
            "resourceVersion": get_meta(obj)["resourceVersion"],
            "fieldPath": field_path,
        }
        namespace = get_namespace(obj) or "default"
        name = f"{get_name(obj)}.{time.time_ns():x}"
        timestamp = format_now()
        event: JsonObject = {
            "metadata": {"name": name, "namespace": namespace},
            "involvedObject": {key: value for key, value in reference.items() if value},
            "reason": reason,
            "message": message,
            "source": {"component": component, **({"host": host} if host else {})},
            "firstTimestamp": timestamp,
            "lastTimestamp": timestamp,
            "eventTime": None,
            "count": 1,
            "type": event_type,
            "reportingComponent": component,
            "reportingInstance": host,
        }

        try:
            self._store.create("events", event)
        except ApiError:
            return  # the namespace is deleted or terminating
        self._recorded[key] = (namespace, name)
        self._delete_oldest()

    def _delete_oldest(self) -> None:
        while len(self._recorded) > MAX_EVENTS:
            _, (namespace, name) = self._recorded.popitem(last=False)
            if self._store.find("events", namespace, name) is not None:
                self._store.delete("events", namespace, name)


def _increment_count(event: JsonObject) -> None:
    event["count"] = int(get_map(event).get("count") or 0) + 1
    event["lastTimestamp"] = format_now()
