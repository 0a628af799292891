"""Converts the resource requests of a pod, which an in-place resize can make differ between its spec and its status."""

from functools import lru_cache

from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.scalars import parse_int_quantity, parse_millicores
from zktui.core.kube.requests import Amounts, ContainerRequests, ContainerRole, PodRequests, TotalRequests, sum_requests

_RESIZE_PENDING = "PodResizePending"
_RESIZE_IN_PROGRESS = "PodResizeInProgress"
_INFEASIBLE = "Infeasible"


def decode_requests(spec: structs.PodSpec, status: structs.PodStatus) -> tuple[PodRequests, TotalRequests]:
    """Return the requests for which the scheduler keeps room on the pod's node, and their sum."""
    containers: list[ContainerRequests] = []
    for container in spec.init_containers or ():
        if container.restart_policy == "Always":
            reported = _find_status(status.init_container_statuses, container.name)
            amounts = _decode_held(container.resources, reported, status)
            containers.append(ContainerRequests(container.name, ContainerRole.SIDECAR, amounts))
        else:
            amounts = _decode_held(container.resources, None, status)
            containers.append(ContainerRequests(container.name, ContainerRole.INIT, amounts))

    for container in spec.containers or ():
        reported = _find_status(status.container_statuses, container.name)
        amounts = _decode_held(container.resources, reported, status)
        containers.append(ContainerRequests(container.name, ContainerRole.REGULAR, amounts))

    pod_level = _decode_pod_level(spec, status)
    return _share_and_sum(PodRequests(tuple(containers), pod_level, _decode_amounts(spec.overhead)))


def may_be_resized(pod: structs.Pod) -> bool:
    """Return whether the pod may have been resized in place. A finished resize leaves only a higher generation."""
    if pod.metadata.generation > 1 or pod.status.resize:
        return True
    return any(condition.type in (_RESIZE_PENDING, _RESIZE_IN_PROGRESS) for condition in pod.status.conditions or ())


@lru_cache(maxsize=1024)
def _share_and_sum(requests: PodRequests) -> tuple[PodRequests, TotalRequests]:
    """Return one object for all the pods of a workload, which saves both time and memory."""
    return requests, sum_requests(requests)


def _find_status(statuses: list[structs.ContainerStatus] | None, name: str) -> structs.ContainerStatus | None:
    for status in statuses or ():
        if status.name == name:
            return status
    return None


def _decode_pod_level(spec: structs.PodSpec, status: structs.PodStatus) -> Amounts:
    if spec.resources is None or not spec.resources.requests:
        return ()
    # The status also lists the sums for the resources that only the containers request.
    held = _decode_held(spec.resources, status, status)
    return tuple((resource, amount) for resource, amount in held if resource in spec.resources.requests)


def _decode_held(
    resources: structs.ResourceRequirements | None,
    reported: structs.ContainerStatus | structs.PodStatus | None,
    status: structs.PodStatus,
) -> Amounts:
    """Return the largest of the desired, allocated and enacted amounts. An infeasible resize desires nothing."""
    desired = resources.requests if resources is not None else None
    if reported is None:
        return _decode_amounts(desired)

    enacted = reported.resources.requests if reported.resources is not None else None
    sources = [enacted, reported.allocated_resources]
    if sources in ([desired, desired], [None, None]):
        return _decode_amounts(desired)
    if not _is_resize_infeasible(status):
        sources.append(desired)

    largest: dict[str, int] = {}
    for source in sources:
        for resource, amount in _decode_amounts(source):
            largest[resource] = max(amount, largest.get(resource, 0))
    return tuple(largest.items())


def _is_resize_infeasible(status: structs.PodStatus) -> bool:
    if status.resize == _INFEASIBLE:
        return True
    conditions = status.conditions or ()
    return any(condition.type == _RESIZE_PENDING and condition.reason == _INFEASIBLE for condition in conditions)


def _decode_amounts(quantities: structs.StringMap | None) -> Amounts:
    return _parse_amounts(tuple(quantities.items())) if quantities else ()


@lru_cache(maxsize=1024)
def _parse_amounts(quantities: tuple[tuple[str, str], ...]) -> Amounts:
    amounts: list[tuple[str, int]] = []
    for resource, text in quantities:
        parse = parse_millicores if resource == "cpu" else parse_int_quantity
        amounts.append((resource, parse(text)))
    return tuple(amounts)
