"""A pod's resource requests by container, and their sum as the scheduler computes it."""

import enum
from collections import defaultdict

from msgspec import Struct

Amounts = tuple[tuple[str, int], ...]
"""The (resource, amount) pairs. CPU is in millicores."""


class ContainerRole(enum.Enum):
    REGULAR = enum.auto()
    SIDECAR = enum.auto()
    """An init container that keeps running alongside the others."""
    INIT = enum.auto()


class ContainerRequests(Struct, frozen=True, gc=False):
    name: str
    role: ContainerRole = ContainerRole.REGULAR
    amounts: Amounts = ()


class PodRequests(Struct, frozen=True, gc=False):
    containers: tuple[ContainerRequests, ...] = ()
    """The containers of all roles. Init containers and sidecars are in the order in which they start."""
    pod_level: Amounts = ()
    overhead: Amounts = ()

    def get_amounts(self, container: str) -> Amounts:
        return next((requests.amounts for requests in self.containers if requests.name == container), ())


class TotalRequests(Struct, frozen=True, gc=False):
    cpu: int
    memory: int
    other: Amounts


def sum_requests(requests: PodRequests) -> TotalRequests:
    """Return the amounts that the scheduler reserves for the pod, as upstream's PodRequests computes them.

    Each is the sum of the containers and sidecars, or the peak of the init phase if that is larger. A pod-level request
    replaces that amount. Overhead is added on top.
    """
    total = defaultdict[str, int](int)
    sidecars = defaultdict[str, int](int)
    init_peak = defaultdict[str, int](int)
    for container in requests.containers:
        for resource, amount in container.amounts:
            if container.role is ContainerRole.INIT:
                init_peak[resource] = max(init_peak[resource], sidecars[resource] + amount)
            else:
                total[resource] += amount
            if container.role is ContainerRole.SIDECAR:
                sidecars[resource] += amount

    for resource, amount in init_peak.items():
        total[resource] = max(total[resource], amount)
    for resource, amount in requests.pod_level:
        total[resource] = amount
    for resource, amount in requests.overhead:
        total[resource] += amount

    cpu = total.pop("cpu", 0)
    memory = total.pop("memory", 0)
    other = sorted((resource, amount) for resource, amount in total.items() if amount)
    return TotalRequests(cpu, memory, tuple(other))
