"""Simulated ZooKeeper servers that start, elect a leader, follow, write, freeze and become unresponsive.

They are modeled on the behavior of ZooKeeper, not on the engine. Followers notice a dead leader at once, but a frozen
leader only after syncLimit. In an idle ensemble, a healthy follower's zxid stays behind its leader's epoch.
"""

import itertools
import math
import random
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from msgspec.structs import replace

from zktui.core.zookeeper.peer_paths import PathKind, PathResult, PathStatus, PeerPath
from zktui.core.zookeeper.types import (
    EnsembleConfig,
    MemberDetail,
    PeerAddress,
    Server,
    ServerMode,
    ServerRole,
    VoterView,
    parse_ordinal,
)

if TYPE_CHECKING:
    from tests.unit.maintenance.sim.unknown_servers import UnknownServerGroup


@dataclass
class SimPod:
    name: str
    uid: str
    node: str = ""
    is_member: bool = True
    is_daemon: bool = False
    is_static: bool = False
    restart_times: tuple[float, ...] = ()
    """When the API first shows each further container of a pod that is not a member."""
    tolerates_cordon: bool = False
    created_at: float = 0.0
    running_at: float = math.inf
    up_at: float = math.inf
    join_delay: float = 1.0
    joined: bool = False
    frozen_until: float = -math.inf
    frozen_at: float = -math.inf
    unready_until: float = -math.inf
    """The time until which the pod is unready because its process was restarted."""
    deletion_timestamp: float | None = None
    """The wall-clock time at which the deletion was requested, as the API reports it."""
    deleting_at: float = math.inf
    deleted_at: float = math.inf
    zxid: int = 0
    last_serving_at: float = -math.inf
    """When the server was last actually serving."""
    serving_since: float = math.inf
    """Since when the server has actually been serving without a break, or infinity if it is not serving."""
    owner_name: str = "zk"
    """The name of the StatefulSet that owns the pod."""
    revision: str = "zk-1"
    configured_voters: int = 0
    """The number of voters in the configuration that the server was started with. 0 means all of them."""
    hides_voters: bool = False
    """Whether the server does not report its voter list."""
    unknown_group: UnknownServerGroup | None = field(default=None, repr=False, compare=False)
    """The pod's group, if it is a ZooKeeper server of no known ensemble."""

    def is_running(self, now: float) -> bool:
        return now >= self.running_at

    def is_up(self, now: float) -> bool:
        return now >= self.up_at and now >= self.frozen_until and self.is_running(now)


@dataclass
class SimServers:
    """The servers of one ensemble. `pods` may also contain other pods."""

    rng: random.Random
    replicas: int = 3
    observers: int = 0
    """The number of replicas that are observers. They have the highest ordinals."""
    external_voters: int = 0
    """The number of unreachable voters outside the cluster."""
    has_groups: bool = False
    """Whether the running configuration has groups."""
    weights: tuple[int, ...] = ()
    """The voters' weights by ordinal, all in one group. Empty means equal weights."""
    mntr_enabled: bool = False
    """Whether `mntr` is allowed, so that the leader reports its synced followers."""
    name: str = "zk"
    namespace: str = "default"
    now: float = 0.0
    pods: dict[str, SimPod] = field(default_factory=dict[str, SimPod])
    leader: str = ""
    epoch: int = 1
    counter: int = 7
    deposed_leader: str = ""
    """The previous leader. If it was frozen, it still reports that it leads for one second after it thaws."""
    leader_lost_at: float | None = None
    elect_at: float = 0.0
    elections: int = 0
    sync_succeeds: bool = True
    """Whether a sync and a read succeed through a member that has joined."""
    first_served: dict[str, tuple[str, float]] = field(default_factory=dict[str, tuple[str, float]])
    """The name of every pod that has ever served and the time at which it first did, by UID."""
    lost_paths: dict[tuple[str, str, PathKind], float] = field(default_factory=dict)
    """Since when new attempts fail, by the names of both pods and the kind. Open connections are not affected."""

    @property
    def voter_count(self) -> int:
        return self.replicas - self.observers

    @property
    def majority(self) -> int:
        return (self.voter_count + self.external_voters) // 2 + 1

    def get_voter_ordinals(self, pod: SimPod) -> frozenset[int]:
        """Return the ordinals in the server's voter list. External voters are numbered from 89."""
        external = frozenset(range(89, 89 + self.external_voters))
        return (
            frozenset(range(pod.configured_voters))
            if pod.configured_voters
            else frozenset(range(self.voter_count)) | external
        )

    def is_quorum(self, leader: SimPod, pods: list[SimPod]) -> bool:
        """Return whether the pods form a quorum under the voter list of the leader or candidate `leader`."""
        if self.weights:
            return self.sum_weights(pods) > sum(self.weights) / 2
        voter_ordinals = self.get_voter_ordinals(leader)
        return (
            len(voter_ordinals & {parse_ordinal(p.name) for p in self._filter_voters(pods)}) > len(voter_ordinals) // 2
        )

    def sum_weights(self, pods: list[SimPod]) -> int:
        return sum(self.weights[number] for number in {parse_ordinal(p.name) for p in self._filter_voters(pods)})

    def list_members(self) -> list[SimPod]:
        return [p for p in self.pods.values() if p.is_member and p.owner_name == self.name]

    def is_voter(self, pod: SimPod) -> bool:
        return parse_ordinal(pod.name) < self.voter_count

    def tick_servers(self) -> None:
        """Advance the servers by one tick."""
        now = self.now
        up = [p for p in self.list_members() if p.is_up(now)]
        leader = self.pods.get(self.leader)
        if self.leader and (leader is None or not leader.is_up(now)):
            if self.leader_lost_at is None:
                # A dead leader is noticed at once, a frozen one only after its followers' syncLimit.
                self.leader_lost_at = now
                self.elect_at = now + (0.5 if leader is None else self.rng.uniform(3, 9))
            if leader is None or now >= self.elect_at:
                self._drop_leader()
        elif not self.leader and now >= self.elect_at and any(self.is_quorum(p, up) for p in self._filter_voters(up)):
            self._elect_leader(up)
        elif leader is not None:
            self.leader_lost_at = None
            self._sync_followers(up, leader)
        self._record_serving(up)

    def _filter_voters(self, pods: list[SimPod]) -> list[SimPod]:
        return [p for p in pods if self.is_voter(p)]

    def _record_serving(self, up: list[SimPod]) -> None:
        serving_uids = {p.uid for p in up if p.joined} if self.has_quorum() else set[str]()
        for pod in self.list_members():
            if pod.uid in serving_uids:
                pod.last_serving_at, pod.serving_since = self.now, min(pod.serving_since, self.now)
                self.first_served.setdefault(pod.uid, (pod.name, self.now))
            else:
                pod.serving_since = math.inf

    def _drop_leader(self) -> None:
        self.deposed_leader, self.leader, self.leader_lost_at = self.leader, "", None
        for pod in self.list_members():
            pod.joined = False
        self.elect_at = max(self.elect_at, self.now + 0.3)

    def _elect_leader(self, up: list[SimPod]) -> None:
        candidates = [
            p for p in self._filter_voters(up) if self.is_quorum(p, up) and (not self.weights or self.sum_weights([p]))
        ]
        winner = max(candidates, key=lambda p: (p.zxid, p.name))
        self.leader = winner.uid
        self.elections += 1
        self.epoch, self.counter = self.epoch + 1, 0
        winner.zxid = self.epoch << 32
        for pod in up:
            pod.joined = True

    def _sync_followers(self, up: list[SimPod], leader: SimPod) -> None:
        for pod in up:
            if not pod.joined and self.now >= max(pod.up_at, pod.frozen_until) + pod.join_delay:
                pod.joined, pod.zxid = True, leader.zxid
        if not self.is_quorum(leader, [p for p in up if p.joined]):
            self.elect_at = self.now + 0.5
            self._drop_leader()
        elif self.rng.random() < 0.4:
            self.counter += 1
            self.write()

    def write(self) -> None:
        """Apply the latest transaction to every server that has joined."""
        for pod in self.list_members():
            if pod.joined and pod.is_up(self.now):
                pod.zxid = self.epoch << 32 | self.counter

    def has_quorum(self) -> bool:
        """Return whether the ensemble is actually serving: its leader is alive and a quorum of voters has joined it."""
        leader = self.pods.get(self.leader)
        serving = [p for p in self.list_members() if p.joined and p.is_up(self.now)]
        return leader is not None and leader.is_up(self.now) and self.is_quorum(leader, serving)

    def get_mode(self, pod: SimPod) -> ServerMode:
        """Return the mode that `srvr` reports. A follower of a frozen leader remains a follower until it notices."""
        if not pod.is_up(self.now):
            return ServerMode.UNREACHABLE
        if pod.uid == self.deposed_leader != self.leader and self.now < pod.frozen_until + 1.0:
            return ServerMode.LEADER
        if not pod.joined:
            return ServerMode.LOOKING
        if not self.is_voter(pod):
            return ServerMode.OBSERVER
        return ServerMode.LEADER if pod.uid == self.leader else ServerMode.FOLLOWER

    def freeze(self, pod: SimPod, seconds: float) -> None:
        pod.frozen_at, pod.frozen_until = self.now, self.now + seconds
        pod.join_delay = 1.0
        if pod.uid != self.leader:
            pod.joined = False

    def crash(self, pod: SimPod, seconds: float) -> None:
        """Restart the server within its pod. It does not serve for at least `seconds`."""
        pod.joined, pod.up_at, pod.unready_until = False, self.now + seconds, self.now + seconds / 2

    def get_config(self) -> EnsembleConfig:
        domain = f"{self.name}-hs.{self.namespace}.svc.cluster.local"
        roles = [ServerRole.PARTICIPANT] * self.voter_count + [ServerRole.OBSERVER] * self.observers
        weights = self.weights or (1,) * self.voter_count * self.has_groups
        servers = [Server(n + 1, f"{self.name}-{n}.{domain}", role) for n, role in enumerate(roles)]
        servers = [replace(server, addresses=(PeerAddress(server.host, 2888, 3888),)) for server in servers]
        servers[: len(weights)] = [replace(s, group=1, weight=w) for s, w in zip(servers, weights, strict=False)]
        servers += [Server(90 + n, f"far-{n}.example.com") for n in range(self.external_voters)]
        if not any(p.configured_voters or p.hides_voters for p in self.list_members()):
            return EnsembleConfig(tuple(servers), at=self.now)
        voter_views = {
            p.uid: VoterView(error="conf is closed")
            if p.hides_voters
            else VoterView(
                tuple(s for s in servers if s.myid - 1 in self.get_voter_ordinals(p) or s.role is ServerRole.OBSERVER)
            )
            for p in self.list_members()
        }
        return EnsembleConfig(tuple(servers), at=self.now, voter_views=voter_views)

    def lose_paths(self, kind: PathKind, names: Collection[str] = ()) -> None:
        """Fail the paths of this kind from and to the named members, or among all."""
        for pair in itertools.permutations((f"{self.name}-{n}" for n in range(self.replicas)), 2):
            if not names or set(pair) & set(names):
                self.lost_paths.setdefault((*pair, kind), self.now)

    def try_path(self, path: PeerPath) -> PathResult:
        ends = path.source.pod.name, path.target.pod.name
        if (*ends, PathKind.NAME) in self.lost_paths:
            return PathResult(PathStatus.FAILED, "lookup failed")
        is_lost = (*ends, path.kind) in self.lost_paths
        return PathResult(PathStatus.FAILED, "timed out") if is_lost else PathResult(PathStatus.OPEN)

    def get_detail(self, pod: SimPod) -> MemberDetail | None:
        """Return the details from `mntr`. A leader still counts a frozen follower as synced for a while."""
        if not self.mntr_enabled or pod.uid != self.leader:
            return None
        followers = [p for p in self._filter_voters(self.list_members()) if p.joined and p.uid != pod.uid]
        return MemberDetail(synced_followers=max(0, len(followers) - (self.rng.random() < 0.02)))
