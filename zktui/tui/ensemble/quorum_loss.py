"""Looks up why members are down while the displayed ensemble has no quorum."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.deltas import SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.session import Session

if TYPE_CHECKING:
    from zktui.core.diagnosis.absences import CauseMonitor


class QuorumLossCauses:
    """Reads the logs and Events of the members that are down. It makes no request while there is a quorum."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._monitor: CauseMonitor | None = None

    def update(self, view: ClusterView, ensemble: EnsembleView | None) -> Mapping[str, str]:
        """Return the causes that are known by now, by member name. This never waits."""
        is_lost = ensemble is not None and ensemble.quorum.health is QuorumHealth.NO_QUORUM
        if ensemble is None or not is_lost or SourceKind.PODS in view.list_stale_sources():
            if self._monitor is not None:
                self._monitor.update(())
            return {}
        from zktui.core.diagnosis.absences import CauseFinder, CauseMonitor, find_absences  # noqa: PLC0415  # rarely needed

        session = self._session
        self._monitor = self._monitor or CauseMonitor(CauseFinder(session.logs, session.objects), session.clock)
        absences = find_absences(ensemble.ensemble, ensemble.members, ensemble.config)
        return {entry.absence.name: entry.cause for entry in self._monitor.update(absences)}

    async def close(self) -> None:
        if self._monitor is not None:
            await self._monitor.close()
