"""The part of the ensembles' health that needs no wait while they are healthy, for `status`."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.health.model import Health, MemberHealth
from zktui.core.health.open_files import assess_open_files
from zktui.core.zookeeper.data_comparison import has_unequal_counts
from zktui.core.zookeeper.types import EnsembleKey
from zktui.readers.health.data_reader import DataReader
from zktui.session import Session

COMPARISON_SECONDS = 3.0


async def read_quick_health(session: Session, view: ClusterView) -> Mapping[EnsembleKey, Health]:
    """Judge what the polls have brought. This makes requests only if the members' znode counts differ."""
    healths = await asyncio.gather(*(_read_health(session, ensemble) for ensemble in view.ensembles))
    return {ensemble.key: health for ensemble, health in zip(view.ensembles, healths, strict=True)}


async def _read_health(session: Session, view: EnsembleView) -> Health:
    members: dict[str, MemberHealth] = {}
    for member in view.members:
        if member.report.detail is not None:
            members[member.pod.name] = MemberHealth(open_files=assess_open_files(member.report.detail.metrics))

    data = None
    if has_unequal_counts(view.members, beyond_lag=True):
        reader = DataReader(session.members, session.clock, view.ensemble)
        with suppress(TimeoutError):
            async with asyncio.timeout(COMPARISON_SECONDS):
                data = await reader.compare(view.members, COMPARISON_SECONDS)
    return Health(members=members, data=data)
