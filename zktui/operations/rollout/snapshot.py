"""One fresh reading of an ensemble: its StatefulSet, its pods, and what every member says of itself."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.interfaces import Clock, DynamicClient, KubeClient, LogSource, MemberClient, PodExecutor
from zktui.core.kube.objects import StatefulSet
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.separate_data import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, parse_ordinal
from zktui.maintenance.engine.monitor import MemberMonitor, create_monitor
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.state.lease import LeaseObservations

LOOKS, LOOK_AGAIN = 3, 0.5
"""How often an ensemble is asked before it counts as not whole, and the seconds between."""


class Ports(Struct, frozen=True):
    """What changing a workload needs."""

    cluster: KubeClient
    members: MemberClient
    objects: DynamicClient
    clock: Clock
    who: str
    """Whom the lease names: `ann@laptop/1`."""
    seen: LeaseObservations = {}
    """Others' leases that were watched."""
    logs: LogSource | None = None
    executor: PodExecutor | None = None


class Snapshot(Struct, frozen=True):
    """`at` is monotonic, before the first question. `why` says what could not be read; the rest is then incomplete."""

    at: float
    ensemble: Ensemble
    members: tuple[Member, ...]
    """By ordinal; terminating pods included."""
    quorum: QuorumStatus
    facts: ClusterSnapshot
    """The survey that this summarises."""
    why: str = ""
    config: EnsembleConfig | None = None
    replaced: bool = False
    """Another StatefulSet has its name now."""
    failed: bool = False
    """The StatefulSet or its pods could not be read, so `members` is empty and `statefulset` may be out of date."""

    @property
    def statefulset(self) -> StatefulSet:
        return self.ensemble.statefulset

    def member(self, name: str) -> Member | None:
        return next((m for m in self.members if m.pod.name == name), None)

    def serving(self, member: Member) -> bool:
        return member.report.has_serving_role and not member.pod.is_terminating

    def well(self, member: Member) -> bool:
        """Ready, and serving by its own answer."""
        return member.pod.ready and self.serving(member)

    def old(self, member: Member) -> bool:
        """Its pod was made from another template than the newest."""
        newest = self.statefulset.update_revision
        return bool(newest) and member.pod.revision != newest


async def read(ensemble: Ensemble, ports: Ports) -> Snapshot:
    """Survey the ensemble once. Never raises."""
    return await take_snapshot(create_monitor(ports, ensemble), ports.clock)


async def take_snapshot(monitor: MemberMonitor, clock: Clock) -> Snapshot:
    """Poll the monitor, and summarise its survey. Never raises."""
    facts = await monitor.poll()
    ensemble, now = monitor.ensemble, clock.now()
    statefulset, pods = facts.get_statefulset(ensemble), facts.pods[ensemble.key]
    if any(s.name == ensemble.name for s in facts.statefulsets[ensemble.namespace].value or ()) and statefulset.absent:
        return replace(
            _nothing(facts, ensemble, f"StatefulSet {ensemble.name} was deleted and created again"), replaced=True
        )
    if statefulset.value is None or pods.value is None:
        return _nothing(facts, ensemble, statefulset.reason or pods.reason)
    members = tuple(sorted(facts.list_members(ensemble), key=lambda member: parse_ordinal(member.pod.name)))
    config, quorum = facts.get_config(ensemble), facts.evaluate_quorum(ensemble, now)
    # A single standalone server has no configuration to report.
    error = (
        ""
        if config is not None or quorum.voters
        else describe_separate_servers(members) or facts.configs[ensemble.key].reason
    )
    return Snapshot(facts.at, ensemble, members, quorum, facts, error, config)


async def read_steady(ensemble: Ensemble, ports: Ports) -> Snapshot:
    """A reading in which every voter serves, or else the last of a few; never raises.

    One answer that comes late makes a member silent, and another one old: a change is refused for what stays so.
    """
    reading = await read(ensemble, ports)
    for _ in range(LOOKS - 1):
        quorum = reading.quorum
        if not reading.why and quorum.is_fully_serving:
            break
        await ports.clock.sleep(LOOK_AGAIN)
        reading = await read(ensemble, ports)
    return reading


def _nothing(facts: ClusterSnapshot, ensemble: Ensemble, why: str) -> Snapshot:
    return Snapshot(
        facts.at, ensemble, (), QuorumStatus(QuorumHealth.UNKNOWN, 0, 0, reason=why), facts, why, failed=True
    )
