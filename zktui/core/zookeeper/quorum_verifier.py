"""Which servers are a quorum by one server's count, as ZooKeeper's verifiers judge it (QuorumMaj, QuorumHierarchical).

Without groups more than half of the voters. With them more than half of the groups that have weight, each with more
than half of its own weight. Weights alone decide nothing: ZooKeeper 3.4 reads them only beside groups, and later
versions do not start.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from msgspec import Struct

from zktui.core.zookeeper.types import Count, Server, ServerRole


def majority(voters: int) -> int:
    """The least number of equal voters that is a quorum."""
    return voters // 2 + 1


def quorum(count: Count, ids: Collection[int]) -> bool:
    """Whether these servers are a quorum by this count."""
    return left(count, ids) >= 0


def left(count: Count, ids: Collection[int]) -> int:
    """How many of these may be lost, whichever they are, before the rest is no quorum by this count.

    Below 0 they are none themselves, and it takes at least so many more.
    """
    groups = tuple(_groups(count, ids))
    needed = majority(len(groups))
    held = sorted(group.losses for group in groups if group.holds)
    if len(held) < needed:
        lacking = sorted(group.lacks for group in groups if not group.holds)
        return -max(1, sum(lacking[: needed - len(held)]))
    return sum(held[: len(held) - needed + 1]) - 1


def fewest(count: Count) -> int:
    """The least number of voters that can be a quorum."""
    return -left(count, ())


class _Group(Struct, frozen=True):
    """Voters that decide together. Weights are the heaviest first."""

    here: tuple[int, ...]
    away: tuple[int, ...]
    total: int

    @property
    def holds(self) -> bool:
        return 2 * sum(self.here) > self.total

    @property
    def losses(self) -> int:
        """The fewest whose loss ends its majority."""
        return _heaviest(self.here, sum(self.here) - self.total // 2)

    @property
    def lacks(self) -> int:
        """The fewest with which it would have one."""
        return _heaviest(self.away, self.total // 2 + 1 - sum(self.here))


def _groups(count: Count, ids: Collection[int]) -> Iterator[_Group]:
    """Those that have weight. Without any group all voters are one, and equal.

    No server starts with a voter that is in no group while others are: it shows only where members count differently,
    and is a group of its own then.
    """
    grouped = count.grouped
    members: dict[int | None, list[Server]] = {}
    for server in count.servers:
        # An observer's weight belongs to its group's, and it never adds it.
        if server.group is not None or server.role is ServerRole.PARTICIPANT:
            members.setdefault(server.group, []).append(server)
    for group in members.values():
        weights = {server.myid: server.weight if grouped else 1 for server in group}
        voters = count.voters & weights.keys()
        if total := sum(weights.values()):
            here = (weights[myid] for myid in voters if myid in ids)
            away = (weights[myid] for myid in voters if myid not in ids)
            yield _Group(tuple(sorted(here, reverse=True)), tuple(sorted(away, reverse=True)), total)


def _heaviest(weights: Iterable[int], enough: int) -> int:
    """How many of the heaviest weigh so much together; one more than there are if all of them do not."""
    number = 0
    for weight in weights:
        if enough <= 0:
            return number
        enough -= weight
        number += 1
    return number + (enough > 0)


def in_words(count: Count) -> str:
    """Its voters by id, with their groups and weights where those decide: `1 (weight 10), 2, 3`."""
    voters = sorted((s for s in count.servers if s.role is ServerRole.PARTICIPANT), key=lambda s: s.myid)
    groups = sorted({server.group for server in voters if server.group is not None})
    if not groups:
        return ", ".join(str(server.myid) for server in voters)
    told: list[str] = []
    for group in groups:
        mine = (server for server in voters if server.group == group)
        names = (f"{s.myid} (weight {s.weight})" if s.weight != 1 else str(s.myid) for s in mine)
        told.append((f"group {group}: " if len(groups) > 1 else "") + ", ".join(names))
    return "; ".join(told)
