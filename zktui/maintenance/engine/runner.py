"""The engine, which carries out the state machine's effects through the clients and feeds the results back.

It runs independently of any front end. Readers can attach at any time, read `run`, `journal`, `timeline` and `members`,
and wait on an event for changes. All time comes from the `Clock`, so that tests can use virtual time.

A change in the store wakes a waiting run. The store is never the basis of a decision, only a reason to read.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Collection, Hashable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from itertools import zip_longest
from typing import cast

from msgspec import Struct

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.facts import Lookup
from zktui.core.diagnosis.suspects import find_suspects
from zktui.core.interfaces import (
    ClientProbe,
    Clock,
    EventRecorder,
    EvictionReceipt,
    KubeClient,
    MemberClient,
    NoResponse,
    ProbeSummary,
    Reply,
)
from zktui.core.kube.objects import Lease, Node
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member
from zktui.maintenance.engine.hold.exec_driver import ExecDriver
from zktui.maintenance.engine.lifecycle.outcome import build_outcome
from zktui.maintenance.engine.records.recorder import RunRecorder
from zktui.maintenance.engine.records.run_sessions import RunSessions
from zktui.maintenance.engine.requests.remediate import send_remediation
from zktui.maintenance.engine.state_machine import step
from zktui.maintenance.model.node_work import ExecOutput
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.model.run import BudgetSample, Run, RunCommand
from zktui.maintenance.report.archive import save_report
from zktui.maintenance.rules.waived_ensembles import is_waived
from zktui.maintenance.state.debug_log import RunLog
from zktui.maintenance.state.effects import (
    AnnotateNode,
    AppendEvent,
    AttachExec,
    Change,
    CommandInput,
    CordonNode,
    CreateLease,
    Effect,
    EvictionRepliesInput,
    EvictPod,
    EvictPods,
    ExecEndedInput,
    Input,
    JournalFailureInput,
    QuestionInput,
    ReadSnapshot,
    ReplyInput,
    SetTimer,
    SnapshotInput,
    StartExec,
    StartInput,
    StopExec,
    TimerInput,
    UpdateLease,
)
from zktui.maintenance.state.exec_process import ExecLauncher
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.pdb_timeline import BudgetTimeline
from zktui.maintenance.state.run_state import MachineState
from zktui.readers.failures.lookups import LookupMonitor, LookupReader
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import FileJournal, Journal, JournalError
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.collect import read_snapshot
from zktui.util.crash_report import format_internal_error
from zktui.util.debug_log import log_crash
from zktui.util.structs import replace


class StoreWatch(Struct, frozen=True):
    """The part of the store that a run needs."""

    changes: Callable[[], AbstractAsyncContextManager[asyncio.Event]]
    """Provides an event that is set after each change of the view. The waiter clears it."""
    view: Callable[[], ClusterView]


async def watch_store(
    store_watch: StoreWatch, ensembles: Collection[EnsembleKey], on_change: Callable[[], None]
) -> None:
    """Call `on_change` whenever a condition that a run waits for may have changed. Runs until canceled."""
    previous = _compute_fingerprint(store_watch.view(), ensembles)
    async with store_watch.changes() as changed:
        while True:
            await changed.wait()
            changed.clear()
            current = _compute_fingerprint(store_watch.view(), ensembles)
            if current != previous:
                previous = current
                on_change()


def _compute_fingerprint(view: ClusterView, ensembles: Collection[EnsembleKey]) -> Hashable:
    """Return a comparable summary of the ensembles' pod states, member modes and PDB counts."""
    members: list[Hashable] = []
    budgets: list[Hashable] = []
    for ensemble_view in view.ensembles:
        if ensemble_view.ensemble.key not in ensembles:
            continue
        for member in ensemble_view.members:
            pod = member.pod
            members.append(
                (pod.uid, pod.node, pod.phase, pod.ready, pod.is_terminating, pod.reason, member.report.mode)
            )
        for pdb in ensemble_view.budgets:
            budgets.append(
                (pdb.uid, pdb.disruptions_allowed, pdb.current_healthy, pdb.desired_healthy, pdb.expected_pods)
            )
    return tuple(members), tuple(budgets)


WATCH_WAKE_DELAY = 0.1
"""Seconds until the next snapshot if the watch cache changed while one was being read."""


class Engine:
    """Executes one run. It must be used from a single event loop, and does not depend on its readers."""

    def __init__(
        self,
        state: MachineState,
        cluster: KubeClient,
        members: MemberClient,
        clock: Clock,
        journal: Journal,
        *,
        probe: ClientProbe | None = None,
        event_recorder: EventRecorder | None = None,
        store_watch: StoreWatch | None = None,
        lookups: LookupReader | None = None,
        launcher: ExecLauncher | None = None,
        sessions: RunSessions | None = None,
    ) -> None:
        """Create the engine without starting the run.

        `probe` measures client impact during the run, and the engine starts and stops it. `event_recorder` writes
        Events on the changed objects. `store_watch` signals when to read again. `lookups` reads why a member does not
        rejoin. `launcher` starts the --exec command. `sessions` counts the expired sessions.
        """
        self._state = state
        self._cluster = cluster
        self._member_client = members
        self._clock = clock
        self._journal = journal
        self._recorder = RunRecorder(self._append, probe, event_recorder)
        self._sessions = sessions or RunSessions(state, members, clock)
        self._finish_task: asyncio.Task[None] | None = None
        self._timeline = BudgetTimeline()
        self._log = RunLog()
        self._members: tuple[Member, ...] = ()
        self._waiters: set[asyncio.Event] = set()
        self._ended = asyncio.Event()
        self._started = False
        self._task: asyncio.Task[None] | None = None
        """The read or change in flight."""
        self._timer: asyncio.Task[None] | None = None
        self._store_watch = store_watch
        self._lookup_monitor = LookupMonitor(lookups, clock) if lookups is not None else None
        self._watch_task: asyncio.Task[None] | None = None
        self._store_changed = False
        """Whether the watch cache has changed since the current read began."""
        self._exec = ExecDriver(launcher, state.run.id, self._notify, lambda result: self._feed(ExecEndedInput(result)))

    @property
    def run(self) -> Run:
        """The latest state of the run."""
        return self._state.run

    @property
    def journal(self) -> Journal:
        return self._journal

    @property
    def timeline(self) -> tuple[BudgetSample, ...]:
        """A bounded history of PDB status during the run, oldest first."""
        return self._timeline.samples

    @property
    def members(self) -> tuple[Member, ...]:
        """The members of the plan's ensembles in the latest snapshot, with their reports."""
        return self._members

    @property
    def probe(self) -> ProbeSummary | None:
        """The client impact measured so far, or None if there is no probe."""
        return self._recorder.probe_summary

    @property
    def exec_output(self) -> ExecOutput:
        """The output of the latest attempt of the --exec command."""
        return self._exec.output

    @property
    def outcome(self) -> RunOutcome:
        """How the run has ended, or else what would be true if it were left unattended now."""
        return self.run.outcome or build_outcome(self._state, "zktui exited. The run is unattended", self._clock.now())

    def continue_without_terminal(self) -> None:
        """Declare that no user can resume the run, so that a pause ends with its cause or at --timeout."""
        self._state = replace(self._state, pause=replace(self._state.pause, has_terminal=False))

    def send_command(self, command: RunCommand) -> None:
        """Apply a command and update `run` before returning. If it is rejected, `run.message` gives the reason."""
        if self._started:
            self._feed(CommandInput(command))

    def set_question_open(self, *, is_open: bool) -> None:
        """Start no cordon, eviction or command while the user is being asked whether to abort, quit or skip."""
        if not self._started:
            self._state = replace(self._state, requests=replace(self._state.requests, is_question_open=is_open))
        elif is_open != self._state.requests.is_question_open:
            self._feed(QuestionInput(is_open))

    @asynccontextmanager
    async def subscribe(self) -> AsyncGenerator[asyncio.Event]:
        """Provide an event that is set after each change of `run`, `journal`, `timeline`, `members` or `exec_output`.

        The reader clears the event.
        """
        event = asyncio.Event()
        self._waiters.add(event)
        try:
            yield event
        finally:
            self._waiters.discard(event)

    async def drive(self) -> Run:
        """Execute the run and return its final state. Concurrent calls wait for the same end.

        On cancellation, the change in flight is still awaited, and the run is left unattended.
        """
        if not self._started:
            self._started = True
            if self._store_watch is not None:
                keys = frozenset(ensemble.key for ensemble in self._state.ensembles)
                self._watch_task = asyncio.get_running_loop().create_task(
                    watch_store(self._store_watch, keys, self._on_store_change)
                )
            self._feed(StartInput())

        try:
            await self._ended.wait()
        except asyncio.CancelledError:
            await self._detach()
            raise
        await self._finish_once()
        return self.run

    async def _finish_once(self, last_event: JournalEvent | None = None) -> None:
        """Record the client impact, the last event and the report exactly once, however many callers wait."""
        if self._finish_task is None:
            self._finish_task = asyncio.get_running_loop().create_task(self._finish(last_event))
        await asyncio.shield(self._finish_task)

    async def _finish(self, last_event: JournalEvent | None) -> None:
        await self._exec.detach()
        if self._lookup_monitor is not None:
            await self._lookup_monitor.close()
        await self._sessions.close()
        await self._recorder.finish()

        if last_event is not None:
            self._append(last_event)
        if isinstance(self._journal, FileJournal):
            await self._save_report(self._journal)
        self._notify()

    async def _save_report(self, journal: FileJournal) -> None:
        try:
            problem = await asyncio.to_thread(save_report, journal.path)
        except Exception as error:  # noqa: BLE001 - a bug in the report must not fail the run
            problem = f"Internal error: cannot create the report ({format_internal_error(error)})."
        if problem:
            self._append(
                JournalEvent(seq=0, timestamp=0.0, kind=JournalKind.NOTE, text=problem, data={"code": "report-failed"})
            )

    async def _detach(self) -> None:
        """Stop taking steps. A change in flight is awaited, so that its outcome reaches the journal."""
        self._stop_timer()
        while (
            self._task is not None
            and not self._task.done()
            and not isinstance(self._state.pending_effect, ReadSnapshot)
        ):
            await asyncio.wait({self._task})

        self._ended.set()
        for task in (self._task, self._timer, self._watch_task):
            if task is not None:
                task.cancel()

        if self.run.outcome is not None:  # it has journaled its end, and only the release of its Lease may be missing
            await self._finish_once()
            return

        self._count_sessions()
        outcome = self.outcome
        self._state = replace(self._state, run=replace(self.run, outcome=outcome))
        await self._finish_once(
            JournalEvent(seq=0, timestamp=0.0, kind=JournalKind.NOTE, text=outcome.message, data=outcome.to_json())
        )

    def _feed(self, event: Input) -> None:
        """Step the state machine with one input and start its effects. A bug fails the run and lists its cordons."""
        if self._ended.is_set():
            return

        before = self._state
        try:
            self._count_sessions()
            self._state, effects = step(self._state, event, self._clock.now())
            self._log.record_step(event, self.run, effects)
            journal_error = self._execute(effects)
            if journal_error:
                self._state, _ = step(self._state, JournalFailureInput(journal_error), self._clock.now())
        except Exception as error:  # noqa: BLE001 - a bug must end the run with a list of its cordons
            self._on_internal_error(error)

        self._recorder.on_transition(before, self._state)
        self._notify()

    def _count_sessions(self) -> None:
        """Bring the run's counts up to date, until its outcome has fixed them."""
        if self.run.outcome is None:
            counts = self._sessions.count(self.run, self._append)
            if counts != self.run.sessions:
                self._state = replace(self._state, run=replace(self.run, sessions=counts))

    def _notify(self) -> None:
        """Wake the readers and, if the run has ended, the callers of `drive`."""
        if self.run.status.has_ended:
            self._stop_timer()
            self._ended.set()
            if self._watch_task is not None:
                self._watch_task.cancel()
        for waiter in self._waiters:
            waiter.set()

    def _execute(self, effects: tuple[Effect, ...]) -> str:
        """Execute the effects in order. If a journal write fails, skip the rest and return the error, else ""."""
        for effect, following in zip_longest(effects, effects[1:]):
            match effect:
                case AppendEvent(event):
                    # A sync for each of a hundred pods would block the event loop.
                    if journal_error := self._append(event, sync=not isinstance(following, AppendEvent)):
                        return journal_error
                case SetTimer(at):
                    self._set_timer(at)
                case ReadSnapshot():
                    self._task = asyncio.get_running_loop().create_task(self._read_snapshot(effect))
                case EvictPods(evictions):
                    self._task = asyncio.get_running_loop().create_task(self._evict_together(evictions))
                case StartExec() | AttachExec() | StopExec():
                    self._exec.execute(effect)
                case _:
                    self._task = asyncio.get_running_loop().create_task(self._apply_change(effect))
        return ""

    def _append(self, event: JournalEvent, *, sync: bool = True) -> str:
        try:
            self._journal.append(replace(event, timestamp=self._clock.timestamp()), sync=sync)
        except JournalError as error:
            return str(error)
        return ""

    def _set_timer(self, at: float) -> None:
        self._stop_timer()
        if self._store_changed:
            at = min(at, self._clock.now() + WATCH_WAKE_DELAY)
            self._store_changed = False
        self._timer = asyncio.get_running_loop().create_task(self._run_timer(at))

    async def _run_timer(self, at: float) -> None:
        await self._clock.sleep(max(0.0, at - self._clock.now()))
        self._timer = None
        self._feed(TimerInput())

    def _on_store_change(self) -> None:
        """Wake the run now or, if a read is in flight, soon after that read."""
        if self._timer is None:
            self._store_changed = True
        else:
            self._stop_timer()
            self._feed(TimerInput())

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    async def _read_snapshot(self, effect: ReadSnapshot) -> None:
        try:
            if effect.scope.for_gates and effect.scope.uncached and self._is_member_announced():
                await self._sessions.read_now()  # Its count dies with it. Reading it later would age the evidence.
            previous = self._state.snapshot
            if previous is None and (failed_paths := self._state.start.failed_paths):
                previous = ClusterSnapshot(self._clock.now(), self._clock.timestamp(), paths=failed_paths)
            snapshot = await read_snapshot(self._cluster, self._member_client, self._clock, effect.scope, previous)

            ensembles = self._state.ensembles
            self._timeline.sample(snapshot, ensembles)
            self._members = tuple(member for ensemble in ensembles for member in snapshot.list_members(ensemble))
            guarded = [ensemble for ensemble in ensembles if not is_waived(self._state, ensemble)]
            self._recorder.on_snapshot(snapshot, guarded)
            self._sessions.update(snapshot, self._state)
            lookups = self._update_lookups(snapshot, guarded)
        except Exception as error:  # noqa: BLE001 - none of this raises, and a bug must not leave the run hanging
            self._on_internal_error(error)
            self._notify()
            return
        self._feed(SnapshotInput(snapshot, lookups))

    def _is_member_announced(self) -> bool:
        return any(self._state.intent == Intent(IntentVerb.EVICT, member.pod.uid) for member in self._members)

    def _update_lookups(self, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> tuple[Lookup, ...]:
        """Return the lookups that have finished. They run in the background, so no snapshot waits for them."""
        if self._lookup_monitor is None:
            return ()
        suspects = [suspect for ensemble in ensembles for suspect in find_suspects(snapshot.build_facts(ensemble))]
        return self._lookup_monitor.update(suspects)

    async def _apply_change(self, change: Change) -> None:
        if isinstance(change, EvictPod) and self._is_member_announced():
            self._sessions.start_reads()
        reply = await self._try_send(change)
        if isinstance(change, CordonNode) and not change.unschedulable and self.run.is_on_last_node:
            await self._sessions.read_now()  # The run can end with this reply.
        self._feed(ReplyInput(change, reply))

    async def _evict_together(self, evictions: tuple[EvictPod, ...]) -> None:
        replies = cast("list[Reply[EvictionReceipt]]", await asyncio.gather(*map(self._try_send, evictions)))
        self._feed(EvictionRepliesInput(dict(zip(evictions, replies, strict=True))))

    async def _try_send(self, change: Change) -> Reply[EvictionReceipt] | Reply[Node] | Reply[Lease] | Reply[object]:
        sent_at = self._clock.now()
        try:
            return await self._send(change)
        except Exception as error:  # noqa: BLE001 - the change may have taken effect, so its outcome is unknown
            return NoResponse(format_internal_error(error), sent_at)

    async def _send(self, change: Change) -> Reply[EvictionReceipt] | Reply[Node] | Reply[Lease] | Reply[object]:
        match change:
            case EvictPod(pod, grace):
                return await self._cluster.evict(pod, grace)
            case CordonNode(node, unschedulable, annotations):
                return await self._cluster.cordon(node, unschedulable, annotations)
            case CreateLease(lease):
                return await self._cluster.create_lease(lease)
            case UpdateLease(lease):
                return await self._cluster.update_lease(lease)
            case AnnotateNode(node, annotations):
                return await self._cluster.annotate_node(node, annotations)
            case _:
                return await send_remediation(self._cluster, change)

    def _on_internal_error(self, error: Exception) -> None:
        log_crash(error)
        reason = f"Internal error: the run stopped ({format_internal_error(error)})"
        now = self._clock.now()
        outcome = build_outcome(replace(self._state, closing=RunStatus.FAILED), reason, now)
        data = outcome.to_json() | {"code": "internal-error"}
        self._append(JournalEvent(seq=0, timestamp=0.0, kind=JournalKind.FAILED, text=outcome.message, data=data))

        failed = replace(self.run, status=RunStatus.FAILED, reason=reason, reason_code="internal-error", ended_at=now)
        self._state = replace(self._state, run=replace(failed, message=outcome.message, outcome=outcome))
