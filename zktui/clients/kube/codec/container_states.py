"""Converts the states of a pod's containers: running, terminated and waiting."""

from collections.abc import Iterable

from zktui.clients.kube.codec import structs
from zktui.core.kube.objects import ContainerExit, ContainerWait
from zktui.util.redact import redact_message
from zktui.util.text import parse_timestamp


def decode_start_times(statuses: Iterable[structs.ContainerStatus]) -> tuple[tuple[str, float], ...]:
    start_times: list[tuple[str, float]] = []
    for status in statuses:
        if status.state is None or status.state.running is None:
            continue
        started_at = parse_timestamp(status.state.running.started_at)
        if started_at is not None:
            start_times.append((status.name, started_at))
    return tuple(start_times)


def decode_waits(statuses: Iterable[structs.ContainerStatus]) -> tuple[ContainerWait, ...]:
    return tuple(
        ContainerWait(status.name, status.state.waiting.reason, redact_message(status.state.waiting.message))
        for status in statuses
        if status.state is not None and status.state.waiting is not None
    )


def decode_exits(
    spec: structs.PodSpec, states: Iterable[tuple[str, structs.ContainerState | None]]
) -> tuple[ContainerExit, ...]:
    exits = (decode_exit(spec, name, state) for name, state in states)
    return tuple(ended for ended in exits if ended is not None)


def decode_exit(spec: structs.PodSpec, name: str, state: structs.ContainerState | None) -> ContainerExit | None:
    if state is None or state.terminated is None:
        return None

    terminated = state.terminated
    containers = (*(spec.containers or ()), *(spec.init_containers or ()))
    container = next((container for container in containers if container.name == name), structs.Container())
    probes = {"startup": container.startup_probe, "liveness": container.liveness_probe}
    return ContainerExit(
        container=name,
        code=terminated.exit_code,
        started_at=parse_timestamp(terminated.started_at) or 0.0,
        finished_at=parse_timestamp(terminated.finished_at) or 0.0,
        reason=terminated.reason,
        message=redact_message(terminated.message),
        memory_limit=_get_memory_limit(container.resources) or _get_memory_limit(spec.resources),
        probes=tuple(kind for kind, probe in probes.items() if probe is not None),
    )


def _get_memory_limit(resources: structs.ResourceRequirements | None) -> str | None:
    if resources is None or resources.limits is None:
        return None
    return resources.limits.get("memory")
