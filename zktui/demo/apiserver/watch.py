"""Watch requests, which stream one JSON event per line starting from a resourceVersion.

As with the real watch cache, an expired version is reported by an ERROR event in a 200 response, and an object that
stops matching the selectors is reported as DELETED.
"""

import asyncio
import json
import math
import random
from collections.abc import Callable

from aiohttp import web

from zktui.demo.apiserver import warnings
from zktui.demo.apiserver.list_options import validate_watch_options
from zktui.demo.apiserver.request_info import PARTIAL_METADATA_KIND, TABLE_KIND, RequestInfo
from zktui.demo.apiserver.tables import build_table, parse_include_object, to_partial_metadata
from zktui.demo.storage import selectors
from zktui.demo.storage.defaults import EMPTY_OBJECTS
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, get_labels, get_meta, get_namespace
from zktui.demo.storage.watch_history import StoreChange

FINAL_BOOKMARK_LEAD_SECONDS = 2.0
"""How long before the watch times out the final bookmark is sent."""

INITIAL_EVENTS_END_ANNOTATION = "k8s.io/initial-events-end"
WatchEvent = tuple[str, JsonObject]


class WatchServer:
    """Serves one watch request in the negotiated `response_kind`, with a bookmark every `bookmark_seconds`."""

    def __init__(self, store: ObjectStore, info: RequestInfo, response_kind: str, bookmark_seconds: float) -> None:
        validate_watch_options(info)
        self._store = store
        self._info = info
        self._response_kind = response_kind
        self._bookmark_seconds = bookmark_seconds
        self._needs_header = True
        self._matches = _build_predicate(info)
        self._allow_bookmarks = info.get_bool_param("allowWatchBookmarks")
        self._requested_version = info.get_int_param("resourceVersion") or 0
        self._version = self._requested_version or store.version

    async def serve(self, request: web.Request) -> web.StreamResponse:
        """Send events until the client disconnects, `timeoutSeconds` elapses, or the version expires."""
        timeout = self._info.get_int_param("timeoutSeconds") or random.randint(1800, 3600)  # noqa: S311 - only jitter
        deadline = asyncio.get_running_loop().time() + timeout
        initial_events = self._build_initial_events()
        warning_header = warnings.build_warning_header(warnings.get_resource_warnings(self._info.resource))
        response = web.StreamResponse(headers={"Content-Type": "application/json", **warning_header})
        await response.prepare(request)
        await self._send(response, initial_events)

        try:
            await self._stream_changes(response, deadline)
        except ApiError as exc:
            await self._send(response, [("ERROR", exc.to_status())])
        except ConnectionResetError:
            pass  # the client disconnected between events, which is how most watches end
        return response

    async def _stream_changes(self, response: web.StreamResponse, deadline: float) -> None:
        """Send the store's changes and the bookmarks until the deadline. Raise a 410 if the version expires."""
        loop = asyncio.get_running_loop()
        start_version = self._version
        bookmark_at = self._compute_bookmark_time(loop.time(), deadline)
        while (remaining := deadline - loop.time()) > 0:
            wait_seconds = max(min(remaining, bookmark_at - loop.time()), 0)
            events: list[WatchEvent] = []
            for change in await self._store.history.wait_for_changes(self._version, wait_seconds):
                if (event := self._convert_change(change)) is not None:
                    events.append(event)
                self._version = change.version

            if loop.time() >= bookmark_at:
                has_store_changed = self._version > start_version
                if has_store_changed:
                    events.append(self._build_bookmark())
                bookmark_at = self._compute_bookmark_time(loop.time(), deadline)
            await self._send(response, events)

    def _compute_bookmark_time(self, now: float, deadline: float) -> float:
        """Return when the next bookmark is due: after the interval or, as in Kubernetes, just before the deadline."""
        due = min(now + self._bookmark_seconds, deadline - FINAL_BOOKMARK_LEAD_SECONDS)
        return due if self._allow_bookmarks and due > now else math.inf

    def _build_initial_events(self) -> list[WatchEvent]:
        """Return the current objects as ADDED events, if the watch has no version or sets `sendInitialEvents`."""
        requested = self._info.get_bool_param("sendInitialEvents")
        if self._requested_version and not requested:
            return []
        self._version = self._store.version
        objects, _ = self._store.list(self._info.resource.key, self._info.namespace)
        events: list[WatchEvent] = [("ADDED", obj) for obj in objects if self._matches(obj)]
        if requested and self._allow_bookmarks:
            events.append(self._build_bookmark({INITIAL_EVENTS_END_ANNOTATION: "true"}))
        return events

    def _build_bookmark(self, annotations: dict[str, str] | None = None) -> WatchEvent:
        metadata: JsonObject = {"resourceVersion": str(self._version)}
        if annotations:
            metadata["annotations"] = annotations
        resource = self._info.resource
        empty = EMPTY_OBJECTS.get(resource.key, {})
        return "BOOKMARK", {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": metadata, **empty}

    def _convert_change(self, change: StoreChange) -> WatchEvent | None:
        """Convert a change to an event under this watch's selectors, or return None if the change is filtered out."""
        if change.resource != self._info.resource.key:
            return None

        matched_before = change.previous is not None and self._matches(change.previous)
        matches_now = change.type != "DELETED" and self._matches(change.obj)
        if matches_now:
            return ("MODIFIED" if matched_before else "ADDED"), change.obj
        if not matched_before:
            return None
        if change.type == "DELETED" or change.previous is None:
            return "DELETED", change.obj

        # The object still exists, but no longer matches the selectors.
        last_matching = {**change.previous, "metadata": {**get_meta(change.previous)}}
        get_meta(last_matching)["resourceVersion"] = str(change.version)
        return "DELETED", last_matching

    async def _send(self, response: web.StreamResponse, events: list[WatchEvent]) -> None:
        if events:
            lines = [
                json.dumps({"type": event_type, "object": self._transform_object(event_type, obj)}) + "\n"
                for event_type, obj in events
            ]
            await response.write("".join(lines).encode())

    def _transform_object(self, event_type: str, obj: JsonObject) -> JsonObject:
        """Convert the object to the negotiated form. Only the first Table event carries the column definitions."""
        if event_type == "ERROR" or not self._response_kind:
            return obj
        if self._response_kind == PARTIAL_METADATA_KIND:
            return to_partial_metadata(obj)
        assert self._response_kind == TABLE_KIND
        include = parse_include_object(self._info.query)
        converted = build_table(
            self._info.resource, [obj], get_meta(obj), include_object=include, with_header=self._needs_header
        )
        self._needs_header = False
        return converted


def _build_predicate(info: RequestInfo) -> Callable[[JsonObject], bool]:
    """Build the filter for a watch's namespace, name and selectors. Raise a 400 for an invalid selector."""
    matches_labels = selectors.parse_label_selector(info.query.get("labelSelector", ""))
    matches_fields = selectors.parse_field_selector(info.resource.key, info.query.get("fieldSelector", ""))

    def matches(obj: JsonObject) -> bool:
        if info.namespace and get_namespace(obj) != info.namespace:
            return False
        if info.name and get_meta(obj)["name"] != info.name:
            return False
        return matches_labels(get_labels(obj)) and matches_fields(obj)

    return matches
