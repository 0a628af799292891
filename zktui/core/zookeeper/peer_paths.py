"""The network paths between voters that an election needs, and which of them link two voters."""

from __future__ import annotations

import enum
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from msgspec import Struct

from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.server_address import normalize_host
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode, VoterView


class PathKind(enum.StrEnum):
    NAME = "name"
    """A lookup of the host, without a connection."""
    ELECTION = "election"
    QUORUM = "quorum"


class Peer(NamedTuple):
    """One start of a voter's server. What was found for it says nothing about the next."""

    pod: PodKey
    myid: int
    restarts: int

    @classmethod
    def from_member(cls, member: Member) -> Peer:
        return cls(member.pod.key, member.myid or 0, member.pod.restarts)


class PeerPath(NamedTuple):
    """One attempt of `source` to reach `target`, at an address from the server list of `source`."""

    source: Peer
    target: Peer
    kind: PathKind
    host: str
    port: int

    @property
    def route(self) -> tuple[Peer, Peer, PathKind]:
        """The source, target and kind, which the attempts at a voter's several addresses share."""
        return self.source, self.target, self.kind

    @property
    def is_needed(self) -> bool:
        """Whether the two voters need it for a link. ZooKeeper keeps only the higher id's election connection."""
        return self.kind is not PathKind.ELECTION or self.source.myid > self.target.myid

    def avoid_pod_name(self, target: Pod) -> list[PeerPath]:
        """Return attempts that test the same without a lookup of the pod's name. One success among them is enough.

        A lookup would put the pod's address into DNS caches, where its peers still find it after the pod has moved.
        """
        hostname = target.hostname or target.name
        pod_name = f"{hostname}.{target.subdomain}.{target.namespace}"
        if not target.ip or normalize_host(self.host, self.source.pod.namespace) != pod_name:
            return [self]
        if self.kind is PathKind.NAME:
            service_name = self.host.partition(".")[2]
            return [self._replace(host=service_name)]
        return [self._replace(host=address) for address in (target.ip, *target.other_ips)]


class PathStatus(enum.Enum):
    OPEN = enum.auto()
    FAILED = enum.auto()
    UNVERIFIED = enum.auto()
    """The attempt proves nothing, and the path counts as open."""


class PathResult(Struct, frozen=True):
    status: PathStatus
    reason: str = ""
    at: float = 0.0
    """When the attempt ended, in monotonic seconds."""
    was_open: bool = False
    """Whether an earlier attempt succeeded."""


PathResults = Mapping[PeerPath, PathResult]


def list_up_voters(members: Sequence[Member], config: EnsembleConfig | None) -> list[Member]:
    serving = (m for m in members if m.role in (ServerMode.LEADER, ServerMode.FOLLOWER) and not m.pod.is_terminating)
    return [member for member in serving if config is not None and member.myid in config.voter_ids]


def iter_paths(voters: Sequence[Member], config: EnsembleConfig) -> Iterator[PeerPath]:
    """Yield the paths among these voters. The leader's quorum port is left out, because it would log an error."""
    views = config.voter_views
    for source in voters:
        view = VoterView(config.servers) if views is None else views.get(source.pod.uid, VoterView())
        addresses = {server.myid: server.addresses for server in view.servers if server.myid != source.myid}
        for target in voters:
            target_peer = Peer.from_member(target)
            make_path = partial(PeerPath, Peer.from_member(source), target_peer)
            for host, quorum_port, election_port in addresses.get(target_peer.myid, ()):
                yield make_path(PathKind.NAME, host, election_port)
                yield make_path(PathKind.ELECTION, host, election_port)
                if target.role is ServerMode.FOLLOWER:
                    yield make_path(PathKind.QUORUM, host, quorum_port)


def list_failures(paths: Sequence[PeerPath], results: PathResults) -> list[PeerPath]:
    """Return the failed paths by kind, names first. Of a voter's several addresses, one is enough."""
    failed = [path for path in paths if path in results and results[path].status is PathStatus.FAILED]
    passed_routes = {path.route for path in paths if path not in failed}
    failures = [path for path in failed if path.route not in passed_routes]
    return sorted(failures, key=lambda path: list(PathKind).index(path.kind))
