"""One restart, from acquiring the Lease to its result."""

from zktui.core.advice import command_hints
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.operations.restart.events import RestartEvents
from zktui.operations.restart.evict import GatedEviction
from zktui.operations.restart.model import (
    EvictionState,
    RestartClients,
    RestartControls,
    RestartEndedError,
    RestartResult,
    RestartReview,
    RestartStatus,
)
from zktui.operations.restart.rejoin import RejoinWait
from zktui.operations.summary import ProgressEvent, ProgressKind
from zktui.safety.lease.holder import OperationKind, format_holder, generate_run_id
from zktui.safety.lease.lock import LeaseLock, list_namespaces
from zktui.safety.model.client_sessions import ExpiryStep
from zktui.safety.model.errors import RunStartError
from zktui.safety.monitor.member_monitor import create_monitor
from zktui.safety.monitor.quorum_periods import Poll
from zktui.safety.monitor.quorum_tally import QuorumTally
from zktui.safety.monitor.session_counter import SessionCounter
from zktui.util.structs import replace


class MemberRestart:
    """Runs the restart of a review that has no problems. Call `run` only once."""

    def __init__(self, clients: RestartClients, review: RestartReview, controls: RestartControls) -> None:
        assert review.member is not None, "a review without problems has a member"
        self._clock = clients.clock
        self._controls = controls
        self._pod = review.member.pod
        self._monitor = create_monitor(clients, review.ensemble)
        self._monitor.compares_data = review.safety.options.compares_data

        holder = format_holder(clients.identity, OperationKind.RESTART, generate_run_id(clients.clock.timestamp()))
        self._locks = [
            LeaseLock(clients.cluster, clients.clock, namespace, holder, self._emit, clients.lease_observations)
            for namespace in list_namespaces(review.ensemble)
        ]
        self._eviction = GatedEviction(clients, review, self._monitor, self._locks, controls, self._emit)
        self._rejoin = RejoinWait(clients, review, self._monitor, self._pod, controls, self._emit)

        self._sessions = SessionCounter(clients.members, clients.clock, clients.logs, review.ensemble)
        self._events = RestartEvents(clients.event_recorder, clients.identity)
        self._tally = QuorumTally()
        self._leader: str | None = None
        self._evicted_at = 0.0

    async def run(self) -> RestartResult:
        """Restart the member. Raises `RunStartError` if a Lease cannot be acquired."""
        try:
            for lock in self._locks:
                await lock.acquire()
            return await self._restart()
        finally:
            await self._sessions.close()
            for lock in self._locks:
                await lock.release()
            await self._events.flush()

    async def _restart(self) -> RestartResult:
        try:
            # A member's count of expired sessions dies with it, and must be read before the gates' evidence.
            await self._monitor.poll(for_gates=False)
            self._observe_before_eviction()
            await self._sessions.read_now()

            await self._eviction.evict(self._observe_before_eviction)
            self._evicted_at = self._clock.now()
            self._events.record_eviction(self._pod)
            async with self._monitor.reporting_causes(self._emit):
                message = await self._rejoin.wait(self._observe_after_eviction)
        except RestartEndedError as ended:
            return self._add_figures(self._describe_ending(ended))

        if (successor := self._rejoin.successor) is not None:
            self._events.record_rejoin(successor.pod)
        await self._sessions.read_now()
        return self._add_figures(RestartResult(RestartStatus.DONE, message, EvictionState.EVICTED))

    def _observe_before_eviction(self) -> None:
        self._rejoin.observe_original()
        self._sessions.update(self._monitor.snapshot, stopped=())
        self._sessions.count(ExpiryStep.START, "")

        # The quorum names no leader without the voter list, which is not read for a member that is down.
        leader = self._monitor.snapshot.find_leader(self._monitor.ensemble)
        self._leader = leader.pod.name if leader is not None else None
        self._tally = QuorumTally()
        self._tally.record_baseline(self._evaluate_quorum(), self._clock.now())

    async def _observe_after_eviction(self) -> None:
        now = self._clock.now()
        snapshot = self._monitor.snapshot
        if any(pod.uid == self._pod.uid for pod in snapshot.get_member_pods(self._monitor.ensemble)):
            self._sessions.ledger.record_disruption(now)
        self._sessions.update(snapshot, stopped=(self._pod.uid,))

        quorum = self._evaluate_quorum()
        self._tally.record(quorum, Poll(start=snapshot.at, end=now))
        if quorum.voters > 1 and quorum.leader and quorum.leader != self._leader:
            change = f"Leader changed: {self._leader} →" if self._leader else "Leader elected:"
            self._emit(f"{change} {quorum.leader}")
            self._leader = quorum.leader

        await self._renew_leases()

    async def _renew_leases(self) -> None:
        """Keep other operations out until the member is back. Watching it needs no Lease, so a loss only warns."""
        for lock in self._locks:
            if lock.lease is None:
                continue
            try:
                await lock.renew()
            except RunStartError as error:
                self._emit(f"Warning: {error.message}", ProgressKind.WARNING)

    def _evaluate_quorum(self) -> QuorumStatus:
        return self._monitor.snapshot.evaluate_quorum(self._monitor.ensemble, self._clock.now())

    def _describe_ending(self, ended: RestartEndedError) -> RestartResult:
        """Say what state the restart leaves, and what to do next."""
        name = self._pod.name
        state = self._eviction.state
        if state is EvictionState.NOT_EVICTED:
            message = f"{ended.message}. {name} was not evicted"
            return RestartResult(ended.status, message, state, ended.hint, ended.command)

        command = command_hints.format_zktui("status", namespace=self._pod.namespace)
        if state is EvictionState.UNKNOWN:
            status = RestartStatus.STOPPED if ended.status is RestartStatus.STOPPED else RestartStatus.FAILED
            message = f"{ended.message}. It is unknown whether {name} was evicted"
            return RestartResult(status, message, state, "Stop no other member before you have checked:", command)

        quorum = self._evaluate_quorum()
        hint = "To see what the members need:"
        if quorum.health is QuorumHealth.QUORUM and ended.status is not RestartStatus.FAILED:
            voters = f"{quorum.serving}/{quorum.voters} voters are up"
            hint = f"{voters}. Stop no other member before {name} has rejoined. To check:"
        return RestartResult(ended.status, ended.message, state, hint, command)

    def _add_figures(self, result: RestartResult) -> RestartResult:
        if result.eviction is not EvictionState.EVICTED:
            return result
        successor = self._rejoin.successor
        loss = self._tally.sum_outages()
        return replace(
            result,
            replacement=successor.pod.name if successor is not None else None,
            seconds=self._clock.now() - self._evicted_at,
            elections=self._tally.elections,
            seconds_without_quorum=loss.seconds,
            seconds_unknown=loss.seconds_unknown,
            leader=self._evaluate_quorum().leader or None,
            sessions=self._sessions.count(ExpiryStep.RESTART, self._pod.name),
        )

    def _emit(self, text: str, kind: ProgressKind = ProgressKind.STEP) -> None:
        pod = self._pod
        is_restarting = self._eviction.state is not EvictionState.NOT_EVICTED
        restarting = (pod.namespace, pod.name) if is_restarting else None
        self._controls.on_progress(ProgressEvent(self._clock.timestamp(), text, pod.name, kind, restarting))
