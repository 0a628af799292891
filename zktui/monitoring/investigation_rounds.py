"""Runs the tests of `check` that can explain a looking or slow member. SECURITY.md has their limits."""

import asyncio
from collections.abc import Collection, Sequence

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.open_questions import WARM_UP_SECONDS, has_run_for
from zktui.core.diagnosis.suspects import MAX_SUSPECTS
from zktui.core.health.cgroup import CgroupSample, find_throttling, is_struggling
from zktui.core.health.investigation import BrokenLink, FullHeap, Investigation, LinkFault, Throttling
from zktui.core.health.join_paths import JoinTrial
from zktui.core.interfaces import NoResponse, Rejection, Reply, Success
from zktui.core.kube.api_resources import SERVICES
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.peer_paths import PathResults
from zktui.core.zookeeper.types import Member
from zktui.monitoring.activity import READ_TIMEOUT, read_leases
from zktui.readers.containers.cgroup import sample_cgroup
from zktui.readers.containers.peer_connections import try_paths, try_paths_once
from zktui.readers.health.heap import watch_heap
from zktui.session import Session

CGROUP_TIMEOUT = 20.0
"""Under a low CPU limit, an exec takes many seconds to start."""
GUARD_SECONDS = 1
"""The time between the readings that decide whether a container can take another exec."""
THROTTLING_SECONDS = 3
"""The time between the readings that may blame the CPU limit."""
BRIEF_CONNECT_SECONDS = 2
"""This still lets TCP repeat a lost first packet."""


class RoundRunner:
    """Runs one round of tests for each call. It makes no further exec in a namespace that has forbidden one."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._forbidden: set[str] = set()

    async def is_lease_held(self, namespace: str) -> bool:
        """Return whether a run, a rollout or a drill holds the Lease. Between two members, nothing else shows that."""
        leases = await read_leases(self._session, [namespace])
        lease = leases[namespace]
        return lease is not None and not lease.is_expired(self._session.clock.timestamp())

    async def test_links(self, facts: Facts, *, is_brief: bool = False) -> Investigation:
        """Test the paths of the looking members. With `is_brief`, a path that fails is not tried again."""
        if facts.view.config is None:
            return Investigation()
        trial = JoinTrial(facts.members, facts.view.config)
        links: list[BrokenLink] = trial.judge_services(await self._read_services(facts, trial.service_names))

        if not any(link.fault is LinkFault.NO_SERVICE for link in links):
            sources = trial.sources[:MAX_SUSPECTS]
            replies = await asyncio.gather(*(self._try_paths(facts, pod, trial, is_brief=is_brief) for pod in sources))
            links += trial.judge({path: result for reply in replies for path, result in reply.items()})
        return Investigation(broken_links=tuple(links), links_tested_at=self._session.clock.timestamp())

    async def test_cpu_limits(self, facts: Facts, members: Sequence[Member]) -> Investigation:
        pods = [member.pod for member in members if has_run_for(member, facts, WARM_UP_SECONDS)]
        replies = await asyncio.gather(*(self._sample_cgroup(facts, pod, THROTTLING_SECONDS) for pod in pods))

        throttled: dict[str, Throttling] = {}
        timed_out: set[str] = set()
        for pod, reply in zip(pods, replies, strict=True):
            if isinstance(reply, Success) and (throttling := find_throttling(reply.value)):
                throttled[pod.name] = throttling
            elif isinstance(reply, NoResponse) and reply.sent:
                timed_out.add(pod.name)
        return Investigation(throttled=throttled, timed_out=frozenset(timed_out))

    async def test_heaps(self, facts: Facts, members: Sequence[Member]) -> dict[str, FullHeap]:
        """Watch the heaps for up to a minute, unless the ensemble has no clients."""
        if all(member.report.connections == 0 for member in facts.members):
            return {}
        session = self._session
        watches = (watch_heap(session.members, session.clock, facts.ensemble, member.pod) for member in members)
        heaps = await asyncio.gather(*watches)
        return {member.pod.name: heap for member, heap in zip(members, heaps, strict=True) if heap is not None}

    async def _read_services(self, facts: Facts, names: Collection[str]) -> dict[str, Unstructured | None]:
        services: dict[str, Unstructured | None] = {}
        objects = self._session.objects
        if objects is None:
            return services

        for name in names:
            try:
                reply = await asyncio.wait_for(objects.read(SERVICES, facts.ensemble.namespace, name), READ_TIMEOUT)
            except TimeoutError:
                break
            if isinstance(reply, Success):
                services[name] = reply.value
            elif isinstance(reply, Rejection) and reply.is_not_found:
                services[name] = None
        return services

    async def _try_paths(self, facts: Facts, pod: Pod, trial: JoinTrial, *, is_brief: bool) -> PathResults:
        executor = self._session.executor
        sample = await self._sample_cgroup(facts, pod, GUARD_SECONDS)
        if executor is None or not isinstance(sample, Success) or is_struggling(sample.value):
            return {}

        container = facts.get_server_container(pod)
        attempts = trial.list_attempts(pod)
        if is_brief:
            return await try_paths_once(executor, pod.key, container, attempts, seconds=BRIEF_CONNECT_SECONDS)
        return await try_paths(executor, pod.key, container, attempts)

    async def _sample_cgroup(self, facts: Facts, pod: Pod, seconds: int) -> Reply[CgroupSample] | None:
        """Return None if no exec is possible."""
        executor = self._session.executor
        if executor is None or pod.namespace in self._forbidden:
            return None
        container = facts.get_server_container(pod)
        reply = await sample_cgroup(executor, pod.key, container, seconds=seconds, timeout=CGROUP_TIMEOUT)
        if isinstance(reply, Rejection) and reply.is_forbidden:
            self._forbidden.add(pod.namespace)
        return reply
