"""Computes majority, leader, election and eviction statistics from samples of an ensemble. Does no I/O.

A sample holds the `srvr` replies of all members at one moment. Its state is assumed to last until the next sample, so
durations are only as precise as the sampling interval (0.1 s). An unresponsive member counts as not serving.
"""

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

LEADER_MODES = ("leader", "standalone")
SERVING_MODES = (*LEADER_MODES, "follower", "observer")
"""The modes in which a server serves clients. `read-only` and the empty mode are excluded."""


@dataclass(frozen=True, slots=True)
class SrvrReply:
    """One member's reply to `srvr`. `mode` is "" if the member did not reply or reported that it is not serving."""

    uid: str
    """The pod's UID."""
    mode: str = ""
    epoch: int | None = None
    """The high 32 bits of the member's last zxid."""

    @property
    def is_serving(self) -> bool:
        return self.mode in SERVING_MODES


@dataclass(frozen=True, slots=True)
class Sample:
    """The replies of all members, by pod name. `at` is the monotonic time at which they were queried."""

    at: float
    members: Mapping[str, SrvrReply]

    @property
    def serving(self) -> int:
        return sum(reply.is_serving for reply in self.members.values())

    @property
    def leaders(self) -> tuple[str, ...]:
        return tuple(name for name, reply in self.members.items() if reply.mode in LEADER_MODES)


@dataclass(frozen=True, slots=True)
class Outage:
    """A period without a majority, without a leader, or both."""

    begins: float
    """The start, in seconds since the first sample."""
    seconds: float
    below_majority: float
    without_leader: float
    serving_before: int
    """The number of members that were serving just before the outage."""
    epochs: int
    """The epoch increase across the outage, which is the number of elections held during it."""
    open: bool = False
    """Whether the outage was still in progress at the last sample."""
    survivors: int = 0
    """The number of pods that were serving just before the outage, and served again after it."""


@dataclass(frozen=True, slots=True)
class WriteStats:
    """The results of the test client's writes during the monitoring."""

    acknowledged: int
    unanswered: int
    """The number of writes that ended with an error. They may or may not have been applied."""
    longest_gap: float
    """The most seconds from one acknowledged write to the next, or to the end if none followed."""
    gap_begins: float
    lost: Mapping[str, Sequence[str]] = field(default_factory=dict[str, Sequence[str]])
    """The acknowledged writes that each member is missing after a sync."""
    unchecked: tuple[str, ...] = ()
    """The members that could not be read from at the end."""
    gap_open: bool = False
    """Whether the longest gap was still in progress when the client stopped."""

    @property
    def is_durable(self) -> bool:
        """Whether every member was checked and has every acknowledged write."""
        return not self.unchecked and not any(self.lost.values())


@dataclass(frozen=True, slots=True)
class QuorumStats:
    """The result of one monitoring run. The fields are the keys of the monitor's JSON output."""

    began: float
    """The monotonic time of the first sample. All other times are relative to it."""
    seconds: float
    looks: int
    most_late: float
    """The longest interval between two samples, in seconds, during which the monitor saw nothing."""
    members: int
    below_majority: float
    without_leader: float
    two_leaders: float
    elections: int
    """The epoch increase. Failed election attempts also count."""
    leaders: tuple[str, ...]
    """The observed leaders, in order."""
    evictions: tuple[str, ...]
    """The names of the replaced pods, once for each new UID."""
    episodes: tuple[Outage, ...]
    whole_since: float | None
    """The time since which every member has served continuously, or None if some member is down at the end."""
    writes: WriteStats

    def to_dict(self) -> dict[str, Any]:
        return asdict(self)


def compute_stats(samples: Sequence[Sample], members: int, writes: WriteStats) -> QuorumStats:
    """Return the statistics for an ensemble with `members` voters. At least two samples are required."""
    started_at, ended_at = samples[0].at, samples[-1].at
    intervals = [(sample, next_sample.at - sample.at) for sample, next_sample in itertools.pairwise(samples)]
    epochs = [epoch for sample in samples for epoch in _get_epochs(sample)]
    return QuorumStats(
        began=started_at,
        seconds=ended_at - started_at,
        looks=len(samples),
        most_late=max(duration for _, duration in intervals),
        members=members,
        below_majority=sum(duration for sample, duration in intervals if _is_below_majority(sample, members)),
        without_leader=sum(duration for sample, duration in intervals if not sample.leaders),
        two_leaders=sum(duration for sample, duration in intervals if len(sample.leaders) > 1),
        elections=max(epochs) - epochs[0] if epochs else 0,
        leaders=_list_leaders(samples),
        evictions=_list_replaced_pods(samples),
        episodes=tuple(_find_outages(samples, members)),
        whole_since=_find_healthy_since(samples, members),
        writes=writes,
    )


def _is_below_majority(sample: Sample, members: int) -> bool:
    return sample.serving <= members // 2


def _get_epochs(sample: Sample) -> list[int]:
    """Return the ensemble's epoch, the highest among the serving members, as a list that is empty if it is unknown."""
    epochs = [reply.epoch for reply in sample.members.values() if reply.is_serving and reply.epoch is not None]
    return [max(epochs)] if epochs else []


def _list_leaders(samples: Sequence[Sample]) -> tuple[str, ...]:
    """Return the leaders in order. A successor pod with the same name counts as a new leader."""
    leaders: list[tuple[str, str]] = []
    for sample in samples:
        for name in sample.leaders:
            leader = (name, sample.members[name].uid)
            if not leaders or leaders[-1] != leader:
                leaders.append(leader)
    return tuple(name for name, _ in leaders)


def _list_replaced_pods(samples: Sequence[Sample]) -> tuple[str, ...]:
    uids: dict[str, str] = {}
    replaced: list[str] = []
    for sample in samples:
        for name, reply in sample.members.items():
            if uids.setdefault(name, reply.uid) != reply.uid:
                replaced.append(name)
            uids[name] = reply.uid
    return tuple(replaced)


def _find_outages(samples: Sequence[Sample], members: int) -> list[Outage]:
    """Return the outages. An outage still in progress ends at the last sample."""
    outages: list[Outage] = []
    index = 0
    while index < len(samples):
        if not _is_unavailable(samples[index], members):
            index += 1
            continue
        end = next(
            (i for i in range(index, len(samples)) if not _is_unavailable(samples[i], members)), len(samples) - 1
        )
        outages.append(_build_outage(samples, index, end, members))
        index = end + 1
    return outages


def _is_unavailable(sample: Sample, members: int) -> bool:
    return _is_below_majority(sample, members) or not sample.leaders


def _build_outage(samples: Sequence[Sample], first: int, end: int, members: int) -> Outage:
    """Return the outage from sample index `first` to index `end`, the first healthy sample after it."""
    intervals = [(samples[i], samples[i + 1].at - samples[i].at) for i in range(first, end)]
    before = [epoch for sample in samples[:first] for epoch in _get_epochs(sample)]
    # A newly elected leader may not report the new epoch in its first reply.
    after = [epoch for sample in samples[first:] if sample.at <= samples[end].at + 1.0 for epoch in _get_epochs(sample)]
    return Outage(
        begins=samples[first].at - samples[0].at,
        seconds=samples[end].at - samples[first].at,
        below_majority=sum(duration for sample, duration in intervals if _is_below_majority(sample, members)),
        without_leader=sum(duration for sample, duration in intervals if not sample.leaders),
        serving_before=samples[first - 1].serving if first else 0,
        epochs=max(after) - max(before) if before and after else 0,
        open=_is_unavailable(samples[end], members),
        survivors=len(_list_serving_pods(samples[:first][-1:]) & _list_serving_pods(samples[end:])),
    )


def _list_serving_pods(samples: Sequence[Sample]) -> set[tuple[str, str]]:
    """Return the names and UIDs of the pods that serve in any of the samples."""
    return {(name, reply.uid) for sample in samples for name, reply in sample.members.items() if reply.is_serving}


def _find_healthy_since(samples: Sequence[Sample], members: int) -> float | None:
    since: float | None = None
    for sample in reversed(samples):
        if sample.serving < members:
            break
        since = sample.at
    return None if since is None else since - samples[0].at
