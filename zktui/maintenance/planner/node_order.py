"""Order the nodes so that the drain causes the fewest moves, and then the fewest elections."""

import enum
from collections.abc import Collection, Iterator, Sequence
from itertools import permutations

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import is_indispensable
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member, ServerMode
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.natsort import natural_sort_key
from zktui.util.text import summarize_names

MAX_PERMUTED_NODES = 7
"""Every order is tried for up to this many nodes with members (5,040 orders). Above it, a heuristic decides."""


class OrderRule(enum.Enum):
    """The rules of "Node order" in docs/reference/planning.md, from the strongest to the weakest."""

    TERMINATING_FIRST = enum.auto()
    EMPTY_FIRST = enum.auto()
    DOWN_FIRST = enum.auto()
    UNKNOWN_FIRST = enum.auto()
    BLOCKING_LEADER_FIRST = enum.auto()
    LEADERS_LAST = enum.auto()


class OrderReason(Struct, frozen=True):
    """A rule that has shaped the order, with the nodes and the leaders to which it applies."""

    rule: OrderRule
    nodes: Sequence[str] = ()
    leaders: Sequence[str] = ()


class NodeOrder(Struct, frozen=True):
    names: tuple[str, ...]
    reasons: tuple[OrderReason, ...]


class _NodeMembers(Struct, frozen=True):
    """A node and the members on it."""

    name: str
    pods: list[Pod]
    """The members' pods in the order of their eviction, with the leaders last."""
    leaders: list[str]
    blocking_leaders: list[str]
    """The leaders whose voter view blocks the removal of all other members."""
    down: list[Member]

    @property
    def is_degraded(self) -> bool:
        """Whether a member is down or unknown. No other member can be evicted while it is, so its node comes first."""
        return not self.leaders and any(not member.pod.is_finished for member in self.down)

    @property
    def sort_key(self) -> tuple[object, ...]:
        ranks = (bool(self.pods), not self.is_degraded, not self.blocking_leaders, len(self.leaders), len(self.pods))
        return (*ranks, natural_sort_key(self.name))


def order_nodes(
    snapshot: ClusterSnapshot, names: Sequence[str], ensembles: Sequence[Ensemble], terminating: Collection[str] = ()
) -> NodeOrder:
    """Put the `terminating` nodes first, then those without members, and order the rest for the fewest elections.

    Ties go to the order that takes nodes without a leader first, by name. The exception is a leader whose voter view
    blocks the removal of all others: its node comes before theirs, at the cost of an election.
    """

    def compute_cost(order: Sequence[_NodeMembers]) -> tuple[int, int, int]:
        degraded_delay = sum(position for position, node in enumerate(order) if node.is_degraded)
        blocking_delay = sum(position for position, node in enumerate(order) if node.blocking_leaders)
        evicted = [pod.uid for node in (*urgent, *order) for pod in node.pods]
        return degraded_delay, blocking_delay, count_elections(snapshot, ensembles, evicted)

    nodes = sorted(_iter_node_members(snapshot, names, ensembles), key=lambda node: node.sort_key)
    urgent = [node for node in nodes if node.name in terminating]
    others = [node for node in nodes if node.name not in terminating]
    empty = [node for node in others if not node.pods]
    occupied = [node for node in others if node.pods]
    if 1 < len(occupied) <= MAX_PERMUTED_NODES and any(map(snapshot.find_leader, ensembles)):
        occupied = list(min(permutations(occupied), key=compute_cost))

    reasons = list(_iter_reasons(empty, occupied))
    if urgent and others:
        reasons.insert(0, OrderReason(OrderRule.TERMINATING_FIRST, [node.name for node in urgent]))
    return NodeOrder(tuple(node.name for node in urgent + empty + occupied), tuple(reasons))


def _iter_node_members(
    snapshot: ClusterSnapshot, names: Sequence[str], ensembles: Sequence[Ensemble]
) -> Iterator[_NodeMembers]:
    now = max((report.at for report in snapshot.reports.values()), default=snapshot.at)
    leaders = {leader.pod.uid for leader in map(snapshot.find_leader, ensembles) if leader is not None}
    blocking_leaders = (snapshot.find_blocking_leader(ensemble, now) for ensemble in ensembles)
    blocking = {leader.pod.uid for leader in blocking_leaders if leader is not None}
    members = [member for ensemble in ensembles for member in snapshot.list_members(ensemble)]

    for name in names:
        on_node = [member for member in members if member.pod.node == name]
        pods = [member.pod for member in on_node if not member.pod.is_finished]
        yield _NodeMembers(
            name,
            sorted(pods, key=lambda pod: pod.uid in leaders),
            leaders=[pod.name for pod in pods if pod.uid in leaders],
            blocking_leaders=[pod.name for pod in pods if pod.uid in blocking],
            down=[member for member in on_node if not member.report.has_serving_role],
        )


def _iter_reasons(empty: Sequence[_NodeMembers], occupied: Sequence[_NodeMembers]) -> Iterator[OrderReason]:
    if empty and occupied:
        yield OrderReason(OrderRule.EMPTY_FIRST, [node.name for node in empty])

    degraded = [node for node in occupied if node.is_degraded]
    if 0 < len(degraded) < len(occupied):
        is_unknown = any(member.is_unknown for node in degraded for member in node.down)
        rule = OrderRule.UNKNOWN_FIRST if is_unknown else OrderRule.DOWN_FIRST
        yield OrderReason(rule, [node.name for node in degraded])

    for node in occupied:
        if node.blocking_leaders:
            yield OrderReason(OrderRule.BLOCKING_LEADER_FIRST, [node.name], node.blocking_leaders)

    if len(empty) + len(occupied) > 1 and any(node.leaders and not node.blocking_leaders for node in occupied):
        yield OrderReason(OrderRule.LEADERS_LAST, leaders=[leader for node in occupied for leader in node.leaders])


def describe_order_reason(reason: OrderReason, *, moves_once: bool) -> str:
    """`moves_once` is whether no member can be scheduled on a node that is drained later."""
    benefit = "each member moves only once" if moves_once else "members that move there can stay"
    nodes = summarize_names(reason.nodes, limit=2)
    leaders = ", ".join(reason.leaders)
    match reason.rule:
        case OrderRule.TERMINATING_FIRST:
            return f"{nodes} before all others: another program is waiting to remove it"
        case OrderRule.EMPTY_FIRST if len(reason.nodes) == 1:
            return f"{nodes} first: it has no member, so {benefit}"
        case OrderRule.EMPTY_FIRST:
            return f"{len(reason.nodes)} nodes without members first, so {benefit}"
        case OrderRule.DOWN_FIRST:
            return f"{nodes} before other members' nodes: a member there is already down"
        case OrderRule.UNKNOWN_FIRST:
            return f"{nodes} before other members' nodes: the state of a member there is unknown"
        case OrderRule.BLOCKING_LEADER_FIRST:
            cause = "its voter list blocks other evictions until it restarts"
            return f"Leader {leaders} ({nodes}) first: {cause}. This costs an extra election"
        case OrderRule.LEADERS_LAST if len(reason.leaders) == 1:
            return f"Leader {leaders} last, so there is only one election"
        case OrderRule.LEADERS_LAST:
            return "Leaders as late as possible, to minimize elections"


def count_elections(snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble], evicted: Sequence[str]) -> int:
    """Count the elections caused by evicting these pod UIDs in turn, with each member rejoining before the next.

    A successor keeps its predecessor's UID here. Among voters with the same transactions, the highest id wins
    (FastLeaderElection.totalOrderPredicate). Voters without weight are not candidates, nor are observers, which often
    have the highest id.

    A leader that loses its majority with a follower steps down, and is elected again when the follower rejoins. With
    two voters, each eviction therefore costs an election (observed on ZooKeeper 3.9.4).
    """
    leader_uids: dict[EnsembleKey, str | None] = {}
    ensemble_by_uid: dict[str, tuple[Ensemble, tuple[Member, ...], int | None]] = {}
    for ensemble in ensembles:
        voters = tuple(
            member for member in snapshot.list_members(ensemble) if member.report.mode is not ServerMode.OBSERVER
        )
        ensemble_by_uid.update((member.pod.uid, (ensemble, voters, member.myid)) for member in voters)
        leader = snapshot.find_leader(ensemble)
        if leader is not None:
            leader_uids[ensemble.key] = leader.pod.uid

    count = 0
    for uid in evicted:
        if uid not in ensemble_by_uid:
            continue
        ensemble, members, myid = ensemble_by_uid[uid]
        leader = leader_uids.get(ensemble.key)
        config = snapshot.get_config(ensemble)
        if leader == uid:
            leader_uids[ensemble.key] = _predict_next_leader(members, uid)
            count += 1
        elif leader and config is not None and is_indispensable(config, myid):
            count += 1
    return count


def _predict_next_leader(voters: Sequence[Member], evicted_uid: str) -> str | None:
    """Return the pod UID of the voter that wins the election, or None if there is no candidate."""
    others = [voter for voter in voters if voter.pod.uid != evicted_uid]
    serving = [voter for voter in others if voter.myid is not None and voter.report.has_serving_role]
    eligible = [voter for voter in serving if _has_weight(voter)]
    if not eligible:
        return None
    return max(eligible, key=lambda voter: voter.myid or 0).pod.uid


def _has_weight(voter: Member) -> bool:
    """Return whether the voter's vote counts. Weights apply only to servers in a group."""
    return voter.server is None or voter.server.group is None or bool(voter.server.weight)
