"""Adds marker lines to the log for elections, quorum changes and the steps of a maintenance run."""

from __future__ import annotations

from collections.abc import Callable

from zktui.core.cache.view import EnsembleView
from zktui.core.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.logs.markers import make_marker, to_step_marker
from zktui.maintenance.report.log_markers import select_markers
from zktui.session import Session

MarkerCallback = Callable[[LogLine], object]


class MarkerTracker:
    """Compares each view with the previous one, and passes a timestamped marker for each change to `add_marker`."""

    def __init__(self, session: Session, add_marker: MarkerCallback) -> None:
        self._session = session
        self._add_marker = add_marker
        self._leader = ""
        self._epoch: int | None = None
        self._quorum_lost = False
        self._has_late_members = False
        self._journal: object = None
        self._last_seq = 0

    def reset(self) -> None:
        """Forget the previous state. Called when another ensemble is shown."""
        self._leader = ""
        self._epoch = None
        self._quorum_lost = self._has_late_members = False
        self._journal, self._last_seq = None, 0

    def update(self, ensemble: EnsembleView) -> None:
        quorum = ensemble.quorum
        if quorum.leader:
            epoch = quorum.epoch if quorum.epoch is not None else self._epoch
            if self._leader and (quorum.leader != self._leader or (self._epoch or 0) < (epoch or 0)):
                is_same = quorum.leader == self._leader
                text = (
                    f"Leader re-elected: {quorum.leader}"
                    if is_same
                    else f"Leader changed: {self._leader} → {quorum.leader}"
                )
                self._emit_marker(LogLevel.WARN, f"{text} (epoch {epoch})" if epoch else text)
            self._leader, self._epoch = quorum.leader, epoch
        late = quorum.late
        if (late or quorum.health is QuorumHealth.NO_QUORUM) and not self._quorum_lost and self._leader:
            if not late:
                self._emit_marker(LogLevel.ERROR, "Quorum lost")
            elif not self._has_late_members:
                self._emit_marker(LogLevel.WARN, f"Quorum unconfirmed: {quorum.describe_late()}")
            self._quorum_lost, self._has_late_members = not late, bool(late)
        elif quorum.health is QuorumHealth.QUORUM and (self._quorum_lost or self._has_late_members):
            # A filter that shows the loss must also show its end.
            level, state = (LogLevel.ERROR, "restored") if self._quorum_lost else (LogLevel.WARN, "confirmed")
            self._quorum_lost = self._has_late_members = False
            self._emit_marker(level, f"Quorum {state}: {quorum.serving}/{quorum.voters} up")
        self._emit_run_steps(ensemble)

    def _emit_run_steps(self, ensemble: EnsembleView) -> None:
        engine = self._session.engine
        if engine is None:
            return
        if engine.journal is not self._journal:  # a resumed run keeps its id, but numbers its events from 1 again
            self._journal, self._last_seq = engine.journal, 0
        events = engine.journal.tail(self._last_seq)
        if events:
            self._last_seq = events[-1].seq
            members = {member.pod.name for member in ensemble.members}
            members.update(
                pod.pod.name for node in engine.run.nodes for pod in node.pods if pod.ensemble == ensemble.key
            )
            for event in select_markers(events):
                self._add_marker(to_step_marker(engine.run.id, event, members))

    def _emit_marker(self, level: LogLevel, text: str) -> None:
        """Add a marker with the current time."""
        self._add_marker(make_marker(level, text, self._session.clock.timestamp()))
