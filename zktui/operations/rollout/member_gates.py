"""When a rolling update may replace a member, and when that member counts as back."""

from zktui.core.kube.availability import describe_not_yet_available, find_pods_not_yet_available
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Member
from zktui.operations.rollout.preconditions import Waivers
from zktui.operations.rollout.result import AbortCause, RolloutAbortedError
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import ObstacleCode
from zktui.safety.gates.evaluate import MovedMember
from zktui.safety.gates.restart_checks import RESTART_CODES, check_restarts, require_acknowledged
from zktui.safety.gates.splits import describe_split_ending, find_split_stop
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.errors import RunStartError, UnacknowledgedFindingError
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.snapshot.dependencies import Restart


class MemberGates:
    """Applies the gates of a maintenance, and the StatefulSet controller's own rules, to a rolling update."""

    def __init__(
        self, monitor: MemberMonitor, lease: LeaseLock, *, dwell: float | None, waivers: Waivers, rollback: bool
    ) -> None:
        self._monitor = monitor
        self._lease = lease
        self._dwell_override = dwell
        self._waivers = waivers
        self._rollback = rollback
        self._lease_valid = False
        """Whether the Lease was renewed for the last snapshot, so that a change may be based on it."""
        self.evicted: set[str] = set()
        """UIDs of the pods for which an eviction was sent."""

    async def renew_lease(self) -> None:
        """Renew the Lease before a snapshot is read. Raises `RolloutAbortedError` if it was lost."""
        try:
            self._lease_valid = await self._lease.renew()
        except RunStartError as error:
            raise RolloutAbortedError(AbortCause.LEASE, error.message.rstrip(".")) from error

    @property
    def stabilization_seconds(self) -> float:
        return self._monitor.ensemble.stabilization_period if self._dwell_override is None else self._dwell_override

    def find_closed_gate(self, snapshot: RolloutSnapshot, member: Member) -> Gate | None:
        """Return the first gate that keeps this member from being replaced now.

        Raises `RolloutAbortedError` at a stop for data loss or a split that was not acknowledged.
        """
        self._refuse_split(snapshot, member)
        if not self._lease_valid:
            return Gate(GateName.ALONE, GateStatus.WAITING, "cannot renew the Lease", snapshot.at)

        for gate in self._evaluate_shared_gates(snapshot, member):
            if not gate.is_open:
                return gate

        # The controller would wait for such a member, and then act on a decision as old as that wait.
        pods = [other.pod for other in snapshot.members]
        if unavailable := describe_not_yet_available(snapshot.statefulset, pods, member.pod.uid):
            return Gate(GateName.NO_ROLLOUT, GateStatus.WAITING, unavailable, snapshot.at)

        try:
            findings = check_restarts(snapshot.cluster_snapshot, snapshot.ensemble, (member.pod,))
            require_acknowledged(findings, self._waivers.acknowledged)
        except UnacknowledgedFindingError as error:
            message = f"{error.message} {error.hint}".rstrip(".")
            raise RolloutAbortedError(AbortCause.UNACKNOWLEDGED, message) from error
        return None

    @property
    def _acknowledged(self) -> frozenset[str]:
        acknowledged = self._waivers.acknowledged
        return acknowledged | RESTART_CODES if self._rollback else acknowledged

    def _refuse_split(self, snapshot: RolloutSnapshot, member: Member) -> None:
        """End the rollout instead of waiting at the quorum gate, because no wait changes a voter list."""
        pods = (member.pod,)
        stop = find_split_stop(snapshot.cluster_snapshot, snapshot.ensemble, pods, Restart.UPDATE, self._acknowledged)
        if stop is not None and stop.level is FindingLevel.STOP:
            raise RolloutAbortedError(AbortCause.SPLIT_POSSIBLE, describe_split_ending(stop))

    def _evaluate_shared_gates(self, snapshot: RolloutSnapshot, member: Member) -> tuple[Gate, ...]:
        waivers = self._waivers
        accept_outage = any(obstacle.code is ObstacleCode.OUTAGE for obstacle in waivers.overridden)
        return self._monitor.evaluate_gates(
            member.pod,
            StopOptions(
                accept_outage=accept_outage,
                spare=waivers.spare,
                dwell=self.stabilization_seconds,
                acknowledged=self._acknowledged,
            ),
            self._lease,
            # A member that does not come up on the new template keeps that template from reaching healthy members.
            moved=self._list_updated(snapshot) if snapshot.is_healthy(member) else (),
            evicted=frozenset(self.evicted),
            accepted_disruptions=frozenset(obstacle.subject for obstacle in waivers.overridden),
        )

    def _list_updated(self, snapshot: RolloutSnapshot) -> tuple[MovedMember, ...]:
        """Return the members that have the new template, in the form that the settled gate takes."""
        updated: list[MovedMember] = []
        for member in snapshot.members:
            if not snapshot.is_outdated(member):
                has_rejoined = self._monitor.has_rejoined(member.pod)
                updated.append(MovedMember(member.pod.name, snapshot.ensemble.key.uid, has_rejoined, member.pod.uid))
        return tuple(updated)

    def is_stable(self, snapshot: RolloutSnapshot, pod: Pod) -> bool:
        """Return whether the pod has served for the stabilization period, and the controller counts it as available."""
        unavailable = find_pods_not_yet_available(snapshot.statefulset, [member.pod for member in snapshot.members])
        return self._monitor.has_rejoined(pod, self.stabilization_seconds) and pod not in unavailable
