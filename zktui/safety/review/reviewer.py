"""Reads what the review of a stop needs. It changes nothing and never raises."""

import asyncio
from collections.abc import Callable, Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.quorum import SILENT_MEMBER_CODE
from zktui.safety.lease.lock import list_namespaces, wait_until_free
from zktui.safety.model.errors import LeaseDeniedError, RunStartError
from zktui.safety.model.finding import PERMISSION_CODE, Finding, FindingLevel
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import create_monitor
from zktui.safety.review.ensemble import check_permissions
from zktui.safety.review.health import should_read_again
from zktui.safety.review.judge import judge_stop
from zktui.safety.review.replacement_facts import read_replacement_facts
from zktui.safety.review.request import ReviewClients, StopRequest
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.permissions import read_stop_permissions
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.util.structs import replace

LEASE_HELD_CODE = "lease-held"
NO_MEMBER_CODE = "no-member"
READ_ATTEMPTS = 3
"""How often the ensemble is read before a stop is refused. One late reply makes a member look down."""
READ_RETRY_DELAY = 0.5


class StopReviewer:
    """Reviews one stop. Call `read`, choose the pods from its snapshot, and then call `review` or `refuse`."""

    def __init__(self, clients: ReviewClients, ensemble: Ensemble, *, read_only: bool) -> None:
        self._clients = clients
        self._read_only = read_only
        self._lease_conflicts: list[Finding] = []
        self.monitor = create_monitor(clients, ensemble)
        self.monitor.compares_data = False  # The restart facts have a comparison of their own.

    async def read(self, on_progress: Callable[[str], object] = lambda _: None) -> ClusterSnapshot:
        """Read the ensemble. `on_progress` receives the reason for a wait for someone else's Lease."""
        for namespace in list_namespaces(self.monitor.ensemble):
            if conflict := await self._find_lease_conflict(namespace, on_progress):
                self._lease_conflicts.append(conflict)

        snapshot = await self.monitor.poll()
        if should_read_again(snapshot, self.monitor.ensemble):
            snapshot = await self.monitor.poll()
        return snapshot

    async def _find_lease_conflict(self, namespace: str, on_progress: Callable[[str], object]) -> Finding | None:
        clients = self._clients
        try:
            await wait_until_free(
                clients.cluster,
                clients.clock,
                namespace,
                on_progress=on_progress,
                observations=clients.lease_observations,
            )
        except LeaseDeniedError as error:
            return Finding.to_block(PERMISSION_CODE, error.message.rstrip("."), error.hint)
        except RunStartError as error:
            return Finding.to_block(LEASE_HELD_CODE, error.message.rstrip("."))
        return None

    def find_read_failure(self) -> Finding | None:
        """Return the stop for an ensemble whose pods could not be listed. Without them, no rule can be checked."""
        pods = self.monitor.snapshot.pods[self.monitor.ensemble.key]
        if pods.value is not None:
            return None
        return Finding.to_block(PERMISSION_CODE if pods.denied else "pods-unknown", pods.reason)

    def refuse(self, request: StopRequest, stop: Finding) -> Review:
        """Return the review of a request that cannot be judged at all."""
        return Review(request.options, (*self._lease_conflicts, stop))

    def refuse_member(self, request: StopRequest, text: str) -> Review:
        command = command_hints.format_zktui("status", namespace=self.monitor.ensemble.namespace)
        return self.refuse(request, Finding.to_block(NO_MEMBER_CODE, text, "To see the members:", command))

    async def review(self, request: StopRequest, pods: Sequence[Pod]) -> Review:
        """Return all findings and gates for stopping these pods, in this order."""
        if failure := self.find_read_failure():
            return self.refuse(request, failure)

        monitor = self.monitor
        facts, permissions = await asyncio.gather(
            read_replacement_facts(self._clients, monitor, request, pods, read_only=self._read_only),
            read_stop_permissions(self._clients.cluster, monitor.ensemble, request.way, pods),
        )
        monitor.add_facts(facts)
        missing = tuple(check_permissions(replace(monitor.snapshot, permissions=permissions)))

        review = await self._read_and_judge(request, pods, facts)
        for _ in range(READ_ATTEMPTS - 1):
            if not _may_be_misread(review):
                break
            await self._clients.clock.sleep(READ_RETRY_DELAY)
            review = await self._read_and_judge(request, pods, facts)
        return review.add(finding for finding in (*self._lease_conflicts, *missing) if finding not in review.findings)

    async def _read_and_judge(self, request: StopRequest, known: Sequence[Pod], facts: RestartFacts) -> Review:
        monitor = self.monitor
        template = request.replacement.template
        await monitor.poll_for_stop(request.way, known, request.options, template=template, sessions=True)
        if failure := self.find_read_failure():
            return self.refuse(request, failure)

        members = (monitor.find_member(pod.uid) for pod in known)
        pods = [member.pod for member in members if member is not None and not member.pod.is_terminating]
        if not pods and request.way in (Way.EVICTION, Way.SIGNAL):
            return self.refuse_member(request, f"{known[0].name} is already being deleted")
        return judge_stop(monitor, request, pods, facts)


def _may_be_misread(review: Review) -> bool:
    """Return whether a late reply, a slow read or an election could be what holds the stop back."""
    stops = (finding for finding in review.findings if finding.level is FindingLevel.STOP)
    is_unhealthy = any(stop.code in HealthFault or stop.code.startswith(SILENT_MEMBER_CODE) for stop in stops)
    return bool(review.blockers) or review.has_open_wait or is_unhealthy
