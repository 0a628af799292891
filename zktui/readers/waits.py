"""Waits until the store has enough data for a command, and says when a view is complete."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import Clock
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.quorum import is_conclusive, resolve_voter_view
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.readers.store import Store

FIRST_POLL_TIMEOUT = 10.0
"""Seconds to wait for the first response of every member."""
LIST_TIMEOUT = 30.0
"""Seconds to wait for the API server's lists. An overloaded server asks its clients to retry later."""
REFRESH_TIMEOUT = 5.0
"""Extra seconds to wait for fresh reports. On a slow connection, reports expire while the membership is read."""
STALL_THRESHOLD = 1.5
"""Seconds after which a request that did not reach its member counts as timed out."""


async def wait_for_sync(store: Store, clock: Clock, is_ready: Callable[[ClusterView], bool] | None = None) -> bool:
    """Wait until the view satisfies `is_ready` (by default `is_synced`). Return False on a timeout."""
    try:
        await store.wait_for(lambda view: view.is_settled(clock.now()), LIST_TIMEOUT)
        await store.wait_for(is_ready or is_synced, FIRST_POLL_TIMEOUT)
    except TimeoutError:
        return False
    return True


async def wait_for_polls(store: Store, key: EnsembleKey) -> None:
    """Wait until the ensemble has been polled or is gone, for at most `FIRST_POLL_TIMEOUT`."""

    def has_reports(view: ClusterView) -> bool:
        ensemble = view.get_ensemble(key)
        return ensemble is None or is_polled(ensemble)

    with suppress(TimeoutError):
        await store.wait_for(has_reports, FIRST_POLL_TIMEOUT)


async def wait_for_fresh_view(store: Store, clock: Clock, responded: Iterable[str] = ()) -> ClusterView:
    """Return a view with a fresh report from every member that has responded, or the current view on a timeout.

    `responded` holds the UIDs of pods that responded earlier and may be briefly unreachable.
    """
    expected = set(responded)

    def is_refreshed(view: ClusterView) -> bool:
        expected.update(find_responding_uids(view))
        if not view.is_settled(clock.now()):
            return False
        if not expected:  # one stall may have hit all the first requests, whereas a rejection is immediate
            return not any(_has_stalled(member) for member in _iter_members(view.ensembles))
        if not is_synced(view):
            return False
        members = _iter_members(view.polled_ensembles)
        return all(is_conclusive(member.report, view.at) for member in members if member.pod.uid in expected)

    with suppress(TimeoutError):  # a list may have succeeded while its watch was told to retry later
        await store.wait_for(lambda view: view.is_settled(clock.now()), LIST_TIMEOUT)
    store.rebuild_view()  # the cached view computes ages as of its last change
    try:
        return await store.wait_for(is_refreshed, REFRESH_TIMEOUT)
    except TimeoutError:
        return store.rebuild_view()


def is_synced(view: ClusterView) -> bool:
    """Return whether every source has reported, and every running member has been polled once."""
    if not view.is_loaded or SourceKind.OTHER_PODS not in view.sources or view.unresolved_groups:
        return False
    return all(is_polled(ensemble) for ensemble in view.polled_ensembles)


def is_polled(ensemble: EnsembleView) -> bool:
    running = _list_running(ensemble)
    if any(map(_is_unpolled, running)):
        return False
    is_late = any(map(_has_stalled, running))  # such a member may still report that its owner group is part of another
    if not is_late and all(has_transport_error(member) for member in running):
        return True  # the configuration cannot be read either

    if ensemble.config is None and not ensemble.config_error:
        return False
    config = ensemble.config
    serving = (member for member in running if member.role.is_serving)  # members that are down are not waited for
    if ensemble.config_pending:  # one owner group's servers have not reported yet, although others have
        return not is_late and not any(serving)
    return config is None or not any(resolve_voter_view(member, config).pending for member in serving)


def is_awaiting_first_reply(ensemble: EnsembleView) -> bool:
    """Return whether members are running, and none of them has responded or failed yet."""
    running = _list_running(ensemble)
    return bool(running) and all(map(_is_unpolled, running))


def find_responding_uids(view: ClusterView) -> set[str]:
    return {member.pod.uid for member in _iter_members(view.polled_ensembles) if has_responded(member)}


def has_responded(member: Member) -> bool:
    return member.report.mode not in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)


def has_transport_error(member: Member) -> bool:
    """Return whether the request failed before it reached the member, for a reason outside the member."""
    return member.report.mode is ServerMode.UNKNOWN and bool(member.report.error)


def _list_running(ensemble: EnsembleView) -> list[Member]:
    return [member for member in ensemble.members if member.pod.phase == "Running" and not member.pod.is_terminating]


def _is_unpolled(member: Member) -> bool:
    return member.report.mode is ServerMode.UNKNOWN and not member.report.error


def _has_stalled(member: Member) -> bool:
    return has_transport_error(member) and member.report.duration >= STALL_THRESHOLD


def _iter_members(ensembles: Iterable[EnsembleView]) -> Iterator[Member]:
    for ensemble in ensembles:
        yield from ensemble.members
