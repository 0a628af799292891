"""When a rolling update may replace a member, and when that member counts as back."""

from collections.abc import Collection

from zktui.core.kube.availability import find_pods_not_yet_available
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Member
from zktui.operations.rollout.outage import OUTAGE_FAULTS, OutageWatch
from zktui.operations.rollout.result import AbortCause, RolloutAbortedError
from zktui.operations.rollout.snapshot import RolloutSnapshot, summarize_snapshot
from zktui.safety.gates.request import MovedMember
from zktui.safety.gates.return_in_place import iter_data_losses
from zktui.safety.gates.splits import describe_split_ending, find_split_stop
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import OUTAGE_CODE, Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.review import Review
from zktui.safety.model.stop import Stop
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.review.gate_findings import build_gate_stop
from zktui.util.structs import replace
from zktui.util.text import capitalize_first, format_duration


class MemberGates:
    """Applies the gates to a rolling update, under the options and the accepted disruptions of its review."""

    def __init__(self, monitor: MemberMonitor, lease: LeaseLock, review: Review, way: Way) -> None:
        self._monitor = monitor
        self._lease = lease
        self._way = way
        self._options = review.options
        self._accepted_disruptions = review.accepted_disruptions
        self.outage = OutageWatch(review)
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

    async def read_snapshot(self, storage_max_age: float | None, replaced: Collection[str]) -> RolloutSnapshot:
        """Poll the ensemble. Only with `storage_max_age` does that read all that a member's gates need.

        `replaced` names the pods that have been replaced once.
        """
        monitor = self._monitor
        pods = monitor.snapshot.get_member_pods(monitor.ensemble)
        if storage_max_age is None:
            await monitor.poll()
        else:
            revision = monitor.ensemble.statefulset.update_revision
            remaining = [pod for pod in pods if pod.name not in replaced or pod.revision != revision]
            await monitor.poll_for_stop(self._way, remaining, self._options, storage_max_age=storage_max_age)

        snapshot = summarize_snapshot(monitor)
        self.outage.record(snapshot)
        return snapshot

    @property
    def stabilization_seconds(self) -> float:
        dwell = self._options.dwell
        return self._monitor.ensemble.stabilization_period if dwell is None else dwell

    def get_grace(self, snapshot: RolloutSnapshot) -> float:
        """Return the seconds beyond the timeout that a sound member may need to be stable, or to prove an outage."""
        seconds = self.stabilization_seconds + snapshot.statefulset.min_ready_seconds
        return max(seconds, snapshot.ensemble.stabilization_period) if self.outage.is_ongoing else seconds

    def find_closed_gate(self, snapshot: RolloutSnapshot, member: Member) -> Gate | None:
        """Return the first gate that keeps this member from being replaced now.

        Raises `RolloutAbortedError` for what no wait changes: a split, a loss of data, or an outage.
        """
        self._refuse_split(snapshot, member)
        if not self._lease_valid:
            return Gate(GateName.ALONE, GateStatus.WAITING, "cannot renew the Lease", snapshot.at)

        if self.outage.get_seconds_to_confirm(snapshot, member):
            period = format_duration(snapshot.ensemble.stabilization_period)
            evidence = f"the lack of a quorum must last for {period}, to rule out an election"
            return Gate(GateName.QUORUM, GateStatus.WAITING, evidence, snapshot.at)

        closed = [gate for gate in self._evaluate_gates(snapshot, member) if not gate.is_open]
        # The PDB's comes last, because any other also explains why it allows no disruption.
        gate = min(closed, key=lambda gate: gate.name is GateName.BUDGET, default=None)
        if gate is not None and gate.code == OUTAGE_CODE:
            raise _build_refusal(build_gate_stop(gate))
        if gate is not None and gate.name is GateName.SCHEDULABLE:
            for loss in iter_data_losses(snapshot.cluster_snapshot, snapshot.ensemble, member.pod, self._way):
                if not self._options.accepts(loss.code):
                    raise _build_refusal(loss)
        return gate

    def _refuse_split(self, snapshot: RolloutSnapshot, member: Member) -> None:
        acknowledged = self._options.acknowledged | Stop(self._way).waived_codes
        pods = (member.pod,)
        stop = find_split_stop(snapshot.cluster_snapshot, snapshot.ensemble, pods, self._way.restart, acknowledged)
        if stop is not None and stop.level is FindingLevel.STOP:
            raise RolloutAbortedError(AbortCause.SPLIT_POSSIBLE, describe_split_ending(stop))

    def _evaluate_gates(self, snapshot: RolloutSnapshot, member: Member) -> tuple[Gate, ...]:
        # With a stabilization period of its own, the gate does not wait for DNS caches before the leader.
        options = replace(self._options, dwell=self.stabilization_seconds)
        if self.outage.get_seconds_to_confirm(snapshot, member) is None:
            options = replace(options, acknowledged=options.acknowledged - OUTAGE_FAULTS)
        request = replace(
            self._monitor.build_gate_input(member.pod, self._way, options, [self._lease]),
            # A member that does not come up on the new template keeps that template from reaching healthy members.
            moved=self._list_updated(snapshot) if snapshot.is_healthy(member) else (),
            evicted=frozenset(self.evicted),
            accepted_disruptions=self._accepted_disruptions,
        )
        return self._monitor.evaluate_gates(request)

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


def _build_refusal(stop: Finding) -> RolloutAbortedError:
    return RolloutAbortedError(AbortCause.UNACKNOWLEDGED, f"{stop.text}. {capitalize_first(stop.remedy)}")
