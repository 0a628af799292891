"""Decides when the members of one ensemble are tested for one symptom, and for how long the results hold."""

import asyncio
import enum
import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.open_questions import PATIENCE_SECONDS
from zktui.core.health.investigation import Investigation
from zktui.core.zookeeper.types import Member
from zktui.util.structs import replace

MAX_ROUNDS = 3
ROUND_INTERVAL = 60.0
CALM_SECONDS = 60.0
"""After so long without the symptom, a member's next trouble is a new one."""
MAX_STEP = 2.0
"""The most seconds that one observation stands for, so that a suspended process does not count its absence."""
MEASURING_SECONDS = 4.0
"""Slowness has lasted for at least two intervals of readings by the time that it becomes a problem."""


class Symptom(enum.Enum):
    LOOKING = enum.auto()
    SLOW = enum.auto()


@dataclass
class _Episode:
    """One member's trouble. Slowness comes and goes, so its seconds are added up."""

    seen_at: float
    seconds: float = 0.0
    rounds: int = 0
    has_recovered: bool = False


class Inquiry:
    def __init__(self, symptom: Symptom) -> None:
        self._symptom = symptom
        self._episodes: dict[str, _Episode] = {}
        """By pod UID."""
        self._troubled: Sequence[Member] = ()
        self._containers: dict[str, tuple[str, int]] = {}
        """By pod name, the UID and the restart count at the last observation."""
        self._outdated: set[str] = set()
        """The members about which the last round no longer says anything."""
        self._observed_at = -math.inf
        self._round_due = -math.inf
        self.task: asyncio.Task[None] | None = None
        self.result = Investigation()

    @property
    def is_over(self) -> bool:
        return not self._episodes

    def observe(self, facts: Facts, troubled: Sequence[Member]) -> None:
        """Take the members that have the symptom now."""
        step = min(facts.now - self._observed_at, MAX_STEP)
        self._observed_at = facts.now
        continuing = {member.pod.uid for member in self._troubled}
        self._troubled = troubled
        for member in troubled:
            head_start = _measure_slowness(facts, member) if self._symptom is Symptom.SLOW else 0.0
            episode = self._episodes.setdefault(member.pod.uid, _Episode(facts.now, head_start))
            episode.seen_at = facts.now
            episode.has_recovered = False
            if member.pod.uid in continuing:
                episode.seconds += step

        self._outdated |= self._end_episodes(facts) | self._find_restarted(facts)
        self.record(self.result)
        if self.is_over:
            self.interrupt()

    def is_due(self, now: float) -> bool:
        if now < self._round_due or (self.task is not None and not self.task.done()):
            return False
        episodes = (self._episodes[member.pod.uid] for member in self._troubled)
        return any(episode.seconds >= PATIENCE_SECONDS and episode.rounds < MAX_ROUNDS for episode in episodes)

    def begin_round(self, now: float) -> list[Member]:
        """Count a round, and return the members that have one left."""
        members = [member for member in self._troubled if self._episodes[member.pod.uid].rounds < MAX_ROUNDS]
        if not members:
            return []
        for member in members:
            self._episodes[member.pod.uid].rounds += 1
        self._round_due = now + ROUND_INTERVAL
        self._outdated.clear()
        return members

    def record(self, result: Investigation) -> None:
        self.result = _leave_out(result, self._outdated) if self._outdated else result

    def restart_wait(self) -> None:
        for episode in self._episodes.values():
            episode.seconds = 0.0

    def interrupt(self) -> None:
        self.restart_wait()
        if self.task is not None:
            self.task.cancel()

    def _end_episodes(self, facts: Facts) -> set[str]:
        """Return the members that have got rid of the symptom. One that soon relapses gets no new rounds."""
        recovered: set[str] = set()
        for member in facts.members:
            episode = self._episodes.get(member.pod.uid)
            if episode is None or episode.has_recovered:
                continue
            has_joined = self._symptom is Symptom.LOOKING and member.role.is_serving
            if has_joined or facts.now - episode.seen_at >= CALM_SECONDS:
                episode.seconds = 0.0
                episode.has_recovered = True
                recovered.add(member.pod.name)

        self._episodes = {uid: old for uid, old in self._episodes.items() if facts.now - old.seen_at < CALM_SECONDS}
        return recovered

    def _find_restarted(self, facts: Facts) -> set[str]:
        earlier = self._containers
        pods = [member.pod for member in facts.members]
        self._containers = {pod.name: (pod.uid, pod.get_restarts(facts.get_server_container(pod))) for pod in pods}
        return {name for name, container in earlier.items() if self._containers.get(name) != container}


def _measure_slowness(facts: Facts, member: Member) -> float:
    """Return for how long the member had been slow when that became a problem. A starved server is rarely read."""
    health = facts.health.members.get(member.pod.name)
    signals = (health.latency, health.fsync_time) if health is not None else ()
    return max([MEASURING_SECONDS, *(signal.seconds for signal in signals if signal is not None)])


def _leave_out(result: Investigation, names: Collection[str]) -> Investigation:
    links = (link for link in result.broken_links if link.source not in names and link.target not in names)
    return replace(
        result,
        broken_links=tuple(links),
        throttled={name: found for name, found in result.throttled.items() if name not in names},
        timed_out=result.timed_out.difference(names),
        full_heaps={name: found for name, found in result.full_heaps.items() if name not in names},
    )
