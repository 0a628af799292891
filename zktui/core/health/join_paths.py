"""The paths that a looking member needs to join the others, and what their failures prove."""

from collections.abc import Iterator, Mapping, Sequence

from zktui.core.health.investigation import BrokenLink, LinkFault
from zktui.core.inspection.unready_address import publishes_unready_addresses
from zktui.core.interfaces.zookeeper import REFUSED_MESSAGE
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.peer_paths import PathKind, PathResult, PathResults, PathStatus, Peer, PeerPath, list_failures
from zktui.core.zookeeper.quorum import resolve_voter_view
from zktui.core.zookeeper.responses import is_looking, is_responding
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode

_UNTRIED = PathResult(PathStatus.UNVERIFIED)


class JoinTrial:
    """The attempts from each looking member to the voters that respond, and from those that must call it back.

    No pod's name is looked up (see `PeerPath.avoid_pod_name`), and no attempt leads to a server that is down.
    """

    def __init__(self, members: Sequence[Member], config: EnsembleConfig) -> None:
        responding = [member for member in members if is_responding(member) and member.pod.ip]
        self._pods = {member.pod.key: member.pod for member in responding}
        self._paths: list[PeerPath] = []
        for source in responding:
            for target in responding:
                self._paths += _iter_paths(source, target, config)
        self._attempts = [attempt for path in self._paths for attempt in self._expand(path)]

    @property
    def sources(self) -> list[Pod]:
        return [pod for pod in self._pods.values() if self.list_attempts(pod)]

    @property
    def service_names(self) -> set[str]:
        """The headless Services under which the members look each other up."""
        return {self._pods[path.target.pod].subdomain for path in self._list_pod_lookups()}

    def list_attempts(self, source: Pod) -> list[PeerPath]:
        return [attempt for attempt in self._attempts if attempt.source.pod == source.key]

    def judge_services(self, services: Mapping[str, Unstructured | None]) -> list[BrokenLink]:
        """Return the names that cannot exist. A Service is None if it does not exist, and left out if it is unread."""
        links: list[BrokenLink] = []
        for path in self._list_pod_lookups():
            target = self._pods[path.target.pod]
            if target.subdomain not in services:
                continue
            service = services[target.subdomain]
            if service is None:
                links.append(_build_link(path, LinkFault.NO_SERVICE, target.subdomain))
            elif not target.ready and not publishes_unready_addresses(service):
                links.append(_build_link(path, LinkFault.UNPUBLISHED, target.subdomain))
        return links

    def judge(self, results: PathResults) -> list[BrokenLink]:
        first_failures: dict[tuple[Peer, Peer, PathKind], PeerPath] = {}
        for attempt in list_failures(self._attempts, results):
            first_failures.setdefault(attempt.route, attempt)

        links: list[BrokenLink] = []
        for attempt in first_failures.values():
            own_attempts = self.list_attempts(self._pods[attempt.source.pod])
            lookups = [results.get(other, _UNTRIED) for other in own_attempts if other.kind is PathKind.NAME]
            if fault := _find_fault(attempt.kind, results[attempt], lookups):
                address = attempt.host if attempt.kind is PathKind.NAME else str(attempt.port)
                links.append(_build_link(attempt, fault, address))
        return links

    def _list_pod_lookups(self) -> list[PeerPath]:
        lookups = (path for path in self._paths if path.kind is PathKind.NAME)
        return [path for path in lookups if path.uses_pod_name(self._pods[path.target.pod])]

    def _expand(self, path: PeerPath) -> list[PeerPath]:
        """Return the path's attempts. A connection is tried to the pod's IP address first, whatever its host."""
        target = self._pods[path.target.pod]
        direct = [] if path.kind is PathKind.NAME else [path._replace(host=target.ip)]
        return list(dict.fromkeys((*direct, *path.avoid_pod_name(target))))


def _iter_paths(source: Member, target: Member, config: EnsembleConfig) -> Iterator[PeerPath]:
    if source.myid is None or target.myid is None or source.myid == target.myid:
        return
    kinds = _list_kinds(source, target, config)
    servers = resolve_voter_view(source, config).servers or config.servers
    addresses = next((server.addresses for server in servers if server.myid == target.myid), ())
    for address in addresses:
        for kind in kinds:
            port = address.quorum_port if kind is PathKind.QUORUM else address.election_port
            yield PeerPath(Peer.from_member(source), Peer.from_member(target), kind, address.host, port)


def _list_kinds(source: Member, target: Member, config: EnsembleConfig) -> list[PathKind]:
    """ZooKeeper keeps the election connection of the higher id. That of the lower id only asks for a call back."""
    has_higher_id = (source.myid or 0) > (target.myid or 0)
    if not is_looking(source):
        calls_back = is_looking(target) and has_higher_id and source.myid in config.voter_ids
        return [PathKind.NAME, PathKind.ELECTION] if calls_back else []
    if target.myid not in config.voter_ids:
        return []

    kinds = [PathKind.NAME]
    if has_higher_id or not is_looking(target):
        kinds.append(PathKind.ELECTION)
    if target.role is not ServerMode.LEADER:  # It would log an error.
        kinds.append(PathKind.QUORUM)
    return kinds


def _find_fault(kind: PathKind, failure: PathResult, lookups: Sequence[PathResult]) -> LinkFault | None:
    """Interpret a failure by all `lookups` of its source. One that got no answer may be a lost packet or a stall."""
    unanswered = [lookup for lookup in lookups if lookup.status is not PathStatus.OPEN and not lookup.is_unknown_name]
    is_dns_silent = unanswered == lookups and all(lookup.status is PathStatus.FAILED for lookup in lookups)
    if kind is PathKind.NAME:
        if failure.is_unknown_name:
            return LinkFault.UNKNOWN_NAME
        return LinkFault.NO_DNS_ANSWER if is_dns_silent else None

    if unanswered:
        return LinkFault.ISOLATED if is_dns_silent else None
    return LinkFault.REFUSED if failure.reason == REFUSED_MESSAGE else LinkFault.CUT


def _build_link(path: PeerPath, fault: LinkFault, address: str) -> BrokenLink:
    return BrokenLink(path.source.pod.name, path.target.pod.name, fault, address)
