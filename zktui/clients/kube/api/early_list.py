"""A watch's first list, requested while the API server is still being checked. That saves three round trips."""

import math
import threading
from collections.abc import Callable
from concurrent.futures import Future

from zktui.clients.kube.api.list_cache import MAX_LIST_AGE
from zktui.core.interfaces import Clock, Reply
from zktui.core.interfaces.deltas import WatchedObject

ListReply = Reply[tuple[list[WatchedObject], str]]
"""The objects of a list, and its resourceVersion."""


class EarlyList:
    """Sends the request at once, in a daemon thread, and keeps the outcome for one caller."""

    def __init__(self, request: Callable[[], ListReply], clock: Clock) -> None:
        self._clock = clock
        self._arrived_at = math.inf
        outcome: Future[ListReply] = Future()
        self._outcome: Future[ListReply] | None = outcome
        threading.Thread(target=self._run, args=(request, outcome), name="zktui-list", daemon=True).start()

    def take(self) -> ListReply | None:
        """Wait for the reply, within the request's own timeouts. Raises what the request raised.

        Return None if it was taken before, or is outdated because the check of the server took long.
        """
        outcome = self._outcome
        self._outcome = None
        if outcome is None or self._clock.now() - self._arrived_at > MAX_LIST_AGE:
            return None
        return outcome.result()

    def _run(self, request: Callable[[], ListReply], outcome: Future[ListReply]) -> None:
        try:
            outcome.set_result(request())
        except Exception as error:  # noqa: BLE001 - the watch reports it, once crash reports are being written
            outcome.set_exception(error)
        self._arrived_at = self._clock.now()
