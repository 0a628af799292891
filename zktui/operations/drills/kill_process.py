"""The process drill, which kills one member's server and monitors it until it rejoins.

It implements the tutorial's "Handling process failure". The pod stays, and the kubelet restarts the container.
"""

from functools import partial
from pathlib import Path

from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.processes import PROCESSES_COMMAND, Process, filter_server_processes, parse_processes
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.operations.drills.model import DRILL_CODE, DrillClients, DrillEventCallback, ProcessOutcome, ProcessReview
from zktui.operations.drills.restart_watch import RestartWatcher
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import JOURNAL_ERROR_HINT, FileJournal, JournalError
from zktui.safety.lease.holder import OperationKind, format_holder, generate_run_id
from zktui.safety.lease.lock import LeaseLock, list_namespaces
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import PERMISSION_CODE, Finding
from zktui.safety.model.options import StopOptions
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import MemberMonitor, create_monitor
from zktui.safety.review.last_check import judge_again, wait_until_clear
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE
from zktui.util.structs import replace
from zktui.util.text import format_duration

COMMAND_TIMEOUT = 5.0


async def review_process_drill(
    clients: DrillClients, ensemble: Ensemble, member: str, options: StopOptions
) -> ProcessReview:
    """Review the drill from fresh reads. This changes nothing and never raises."""
    reviewer = StopReviewer(clients, ensemble, read_only=clients.read_only)
    monitor = reviewer.monitor
    request = StopRequest(Way.SIGNAL, options)
    await reviewer.read()

    pod = monitor.find_pod(member)
    if pod is None:
        failure = reviewer.find_read_failure()
        text = f"Pod {member} not found in {ensemble.name}"
        safety = reviewer.refuse(request, failure) if failure else reviewer.refuse_member(request, text)
        return ProcessReview(monitor.ensemble, member, pod=None, is_leader=False, process=None, safety=safety)

    process = await _find_server_process(clients, monitor.ensemble, pod)
    return _build_review(monitor, pod, process, await reviewer.review(request, [pod]))


def _build_review(monitor: MemberMonitor, pod: Pod, process: Process | Finding, safety: Review) -> ProcessReview:
    report = monitor.snapshot.reports.get(pod.uid)
    return ProcessReview(
        ensemble=monitor.ensemble,
        member=pod.name,
        pod=pod,
        is_leader=report is not None and report.mode is ServerMode.LEADER,
        process=process if isinstance(process, Process) else None,
        safety=safety if isinstance(process, Process) else safety.add((process,)),
    )


async def _find_server_process(clients: DrillClients, ensemble: Ensemble, pod: Pod) -> Process | Finding:
    """Return the only server process in the member's container, or the stop that says why it is unknown."""
    container = ensemble.get_owner_group(pod).container
    reply = await clients.executor.run(pod.key, container, PROCESSES_COMMAND, timeout=COMMAND_TIMEOUT)
    if not isinstance(reply, Success):
        is_denied = isinstance(reply, Rejection) and reply.is_forbidden
        if not is_denied and pod.reason:
            return Finding.to_block(DRILL_CODE, f"{pod.name} is down ({pod.reason}), so it has no process to kill")
        reason = reply.message if isinstance(reply, Rejection) else reply.error
        code = PERMISSION_CODE if is_denied else DRILL_CODE
        return Finding.to_block(code, f"Cannot list the processes in {pod.name}: {reason}")
    if reply.value.exit_code != 0:
        error = reply.value.stderr.strip() or "no output"
        return Finding.to_block(DRILL_CODE, f"Cannot list the processes in {pod.name}: {error}")

    servers = filter_server_processes(parse_processes(reply.value.stdout))
    if len(servers) != 1:
        return Finding.to_block(DRILL_CODE, f"Expected 1 ZooKeeper process in {pod.name}, found {len(servers)}")
    return servers[0]


class ProcessDrill:
    """Runs one process drill, from acquiring the Lease to reporting the outcome."""

    def __init__(
        self,
        clients: DrillClients,
        review: ProcessReview,
        state_dir: Path,
        holder: str,
        on_event: DrillEventCallback,
    ) -> None:
        """Create the drill and its journal. Raises `RunStartError` if the journal cannot be created."""
        self._clients = clients
        self._ensemble = review.ensemble
        self._member = review.member
        self._review = review
        self._monitor = create_monitor(clients, review.ensemble)
        self._monitor.compares_data = review.safety.options.compares_data

        drill_id = generate_run_id(clients.clock.timestamp())
        try:
            self._journal = FileJournal(state_dir / "drills" / f"{drill_id}-process.jsonl")
        except JournalError as error:
            raise RunStartError(str(error), JOURNAL_ERROR_HINT) from error

        identity = format_holder(holder, OperationKind.DRILL, drill_id)
        self._locks = [
            LeaseLock(
                cluster=clients.cluster,
                clock=clients.clock,
                namespace=namespace,
                holder=identity,
                on_progress=lambda reason: self._emit(JournalKind.WAIT, reason),
                observations=clients.lease_observations,
            )
            for namespace in list_namespaces(review.ensemble)
        ]
        self._on_event = on_event
        self._committed = False

    async def run(self) -> ProcessOutcome:
        """Run the drill. Raises `RunStartError` only if nothing was changed."""
        try:
            self._emit(JournalKind.DRILL, f"Process drill on {self._ensemble.namespace}/{self._member} started")
            try:
                for lock in self._locks:
                    await lock.acquire()
                return await self._kill_and_monitor()
            finally:
                for lock in self._locks:
                    await lock.release()
        except RunStartError as error:
            self._emit(JournalKind.REFUSED, error.message)
            raise
        finally:
            self._journal.close()

    def _emit(self, kind: JournalKind, text: str, **data: str | float | bool | None) -> None:
        event = JournalEvent(
            seq=0, timestamp=self._clients.clock.timestamp(), kind=kind, text=text, pod=self._member, data=dict(data)
        )
        try:
            event = self._journal.append(event)
        except JournalError as error:
            # Once the server is killed, watching it matters more than the record.
            if not self._committed:
                raise RunStartError(str(error), "Nothing was changed.") from error
        self._on_event(event)

    async def _kill_and_monitor(self) -> ProcessOutcome:
        pod = self._review.pod
        assert pod is not None, "a review that can start has a pod"
        watcher = RestartWatcher(
            clients=self._clients, monitor=self._monitor, pod=pod, emit=self._emit, renew_lease=self._renew_lease
        )
        await watcher.read_baseline()

        review = await self._wait_for_gates(pod)
        process = review.process
        assert process is not None, "a review that can start has a server process"

        self._emit(
            JournalKind.KILL, f"Sending SIGTERM to process {process.pid} ({process.program}) in {pod.name}", uid=pod.uid
        )
        self._committed = True
        watcher.start()
        await self._kill(pod, review.ensemble.get_owner_group(pod).container, process)
        async with self._monitor.reporting_causes(lambda cause: self._emit(JournalKind.NOTE, cause)):
            outcome = await watcher.wait_for_rejoin()
        outcome = replace(outcome, was_leader=review.is_leader, journal=self._journal.path)
        self._report_outcome(outcome)
        return outcome

    async def _kill(self, pod: Pod, container: str, process: Process) -> None:
        """Send SIGTERM. Raises `RunStartError` if that is known to have failed."""
        command = ("kill", str(process.pid))
        reply = await self._clients.executor.run(pod.key, container, command, timeout=COMMAND_TIMEOUT)
        if isinstance(reply, Rejection):
            reason = reply.message
        elif isinstance(reply, Success) and reply.value.exit_code != 0:
            reason = reply.value.stderr.strip()
        else:
            return  # A missing reply proves nothing, because the exec connection closes when the container exits.
        raise RunStartError(f"kill failed in {pod.name}: {reason}.", "The process is still running.")

    def _report_outcome(self, outcome: ProcessOutcome) -> None:
        duration = format_duration(outcome.rejoined or 0)
        self._emit(
            JournalKind.RESULT,
            outcome.error or f"{outcome.member} rejoined {duration} after the kill",
            well=outcome.succeeded,
            led=outcome.was_leader,
            stopped=outcome.stopped,
            elected=outcome.elected,
            restarted=outcome.restarted,
            ready=outcome.ready,
            rejoined=outcome.rejoined,
            below=outcome.outage_seconds,
        )

    async def _renew_lease(self) -> None:
        """Renew the Lease. If it was lost, only record that, because a killed server is monitored until it rejoins."""
        for lock in self._locks:
            if lock.lease is None:
                continue
            try:
                await lock.renew()
            except RunStartError as error:
                self._emit(JournalKind.NOTE, error.message)

    async def _wait_for_gates(self, pod: Pod) -> ProcessReview:
        """Wait until every gate is open, and return the review from that moment. Raises `RunStartError`."""
        monitor = self._monitor
        request = StopRequest(Way.SIGNAL, self._review.safety.options)
        accepted = self._review.safety.accepted_disruptions

        async def read_review() -> Review:
            # An exec can take a second or two, so a snapshot that is read concurrently would already be too old.
            process = await _find_server_process(self._clients, monitor.ensemble, pod)
            snapshot = await monitor.poll_for_stop(Way.SIGNAL, [pod], request.options, storage_max_age=STORAGE_MAX_AGE)
            member = monitor.find_member(pod.uid)
            if member is None:
                reason = snapshot.pods[monitor.ensemble.key].reason or f"Pod {pod.name} was replaced after the preview"
                raise RunStartError(f"{reason}.", "Nothing was changed.")

            safety = judge_again(monitor, request, [member.pod], self._locks, accepted)
            self._review = _build_review(monitor, member.pod, process, safety)
            return self._review.safety

        on_wait = partial(self._emit, JournalKind.WAIT)
        safety = await wait_until_clear(monitor, self._clients.clock, self._locks, read_review, on_wait)
        for gate in safety.gates:
            self._emit(JournalKind.GATE, gate.summary)
        return self._review
