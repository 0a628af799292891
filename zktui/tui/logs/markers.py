"""What happened to an ensemble, told among its logs: elections, and the steps of a maintenance."""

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

Note = Callable[[LogLine], object]


class Happenings:
    """Compares each view with the one before; `note` is told of what is new, and when it was seen."""

    def __init__(self, session: Session, note: Note) -> None:
        self._session = session
        self._note = note
        self._leader = ""
        self._epoch: int | None = None
        self._lost = False
        self._late = False
        self._run = ""
        self._steps = 0

    def forget(self) -> None:
        """Another ensemble is shown."""
        self._leader = ""
        self._epoch: int | None = None
        self._lost = self._late = False
        self._run, self._steps = "", 0

    def see(self, view: EnsembleView) -> None:
        quorum = view.quorum
        if quorum.leader:
            new = quorum.epoch if quorum.epoch is not None else self._epoch
            if self._leader and (quorum.leader != self._leader or (self._epoch or 0) < (new or 0)):
                after = "again" if quorum.leader == self._leader else f"after {self._leader}"
                self._tell(f"{quorum.leader} was elected leader {after}{f', epoch {new}' if new else ''}")
            self._leader, self._epoch = quorum.leader, new
        if quorum.health is QuorumHealth.NO_QUORUM and not self._lost and self._leader:
            late = list_late_members(view.members, view.config, self._session.clock.now())
            if not (late and self._late):
                self._tell(describe_late_members(late) if late else "quorum was lost")
            self._lost, self._late = not late, bool(late)
        elif quorum.health is QuorumHealth.QUORUM and (self._lost or self._late):
            self._lost = self._late = False
            self._tell(f"quorum again: {quorum.serving} of {quorum.voters} voters serve")
        self._see_run()

    def _see_run(self) -> None:
        engine = self._session.engine
        if engine is None:
            return
        if engine.run.id != self._run:
            self._run, self._steps = engine.run.id, 0
        events = engine.journal.tail(self._steps)
        if events:
            self._steps = events[-1].seq
            for event in select_markers(events):
                self._note(make_step_marker(self._run, event.text, event.timestamp))

    def _tell(self, text: str) -> None:
        """Something that was noticed just now."""
        self._note(LogLine("", "", format_log_stamp(self._session.clock.timestamp()), text, marker=True))
