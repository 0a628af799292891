"""The Kubernetes Events of a restart. It has no journal, so only they tell `zktui incident` that it was planned."""

import asyncio

from zktui.core.interfaces import EventRecorder, EventSpec, Reply
from zktui.core.kube.objects import Pod
from zktui.safety.model.object_names import REASON_EVICTED, REASON_VERIFIED

FLUSH_TIMEOUT = 2.0


class RestartEvents:
    """Writes Events in the background. No decision depends on them, so a failure is ignored."""

    def __init__(self, recorder: EventRecorder | None, identity: str) -> None:
        self._recorder = recorder
        self._identity = identity
        self._writes: list[asyncio.Task[Reply[str]]] = []

    def record_eviction(self, pod: Pod) -> None:
        self._record(pod, REASON_EVICTED, f"Evicted for a restart by {self._identity}")

    def record_rejoin(self, pod: Pod) -> None:
        self._record(pod, REASON_VERIFIED, "Rejoined after its restart")

    def _record(self, pod: Pod, reason: str, message: str) -> None:
        if self._recorder is None:
            return
        event = EventSpec(
            api_version="v1",
            kind="Pod",
            namespace=pod.namespace,
            name=pod.name,
            uid=pod.uid,
            reason=reason,
            message=message,
        )
        self._writes.append(asyncio.create_task(self._recorder.record(event)))

    async def flush(self) -> None:
        if not self._writes:
            return
        _, pending = await asyncio.wait(self._writes, timeout=FLUSH_TIMEOUT)
        for write in pending:
            write.cancel()
