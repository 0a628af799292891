"""The wait for the successor of a pod that a rolling update has replaced."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from zktui.core.kube.finalizers import format_finalizer_hint
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.data_watermark import DataCheck, Watermark, compare_watermarks, take_watermark
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.operations.rollout.member_gates import MemberGates
from zktui.operations.rollout.member_order import list_outdated
from zktui.operations.rollout.result import AbortCause, RolloutAbortedError
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import ProgressKind
from zktui.safety.gates.data_loss import format_data_loss_code
from zktui.safety.model.options import StopOptions
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.util.text import format_duration


@dataclass
class Departure:
    """A pod that was deleted."""

    pod: PodKey
    at: float
    """When the deletion was first seen."""
    watermark: Watermark | None = None
    """How much data it held as the only copy. None once its successor has been compared with that."""


class Rejoin(NamedTuple):
    snapshot: RolloutSnapshot
    successor: Member


class EmitProgress(Protocol):
    def __call__(self, message: str, member: str = "", kind: ProgressKind = ProgressKind.STEP) -> None: ...


@dataclass(frozen=True, kw_only=True)
class RejoinWaiter:
    """Waits for successors. The callbacks are the rolling update's, and may raise `RolloutAbortedError`."""

    monitor: MemberMonitor
    gates: MemberGates
    options: StopOptions
    timeout: float
    poll: Callable[[], Awaitable[RolloutSnapshot]]
    sleep: Callable[[], Awaitable[None]]
    check_difference: Callable[[], None]
    emit: EmitProgress

    async def wait(self, departure: Departure, min_ordinal: int) -> Rejoin | None:
        """Wait until the successor passes the rejoin check, and the controller counts it as available.

        Return None if it runs, and has no quorum until further members at or above `min_ordinal` are replaced. Raises
        `RolloutAbortedError` if it does not rejoin in time, or has lost data.
        """
        old = departure.pod
        started_at = self.monitor.now()
        looking_since: float | None = None
        while True:
            snapshot = await self.poll()
            member = snapshot.find_member(old.name)
            successor = member if member is not None and member.pod.uid != old.uid else None

            if successor is not None:
                self._check_data(departure, successor)
                if self.gates.is_stable(snapshot, successor.pod):
                    return Rejoin(snapshot, successor)

            if not self._awaits_other_repairs(snapshot, successor, min_ordinal):
                looking_since = None
            elif looking_since is None:
                looking_since = snapshot.at
            elif snapshot.at - looking_since >= snapshot.ensemble.stabilization_period:
                return None

            timeout = self.timeout
            if looking_since is not None or (successor is not None and self.monitor.has_rejoined(successor.pod)):
                timeout += self.gates.get_grace(snapshot)
            state = self._describe_state(snapshot, old)
            if self.monitor.now() - started_at > timeout:
                message = f"{old.name} did not rejoin within {format_duration(timeout)}: {state}"
                raise RolloutAbortedError(AbortCause.NOT_REJOINED, message)
            self.emit(f"Waiting for {old.name} to rejoin: {state}", old.name, ProgressKind.WAIT)
            await self.sleep()

    def _awaits_other_repairs(self, snapshot: RolloutSnapshot, successor: Member | None, min_ordinal: int) -> bool:
        """Return whether the new server looks for a leader that only the replacement of other members can bring."""
        if successor is None or successor.role is not ServerMode.LOOKING or not self.gates.outage.is_ongoing:
            return False
        return any(member is not successor for member in list_outdated(snapshot, min_ordinal))

    def _check_data(self, departure: Departure, successor: Member) -> None:
        self.check_difference()
        if departure.watermark is not None and (current := take_watermark(successor.report)):
            self._report_loss(departure.pod, compare_watermarks(departure.watermark, current))
            departure.watermark = None

    def _report_loss(self, pod: PodKey, check: DataCheck) -> None:
        """Report any loss from the only copy of the data. Aborts the rollout unless that loss was acknowledged."""
        if check.warning:
            self.emit(f"Warning: {pod.name} may have lost data: {check.warning}.", pod.name)
        if check.loss and not self.options.accepts(format_data_loss_code(pod)):
            message = f"{pod.name} has lost data: {check.loss}. Restore it from a backup"
            raise RolloutAbortedError(AbortCause.DATA_LOSS, message)
        if check.loss:
            self.emit(f"{pod.name} has lost data, as acknowledged: {check.loss}.", pod.name)

    def _describe_state(self, snapshot: RolloutSnapshot, old: PodKey) -> str:
        if snapshot.error:
            return snapshot.error
        member = snapshot.find_member(old.name)
        if member is None:
            return "the replacement pod was not created"
        if member.pod.uid == old.uid:
            return f"its old pod is terminating{format_finalizer_hint(member.pod)}"
        return self.monitor.describe_absence(member.pod)
