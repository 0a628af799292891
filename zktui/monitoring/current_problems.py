"""Measures one ensemble, and returns its problems, for a command that can wait a few seconds."""

import asyncio

from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.problem import Problem
from zktui.core.zookeeper.types import EnsembleKey
from zktui.monitoring.activity import read_activity, read_leases
from zktui.monitoring.client_access import read_access
from zktui.monitoring.combined_health import combine_healths
from zktui.monitoring.member_lookups import MemberLookups
from zktui.readers.failures.evictions import EvictionReader
from zktui.readers.health.measure import measure_health
from zktui.readers.waits import wait_for_fresh_view
from zktui.session import Session
from zktui.util.structs import replace


async def measure_problems(session: Session, key: EnsembleKey) -> tuple[Problem, ...]:
    ensemble = session.store.rebuild_view().get_ensemble(key)
    if ensemble is None:
        return ()
    health, leases = await asyncio.gather(
        measure_health(session.members, session.cluster, session.clock, ensemble), read_leases(session, [key.namespace])
    )

    # On a slow link, the measurement delays the polls, and their age would make the quorum unknown.
    cluster = await wait_for_fresh_view(session.store, session.clock)
    view = replace(cluster, ensembles=(cluster.get_ensemble(key) or ensemble,))
    lookups, activity, accesses, evictions = await asyncio.gather(
        MemberLookups(session).read(view),
        read_activity(session, view, leases),
        read_access(session, view, with_certificates=True),
        EvictionReader(session.objects, session.clock).read(view),
    )
    healths = combine_healths(view, {key: health}, accesses, histories={}, evictions=evictions, investigations={})
    return diagnose_all(view, lookups, activity, healths)[key]
