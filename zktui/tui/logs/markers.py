"""Adds marker lines to the log for elections, quorum changes and the steps of a maintenance run."""

from __future__ import annotations

from collections.abc import Callable

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.late_replies import describe_late_members, list_late_members
from zktui.core.log_buffer import LogLine
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.logs.markers import make_step_marker
from zktui.logs.timestamps import format_log_stamp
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
        self._run_id = ""
        self._last_seq = 0

    def reset(self) -> None:
        """Forget the previous state. Called when another ensemble is shown."""
        self._leader = ""
        self._epoch = None
        self._quorum_lost = self._has_late_members = False
        self._run_id, self._last_seq = "", 0

    def update(self, ensemble: EnsembleView) -> None:
        quorum = ensemble.quorum
        if quorum.leader:
            epoch = quorum.epoch if quorum.epoch is not None else self._epoch
            if self._leader and (quorum.leader != self._leader or (self._epoch or 0) < (epoch or 0)):
                suffix = "again" if quorum.leader == self._leader else f"after {self._leader}"
                self._emit_marker(f"{quorum.leader} was elected leader {suffix}{f', epoch {epoch}' if epoch else ''}")
            self._leader, self._epoch = quorum.leader, epoch
        if quorum.health is QuorumHealth.NO_QUORUM and not self._quorum_lost and self._leader:
            late = list_late_members(ensemble.members, ensemble.config, self._session.clock.now())
            if not (late and self._has_late_members):
                self._emit_marker(describe_late_members(late) if late else "quorum was lost")
            self._quorum_lost, self._has_late_members = not late, bool(late)
        elif quorum.health is QuorumHealth.QUORUM and (self._quorum_lost or self._has_late_members):
            self._quorum_lost = self._has_late_members = False
            self._emit_marker(f"quorum again: {quorum.serving} of {quorum.voters} voters serve")
        self._emit_run_steps()

    def _emit_run_steps(self) -> None:
        engine = self._session.engine
        if engine is None:
            return
        if engine.run.id != self._run_id:
            self._run_id, self._last_seq = engine.run.id, 0
        events = engine.journal.tail(self._last_seq)
        if events:
            self._last_seq = events[-1].seq
            for event in select_markers(events):
                self._add_marker(make_step_marker(self._run_id, event.text, event.timestamp))

    def _emit_marker(self, text: str) -> None:
        """Add a marker with the current time."""
        self._add_marker(LogLine("", "", format_log_stamp(self._session.clock.timestamp()), text, marker=True))
