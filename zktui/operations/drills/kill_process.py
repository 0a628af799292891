"""The process drill, which kills one member's server and monitors it until it rejoins.

It implements the tutorial's "Handling process failure". The maintenance gates that apply to a process must pass first:
there is a quorum without the member, the other members are stable, and no update or other disruption is in progress.
The PDB and Schedulable gates do not apply, because the pod stays and the kubelet restarts the container (restartPolicy
Always).
"""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from zktui.core.advice import command_hints
from zktui.core.interfaces import Rejection, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.data_comparison import DATA_DIFFERS
from zktui.core.zookeeper.processes import PROCESSES_COMMAND, Process, filter_server_processes, parse_processes
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.operations.drills.findings import check_latest_poll, review_restarts
from zktui.operations.drills.model import DrillClients, DrillEventCallback, ProcessOutcome, ProcessReview
from zktui.operations.drills.restart_watch import RestartWatcher
from zktui.safety.gates.no_rollout import check_node_ready
from zktui.safety.gates.restart_checks import require_acknowledged
from zktui.safety.gates.rollout_in_progress import describe_active_update
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import JOURNAL_ERROR_HINT, FileJournal, JournalError
from zktui.safety.lease.holder import OperationKind, format_holder, generate_run_id
from zktui.safety.lease.lock import LeaseLock, lease_conflict_reason
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.monitor.member_monitor import MemberMonitor, create_monitor
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.dependencies import Restart
from zktui.safety.snapshot.recreation import describe_update_in_progress
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE
from zktui.util.structs import replace
from zktui.util.text import format_duration

COMMAND_TIMEOUT = 5.0


async def review_process_drill(clients: DrillClients, ensemble: Ensemble, member: str) -> ProcessReview:
    """Evaluate the gates and the findings from fresh reads. This changes nothing and never raises.

    If another holder has the Lease, it is observed until it is known whether that holder is active.
    """
    conflict = await lease_conflict_reason(
        clients.cluster, clients.clock, ensemble.namespace, observations=clients.lease_observations
    )
    monitor = create_monitor(clients, ensemble)
    review = await _evaluate(clients, monitor, member, lease=None)

    remedy = f"For details: {command_hints.format_zktui('where')}"
    lease_gate = Gate(GateName.ALONE, GateStatus.BLOCKED, conflict, clients.clock.now(), remedy=remedy)
    gates = tuple(lease_gate if conflict and gate.name is GateName.ALONE else gate for gate in review.gates)

    findings = await review_restarts(clients, monitor, (review.pod,), Restart.CONTAINER) if review.pod else ()
    return replace(review, gates=gates, findings=findings)


async def _evaluate(
    clients: DrillClients, monitor: MemberMonitor, member: str, lease: LeaseLock | None
) -> ProcessReview:
    # An exec can take a second or two, so a snapshot that is read concurrently would already be too old.
    process = await _find_server_process(clients, monitor.ensemble, member)
    snapshot = await monitor.poll(storage_max_age=STORAGE_MAX_AGE, moving_nodes=frozenset())
    ensemble = monitor.ensemble
    pod = monitor.find_pod(member)
    if pod is None:
        reason = snapshot.pods[ensemble.key].reason or f"Pod {member} not found in {ensemble.name}"
        return ProcessReview(
            ensemble=ensemble, member=member, pod=None, is_leader=False, gates=(), process=None, blockers=(reason,)
        )

    report = snapshot.reports.get(pod.uid)
    quorum, *others = monitor.evaluate_gates(pod, None, lease, restart=Restart.CONTAINER)
    return ProcessReview(
        ensemble=ensemble,
        member=member,
        pod=pod,
        is_leader=report is not None and report.mode is ServerMode.LEADER,
        gates=(quorum, _check_no_rollout(snapshot, ensemble, pod, clients.clock.now()), *others),
        process=process if isinstance(process, Process) else None,
        blockers=() if isinstance(process, Process) else (process,),
        findings=check_latest_poll(monitor, (pod,), Restart.CONTAINER),
    )


async def _find_server_process(clients: DrillClients, ensemble: Ensemble, member: str) -> Process | str:
    """Return the only server process in the member's container, or the reason why it is unknown."""
    pod_reply = await clients.cluster.get_pod(ensemble.namespace, member)
    if not isinstance(pod_reply, Success):
        return f"Cannot read pod {member}: {failure_reason(pod_reply)}"

    container = ensemble.get_owner_group(pod_reply.value).container
    exec_reply = await clients.executor.run(pod_reply.value.key, container, PROCESSES_COMMAND, timeout=COMMAND_TIMEOUT)
    if not isinstance(exec_reply, Success):
        reason = exec_reply.message if isinstance(exec_reply, Rejection) else exec_reply.error
        return f"Cannot list the processes in {member}: {reason}"
    if exec_reply.value.exit_code != 0:
        error = exec_reply.value.stderr.strip() or "no output"
        return f"Cannot list the processes in {member}: {error}"

    servers = filter_server_processes(parse_processes(exec_reply.value.stdout))
    if len(servers) != 1:
        return f"Expected 1 ZooKeeper process in {member}, found {len(servers)}"
    return servers[0]


def _check_no_rollout(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, now: float) -> Gate:
    """Check that the kubelet can restart the server and that no update, which would delete members, is in progress."""
    node_gate = check_node_ready(snapshot, pod)
    if node_gate is not None:
        return node_gate

    for group in ensemble.parts:
        pods = [candidate for candidate in snapshot.get_member_pods(ensemble) if group.owns(candidate)]
        if group.controller is not None:
            reason = describe_update_in_progress(group, pods)
            at = snapshot.at
        else:
            observation = snapshot.get_statefulset(group)
            at = observation.at
            if observation.value is None or not observation.is_fresh(now):
                reason = observation.reason or "StatefulSet data is stale"
            else:
                reason = describe_active_update(observation.value, pods)
        if reason:
            return Gate(GateName.NO_ROLLOUT, GateStatus.WAITING, reason, at)

    evidence = f"none in progress; {pod.node} is Ready"
    return Gate(GateName.NO_ROLLOUT, GateStatus.OK, evidence, snapshot.at)


class ProcessDrill:
    """Runs one process drill, from acquiring the Lease to reporting the outcome."""

    def __init__(
        self,
        clients: DrillClients,
        review: ProcessReview,
        state_dir: Path,
        holder: str,
        on_event: DrillEventCallback,
        acknowledged: frozenset[str],
    ) -> None:
        """Create the drill and its journal. Raises `RunStartError` if the journal cannot be created."""
        self._clients = clients
        self._ensemble = review.ensemble
        self._member = review.member
        self._review = review
        self._acknowledged = acknowledged
        self._monitor = create_monitor(clients, review.ensemble)
        self._monitor.compares_data = DATA_DIFFERS not in acknowledged

        drill_id = generate_run_id(clients.clock.timestamp())
        try:
            self._journal = FileJournal(state_dir / "drills" / f"{drill_id}-process.jsonl")
        except JournalError as error:
            raise RunStartError(str(error), JOURNAL_ERROR_HINT) from error

        identity = format_holder(holder, OperationKind.DRILL, drill_id)
        self._lease = LeaseLock(
            cluster=clients.cluster,
            clock=clients.clock,
            namespace=review.ensemble.namespace,
            holder=identity,
            on_progress=lambda reason: self._emit(JournalKind.WAIT, reason),
            observations=clients.lease_observations,
        )
        self._on_event = on_event
        self._committed = False

    async def run(self) -> ProcessOutcome:
        """Run the drill. Raises `RunStartError` only if nothing was changed."""
        try:
            self._emit(JournalKind.DRILL, f"Process drill on {self._ensemble.namespace}/{self._member} started")
            await self._lease.acquire()
            try:
                return await self._kill_and_monitor()
            finally:
                await self._lease.release()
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

        review = await self._wait_for_gates()
        process = review.process
        assert process is not None, "a review that can start has a server process"
        if review.pod is None or review.pod.uid != pod.uid:
            raise RunStartError(f"Pod {pod.name} was replaced after the preview.", "Nothing was changed.")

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
        if self._lease.lease is not None:
            try:
                await self._lease.renew()
            except RunStartError as error:
                self._emit(JournalKind.NOTE, error.message)

    async def _wait_for_gates(self) -> ProcessReview:
        """Wait until every gate is open, and return the review from that moment. Raises `RunStartError`."""

        async def read_gates() -> Sequence[Gate]:
            review = await _evaluate(self._clients, self._monitor, self._member, self._lease)
            self._review = review
            if review.blockers:
                raise RunStartError(f"Cannot start the drill. {review.blockers[0]}.", "Nothing was changed.")
            require_acknowledged(review.findings, self._acknowledged)
            return review.gates

        gates = await self._monitor.wait_for_gates(self._lease, read_gates, partial(self._emit, JournalKind.WAIT))
        for gate in gates:
            self._emit(JournalKind.GATE, gate.summary)
        return self._review
