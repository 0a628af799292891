"""Looks up the members that fail, in all of a session's ensembles."""

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.facts import Facts, Lookup
from zktui.core.diagnosis.suspects import MAX_SUSPECTS, Suspect, find_suspects
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session
from zktui.util.structs import replace
lazy from zktui.readers.failures.lookups import LookupMonitor, LookupReader

MAX_WATCHED = 2 * MAX_SUSPECTS
"""The most members whose lookups are repeated, however many ensembles fail."""


class MemberLookups:
    """Makes no request, and does not load the code that reads logs, while all members are healthy."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._monitor: LookupMonitor | None = None

    async def read(self, view: ClusterView) -> tuple[Lookup, ...]:
        """Look up all members that fail, and wait for the results."""
        suspects = _list_suspects(view, displayed=None)
        if not suspects:
            return ()
        monitor = self._load_monitor()
        return await monitor.read_now(suspects)

    def update(self, view: ClusterView, displayed: EnsembleKey | None = None) -> tuple[Lookup, ...]:
        """Return the lookups that have finished, without waiting. With `displayed`, only its logs are read."""
        suspects = _list_suspects(view, displayed) if view.is_live(SourceKind.PODS) else []
        if not suspects and self._monitor is None:
            return ()
        return self._load_monitor().update(suspects[:MAX_WATCHED])

    async def close(self) -> None:
        if self._monitor is not None:
            await self._monitor.close()

    def _load_monitor(self) -> LookupMonitor:
        if self._monitor is None:
            session = self._session
            self._monitor = LookupMonitor(LookupReader(session.logs, session.clock, session.objects), session.clock)
        return self._monitor


def _list_suspects(view: ClusterView, displayed: EnsembleKey | None) -> list[Suspect]:
    suspects: list[Suspect] = []
    for ensemble in sorted(view.ensembles, key=lambda ensemble: ensemble.key != displayed):
        found = find_suspects(Facts.from_view(view, ensemble))
        if displayed not in (None, ensemble.key):
            found = [replace(suspect, wants_quote=False) for suspect in found]
        suspects += found
    return suspects
