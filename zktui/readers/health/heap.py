"""Reads the use of a server's heap. That takes no exec."""

from zktui.core.health.heap import FULL_SHARE, WINDOW_SECONDS, HeapReading, find_full_heap, parse_heap
from zktui.core.health.investigation import FullHeap
from zktui.core.interfaces import Clock, MemberClient, Rejection, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble

READING_INTERVAL = 1.0


async def read_heap(client: MemberClient, ensemble: Ensemble, pod: Pod) -> Reply[HeapReading | None]:
    """The value is None if the server is too old to report its heap."""
    reply = await client.read_environment(ensemble, pod)
    if not isinstance(reply, Success):
        return reply
    return Success(parse_heap(reply.value), reply.at)


async def watch_heap(client: MemberClient, clock: Clock, ensemble: Ensemble, pod: Pod) -> FullHeap | None:
    """Read the heap once a second, and stop early once it cannot turn out to be full."""
    readings: list[HeapReading] = []
    end = clock.now() + WINDOW_SECONDS
    while clock.now() < end:
        reply = await read_heap(client, ensemble, pod)
        if isinstance(reply, Rejection):
            return None
        if isinstance(reply, Success):
            reading = reply.value
            if reading is None or reading.used < FULL_SHARE * reading.size:
                return None
            readings.append(reading)
        await clock.sleep(READING_INTERVAL)
    return find_full_heap(readings)
