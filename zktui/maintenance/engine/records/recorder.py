"""The records that a run leaves for others: client impact, Kubernetes Events, and the data for its report.

None of this may delay or stop the run. A failure here only becomes a journal line.
"""

import asyncio
import contextlib
import json
from collections.abc import Callable, Iterable
from typing import cast

from msgspec import to_builtins

from zktui.core.interfaces import ClientProbe, EventRecorder, EventSpec, ProbeSummary, Rejection, Success
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine.records.kube_events import build_events
from zktui.maintenance.report.probe_gaps import describe_longest_gap
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.journal.event import JournalEvent, JournalKind, JsonValue
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.concurrency import TaskSet
from zktui.util.crash_report import format_internal_error
from zktui.util.text import format_count

SHUTDOWN_TIMEOUT = 3.0
"""Seconds that the end of a run waits for pending Events, and for the probe to stop."""


class RunRecorder:
    """Drives the client probe and writes the Events of one run for the `Engine`. `append` writes a journal event."""

    def __init__(
        self,
        append: Callable[[JournalEvent], object],
        probe: ClientProbe | None = None,
        event_recorder: EventRecorder | None = None,
    ) -> None:
        self._append = append
        self._probe = probe
        self._event_recorder = event_recorder
        self._event_tasks = TaskSet()
        self._reported_errors: set[str] = set()
        """The reasons why an Event could not be written. Each is journaled once."""
        self._snapshot_count = 0
        self._last_snapshot_at: float | None = None
        self._longest_poll_gap = 0.0
        self._last_poll: tuple[float, float] | None = None
        self._finished = False
        self._resumed = False
        self._probe_off_reason = ""

    @property
    def probe_summary(self) -> ProbeSummary | None:
        return self._probe.summarize() if self._probe is not None else None

    def on_snapshot(self, snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble]) -> None:
        """Pass the current pods to the probe. If a pod list could not be read, the probe keeps the previous one."""
        self._snapshot_count += 1
        if self._last_snapshot_at is not None:
            self._longest_poll_gap = max(self._longest_poll_gap, snapshot.at - self._last_snapshot_at)
        self._last_snapshot_at = snapshot.at

        if self._probe is None or self._finished:
            return
        for ensemble in ensembles:
            pods = snapshot.pods.get(ensemble.key)
            if pods is not None and pods.value is not None:
                self._probe.start(ensemble, snapshot.get_member_pods(ensemble))

        if not self._probe_off_reason and (reason := self._probe.summarize().off):
            self._probe_off_reason = reason
            self._append(
                JournalEvent(seq=0, timestamp=0.0, kind=JournalKind.NOTE, text=reason, data={"code": "probe-off"})
            )

    def on_transition(self, before: MachineState, after: MachineState) -> None:
        """Write the Events for a state transition in the background."""
        self._resumed = after.start.part > 1
        poll_windows = (observation.poll_window for observation in after.observed.quorums.values())
        self._last_poll = max(poll_windows, default=None)

        if self._event_recorder is None:
            return
        for event in build_events(before, after):
            self._event_tasks.add(asyncio.create_task(self._write_event(self._event_recorder, event)))

    async def _write_event(self, event_recorder: EventRecorder, event: EventSpec) -> None:
        try:
            reply = await event_recorder.record(event)
        except Exception as error:  # noqa: BLE001 - report the failure, but never stop the run
            self._report_failure(format_internal_error(error), event)
            return
        if not isinstance(reply, Success):
            self._report_failure(reply.message if isinstance(reply, Rejection) else reply.error, event)

    def _report_failure(self, reason: str, event: EventSpec) -> None:
        if reason not in self._reported_errors:
            self._reported_errors.add(reason)
            target = f"{event.kind} {event.name}"
            text = f"Cannot write Event {event.reason} on {target}: {reason}"
            self._append(
                JournalEvent(seq=0, timestamp=0.0, kind=JournalKind.NOTE, text=text, data={"code": "event-failed"})
            )

    async def finish(self) -> None:
        """Stop the probe and journal its results, once the run has ended or is left unattended. Never raises."""
        self._finished = True
        summary = None
        if self._probe is not None:
            with contextlib.suppress(TimeoutError):
                summary = await asyncio.wait_for(self._probe.stop(), SHUTDOWN_TIMEOUT)

        if self._event_tasks:
            _, pending = await asyncio.wait(self._event_tasks, timeout=SHUTDOWN_TIMEOUT)
            for task in pending:
                task.cancel()
        self._journal_totals(summary)

    def _journal_totals(self, summary: ProbeSummary | None) -> None:
        data: dict[str, JsonValue] = {"readings": self._snapshot_count, "widest": round(self._longest_poll_gap, 3)}
        if self._last_poll is not None:
            data["polled"] = [*self._last_poll]
        if summary is not None:
            data["probe"] = cast(JsonValue, json.loads(json.dumps(to_builtins(summary))))

        text = describe_client_impact(summary, resumed=self._resumed)
        has_results = summary is not None and bool(summary.sessions)
        self._append(
            JournalEvent(
                seq=0, timestamp=0.0, kind=JournalKind.TOTALS, text=text, data=data, is_routine=not has_results
            )
        )


def describe_client_impact(summary: ProbeSummary | None, *, resumed: bool = False) -> str:
    """Describe this process's probe results in one line. They do not cover a resumed run's earlier parts."""
    if summary is None:
        return "No client probe"
    if not summary.sessions:
        return summary.off or "No client probe"

    failed = f"{summary.failures}/{summary.operations} operations failed"
    sessions = format_count(len(summary.sessions), "session")
    since = " since the run was resumed" if resumed else ""
    return f"Client probe{since}: {failed} in {sessions}, longest gap {describe_longest_gap(summary)}"
