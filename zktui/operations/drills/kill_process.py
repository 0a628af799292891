"""The tutorial's "Handling process failure" as a drill: one member's server is ended, and followed until it is back.

Before it the gates of a maintenance are asked that matter to a process: quorum without it, that the others have
settled, that no update goes on and that no other disruption of members. Its pod stays where it is, so no budget and no
landing are asked: the kubelet starts the container again (restartPolicy Always).
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.processes import Process, filter_server_processes, parse_processes
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.engine.monitor import MemberMonitor, create_monitor
from zktui.maintenance.gates.blockers import check_restarts, require_acknowledged
from zktui.maintenance.gates.recovery import check_node_ready
from zktui.maintenance.gates.rollout_in_progress import describe_active_update
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Gate, GateName, GateStatus, JournalEvent
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.recreation import describe_update_in_progress
from zktui.maintenance.state.journal import JOURNAL_ERROR_HINT, FileJournal, JournalError
from zktui.maintenance.state.lease import OperationKind, format_holder, generate_run_id
from zktui.maintenance.state.lease_lock import LeaseLock, lease_conflict_reason
from zktui.operations.drills.model import DrillPorts, ProcessOutcome, ProcessReview, Tell
from zktui.operations.drills.monitoring import review_certificates
from zktui.operations.drills.restart_watch import Following

COMMAND_TIMEOUT = 5.0


async def review(ports: DrillPorts, ensemble: Ensemble, member: str) -> ProcessReview:
    """Read everything fresh, and evaluate the gates and the stops. Changes and raises nothing.

    Somebody else who holds the lease is watched until it is known whether they are at work.
    """
    busy = await lease_conflict_reason(ports.cluster, ports.clock, ensemble.namespace, observations=ports.seen)
    monitor = create_monitor(ports, ensemble)
    reviewed = await _evaluate(ports, monitor, member, None)
    held = Gate(GateName.ALONE, GateStatus.BLOCKED, busy, ports.clock.now(), remedy=command_hints.format_zktui("where"))
    gates = tuple(held if busy and gate.name is GateName.ALONE else gate for gate in reviewed.gates)
    certificates = await review_certificates(ports, monitor)
    return replace(reviewed, gates=gates, findings=(*reviewed.findings, *certificates))


async def _evaluate(ports: DrillPorts, monitor: MemberMonitor, member: str, lease: LeaseLock | None) -> ProcessReview:
    # A command in a container may take a second or two, after which a survey made beside it would be no evidence.
    process = await _server(ports, monitor.ensemble, member)
    facts = await monitor.poll()
    ensemble, pod = monitor.ensemble, monitor.find_pod(member)
    if pod is None:
        why = facts.pods[ensemble.key].reason or f"{ensemble.name} has no pod {member}"
        return ProcessReview(ensemble, member, None, False, (), None, (why,))
    report = facts.reports.get(pod.uid)
    quorum, *others = monitor.evaluate_gates(pod, None, lease)
    return ProcessReview(
        ensemble,
        member,
        pod,
        report is not None and report.mode is ServerMode.LEADER,
        (quorum, _steady_gate(facts, ensemble, pod, ports.clock.now()), *others),
        process if isinstance(process, Process) else None,
        () if isinstance(process, Process) else (process,),
        check_restarts(facts, ensemble, (pod,), replaces_pod=False),
    )


async def _server(ports: DrillPorts, ensemble: Ensemble, member: str) -> Process | str:
    """The one server process in the member's container, or why it is not known."""
    found = await ports.cluster.get_pod(ensemble.namespace, member)
    if not isinstance(found, Success):
        return f"{member} can't be read"
    command = ("ps", "-efww")
    container = ensemble.get_owner_group(found.value).container
    ran = await ports.executor.run(found.value.key, container, command, timeout=COMMAND_TIMEOUT)
    if not isinstance(ran, Success):
        why = ran.message if isinstance(ran, Rejection) else ran.error
        return f"its processes can't be seen: {why}"
    servers = filter_server_processes(parse_processes(ran.value.stdout))
    return servers[0] if len(servers) == 1 else f"{len(servers)} ZooKeeper servers are among its processes"


def _steady_gate(facts: ClusterSnapshot, ensemble: Ensemble, pod: Pod, now: float) -> Gate:
    """Its kubelet can start it again, and nothing is rolling: an update deletes members and asks nobody."""
    dead = check_node_ready(facts, pod)
    if dead is not None:
        return dead
    for crew in ensemble.parts:
        pods = [each for each in facts.get_member_pods(ensemble) if crew.owns(each)]
        if crew.controller is not None:
            why, at = describe_update_in_progress(crew, pods), facts.at
        else:
            read = facts.get_statefulset(crew)
            at = read.at
            if read.value is None or not read.is_fresh(now):
                why = read.reason or "the StatefulSet was read too long ago"
            else:
                why = describe_active_update(read.value, pods)
        if why:
            return Gate(GateName.RECOVERY, GateStatus.WAITING, why, at)
    return Gate(
        GateName.RECOVERY, GateStatus.OK, f"its kubelet on {pod.node} is heard, no update in progress", facts.at
    )


class ProcessDrill:
    """One drill from its claim to its report."""

    def __init__(
        self,
        ports: DrillPorts,
        reviewed: ProcessReview,
        state: Path,
        holder: str,
        tell: Tell,
        acknowledged: frozenset[str],
    ) -> None:
        """Raises CannotBegin when there is no journal."""
        self._ports = ports
        self._ensemble = reviewed.ensemble
        self._member = reviewed.member
        self._reviewed = reviewed
        self._acknowledged = acknowledged
        self._monitor = create_monitor(ports, reviewed.ensemble)
        drill = generate_run_id(ports.clock.timestamp())
        try:
            self._journal = FileJournal(state / "drills" / f"{drill}-process.jsonl")
        except JournalError as error:
            raise RunStartError(str(error), JOURNAL_ERROR_HINT) from error
        mine = format_holder(holder, OperationKind.DRILL, drill)
        self._lease = LeaseLock(
            ports.cluster,
            ports.clock,
            reviewed.ensemble.namespace,
            mine,
            lambda why: self._say("wait", why),
            ports.seen,
        )
        self._tell = tell

    async def carry_out(self) -> ProcessOutcome:
        """Raises CannotBegin as long as nothing was done."""
        try:
            self._say("drill", f"end the server of {self._member} in {self._ensemble.namespace}/{self._ensemble.name}")
            await self._lease.acquire()
            try:
                return await self._ended_and_back()
            finally:
                await self._lease.release()
        except RunStartError as refused:
            self._say("refused", refused.message)
            raise
        finally:
            self._journal.close()

    def _say(self, kind: str, text: str, **data: str | float | bool | None) -> None:
        event = JournalEvent(0, self._ports.clock.timestamp(), kind, text, pod=self._member, data=dict(data))
        self._tell(self._journal.append(event))

    async def _ended_and_back(self) -> ProcessOutcome:
        pod = self._reviewed.pod
        assert pod is not None, "a review that may go has a pod"
        following = Following(self._ports, self._monitor, pod, self._say, self._keep)
        await following.before()
        ready = await self._open()
        process = ready.process
        assert process is not None, "and its server"
        if ready.pod is None or ready.pod.uid != pod.uid:
            raise RunStartError(f"{pod.name} is another pod by now.", "Nothing was changed.")
        self._say("kill", f"kill {process.pid} in {pod.name} ({process.program}, SIGTERM)", uid=pod.uid)
        following.start()
        command = ("kill", str(process.pid))
        ran = await self._ports.executor.run(pod.key, ready.ensemble.container, command, timeout=COMMAND_TIMEOUT)
        if isinstance(ran, Rejection) or (isinstance(ran, Success) and ran.value.exit_code != 0):
            why = ran.message if isinstance(ran, Rejection) else ran.value.stderr.strip()
            raise RunStartError(f"kill did not work in {pod.name}: {why}.", "Its server was not ended.")
        # Without an answer nobody knows: a container that ends takes the command's connection with it.
        async with self._monitor.reporting_causes(lambda cause: self._say("note", cause)):
            outcome = await following.until_back()
        outcome = replace(outcome, led=ready.leads, journal=self._journal.path)
        self._say(
            "result",
            outcome.why or f"{outcome.member} rejoined {outcome.rejoined:.1f} s after its server was ended",
            well=outcome.well,
            led=outcome.led,
            stopped=outcome.stopped,
            elected=outcome.elected,
            restarted=outcome.restarted,
            ready=outcome.ready,
            rejoined=outcome.rejoined,
            below=outcome.below,
        )
        return outcome

    async def _keep(self) -> None:
        """Anyone who has taken the lease meanwhile: a server that was ended is followed until it is back."""
        if self._lease.lease is not None:
            try:
                await self._lease.renew()
            except RunStartError as lost:
                self._say("note", lost.message)

    async def _open(self) -> ProcessReview:
        """Wait until every gate is open, and return the review of that moment. Raises CannotBegin."""

        async def read_gates() -> Sequence[Gate]:
            self._reviewed = reviewed = await _evaluate(self._ports, self._monitor, self._member, self._lease)
            if reviewed.refusals:
                raise RunStartError(f"Not now: {reviewed.refusals[0]}.", "Nothing was changed.")
            require_acknowledged(reviewed.findings, self._acknowledged)
            return reviewed.gates

        for gate in await self._monitor.wait_for_gates(self._lease, read_gates, lambda text: self._say("wait", text)):
            self._say("gate", f"{gate.name}: {gate.evidence}")
        return self._reviewed
