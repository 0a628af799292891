"""Decodes a container's status from a pod that was read as a plain document. Its messages are redacted."""

from msgspec import Struct

from zktui.core.kube.objects import ContainerExit, ContainerWait
from zktui.core.kube.unstructured import (
    Unstructured,
    find_timestamp,
    get_int,
    get_mapping,
    get_message,
    get_objects,
    get_text,
)


class ContainerStatus(Struct, frozen=True, kw_only=True):
    restarts: int
    wait: ContainerWait | None
    terminated: ContainerExit | None
    """The current state, if the container has exited and is not waiting for its restart yet."""
    previous_exit: ContainerExit | None

    @property
    def last_exit(self) -> ContainerExit | None:
        return self.terminated or self.previous_exit


def find_container_status(pod: Unstructured | None, container: str) -> Unstructured | None:
    """Return the status of a container, a sidecar or an init container, or None if the pod reports none."""
    for kind in ("containerStatuses", "initContainerStatuses"):
        for status in get_objects(pod, "status", kind):
            if get_text(status, "name") == container:
                return status
    return None


def decode_container_status(status: Unstructured) -> ContainerStatus:
    """Decode a status. Its exits lack the memory limit and the probes, which are in the pod's spec."""
    name = get_text(status, "name")
    return ContainerStatus(
        restarts=get_int(status, "restartCount") or 0,
        wait=_decode_wait(name, get_mapping(status, "state", "waiting")),
        terminated=_decode_exit(name, get_mapping(status, "state", "terminated")),
        previous_exit=_decode_exit(name, get_mapping(status, "lastState", "terminated")),
    )


def _decode_wait(container: str, waiting: Unstructured) -> ContainerWait | None:
    if not waiting:
        return None
    return ContainerWait(container, get_text(waiting, "reason"), get_message(waiting))


def _decode_exit(container: str, terminated: Unstructured) -> ContainerExit | None:
    if not terminated:
        return None
    return ContainerExit(
        container=container,
        code=get_int(terminated, "exitCode") or 0,
        started_at=find_timestamp(terminated, ("startedAt",)) or 0.0,
        finished_at=find_timestamp(terminated, ("finishedAt",)) or 0.0,
        reason=get_text(terminated, "reason"),
        message=get_message(terminated),
    )
