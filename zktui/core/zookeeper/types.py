"""What zktui knows of a ZooKeeper ensemble and its members.

Times named `at` are monotonic seconds of the program's clock, taken when the question was *sent*: evidence is as old
as its question, not as its answer.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.kube.objects import Owner, Pod, PodKey, StatefulSet
from zktui.core.kube.owners import made_by
from zktui.core.zookeeper.server_address import names_pod
from zktui.core.zookeeper.timing import INIT_LIMIT, SYNC_LIMIT, TICK_TIME, Timing
from zktui.util.text import join_names

EVIDENCE_MAX_AGE = 2.0
"""Seconds after which evidence about a member is unknown, and unknown is no (docs/maintenance.md)."""

DEFAULT_CLIENT_PORT = 2181


class Mode(enum.StrEnum):
    """What a member says of itself when asked `srvr`; the last four are what zktui makes of anything else."""

    LEADER = "leader"
    FOLLOWER = "follower"
    OBSERVER = "observer"
    STANDALONE = "standalone"
    READ_ONLY = "read-only"
    LOOKING = "looking"
    """Up, but "This ZooKeeper instance is not currently serving requests"."""
    SILENT = "silent"
    """No answer: refused, timed out, or cut."""
    UNKNOWN = "unknown"
    """Never asked yet, or answered in words that this version does not know."""

    @property
    def serving(self) -> bool:
        """`Mode: read-only` is not serving: it answers reads from a past without a quorum."""
        return self in (Mode.LEADER, Mode.FOLLOWER, Mode.OBSERVER, Mode.STANDALONE)


class Zxid(int):
    """A 64-bit ZooKeeper transaction id: the epoch in the high 32 bits, a counter in the low ones."""

    @property
    def epoch(self) -> int:
        return self >> 32

    @property
    def counter(self) -> int:
        return self & 0xFFFFFFFF

    def __str__(self) -> str:
        return f"{self.epoch:x}:{self.counter:08x}"


class MemberDetail(Struct, frozen=True):
    """What `mntr` or the AdminServer adds when they are open. None means not told."""

    synced_followers: int | None = None
    watches: int | None = None
    ephemerals: int | None = None
    data_bytes: int | None = None
    min_session_timeout: int | None = None
    """Milliseconds."""
    quorum_size: int | None = None
    """How many voters this server counts."""
    znodes: int | None = None
    """The number of znodes, counted together with `ephemerals`."""


class MemberReport(Struct, frozen=True):
    """One answer, or the lack of one, of one pod's ZooKeeper server."""

    pod: PodKey
    at: float
    mode: Mode = Mode.UNKNOWN
    zxid: Zxid | None = None
    version: str = ""
    connections: int | None = None
    """Without this program's own."""
    latency: tuple[float, float, float] | None = None
    """Minimum, average, maximum of request latency in milliseconds, since the server's start."""
    outstanding: int | None = None
    znodes: int | None = None
    source: str = ""
    """Where the facts come from: srvr, mntr or admin."""
    error: str = ""
    """Why there is no answer, in one line for people."""
    note: str = ""
    """What is unusual about how it serves clients, in one line for people."""
    tls_only: bool = False
    """Clients without TLS are not served."""
    took: float = 0.0
    """Seconds from question to answer."""
    detail: MemberDetail | None = None
    figures_age: float = 0.0
    """Seconds by which its figures can be older than its role, for which alone a quiet member is asked each time."""
    leader_at: float | None = None
    """When a `sync` left through this follower that its leader answered; asked only while no leader is heard itself."""
    separate: bool = False
    """The server runs standalone although its ensemble has other voters. `quorum.members_of` sets this."""

    @property
    def has_serving_role(self) -> bool:
        """Whether the server served its ensemble when it answered, however long ago that was."""
        return self.mode.serving and not self.separate

    def age(self, now: float) -> float:
        return max(0.0, now - self.at)

    def fresh(self, now: float) -> bool:
        return self.age(now) <= EVIDENCE_MAX_AGE

    def led(self, now: float) -> bool:
        """It follows a leader that lives."""
        return self.serving(now) and self.leader_at is not None and now - self.leader_at <= EVIDENCE_MAX_AGE

    def serving(self, now: float) -> bool:
        return self.has_serving_role and self.fresh(now)


class MemberSessions(Struct, frozen=True):
    """What a member tells of its clients' sessions where `conf`, `cons` and `dump` are open. None means not told."""

    min_timeout: int | None = None
    """minSessionTimeout in milliseconds."""
    shortest: int | None = None
    """The shortest timeout of a session that is open through this member, in milliseconds."""
    ephemerals: int | None = None
    """Ephemeral znodes of the sessions through this member."""


class DataDirs(Struct, frozen=True):
    """A server's dataDir and dataLogDir. An empty path is unknown."""

    data: str = ""
    log: str = ""


class ServerRole(enum.StrEnum):
    PARTICIPANT = "participant"
    OBSERVER = "observer"


class Server(Struct, frozen=True):
    """One `server.N=` line of the running configuration."""

    myid: int
    host: str
    role: ServerRole = ServerRole.PARTICIPANT
    client_port: int | None = None
    group: int | None = None
    weight: int = 1
    """Counts only beside groups."""
    more_hosts: tuple[str, ...] = ()
    """Where its line has several addresses: the others."""

    def names(self, pod: Pod) -> bool:
        return names_pod(self.host, pod) or any(names_pod(host, pod) for host in self.more_hosts)


class Count(Struct, frozen=True):
    """The membership by which one server counts a quorum. Another member may count by another one: each has it from
    the file that it was started with, or from the leader that it followed first."""

    servers: tuple[Server, ...] = ()
    """Empty: it has not told."""
    source: str = ""
    """What told it: conf, AdminServer, /zookeeper/config, zoo.cfg, mntr."""
    why: str = ""
    """Why it is not known."""
    pending: bool = False
    """It was asked for the first time, and may still answer."""

    @property
    def voters(self) -> frozenset[int]:
        return frozenset(server.myid for server in self.servers if server.role is ServerRole.PARTICIPANT)

    @property
    def grouped(self) -> bool:
        """Groups are in use, and with them weights: quorum is no plain majority (`core.zookeeper.quorum_verifier`)."""
        return any(server.group is not None for server in self.servers)


class Seat(NamedTuple):
    """What a pod has in common with the one that its controller makes in its place under the same name."""

    namespace: str
    pod: str
    owner: str
    """UID."""

    @classmethod
    def of(cls, pod: Pod) -> Seat:
        return cls(pod.namespace, pod.name, pod.owner.uid if pod.owner is not None else "")


class EnsembleConfig(Struct, frozen=True):
    """The ensemble's configuration as its members run it, never the replica count.

    `servers` are all that any member counts.
    """

    servers: tuple[Server, ...]
    version: str = ""
    source: str = ""
    at: float = 0.0
    counts: Mapping[str, Count] | None = None
    """By pod UID, which of them that member counts; who is missing was not asked. None: each counts all of them."""
    settling: bool = False
    """Members differ, as they do for a moment while they are reconfigured: not yet a disagreement."""
    ids: Mapping[str, int] = {}
    """By pod UID, which server runs there by its own answer."""
    seats: Mapping[Seat, int] = {}
    """Which server the last pod of each seat was by its own answer."""
    timing: Timing | None = None
    """Where several members have told, that of the slowest."""

    @property
    def version_number(self) -> int:
        """The hexadecimal `version` as a number, or 0 if it is not one."""
        try:
            return int(self.version, 16)
        except ValueError:
            return 0

    @property
    def voters(self) -> tuple[Server, ...]:
        return tuple(server for server in self.servers if server.role is ServerRole.PARTICIPANT)

    @property
    def incomplete(self) -> bool:
        """A member is still being asked for what it counts."""
        return any(count.pending for count in (self.counts or {}).values())

    @property
    def hierarchical(self) -> bool:
        """Groups are in use, and with them weights, in what any member counts."""
        return Count(self.servers).grouped

    def servers_of(self, pods: Iterable[Pod]) -> dict[str, Server]:
        """By pod UID, which server runs there, where these are all pods of the ensemble.

        Its own word decides. Where it has not told, its name is evidence: the line that names it, and which server the
        pod before it was. None where these disagree, or where another pod is that server as well; one that ends while
        its successor starts is no other.
        """
        there = {pod.uid: pod for pod in pods}
        claims = {uid: self._claims(pod) for uid, pod in there.items()}
        staying = [uid for uid, pod in there.items() if _stays(pod)]
        found: dict[str, Server] = {}
        for uid, mine in claims.items():
            server = next((server for server in self.servers if mine == frozenset((server.myid,))), None)
            rivals = (other for other in staying if other != uid and (other in self.ids or uid not in self.ids))
            if server is None or (uid in staying and any(server.myid in claims[other] for other in rivals)):
                continue
            found[uid] = server
        return found

    def server_of(self, pod: Pod, pods: Iterable[Pod] = ()) -> Server | None:
        """Which server runs in this pod, where `pods` are all of the ensemble."""
        return self.servers_of((pod, *pods)).get(pod.uid)

    def doubled(self, pods: Iterable[Pod]) -> str:
        """Who of these say that they are one server, in one phrase; empty where each is its own."""
        names: dict[int, list[str]] = {}
        for pod in pods:
            if pod.uid in self.ids and _stays(pod):
                names.setdefault(self.ids[pod.uid], []).append(pod.name)
        found = (
            f"{join_names(sorted(same))} each say that they are server {n}" for n, same in names.items() if same[1:]
        )
        return "; ".join(found)

    def named(self, pod: Pod) -> frozenset[int]:
        """Servers whose lines name this pod."""
        return frozenset(server.myid for server in self.servers if server.names(pod))

    def _claims(self, pod: Pod) -> frozenset[int]:
        """What it says that it is; else all that its name speaks for."""
        if pod.uid in self.ids:
            return frozenset((self.ids[pod.uid],))
        seat = self.seats.get(Seat.of(pod))
        return self.named(pod) if seat is None else self.named(pod) | {seat}


def _stays(pod: Pod) -> bool:
    return not (pod.terminating or pod.finished)


class EnsembleKey(NamedTuple):
    namespace: str
    name: str
    uid: str


class Ensemble(Struct, frozen=True):
    """ZooKeeper servers that are one ensemble, whatever makes their pods.

    What one owner makes is a crew. Where there are several, `crews` has them, and the other fields tell of all of them
    together as far as that is known.
    """

    statefulset: StatefulSet
    """What makes its pods; a stand-in made from them where that is not one StatefulSet alone (`is_statefulset`)."""
    container: str
    client_port: int = DEFAULT_CLIENT_PORT
    evidence: tuple[str, ...] = ()
    """Why zktui takes it for a ZooKeeper ensemble, in words."""
    tick_time: int = TICK_TIME
    """Milliseconds. This and the next: as a server tells, else as the manifest says (see `timed`)."""
    init_limit: int = INIT_LIMIT
    sync_limit: int = SYNC_LIMIT
    min_session_timeout: int | None = None
    """Milliseconds, as far as it is told."""
    maker: Owner | None = None
    """Who makes the pods of a crew, where that is no StatefulSet (see `core.kube.owners`)."""
    crews: tuple[Ensemble, ...] = ()

    @property
    def is_statefulset(self) -> bool:
        """One StatefulSet makes all its pods: what is done to a StatefulSet can be done to it."""
        return self.maker is None and not self.crews

    @property
    def parts(self) -> tuple[Ensemble, ...]:
        """Its crews, or itself, if it is one."""
        return self.crews or (self,)

    @property
    def owners(self) -> tuple[str, ...]:
        """Who makes its pods, as kubectl names them: `statefulset/zk`, `deployment/zoo1`."""
        makers = ((c.maker or Owner("StatefulSet", c.statefulset.name, c.statefulset.uid)) for c in self.parts)
        return tuple(f"{maker.kind.lower()}/{maker.name}" for maker in makers)

    @property
    def names(self) -> tuple[str, ...]:
        """By which a person may call it: its own, the one that a person has given it, and those of its pods' owners."""
        said = self.statefulset.override.ensemble
        given = (said.value,) if said is not None else ()
        return tuple(dict.fromkeys((self.name, *given, *(owner.partition("/")[2] for owner in self.owners))))

    def crew_of(self, pod: Pod) -> Ensemble:
        """What makes this pod: its settings and its port are those of its crew."""
        return next((crew for crew in self.crews if crew.owns(pod)), self)

    @property
    def key(self) -> EnsembleKey:
        return EnsembleKey(self.statefulset.namespace, self.statefulset.name, self.statefulset.uid)

    @property
    def namespace(self) -> str:
        return self.statefulset.namespace

    @property
    def name(self) -> str:
        return self.statefulset.name

    @property
    def dwell(self) -> float:
        """Seconds for which a member that came back must keep serving before the next may go: syncLimit ticks."""
        return self.sync_limit * self.tick_time / 1000

    def timed(self, config: EnsembleConfig | None) -> Ensemble:
        """With its servers' own settings, as far as they have told them."""
        told = config.timing if config is not None else None
        if told is None:
            return self
        return replace(
            self,
            tick_time=told.tick_time or self.tick_time,
            init_limit=told.init_limit or self.init_limit,
            sync_limit=told.sync_limit or self.sync_limit,
            min_session_timeout=told.min_session_timeout or self.min_session_timeout,
        )

    def owns(self, pod: Pod) -> bool:
        if self.crews:
            return any(crew.owns(pod) for crew in self.crews)
        if self.maker is not None:
            # What was evicted by the kubelet stays beside its successor there, as a pod that has failed.
            return pod.namespace == self.namespace and not pod.finished and made_by(self.maker, pod)
        return pod.owner is not None and pod.owner.uid == self.statefulset.uid


class Stat(NamedTuple):
    """A znode's stat structure. Times are milliseconds since the epoch, as ZooKeeper gives them."""

    czxid: int = 0
    mzxid: int = 0
    ctime: int = 0
    mtime: int = 0
    version: int = 0
    cversion: int = 0
    aversion: int = 0
    ephemeral_owner: int = 0
    data_length: int = 0
    children: int = 0
    pzxid: int = 0


class Children(Struct, frozen=True):
    """Names of a znode's children, sorted, with the parent's stat at the same moment."""

    path: str
    names: tuple[str, ...]
    stat: Stat


def ordinal(pod_name: str) -> int:
    """A StatefulSet pod's ordinal; -1 for a name that has none."""
    _, _, tail = pod_name.rpartition("-")
    return int(tail) if tail.isdecimal() else -1


Reports = Mapping[str, MemberReport]
"""Pod UID to that pod's newest report."""


class Member(Struct, frozen=True):
    """A pod of an ensemble with what is known of its server."""

    pod: Pod
    report: MemberReport
    server: Server | None = None
    lag: int | None = None
    """Transactions behind the leader; None when they are of different epochs or one of the two is unknown."""
    replaced: bool = False
    """It ends, and its successor is there: the server is on its way, whatever this one still answers."""

    @property
    def role(self) -> Mode:
        return self.report.mode

    @property
    def myid(self) -> int | None:
        return self.server.myid if self.server else None
