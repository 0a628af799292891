"""Watches the members' own `srvr` replies. Unlike the quorum monitor, it does not need every member to serve."""

import asyncio
import contextlib
import threading
import time
from collections.abc import Generator, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor

from tests.e2e.quorum_monitor import CLIENT_PORT, Pod, parse_pods, query_srvr
from tests.e2e.quorum_stats import LEADER_MODES, Sample, SrvrReply
from tests.scenarios.cluster import wait_for
from tests.seeds.background import repeat_in_background
from tests.seeds.deploy import DeployedSeed

SAMPLE_INTERVAL = 0.2
POD_INTERVAL = 0.5


class Witness:
    def __init__(self, deployed: DeployedSeed) -> None:
        self._deployed = deployed
        self._pods: list[Pod] = []
        self._samples: list[Sample] = []

    @contextlib.contextmanager
    def watch(self) -> Generator[None]:
        self._read_pods()
        stopping = threading.Event()
        with repeat_in_background(self._read_pods, POD_INTERVAL), ThreadPoolExecutor(1) as pool:
            sampling = pool.submit(asyncio.run, self._sample_until(stopping))
            try:
                wait_for("the first samples", lambda: len(self._samples) > 1)
                yield
            finally:
                stopping.set()
            sampling.result()

    @property
    def samples(self) -> list[Sample]:
        """The samples in the order in which they were begun. One that waits for a lost address ends late."""
        return sorted(self._samples, key=lambda sample: sample.at)

    def list_hosts(self) -> Mapping[str, str]:
        """Return the `address:port` of each member that has one."""
        return {pod.name: f"{pod.address}:{CLIENT_PORT}" for pod in self._pods if pod.address}

    def wait_for_serving(self, count: int, seconds: float) -> set[str]:
        """Return the members that serve, as soon as they are `count` or the time is up."""
        began = time.monotonic()
        wait_for("a new sample", lambda: self.samples[-1].at > began)
        while self.samples[-1].serving < count and time.monotonic() < began + seconds:
            time.sleep(SAMPLE_INTERVAL)
        return {name for name, reply in self.samples[-1].members.items() if reply.is_serving}

    def _read_pods(self) -> None:
        objects = self._deployed.list_member_pods()
        terminating = {obj["metadata"]["uid"] for obj in objects.values() if "deletionTimestamp" in obj["metadata"]}
        # A Deployment can have two pods. The replacement comes last, so that it wins in a dictionary.
        self._pods = sorted(parse_pods(objects), key=lambda pod: pod.uid not in terminating)

    async def _sample_until(self, stopping: threading.Event) -> None:
        async with asyncio.TaskGroup() as group:
            while not stopping.is_set():
                group.create_task(self._take_sample())
                await asyncio.sleep(SAMPLE_INTERVAL)

    async def _take_sample(self) -> None:
        at = time.monotonic()
        pods = self._pods
        replies = await asyncio.gather(*map(_query_pod, pods))
        self._samples.append(Sample(at, index_replies(zip(pods, replies, strict=True))))


def index_replies(replies: Iterable[tuple[Pod, SrvrReply]]) -> dict[str, SrvrReply]:
    """Return the replies by member. Of two pods, the one that serves counts. If both lead, both do."""
    by_member: dict[str, SrvrReply] = {}
    for pod, reply in replies:
        earlier = by_member.get(pod.name)
        if earlier and earlier.mode in LEADER_MODES and reply.mode in LEADER_MODES:
            by_member[f"{pod.name} (terminating)"] = earlier
        if earlier is None or reply.is_serving or not earlier.is_serving:
            by_member[pod.name] = reply
    return by_member


async def _query_pod(pod: Pod) -> SrvrReply:
    if not pod.address:
        return SrvrReply(pod.uid)
    return SrvrReply(pod.uid, *await query_srvr(pod.address))
