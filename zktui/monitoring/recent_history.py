"""Remembers the last ten minutes of each ensemble."""

from __future__ import annotations

from collections.abc import Mapping

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.facts import Activity
from zktui.core.health.history import RecentHistory
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session

Histories = Mapping[EnsembleKey, RecentHistory]


async def read_history(session: Session, view: ClusterView, activity: Activity) -> Histories:
    """Look back once, for a command."""
    return {}


class HistoryMonitor:
    def __init__(self, session: Session) -> None:
        self._session = session

    def update(self, view: ClusterView, displayed: EnsembleKey | None, activity: Activity) -> Histories:
        """Start the reads that are due, and return what is known. This never waits."""
        return {}

    async def close(self) -> None:
        pass
