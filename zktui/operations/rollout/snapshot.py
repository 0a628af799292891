"""A fresh snapshot of an ensemble: its StatefulSet, its pods, and each member's report."""

from msgspec import Struct

from zktui.core.interfaces import Clock, DynamicClient, KubeClient, LogSource, MemberClient, PodExecutor
from zktui.core.kube.objects import StatefulSet
from zktui.core.zookeeper.ensemble_health import is_member_healthy
from zktui.core.zookeeper.quorum import QuorumStatus
from zktui.core.zookeeper.standalone import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, parse_ordinal
from zktui.safety.lease.holder import LeaseObservations
from zktui.safety.monitor.member_monitor import MemberMonitor, create_monitor
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, build_unread_quorum
from zktui.util.structs import replace

POLL_INTERVAL = 1.0
READ_ATTEMPTS = 3
"""How often an ensemble is read before it counts as unhealthy."""
READ_RETRY_DELAY = 0.5


class RolloutClients(Struct, frozen=True):
    """The clients and the identity that changing a workload requires."""

    cluster: KubeClient
    members: MemberClient
    objects: DynamicClient
    clock: Clock
    identity: str
    """The holder's name in the Lease, such as `ann@laptop/1`."""
    lease_observations: LeaseObservations = {}
    """Earlier observations of other holders' Leases."""
    logs: LogSource | None = None
    executor: PodExecutor | None = None
    read_only: bool = False


class RolloutSnapshot(Struct, frozen=True):
    """One ensemble's state at one time.

    `at` is the monotonic time before the first request. If `error` is set, something could not be read, and the other
    fields are incomplete.
    """

    at: float
    ensemble: Ensemble
    members: tuple[Member, ...]
    """The members by ordinal, including terminating pods."""
    quorum: QuorumStatus
    cluster_snapshot: ClusterSnapshot
    """The full snapshot that this one summarizes."""
    error: str = ""
    config: EnsembleConfig | None = None
    recreated: bool = False
    """Whether another StatefulSet has taken the name."""
    failed: bool = False
    """Whether reading the StatefulSet or its pods failed. If so, `members` is empty and `statefulset` may be stale."""

    @property
    def statefulset(self) -> StatefulSet:
        return self.ensemble.statefulset

    def find_member(self, name: str) -> Member | None:
        return next((member for member in self.members if member.pod.name == name), None)

    def is_serving(self, member: Member) -> bool:
        return member.report.has_serving_role and not member.pod.is_terminating

    def is_healthy(self, member: Member) -> bool:
        """Return whether the member is Ready and reports that it is serving."""
        return is_member_healthy(member)

    def is_outdated(self, member: Member) -> bool:
        """Return whether the member's pod was created from a template other than the newest."""
        newest = self.statefulset.update_revision
        return bool(newest) and member.pod.revision != newest


async def read_snapshot(ensemble: Ensemble, clients: RolloutClients) -> RolloutSnapshot:
    """Read the ensemble once. Never raises."""
    return await take_snapshot(create_monitor(clients, ensemble))


async def take_snapshot(monitor: MemberMonitor) -> RolloutSnapshot:
    """Poll the monitor, and summarize its snapshot. Never raises."""
    await monitor.poll()
    return summarize_snapshot(monitor)


def summarize_snapshot(monitor: MemberMonitor) -> RolloutSnapshot:
    """Summarize the monitor's latest snapshot."""
    cluster_snapshot = monitor.snapshot
    ensemble = monitor.ensemble
    now = monitor.now()
    statefulset = cluster_snapshot.get_statefulset(ensemble)
    pods = cluster_snapshot.pods[ensemble.key]
    statefulsets = cluster_snapshot.statefulsets[ensemble.namespace].value or ()
    name_exists = any(other.name == ensemble.name for other in statefulsets)
    if name_exists and statefulset.absent:
        error = f"StatefulSet {ensemble.name} was deleted and recreated"
        return replace(_build_failed_snapshot(cluster_snapshot, ensemble, error), recreated=True)
    if statefulset.value is None or pods.value is None:
        return _build_failed_snapshot(cluster_snapshot, ensemble, statefulset.reason or pods.reason)

    members = tuple(sorted(cluster_snapshot.list_members(ensemble), key=lambda member: parse_ordinal(member.pod.name)))
    config = cluster_snapshot.get_config(ensemble)
    quorum = cluster_snapshot.evaluate_quorum(ensemble, now)
    error = ""
    if config is None and not quorum.voters:  # A single standalone server is a voter without a configuration.
        config_read = cluster_snapshot.configs.get(ensemble.key)
        error = describe_separate_servers(members) or (config_read.reason if config_read is not None else "")
    return RolloutSnapshot(
        at=cluster_snapshot.at,
        ensemble=ensemble,
        members=members,
        quorum=quorum,
        cluster_snapshot=cluster_snapshot,
        error=error,
        config=config,
    )


async def read_stable_snapshot(ensemble: Ensemble, clients: RolloutClients) -> RolloutSnapshot:
    """Return a snapshot in which every voter is serving, or else the last of a few attempts. Never raises.

    A single late reply makes one member look unresponsive and another's report stale.
    """
    snapshot = await read_snapshot(ensemble, clients)
    for _ in range(READ_ATTEMPTS - 1):
        quorum = snapshot.quorum
        if not snapshot.error and quorum.is_fully_serving:
            break
        await clients.clock.sleep(READ_RETRY_DELAY)
        snapshot = await read_snapshot(ensemble, clients)
    return snapshot


def _build_failed_snapshot(cluster_snapshot: ClusterSnapshot, ensemble: Ensemble, error: str) -> RolloutSnapshot:
    return RolloutSnapshot(
        at=cluster_snapshot.at,
        ensemble=ensemble,
        members=(),
        quorum=build_unread_quorum(error),
        cluster_snapshot=cluster_snapshot,
        error=error,
        failed=True,
    )
