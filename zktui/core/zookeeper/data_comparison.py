"""Decides from znode counts whether the members of an ensemble have different data.

`srvr` does not read its count and its zxid atomically, and members are polled at different moments. So one
disagreement means nothing, and one agreement ends the comparison of a member. A difference is proven in two ways:

- Three comparisons at equal zxids, a second apart, show the same difference.
- Under writes, the member's count lies on the same side of the reference's in 20 successive comparisons, and the
  member keeps counting digest mismatches while the reference does not.

A comparison cannot tell which member is right.
"""

import enum
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from zktui.core.zookeeper.types import Ensemble, Member, MemberReport, ServerMode, Zxid
from zktui.util.structs import replace
from zktui.util.text import join_names

DATA_DIFFERS = "data-differs"
"""The code of the problem and of the finding, which `--acknowledge` takes."""
TIME_LIMIT = 30.0
"""The seconds for which members are compared while every comparison disagrees."""
EXACT_COMPARISONS = 3
EXACT_SPACING = 1.0
ENCLOSED_COMPARISONS = 20
"""The longest streak that was measured on a healthy ensemble is 8."""
MISMATCH_READINGS = 3
MAX_UNDECIDED = 5
"""The attempts after which a member is left out whose zxid is never enclosed, because it lags or does not answer."""

_VERSION_WITHOUT_CONFIG_ZNODE = "3.4."


class DataVerdict(enum.Enum):
    AGREES = enum.auto()
    UNDECIDED = enum.auto()
    SUSPECT = enum.auto()
    """A count has stayed outside the reference's under writes, and nothing else confirms that."""
    DIFFERS = enum.auto()


class ServerStart(NamedTuple):
    """One start of a member's container. A member can come back from any restart with other data."""

    pod_name: str
    pod_uid: str
    started: float | None


class TreeSize(NamedTuple):
    """A server's znode count at a zxid."""

    zxid: Zxid
    znodes: int
    version: str


class Streak(Struct, frozen=True, kw_only=True):
    """The comparisons of a member that has not agreed with the reference yet."""

    length: int = 0
    """The successive comparisons in which its count lay on the same side."""
    has_more: bool = False
    exact_difference: int = 0
    exact_length: int = 0
    """How many comparisons at equal zxids have shown `exact_difference`."""
    exact_at: float = float("-inf")
    undecided: int = 0


class DataComparison(Struct, frozen=True, kw_only=True):
    """The state of comparing each member with one of them, the reference. Mappings are by pod name."""

    servers: frozenset[ServerStart]
    reference: str
    started_at: float
    counts: Mapping[str, int]
    """The znode count that each member last reported."""
    streaks: Mapping[str, Streak] = {}
    mismatches: Mapping[str, tuple[int, ...]] = {}
    """The last readings of each member's `digest_mismatches_count`."""
    mismatches_read_at: float = float("-inf")
    is_exact: bool = True
    """Whether the reference's count stood still in each comparison that agreed, so that it hid no difference."""
    is_over: bool = False

    @property
    def differing(self) -> list[str]:
        """The members whose data is proven to differ from the reference's."""
        return [name for name, streak in self.streaks.items() if self._is_proven(name, streak)]

    @property
    def suspects(self) -> list[str]:
        return [name for name, streak in self.streaks.items() if streak.length >= ENCLOSED_COMPARISONS]

    @property
    def verdict(self) -> DataVerdict:
        if self.differing:
            return DataVerdict.DIFFERS
        if self.suspects:
            return DataVerdict.SUSPECT
        return DataVerdict.UNDECIDED if self.streaks else DataVerdict.AGREES

    @property
    def has_disagreement(self) -> bool:
        return any(streak.length for streak in self.streaks.values())

    @property
    def is_open(self) -> bool:
        """Whether more comparisons are due."""
        if self.is_over or self.differing:
            return False
        return self.has_disagreement or any(streak.undecided < MAX_UNDECIDED for streak in self.streaks.values())

    def _is_proven(self, name: str, streak: Streak) -> bool:
        if streak.exact_length >= EXACT_COMPARISONS:
            return True
        return streak.length >= ENCLOSED_COMPARISONS and self._keeps_mismatching(name)

    def _keeps_mismatching(self, name: str) -> bool:
        own = self.mismatches.get(name, ())
        reference = self.mismatches.get(self.reference, ())
        if min(len(own), len(reference)) < MISMATCH_READINGS:
            return False
        first, second, third = own
        return first < second < third and len(set(reference)) == 1

    def describe_counts(self) -> str:
        """Return every member's count: `zk-0 has 31 znodes, zk-1 has 5 and zk-2 has 31`."""
        first, *others = (f"{name} has {count:,}" for name, count in sorted(self.counts.items()))
        return join_names((f"{first} znodes", *others))


def list_comparable(members: Iterable[Member]) -> list[Member]:
    """Return the members that serve and report the size of their tree."""
    staying = (member for member in members if not member.pod.is_terminating)
    return [member for member in staying if get_tree_size(member.report) is not None]


def get_tree_size(report: MemberReport) -> TreeSize | None:
    if not report.has_serving_role or report.zxid is None or report.znodes is None:
        return None
    return TreeSize(report.zxid, report.znodes, report.version)


def identify_servers(ensemble: Ensemble, members: Iterable[Member]) -> frozenset[ServerStart]:
    pods = (member.pod for member in members)
    return frozenset(
        ServerStart(pod.name, pod.uid, pod.get_start_time(ensemble.get_owner_group(pod).container)) for pod in pods
    )


def _map_tree_sizes(reports: Iterable[MemberReport]) -> dict[str, TreeSize]:
    return {report.pod.name: size for report in reports if (size := get_tree_size(report)) is not None}


def _choose_reference(members: Sequence[Member]) -> str:
    """Return the leader, or any member if the leader accepts no clients and so reports no count."""
    leaders = (member for member in members if member.role is ServerMode.LEADER)
    return next(leaders, members[0]).pod.name


def begin_comparison(ensemble: Ensemble, members: Iterable[Member], now: float) -> DataComparison | None:
    """Compare the members' last reports, which is often enough. Return None if there are no two to compare."""
    comparable = list_comparable(members)
    if len(comparable) < 2:
        return None

    reference = _choose_reference(comparable)
    sizes = _map_tree_sizes(member.report for member in comparable)
    unequal = (name for name, size in sizes.items() if _subtract_counts(size, sizes[reference]))
    return DataComparison(
        servers=identify_servers(ensemble, comparable),
        reference=reference,
        started_at=now,
        counts={name: size.znodes for name, size in sizes.items()},
        streaks=dict.fromkeys(unequal, Streak()),
    )


def reopen(comparison: DataComparison) -> DataComparison:
    """Compare every member again, because two polls at different zxids can show equal counts by chance."""
    others = (name for name in comparison.counts if name != comparison.reference)
    return replace(comparison, streaks=dict.fromkeys(others, Streak()))


def has_unequal_counts(members: Iterable[Member], *, beyond_lag: bool = False) -> bool:
    """Return whether the last reports are worth a comparison. They prove nothing.

    With `beyond_lag`, each transaction between two reports explains one znode.
    """
    comparable = list_comparable(members)
    if not comparable:
        return False

    sizes = _map_tree_sizes(member.report for member in comparable)
    reference = sizes[_choose_reference(comparable)]
    for size in sizes.values():
        lag = abs(size.zxid - reference.zxid) if beyond_lag and not _has_equal_zxid(size, reference) else 0
        if abs(_subtract_counts(size, reference)) > lag:
            return True
    return False


def add_polls(
    comparison: DataComparison, before: MemberReport, others: Sequence[MemberReport], after: MemberReport
) -> DataComparison:
    """Compare the `others`, which were polled between two polls of the reference."""
    sizes = _map_tree_sizes(others)
    first = get_tree_size(before)
    last = get_tree_size(after)
    streaks: dict[str, Streak] = {}
    is_exact = comparison.is_exact

    for name, streak in comparison.streaks.items():
        size = sizes.get(name)
        if size is None or first is None or last is None or not _is_enclosed(size, first, last):
            streaks[name] = replace(streak, undecided=streak.undecided + 1)
        elif difference := _measure_difference(size, first, last):
            is_quiet = first == last and _has_equal_zxid(size, first)
            streaks[name] = _extend(streak, difference, exact_at=before.at if is_quiet else None)
        elif first.znodes != last.znodes:
            is_exact = False

    counts = {name: size.znodes for name, size in _map_tree_sizes((before, *others)).items()}
    return replace(comparison, counts={**comparison.counts, **counts}, streaks=streaks, is_exact=is_exact)


def add_mismatches(comparison: DataComparison, readings: Mapping[str, int | None], now: float) -> DataComparison:
    """Add a reading of each member's `digest_mismatches_count`. A failed one starts that member's series again."""
    mismatches: dict[str, tuple[int, ...]] = {}
    for name, count in readings.items():
        if count is not None:
            mismatches[name] = (*comparison.mismatches.get(name, ()), count)[-MISMATCH_READINGS:]
    return replace(comparison, mismatches=mismatches, mismatches_read_at=now)


def _has_equal_zxid(one: TreeSize, other: TreeSize) -> bool:
    """A leader shows a new epoch at once, and its followers only with the first write."""
    return one.zxid == other.zxid or max(one.zxid, other.zxid).counter == 0


def _is_enclosed(size: TreeSize, first: TreeSize, last: TreeSize) -> bool:
    if first.zxid.epoch != last.zxid.epoch:
        return False
    return first.zxid <= size.zxid <= last.zxid or (first.zxid == last.zxid and _has_equal_zxid(size, first))


def _subtract_counts(size: TreeSize, reference: TreeSize) -> int:
    """Return how many more znodes the member has.

    ZooKeeper 3.4 has /zookeeper/config only if it has loaded the snapshot of a later version, so it may lack one znode.
    """
    difference = size.znodes - reference.znodes
    if difference == -1 and size.version.startswith(_VERSION_WITHOUT_CONFIG_ZNODE):
        return 0
    if difference == 1 and reference.version.startswith(_VERSION_WITHOUT_CONFIG_ZNODE):
        return 0
    return difference


def _measure_difference(size: TreeSize, first: TreeSize, last: TreeSize) -> int:
    """Return how far the member's count lies outside the reference's two counts, or 0 if it lies between them."""
    low, high = sorted((_subtract_counts(size, first), _subtract_counts(size, last)))
    if low > 0:
        return low
    return min(high, 0)


def _extend(streak: Streak, difference: int, exact_at: float | None) -> Streak:
    """Add a disagreement. `exact_at` is its time if the zxids were equal and the reference applied no write."""
    has_more = difference > 0
    if has_more != streak.has_more:
        streak = Streak()
    streak = replace(streak, length=streak.length + 1, has_more=has_more)

    if exact_at is None:
        return streak
    if difference != streak.exact_difference:
        return replace(streak, exact_difference=difference, exact_length=1, exact_at=exact_at)
    if exact_at - streak.exact_at < EXACT_SPACING:
        return streak
    return replace(streak, exact_length=streak.exact_length + 1, exact_at=exact_at)
