"""Adds marker lines to the log for elections, quorum changes and the steps of a maintenance run."""

from collections.abc import Callable

from zktui.core.cache.view import EnsembleView
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.incident.step_markers import to_step_marker
from zktui.logs.markers import make_marker
from zktui.maintenance.report.log_markers import drop_other_pods, select_markers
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
        self._quorum_lost = False
        self._has_late_members = False
        self._journal = None
        self._last_seq = 0

    def update(self, ensemble: EnsembleView) -> None:
        self._track_leader(ensemble.quorum)
        self._track_quorum(ensemble.quorum)
        self._emit_run_steps(ensemble)

    def _track_leader(self, quorum: QuorumStatus) -> None:
        if not quorum.leader:
            return

        epoch = quorum.epoch if quorum.epoch is not None else self._epoch
        epoch_note = f" (epoch {epoch})" if epoch else ""
        has_newer_epoch = (self._epoch or 0) < (epoch or 0)
        if self._leader and quorum.leader != self._leader:
            self._emit_marker(LogLevel.WARN, f"Leader changed: {self._leader} → {quorum.leader}{epoch_note}")
        elif self._leader and has_newer_epoch:
            self._emit_marker(LogLevel.WARN, f"Leader re-elected: {quorum.leader}{epoch_note}")

        self._leader = quorum.leader
        self._epoch = epoch

    def _track_quorum(self, quorum: QuorumStatus) -> None:
        had_quorum = bool(self._leader) and not self._quorum_lost
        if had_quorum and quorum.late:
            if not self._has_late_members:
                self._emit_marker(LogLevel.WARN, f"Quorum unconfirmed: {quorum.describe_late()}")
            self._has_late_members = True
        elif had_quorum and quorum.health is QuorumHealth.NO_QUORUM:
            self._emit_marker(LogLevel.ERROR, "Quorum lost")
            self._quorum_lost = True
            self._has_late_members = False
        elif quorum.health is QuorumHealth.QUORUM and (self._quorum_lost or self._has_late_members):
            # A filter that shows the loss must also show its end.
            level = LogLevel.ERROR if self._quorum_lost else LogLevel.WARN
            state = "restored" if self._quorum_lost else "confirmed"
            self._quorum_lost = False
            self._has_late_members = False
            self._emit_marker(level, f"Quorum {state}: {quorum.serving}/{quorum.voters} up")

    def _emit_run_steps(self, ensemble: EnsembleView) -> None:
        engine = self._session.engine
        if engine is None:
            return
        if engine.journal is not self._journal:  # a resumed run keeps its id, but numbers its events from 1 again
            self._journal = engine.journal
            self._last_seq = 0

        events = engine.journal.tail(self._last_seq)
        if events:
            self._last_seq = events[-1].seq
            members = {member.pod.name for member in ensemble.members}
            for node in engine.run.nodes:
                members.update(pod.key.name for pod in node.pods if pod.ensemble == ensemble.key)
            for event in drop_other_pods(select_markers(events), ensemble.ensemble.namespace, members):
                self._add_marker(to_step_marker(engine.run.id, event, members))

    def _emit_marker(self, level: LogLevel, text: str) -> None:
        """Add a marker with the current time."""
        self._add_marker(make_marker(level, text, self._session.clock.timestamp()))
