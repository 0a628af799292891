"""Diagnoses all ensembles once, without a wait while they are healthy, for `status`."""

import asyncio
from contextlib import suppress

from msgspec import Struct

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.diagnose import Diagnosis, diagnose_all
from zktui.monitoring.activity import Leases, read_activity, read_leases
from zktui.monitoring.client_access import Accesses, read_access
from zktui.monitoring.combined_health import combine_healths
from zktui.monitoring.investigator import investigate
from zktui.monitoring.member_lookups import MemberLookups
from zktui.monitoring.quick_health import read_quick_health
from zktui.monitoring.recent_history import read_history
from zktui.readers.failures.evictions import EvictionReader
from zktui.readers.waits import LIST_TIMEOUT
from zktui.session import Session
from zktui.util.structs import replace


class NamespaceFacts(Struct, frozen=True):
    """What can be read before any member has been polled."""

    leases: Leases = {}
    accesses: Accesses = {}


async def read_early(session: Session) -> NamespaceFacts:
    """Read the Leases and the Services while the members are polled, so that they add no round trip."""
    with suppress(TimeoutError):
        await session.store.wait_for(lambda view: bool(view.ensembles), LIST_TIMEOUT)
    return await _read_missing(session, session.store.get_view(), NamespaceFacts())


async def read_diagnosis(session: Session, view: ClusterView, early: NamespaceFacts, *, may_exec: bool) -> Diagnosis:
    """With `may_exec`, a member that keeps looking for no known reason is tested."""
    known = await _read_missing(session, view, early)
    activity = await read_activity(session, view, known.leases)
    lookups, quick_healths, histories, evictions = await asyncio.gather(
        MemberLookups(session).read(view),
        read_quick_health(session, view),
        read_history(session, view, activity),
        EvictionReader(session.objects, session.clock).read(view),
    )

    healths = combine_healths(view, quick_healths, known.accesses, histories, evictions, investigations={})
    diagnosis = diagnose_all(view, lookups, activity, healths)
    if not may_exec:
        return diagnosis

    investigations = await investigate(session, view, diagnosis, activity)
    if not investigations:
        return diagnosis
    healths = combine_healths(view, quick_healths, known.accesses, histories, evictions, investigations)
    return diagnose_all(view, lookups, activity, healths)


async def _read_missing(session: Session, view: ClusterView, known: NamespaceFacts) -> NamespaceFacts:
    namespaces = {ensemble.key.namespace for ensemble in view.ensembles} - known.leases.keys()
    unread = tuple(ensemble for ensemble in view.ensembles if ensemble.key not in known.accesses)
    leases, accesses = await asyncio.gather(
        read_leases(session, namespaces), read_access(session, replace(view, ensembles=unread))
    )
    return NamespaceFacts({**known.leases, **leases}, {**known.accesses, **accesses})
