"""The base class of the controllers, which reconcile the whole store after every relevant change."""

import asyncio
import contextlib
import logging
from typing import ClassVar

from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, get_meta

log = logging.getLogger(__name__)
RETRY_SECONDS = 1.0
"""The delay before a failed reconciliation is retried."""


class Controller:
    """A level-triggered controller. `reconcile` is synchronous, and may be called at any time and repeatedly."""

    watched_resources: ClassVar[frozenset[str]] = frozenset()
    """The resources whose changes wake the controller."""

    def __init__(self, store: ObjectStore, events: EventRecorder) -> None:
        self.store = store
        self.events = events
        self._wake = asyncio.Event()

    def reconcile(self) -> float | None:
        """Reconcile the store. Return the seconds after which to run again, or None to wait for a change."""
        raise NotImplementedError

    async def run(self) -> None:
        """Reconcile at once and after changes, until canceled. Changes between two runs are coalesced."""
        unsubscribe = self.store.add_listener(self._on_store_change)
        try:
            while True:
                self._wake.clear()
                try:
                    requeue_after = self.reconcile()
                except ApiError as exc:
                    # The store rejected a write (a terminating namespace, a name in use). Keep running.
                    log.info("%s: %s", type(self).__name__, exc)
                    requeue_after = RETRY_SECONDS
                except Exception:  # a controller that exited would silently break the cluster
                    log.exception("%s", type(self).__name__)
                    requeue_after = RETRY_SECONDS
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(requeue_after):
                        await self._wake.wait()
        finally:
            unsubscribe()

    def _on_store_change(self, event_type: str, resource: str, obj: JsonObject) -> None:  # noqa: ARG002  # for subclasses
        if resource in self.watched_resources:
            self._wake.set()

    def set_status(self, resource: str, obj: JsonObject, status: JsonObject) -> None:
        """Update the object's status if it has changed."""
        if obj.get("status") != status:
            identity = {key: get_meta(obj)[key] for key in ("name", "namespace", "uid") if key in get_meta(obj)}
            self.store.update_status(resource, {"metadata": identity, "status": status})


def build_controller_ref(kind: str, owner: JsonObject) -> JsonObject:
    """Build a controller owner reference to an object of the apps group."""
    reference = {"apiVersion": "apps/v1", "kind": kind, "name": get_meta(owner)["name"], "uid": get_meta(owner)["uid"]}
    return {**reference, "controller": True, "blockOwnerDeletion": True}
