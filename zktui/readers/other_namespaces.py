"""Looks for ensembles in the other namespaces, for a user whose own has none."""

import asyncio

from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import KubeClient, Success
from zktui.core.zookeeper.types import EnsembleKey

SEARCH_TIMEOUT = 5.0
MAX_LISTED = 6
"""The most ensembles that a message names."""


async def find_other_ensembles(cluster: KubeClient, namespace: str) -> tuple[EnsembleKey, ...]:
    """Return the ZooKeeper StatefulSets outside the namespace, or none if the list is forbidden or slow."""
    try:
        async with asyncio.timeout(SEARCH_TIMEOUT):
            reply = await cluster.list_statefulsets("")
    except TimeoutError:
        return ()
    if not isinstance(reply, Success):
        return ()

    others = [statefulset for statefulset in reply.value if statefulset.namespace != namespace]
    return tuple(ensemble.key for ensemble in await asyncio.to_thread(detect_ensembles, others))
