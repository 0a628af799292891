"""An ensemble's load over the last hour, with the elections and restarts that were seen in that time."""

import enum
import math
from collections import defaultdict, deque
from typing import NamedTuple

from zktui.core.cache.view import EnsembleView
from zktui.core.load.meter import MemberMeter
from zktui.core.load.model import SLOW_MILLISECONDS, EnsembleLoad, MemberLoad, PathLoad
from zktui.core.zookeeper.types import Member, ServerMode

HISTORY_SECONDS = 3600.0
_LEADING_MODES = (ServerMode.LEADER, ServerMode.STANDALONE)


class MarkKind(enum.StrEnum):
    RESTART = "restart"
    ELECTION = "election"


class Mark(NamedTuple):
    at: float
    kind: MarkKind


class _Server(NamedTuple):
    """One start of a member's container."""

    pod_uid: str
    started: float | None
    meter: MemberMeter


class LoadHistory:
    """Keeps a meter for each member of one ensemble, and samples them on request."""

    def __init__(self, ensemble: EnsembleView) -> None:
        self.ensemble = ensemble
        self.samples = deque[EnsembleLoad]()
        self.marks = deque[Mark]()
        self._servers: dict[str, _Server] = {}
        self._epoch: int | None = None

    def update(self, ensemble: EnsembleView, now: float) -> None:
        self.ensemble = ensemble
        for member in ensemble.members:
            if not member.replaced:
                self._track_server(member, now).meter.add_report(member.report)

        if ensemble.quorum.leader and ensemble.quorum.epoch is not None:
            if self._epoch is not None and ensemble.quorum.epoch > self._epoch:
                self.marks.append(Mark(now, MarkKind.ELECTION))
            self._epoch = ensemble.quorum.epoch

    def _track_server(self, member: Member, now: float) -> _Server:
        """Return the member's server, with a new meter if its container has changed."""
        pod = member.pod
        started = pod.get_start_time(self.ensemble.ensemble.get_owner_group(pod).container)
        known = self._servers.get(pod.name)
        if known is not None and known.pod_uid == pod.uid and started in (None, known.started):
            return known

        if started is not None and self.samples:
            self.marks.append(Mark(now, MarkKind.RESTART))
        self._servers[pod.name] = _Server(pod.uid, started, MemberMeter())
        return self._servers[pod.name]

    def list_serving(self) -> list[tuple[Member, MemberMeter]]:
        """Return the members that answered their last poll and take requests, each with its meter."""
        members = (member for member in self.ensemble.members if member.report.requests and not member.replaced)
        return [(member, self._servers[member.pod.name].meter) for member in members]

    def list_measured(self) -> list[tuple[Member, MemberMeter]]:
        """Return the serving members, and those whose last poll has timed out, as it does in a pause."""
        members = (member for member in self.ensemble.members if not member.replaced)
        measured = (member for member in members if member.report.requests or member.report.has_timed_out)
        return [(member, self._servers[member.pod.name].meter) for member in measured]

    def has_silent_leader(self, now: float) -> bool:
        """Return whether members still follow a leader that neither they nor zktui get an answer from."""
        members = self.ensemble.members
        if any(member.role in _LEADING_MODES or member.report.has_live_leader(now) for member in members):
            return False
        return any(member.role is ServerMode.UNREACHABLE for member in members) and not self.ensemble.quorum.leader

    def measure(self, now: float) -> EnsembleLoad:
        has_leader = not self.has_silent_leader(now)
        loads: dict[str, MemberLoad] = {}
        write_rate = None
        for member, meter in self.list_serving():
            loads[member.pod.name] = meter.measure(now, has_leader=has_leader)
            if member.role in _LEADING_MODES and not member.report.separate:
                write_rate = meter.measure_write_rate(now)
        return EnsembleLoad(now, loads, write_rate)

    def is_steady(self, now: float) -> bool:
        """Return whether no member is slow, and the rates are those of the last two samples."""
        if len(self.samples) < 2:
            return False
        load = self.measure(now)
        if any((member.latency or 0) >= SLOW_MILLISECONDS for member in load.members.values()):
            return False
        return _has_same_rates(load, self.samples[-1]) and _has_same_rates(load, self.samples[-2])

    def is_sample_due(self, now: float, interval: float) -> bool:
        """Return whether the last sample is old, or is false because a member or a stall has come or gone."""
        if not self.samples or now - self.samples[-1].at >= interval:
            return True
        last = self.samples[-1]
        if self.marks and self.marks[-1].at > last.at:
            return True
        has_leader = not self.has_silent_leader(now)
        stalls = {
            member.pod.name: meter.is_stalled(now, has_leader=has_leader) for member, meter in self.list_serving()
        }
        return stalls != {name: load.is_stalled for name, load in last.members.items()}

    def record_sample(self, now: float) -> None:
        self.samples.append(self.measure(now))
        for entries in (self.samples, self.marks):
            while entries and now - entries[0].at > HISTORY_SECONDS:
                entries.popleft()
        names = {member.pod.name for member in self.ensemble.members}
        self._servers = {name: server for name, server in self._servers.items() if name in names}

    def list_paths(self, now: float) -> list[PathLoad]:
        """Return the top-level paths that were in use in the last interval, the busiest first."""
        reads = defaultdict[str, float](float)
        writes: dict[str, float] = {}
        for _, meter in self.list_serving():
            interval = meter.get_interval(now)
            if interval is None:
                continue
            for path, count in interval.work.path_reads.items():
                reads[path] += count / interval.seconds
            for path, count in interval.work.path_writes.items():
                writes.setdefault(path, count / interval.seconds)  # Every member counts every write.

        paths = [PathLoad(path, reads[path], writes.get(path, 0.0)) for path in reads.keys() | writes.keys()]
        return sorted(paths, key=lambda load: (-load.read_rate - load.write_rate, load.path))


def _has_same_rates(load: EnsembleLoad, earlier: EnsembleLoad) -> bool:
    pairs = [(member.request_rate, earlier.get_member(name).request_rate) for name, member in load.members.items()]
    pairs.append((load.write_rate, earlier.write_rate))
    return all(math.isclose(rate or 0, old or 0, rel_tol=0.2, abs_tol=1) for rate, old in pairs)
