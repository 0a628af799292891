"""Counts the expired sessions of a run's ensembles, assigns them to its steps, and journals them."""

import asyncio
import math
from collections.abc import Callable, Collection, Sequence

from zktui.core.interfaces import ClientProbe, Clock, LogSource, MemberClient
from zktui.maintenance.model.run import NodeRun, NodeStep, PodStep, Run
from zktui.maintenance.report.session_counts import collect_session_counts
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.model.client_sessions import JSON_KEY, ExpiryStep, SessionCount
from zktui.safety.monitor.session_counter import SessionCounter
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace
from zktui.util.text import format_count

JOURNAL_INTERVAL = 5.0
"""The fewest seconds between two entries about expiries in one ensemble. Some ensembles expire sessions all day."""
LEASE_RENEWAL_MARGIN = 10.0
"""Seconds for which a killed process may have lived after its last journal entry."""
_EXPIRY_STEPS = {
    NodeStep.CORDON: ExpiryStep.DRAIN,
    NodeStep.DRAIN: ExpiryStep.DRAIN,
    NodeStep.DRAINED: ExpiryStep.REJOIN,
    NodeStep.HOLD: ExpiryStep.HOLD,
    NodeStep.UNCORDON: ExpiryStep.UNCORDON,
    NodeStep.REJOIN: ExpiryStep.REJOIN,
}


class RunSessions:
    """One `SessionCounter` for each ensemble of a run."""

    def __init__(
        self,
        state: MachineState,
        members: MemberClient,
        clock: Clock,
        *,
        logs: LogSource | None = None,
        probe: ClientProbe | None = None,
        earlier_events: Sequence[JournalEvent] = (),
    ) -> None:
        """Create the counters. `earlier_events` is the journal of a resumed run's earlier parts on this machine."""
        self._clock = clock
        self._probe = probe
        self._counters: list[SessionCounter] = []
        self._journaled: dict[str, tuple[float, SessionCount]] = {}
        """The time and the count of the last journal entry, by ensemble."""

        earlier = {count.ensemble: count for count in collect_session_counts(earlier_events)}
        for ensemble in state.ensembles:
            name = f"{ensemble.namespace}/{ensemble.name}"
            so_far = earlier.get(name, SessionCount(name)) if state.start.part > 1 else None
            counter = SessionCounter(
                members, clock, logs, ensemble, earlier=so_far, count_own_znodes=self._count_znodes
            )
            if so_far is not None:
                self._journaled[name] = -math.inf, so_far

            if state.run.plan.options.probe and (killed_at := _find_kill_time(earlier_events)) is not None:
                lost_at = clock.now() - max(0.0, clock.timestamp() - killed_at - LEASE_RENEWAL_MARGIN)
                counter.ledger.inherit_abandoned(ensemble.statefulset.replicas, lost_at)
            self._counters.append(counter)

    def update(self, snapshot: ClusterSnapshot, state: MachineState) -> None:
        if state.start.abandoning:
            return
        for counter in self._counters:
            counter.update(snapshot, state.drain.evicted)

    def start_reads(self) -> None:
        for counter in self._counters:
            counter.start_reads()

    async def read_now(self) -> None:
        await asyncio.gather(*(counter.read_now() for counter in self._counters))

    async def close(self) -> None:
        await asyncio.gather(*(counter.close() for counter in self._counters))

    def count(self, run: Run, append: Callable[[JournalEvent], object]) -> tuple[SessionCount, ...]:
        """Return the counts, with the new expiries in the run's current step. `append` journals what has changed."""
        node = run.node
        if node is None:
            step = ExpiryStep.END
            name = ""
        else:
            step = _EXPIRY_STEPS.get(node.step, ExpiryStep.WAIT)
            name = node.name

        if node is not None and _may_be_stopping_pods(node):
            for counter in self._counters:
                counter.ledger.record_disruption(self._clock.now())

        counts = tuple(counter.count(step, name) for counter in self._counters)
        for count in counts:
            self._journal(count, name, append)
        return counts

    def _journal(self, count: SessionCount, node: str, append: Callable[[JournalEvent], object]) -> None:
        """Journal the start of the count, and then the steps that have changed since the last entry."""
        now = self._clock.now()
        journaled_at, journaled = self._journaled.get(count.ensemble, (-math.inf, None))
        if not count.has_source or now - journaled_at < JOURNAL_INTERVAL:
            return

        journaled_steps = journaled.steps if journaled is not None else ()
        changed = replace(count, steps=tuple(step for step in count.steps if step not in journaled_steps))
        if changed.steps:
            text = _describe_new_expiries(changed, journaled)
            self._journaled[count.ensemble] = (now, count)
        elif journaled is None or not journaled.has_source:
            text = _describe_start(count)
            self._journaled[count.ensemble] = (-math.inf, count)  # the first expiry is journaled at once
        else:
            return

        if len(self._counters) > 1:
            text = f"{count.ensemble}: {text}"
        data = changed.to_json() | {"expired": count.expired}
        append(
            JournalEvent(
                seq=0,
                timestamp=0.0,
                kind=JournalKind.SESSIONS,
                text=text,
                node=node,
                data={JSON_KEY: [data]},
                is_routine=not changed.steps,
            )
        )

    def _count_znodes(self, pods: Collection[tuple[str, str]]) -> int:
        """Return the probe's ephemeral znodes. Each session that writes has one."""
        sessions = self._probe.summarize().sessions if self._probe is not None else ()
        return sum(session.writes > 0 for session in sessions if (session.namespace, session.home) in pods)


def _may_be_stopping_pods(node: NodeRun) -> bool:
    is_evicting = any(pod.step in (PodStep.EVICT, PodStep.TERMINATING) for pod in node.pods)
    return is_evicting or node.active_work is not None  # A reboot stops the DaemonSets' pods.


def _describe_start(count: SessionCount) -> str:
    text = "Counting expired sessions"
    if count.ephemerals_before is not None:
        text += f" ({format_count(count.ephemerals_before, 'ephemeral znode')})"
    return text


def _describe_new_expiries(changed: SessionCount, journaled: SessionCount | None) -> str:
    text = "; ".join(step.describe() for step in changed.steps)
    journaled_own = journaled.maybe_own if journaled is not None else 0
    if new_own := changed.maybe_own - journaled_own:
        text += f". {new_own} may be zktui's own"
    return text


def _find_kill_time(events: Sequence[JournalEvent]) -> float | None:
    """Return the time of the last event, if the process that wrote it never closed its probe's sessions."""
    last = next((e.kind for e in reversed(events) if e.kind in (JournalKind.PLAN, JournalKind.TOTALS)), None)
    return events[-1].timestamp if last == JournalKind.PLAN else None
