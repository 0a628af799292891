"""Recognizes the warnings that Kubernetes reports while a pod starts or stops normally, or a node starts."""

from collections.abc import Iterable, Sequence

from zktui.core.diagnosis.exits import is_probe_kill
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import Pod

START_SECONDS = 120.0
"""How long a pod may wait for its node and volumes, and how long its server may then take to become Ready."""
STOP_SECONDS = 60.0
NODE_START_SECONDS = 30.0
ROUNDING_SECONDS = 1.0
"""Kubernetes drops the fractions of a second from these times."""
_PENDING_REASONS = ("FailedScheduling", "FailedAttachVolume", "FailedMount")
_NODE_FAILURES = ("Rebooted", "NodeNotReady", "SystemOOM", "OOMKilling", "EvictionThresholdMet")


class Lifecycles:
    """The starts and stops of the members' containers and nodes, according to their Events and the pods that exist."""

    def __init__(self, events: Sequence[ObservedEvent], pods: Iterable[Pod]) -> None:
        self._events = [event for event in events if event.reason in ("Starting", "Started", "Killing")]
        self._pods = {pod.uid: pod for pod in pods}

    def explains(self, event: ObservedEvent, time: float) -> bool:
        """Return whether the Event's occurrence at this time is part of a normal start or stop."""
        if event.object_kind == "Node":
            return self._is_start_notice(event, time)
        if event.reason in _PENDING_REASONS:
            return any(time - ROUNDING_SECONDS <= start <= time + START_SECONDS for start in self._list_starts(event))
        if event.reason != "Unhealthy":
            return False
        return self._is_starting(event, time) or self._is_stopping(event, time)

    def _is_start_notice(self, event: ObservedEvent, time: float) -> bool:
        """A kubelet and the node's agents comment on their configuration when they start, such as with CgroupV1."""
        starts = _list_times(self._list_events(event, "Starting"))
        return event.reason not in _NODE_FAILURES and any(abs(time - start) <= NODE_START_SECONDS for start in starts)

    def _is_starting(self, event: ObservedEvent, time: float) -> bool:
        pod = self._pods.get(event.object_uid)
        ready_since = pod.ready_since if pod is not None and pod.ready else None
        for start in self._list_starts(event):
            end = start + START_SECONDS
            if ready_since is not None and ready_since >= start:
                end = min(end, ready_since)
            if start - ROUNDING_SECONDS <= time <= end + ROUNDING_SECONDS:
                return True
        return False

    def _is_stopping(self, event: ObservedEvent, time: float) -> bool:
        stops = [other for other in self._list_events(event, "Killing") if not is_probe_kill(other)]
        return any(stop <= time <= stop + STOP_SECONDS for stop in _list_times(stops))

    def _list_starts(self, event: ObservedEvent) -> list[float]:
        starts = _list_times(self._list_events(event, "Started"))
        if (pod := self._pods.get(event.object_uid)) is not None:
            starts += [time for _, time in pod.start_times]
        return starts

    def _list_events(self, event: ObservedEvent, reason: str) -> list[ObservedEvent]:
        """Return the Events with this reason that concern the same object."""
        subject = (event.object_name, event.object_uid)
        return [
            other
            for other in self._events
            if other.reason == reason and (other.object_name, other.object_uid) == subject
        ]


def _list_times(events: Iterable[ObservedEvent]) -> list[float]:
    return [time for event in events for time in (event.first_seen, event.last_seen) if time is not None]
