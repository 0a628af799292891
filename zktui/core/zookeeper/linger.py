"""Decide whether a pod lingers: whether it keeps its address for some seconds after its server stops on deletion.

While a pod lingers, its address refuses connections and clients move on at once. Afterwards the address does not
respond, and a client that tries it waits for its connect timeout. A container declares that it lingers by an
environment variable, so each running pod can be judged without reading its scripts.
"""

import re

from zktui.core.kube.objects import Container, Pod

LINGER_VARIABLE = "ZK_LINGER_SECONDS"
LINGER_SECONDS = 5
"""The value in zktui's manifest. Nothing shorter was measured, so nothing shorter counts."""

_SECONDS_PATTERN = re.compile(r"[1-9][0-9]{0,3}")
"""The values with which the manifest's start script lingers."""


def get_linger_seconds(container: Container) -> int:
    """Return the seconds that the container declares, or 0. A value from `valueFrom` is unknown, and counts as 0."""
    value = dict(container.env).get(LINGER_VARIABLE, "")
    return int(value) if _SECONDS_PATTERN.fullmatch(value) else 0


def no_linger_reason(pod: Pod, grace_period: int | None = None) -> str:
    """Return why the pod does not linger long enough, or "" if it does. Any of its containers can keep the address.

    `grace_period` is the eviction's grace period, if it overrides the pod's own.
    """
    containers = (*pod.spec.containers, *pod.spec.sidecars)
    seconds = max(map(get_linger_seconds, containers), default=0)
    if seconds < LINGER_SECONDS:
        if any(LINGER_VARIABLE in dict(container.env) for container in containers):
            return f"{LINGER_VARIABLE} is not a whole number from {LINGER_SECONDS} to 9999"
        return f"{LINGER_VARIABLE} has no value in the pod spec"

    grace = pod.spec.grace_period if grace_period is None else grace_period
    if grace <= seconds:
        source = "terminationGracePeriodSeconds" if grace_period is None else "--grace-period"
        return f"{source} is {grace}, and must exceed {LINGER_VARIABLE}={seconds}"
    return ""
