"""Reads how clients reach the members."""

from __future__ import annotations

from collections.abc import Mapping

from zktui.core.cache.view import ClusterView
from zktui.core.health.access import ClientAccess
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session

Accesses = Mapping[EnsembleKey, ClientAccess]


async def read_access(session: Session, view: ClusterView) -> Accesses:
    """Read once, for a command. The view has its ensembles, but their members may not have been polled yet."""
    return {}


class AccessMonitor:
    def __init__(self, session: Session) -> None:
        self._session = session

    def update(self, view: ClusterView, displayed: EnsembleKey | None) -> Accesses:
        """Start the reads that are due, and return what is known. This never waits."""
        return {}

    async def close(self) -> None:
        pass
