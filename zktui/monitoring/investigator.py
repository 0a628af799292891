"""Looks for the cause of a member that keeps looking or is slow."""

from __future__ import annotations

from collections.abc import Mapping

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.facts import Activity
from zktui.core.health.investigation import Investigation
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session

Investigations = Mapping[EnsembleKey, Investigation]


async def investigate(session: Session, view: ClusterView, diagnosis: Diagnosis, activity: Activity) -> Investigations:
    """Make one round of tests, for a command."""
    return {}


class Investigator:
    def __init__(self, session: Session) -> None:
        self._session = session

    def update(
        self, view: ClusterView, displayed: EnsembleKey | None, diagnosis: Diagnosis, activity: Activity
    ) -> Investigations:
        """Start the tests that the last `diagnosis` calls for, and return what is known. This never waits."""
        return {}

    async def close(self) -> None:
        pass
