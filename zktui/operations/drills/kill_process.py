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
from zktui.maintenance.gates.recovery import node_gate
from zktui.maintenance.gates.rollout_in_progress import under_way
from zktui.maintenance.model.errors import CannotBegin
from zktui.maintenance.model.run import Event, Gate, GateName, Standing
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.recreation import updating
from zktui.maintenance.state.journal import MAKE_ROOM, FileJournal, JournalError
from zktui.maintenance.state.lease import Work, new_number, signed
from zktui.maintenance.state.lease_lock import Holder, anybody_else
from zktui.operations.drills.model import DrillPorts, ProcessOutcome, ProcessReview, Tell
from zktui.operations.drills.monitoring import review_certificates
from zktui.operations.drills.restart_watch import Following

COMMAND_TIMEOUT = 5.0


async def review(ports: DrillPorts, ensemble: Ensemble, member: str) -> ProcessReview:
    """Read everything fresh, and evaluate the gates and the stops. Changes and raises nothing.

    Somebody else who holds the lease is watched until it is known whether they are at work.
    """
    busy = await anybody_else(ports.cluster, ports.clock, ensemble.namespace, seen=ports.seen)
    monitor = create_monitor(ports, ensemble)
    reviewed = await _evaluate(ports, monitor, member, None)
    held = Gate(GateName.ALONE, Standing.BLOCKED, busy, ports.clock.now(), unblock=command_hints.format_zktui("where"))
    gates = tuple(held if busy and gate.name is GateName.ALONE else gate for gate in reviewed.gates)
    certificates = await review_certificates(ports, monitor)
    return replace(reviewed, gates=gates, findings=(*reviewed.findings, *certificates))


async def _evaluate(ports: DrillPorts, monitor: MemberMonitor, member: str, lease: Holder | None) -> ProcessReview:
    # A command in a container may take a second or two, after which a survey made beside it would be no evidence.
    process = await _server(ports, monitor.ensemble, member)
    facts = await monitor.poll()
    ensemble, pod = monitor.ensemble, monitor.find_pod(member)
    if pod is None:
        why = facts.pods[ensemble.key].why or f"{ensemble.name} has no pod {member}"
        return ProcessReview(ensemble, member, None, False, (), None, (why,))
    report = facts.reports.get(pod.uid)
    quorum, *others = monitor.judge(pod, None, lease)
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


def _steady_gate(facts: Facts, ensemble: Ensemble, pod: Pod, now: float) -> Gate:
    """Its kubelet can start it again, and nothing is rolling: an update deletes members and asks nobody."""
    dead = node_gate(facts, pod)
    if dead is not None:
        return dead
    for crew in ensemble.parts:
        pods = [each for each in facts.members_pods(ensemble) if crew.owns(each)]
        if crew.controller is not None:
            why, at = updating(crew, pods), facts.at
        else:
            read = facts.statefulset(crew)
            at = read.at
            if read.value is None or not read.fresh(now):
                why = read.why or "the StatefulSet was read too long ago"
            else:
                why = under_way(read.value, pods)
        if why:
            return Gate(GateName.RETURN, Standing.WAITING, why, at)
    return Gate(GateName.RETURN, Standing.OK, f"its kubelet on {pod.node} is heard, no update in progress", facts.at)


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
        drill = new_number(ports.clock.timestamp())
        try:
            self._journal = FileJournal(state / "drills" / f"{drill}-process.jsonl")
        except JournalError as error:
            raise CannotBegin(str(error), MAKE_ROOM) from error
        mine = signed(holder, Work.DRILL, drill)
        self._lease = Holder(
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
            await self._lease.take()
            try:
                return await self._ended_and_back()
            finally:
                await self._lease.release()
        except CannotBegin as refused:
            self._say("refused", refused.message)
            raise
        finally:
            self._journal.close()

    def _say(self, kind: str, text: str, **data: str | float | bool | None) -> None:
        event = Event(0, self._ports.clock.timestamp(), kind, text, pod=self._member, data=dict(data))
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
            raise CannotBegin(f"{pod.name} is another pod by now.", "Nothing was changed.")
        self._say("kill", f"kill {process.pid} in {pod.name} ({process.program}, SIGTERM)", uid=pod.uid)
        following.start()
        command = ("kill", str(process.pid))
        ran = await self._ports.executor.run(pod.key, ready.ensemble.container, command, timeout=COMMAND_TIMEOUT)
        if isinstance(ran, Rejection) or (isinstance(ran, Success) and ran.value.exit_code != 0):
            why = ran.message if isinstance(ran, Rejection) else ran.value.stderr.strip()
            raise CannotBegin(f"kill did not work in {pod.name}: {why}.", "Its server was not ended.")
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
                await self._lease.keep()
            except CannotBegin as lost:
                self._say("note", lost.message)

    async def _open(self) -> ProcessReview:
        """Wait until every gate is open, and return the review of that moment. Raises CannotBegin."""

        async def read_gates() -> Sequence[Gate]:
            self._reviewed = reviewed = await _evaluate(self._ports, self._monitor, self._member, self._lease)
            if reviewed.refusals:
                raise CannotBegin(f"Not now: {reviewed.refusals[0]}.", "Nothing was changed.")
            require_acknowledged(reviewed.findings, self._acknowledged)
            return reviewed.gates

        for gate in await self._monitor.wait_for_gates(self._lease, read_gates, lambda text: self._say("wait", text)):
            self._say("gate", f"{gate.name}: {gate.evidence}")
        return self._reviewed
