"""Tells worker threads which of an ensemble's pods may accept a session now."""

import asyncio
from collections.abc import Callable, Sequence
from concurrent.futures import Future

from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.core.cache.view import ClusterView
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble

_VIEW_TIMEOUT = 1.0


class ServingPods:
    """Answers from the view. For an ensemble outside it, every pod counts that zktui has queried."""

    def __init__(self, limits: LimitLookup, get_view: Callable[[], ClusterView] | None) -> None:
        """With `get_view`, create it on the event loop that owns the view."""
        self._limits = limits
        self._get_view = get_view
        self._loop = asyncio.get_running_loop() if get_view is not None else None

    def list(self, ensemble: Ensemble) -> Sequence[Pod]:
        """Return the pods of the whole ensemble, even if given one of its owner groups. Blocks for up to a second."""
        view = self._read_view()
        polled = view.polled_ensembles if view is not None else ()
        group_keys = {group.key for group in ensemble.parts}
        for known in polled:
            if any(group.key in group_keys for group in known.ensemble.parts):
                running = (member for member in known.members if member.pod.phase == "Running")
                return [member.pod for member in running if member.report.mode.is_serving or member.is_unknown]
        return self._limits.list_tracked_pods(ensemble)

    def _read_view(self) -> ClusterView | None:
        get_view = self._get_view
        if get_view is None or self._loop is None:
            return None
        view = Future[ClusterView]()
        try:
            self._loop.call_soon_threadsafe(lambda: view.set_result(get_view()))
            return view.result(_VIEW_TIMEOUT)
        except RuntimeError, TimeoutError:  # The event loop is closed, or busy.
            return None
