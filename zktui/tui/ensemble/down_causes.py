"""Looks up why members of the displayed ensemble are down."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.session import Session

if TYPE_CHECKING:
    from zktui.core.diagnosis.absences import AbsenceCause, CauseMonitor


class DownCauses:
    """Reads the logs and Events of the members that are down. It makes no request while all of them serve."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._monitor: CauseMonitor | None = None

    def update(self, view: ClusterView, ensemble_view: EnsembleView | None) -> Sequence[AbsenceCause]:
        """Return the causes that are known by now. This never waits."""
        if ensemble_view is None or not _has_member_down(ensemble_view) or SourceKind.PODS in view.list_stale_sources():
            if self._monitor is not None:
                self._monitor.update(())
            return ()
        from zktui.core.diagnosis.absences import (  # noqa: PLC0415  # rarely needed
            CauseFinder,
            CauseMonitor,
            find_absences,
        )

        session = self._session
        if self._monitor is None:
            self._monitor = CauseMonitor(CauseFinder(session.logs, session.clock, session.objects), session.clock)
        absences = find_absences(ensemble_view.ensemble, ensemble_view.members, ensemble_view.config)
        return self._monitor.update(absences)

    async def close(self) -> None:
        if self._monitor is not None:
            await self._monitor.close()


def _has_member_down(ensemble: EnsembleView) -> bool:
    if ensemble.quorum.health is QuorumHealth.NO_QUORUM:
        return True
    return any(member.is_down for member in ensemble.members)
