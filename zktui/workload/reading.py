"""One fresh reading of an ensemble: its StatefulSet, its pods, and what every member says of itself."""

from __future__ import annotations

import asyncio

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.availability import not_yet_available
from zktui.core.kube import StatefulSet
from zktui.core.ports import Answer, Clock, Cluster, Members, Objects, why_not
from zktui.core.quorum import Health, Quorum, caught_up, judge, may_go, members_of
from zktui.core.zookeeper import Ensemble, EnsembleConfig, Member, MemberReport, Mode, ordinal
from zktui.maintenance.record.lease import Sightings

LOOKS, LOOK_AGAIN = 3, 0.5
"""How often an ensemble is asked before it counts as not whole, and the seconds between."""


class Ports(Struct, frozen=True):
    """What changing a workload needs."""

    cluster: Cluster
    members: Members
    objects: Objects
    clock: Clock
    who: str
    """Whom the lease names: `ann@laptop/1`."""
    seen: Sightings = {}
    """Others' leases that were watched."""


class Snapshot(Struct, frozen=True):
    """`at` is monotonic, before the first question. `why` says what could not be read; the rest is then incomplete."""

    at: float
    ensemble: Ensemble
    members: tuple[Member, ...]
    """By ordinal; terminating pods included."""
    quorum: Quorum
    why: str = ""
    config: EnsembleConfig | None = None
    read_at: float = 0.0
    """After the last answer."""
    replaced: bool = False
    """Another StatefulSet has its name now."""
    failed: bool = False
    """The StatefulSet or its pods could not be read, so `members` is empty and `statefulset` may be out of date."""

    @property
    def statefulset(self) -> StatefulSet:
        return self.ensemble.statefulset

    @property
    def leader(self) -> Member | None:
        return next((m for m in self.members if m.pod.name == self.quorum.leader), None)

    def member(self, name: str) -> Member | None:
        return next((m for m in self.members if m.pod.name == name), None)

    def serving(self, member: Member) -> bool:
        return member.report.has_serving_role and not member.pod.terminating

    def well(self, member: Member) -> bool:
        """Ready, and serving by its own answer."""
        return member.pod.ready and self.serving(member)

    def available(self, member: Member) -> bool:
        """Well, and the controller calls it available: until then it does not go on by itself either."""
        pods = [m.pod for m in self.members]
        return self.well(member) and member.pod not in not_yet_available(self.statefulset, pods)

    def level(self, member: Member) -> bool:
        """It leads, or holds what its leader held when both were asked. False where their zxids can't tell."""
        leader = self.leader
        if leader is None:
            return member.report.mode is Mode.STANDALONE
        # A leader that was asked later than its follower makes this harder to pass, not easier.
        asked_before = replace(leader.report, at=min(leader.report.at, member.report.at))
        return leader.pod.uid == member.pod.uid or caught_up(member.report, asked_before)

    def old(self, member: Member) -> bool:
        """Its pod was made from another template than the newest."""
        newest = self.statefulset.update_revision
        return bool(newest) and member.pod.revision != newest

    def against(self, name: str) -> str:
        """Why the other voters would be no quorum without this member, in words; empty when they would be one."""
        leaving = {m.pod.uid for m in self.members if m.pod.terminating}
        member = self.member(name)
        return may_go(
            self.members, self.config, member.pod.uid if member is not None else "", self.read_at, leaving
        ).why


async def read(ensemble: Ensemble, ports: Ports) -> Snapshot:
    """Ask the API server and every member, all at once; never raises."""
    at = ports.clock.now()
    found, listed = await asyncio.gather(
        ports.cluster.statefulset(ensemble.namespace, ensemble.name),
        ports.cluster.pods(ensemble.namespace, str(ensemble.statefulset.selector or "")),
    )
    if not isinstance(found, Answer):
        return _nothing(at, ensemble, f"StatefulSet {ensemble.name}: {why_not(found)}")
    if found.value.uid != ensemble.statefulset.uid:
        other = _nothing(at, ensemble, f"StatefulSet {ensemble.name} was deleted and created again")
        return replace(other, replaced=True)
    ensemble = replace(ensemble, statefulset=found.value)
    if not isinstance(listed, Answer):
        return _nothing(at, ensemble, f"its pods: {why_not(listed)}")
    pods = sorted((p for p in listed.value if ensemble.owns(p)), key=lambda pod: ordinal(pod.name))
    running = [pod for pod in pods if pod.phase == "Running" and not pod.terminating]
    config, reports = await asyncio.gather(
        ports.members.config(ensemble, running),
        asyncio.gather(*(ports.members.poll(ensemble, pod) for pod in running)),
    )
    told: dict[str, MemberReport] = {report.pod.uid: report for report in reports}
    configured = config.value if isinstance(config, Answer) else None
    members = members_of(pods, told, configured)
    why = "" if configured is not None else f"the running configuration: {why_not(config)}"
    now = ports.clock.now()
    return Snapshot(at, ensemble, members, judge(members, configured, now), why, configured, now)


async def read_steady(ensemble: Ensemble, ports: Ports) -> Snapshot:
    """A reading in which every voter serves, or else the last of a few; never raises.

    One answer that comes late makes a member silent, and another one old: a change is refused for what stays so.
    """
    reading = await read(ensemble, ports)
    for _ in range(LOOKS - 1):
        quorum = reading.quorum
        if not reading.why and quorum.health is Health.QUORUM and quorum.serving == quorum.voters:
            break
        await ports.clock.sleep(LOOK_AGAIN)
        reading = await read(ensemble, ports)
    return reading


def _nothing(at: float, ensemble: Ensemble, why: str) -> Snapshot:
    return Snapshot(at, ensemble, (), Quorum(Health.UNKNOWN, 0, 0, why=why), why, failed=True)
