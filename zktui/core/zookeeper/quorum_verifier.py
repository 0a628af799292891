"""Decides whether servers form a quorum under one voter view, like ZooKeeper's QuorumMaj and QuorumHierarchical.

Without groups, a quorum is more than half of the voters. With groups, it is more than half of the groups that have
weight, each with more than half of its own weight. Weights without groups have no effect: ZooKeeper 3.4 ignores them,
and later versions fail to start.
"""

from collections.abc import Collection, Iterable, Iterator

from msgspec import Struct

from zktui.core.zookeeper.types import Server, ServerRole, VoterView


def majority_size(voters: int) -> int:
    """Return the smallest quorum among this many voters of equal weight."""
    return voters // 2 + 1


def is_quorum(view: VoterView, ids: Collection[int]) -> bool:
    """Return whether the servers in `ids` form a quorum under the voter view."""
    return compute_margin(view, ids) >= 0


def compute_margin(view: VoterView, ids: Collection[int]) -> int:
    """Return how many of the servers in `ids` can be lost, in the worst case, while the rest still form a quorum.

    A negative result means that they are not a quorum, and that at least that many more servers are needed.
    """
    groups = tuple(_build_groups(view, ids))
    needed = majority_size(len(groups))
    loss_counts = sorted(group.losses_to_fail for group in groups if group.has_majority)
    if len(loss_counts) < needed:
        shortfalls = sorted(group.shortfall for group in groups if not group.has_majority)
        missing_groups = needed - len(loss_counts)
        return -max(1, sum(shortfalls[:missing_groups]))

    # The quorum ends once the spare groups and one more have failed. The worst case takes the weakest groups first.
    spare_groups = len(loss_counts) - needed
    return sum(loss_counts[: spare_groups + 1]) - 1


def min_quorum_size(view: VoterView) -> int:
    """Return the smallest number of voters that can form a quorum."""
    return -compute_margin(view, ())


class _VoterGroup(Struct, frozen=True):
    """The weights of one group's present and absent voters, each in descending order."""

    present: tuple[int, ...]
    absent: tuple[int, ...]
    total_weight: int

    @property
    def has_majority(self) -> bool:
        return 2 * sum(self.present) > self.total_weight

    @property
    def losses_to_fail(self) -> int:
        """The smallest number of voters whose loss ends the group's majority."""
        return _count_to_reach(self.present, sum(self.present) - self.total_weight // 2)

    @property
    def shortfall(self) -> int:
        """The smallest number of additional voters that gives the group a majority."""
        return _count_to_reach(self.absent, self.total_weight // 2 + 1 - sum(self.present))


def _build_groups(view: VoterView, ids: Collection[int]) -> Iterator[_VoterGroup]:
    """Yield the groups that have weight. Without groups, all voters form one group with equal weights.

    A server does not start if only some voters are in groups. That mix appears only when members hold different voter
    views, and the ungrouped voters then form a group of their own.
    """
    grouped = view.has_groups
    members: dict[int | None, list[Server]] = {}
    for server in view.servers:
        # An observer's weight counts toward its group's total, but never toward a majority.
        if server.group is not None or server.role is ServerRole.PARTICIPANT:
            members.setdefault(server.group, []).append(server)

    for group in members.values():
        weights = {server.myid: server.weight if grouped else 1 for server in group}
        voters = view.voters & weights.keys()
        if total := sum(weights.values()):
            present = sorted((weights[myid] for myid in voters if myid in ids), reverse=True)
            absent = sorted((weights[myid] for myid in voters if myid not in ids), reverse=True)
            yield _VoterGroup(tuple(present), tuple(absent), total)


def _count_to_reach(weights: Iterable[int], target: int) -> int:
    """Return how many of the descending `weights` add up to `target`, or their number plus one if they fall short."""
    number = 0
    for weight in weights:
        if target <= 0:
            return number
        target -= weight
        number += 1
    return number + 1 if target > 0 else number


def format_voters(view: VoterView) -> str:
    """Format the voter ids, with their groups and weights if those apply: `1 (weight 10), 2, 3`."""
    voters = sorted((s for s in view.servers if s.role is ServerRole.PARTICIPANT), key=lambda s: s.myid)
    groups = sorted({server.group for server in voters if server.group is not None})
    if not groups:
        return ", ".join(str(server.myid) for server in voters)

    parts: list[str] = []
    for group in groups:
        names = ", ".join(_format_weighted_voter(server) for server in voters if server.group == group)
        parts.append(f"group {group}: {names}" if len(groups) > 1 else names)
    return "; ".join(parts)


def _format_weighted_voter(server: Server) -> str:
    return str(server.myid) if server.weight == 1 else f"{server.myid} (weight {server.weight})"
