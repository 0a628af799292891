"""Who served while a run went on, by its journal: elections, and how long an ensemble was without its quorum.

That is known only as exactly as was looked: an outage lasted at least from the first reading that showed it to the last
one, and at most from the last good one before it to the first good one after it. An outage that is open when the
journal ends counts up to the last poll.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, pairwise

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.kube.unstructured import Document, get_float, get_items, get_string
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE
from zktui.maintenance.model.run import Event

BELOW = "below majority"
LEADERLESS = "without a leader"
UNKNOWN = "not known"
PROVEN_SILENCE = 10.0
"""Seconds after which timeouts alone prove an outage. This is syncLimit x tickTime in ZooKeeper's sample zoo.cfg."""


class QuorumSeen(Struct, frozen=True):
    """Who served, from one reading to the next that showed something else."""

    wall: float
    ensemble: str
    health: str
    serving: int
    voters: int
    leader: str
    epoch: int | None
    reading: tuple[float, float]
    """Monotonic seconds of the program that read."""
    before: tuple[float, float] | None
    part: int
    enough: bool = True
    """Those who served were a quorum, if one of them led."""
    late: bool = False
    """True if the verdict "no quorum" rests only on polls that timed out."""
    last_poll: float = 0.0
    """When the last poll that showed the same state began, in monotonic seconds."""

    @property
    def seconds(self) -> float:
        """Return how long this state is known to have lasted."""
        return max(0.0, self.last_poll - self.reading[1])


class Election(Struct, frozen=True):
    wall: float
    ensemble: str
    leader: str
    before: str
    epoch: int | None


class Outage(Struct, frozen=True):
    """A stretch of readings that showed an ensemble below majority, without a leader, or not at all."""

    wall: float
    ensemble: str
    what: str
    at_least: float
    """Seconds."""
    at_most: float | None
    """None: it was not over when its program's journal ends."""
    over: bool = True
    """A later reading shows the end of it; that of another program tells no time, by clocks that are never compared."""


SHORT = 0.05
"""Seconds below which an outage is shown by one reading alone."""


def at_least(seconds: float) -> str:
    """How long an outage lasted by what was seen of it."""
    return "seen once, too short to time" if seconds < SHORT else f"{seconds:.1f} s at least"


def most_in_words(outages: Sequence[Outage], lasted: str) -> str:
    """How long they lasted at most, together; `lasted` where one was not over when the last journal ended.

    Where there are none, it is asked of a run that was not watched all the while.
    """
    if not outages:
        return "not watched all the while"
    known = [outage.at_most for outage in outages if outage.at_most is not None]
    if len(known) == len(outages):
        return f"{sum(known):.1f} s at most"
    return "over when the run was resumed" if all(outage.over for outage in outages) else lasted


def seen_in_words(outages: Sequence[Outage], unseen: str, lasted: str) -> str:
    """How long these lasted together; `unseen` is the time of which that says nothing, in words, if there is any."""
    besides = f"; {unseen}" if unseen else ""
    if not outages:
        return f"none seen{besides}" if unseen else "never seen"
    least = sum(outage.at_least for outage in outages)
    return f"{at_least(least)}, {most_in_words(outages, lasted)}{besides}"


def parts_of(events: Sequence[Event]) -> Iterator[list[Event]]:
    """The journals of the programs that worked at it: each numbers its lines from 1, and has a clock of its own."""
    part: list[Event] = []
    for event in events:
        if part and event.seq <= part[-1].seq:
            yield part
            part = []
        part.append(event)
    yield part


def quorums_of(parts: Sequence[Sequence[Event]]) -> Iterator[QuorumSeen]:
    """Yield each change of each ensemble's state, in the journal's order."""
    for number, part in enumerate(parts, 1):
        states = [state for event in part if (state := _parse_state(event, number)) is not None]
        for ensemble in {state.ensemble for state in states}:
            positions = [n for n, state in enumerate(states) if state.ensemble == ensemble]
            timed = _add_last_polls([states[n] for n in positions], part)
            for position, state in zip(positions, _discount_late_answers(timed), strict=True):
                states[position] = state
        yield from states


def _parse_state(event: Event, part: int) -> QuorumSeen | None:
    reading = _get_interval(event.data, "reading")
    if event.kind != "quorum" or reading is None:
        return None
    serving, voters = int(get_float(event.data, "serving")), int(get_float(event.data, "voters"))
    enough = event.data.get("enough")
    return QuorumSeen(
        event.wall,
        get_string(event.data, "ensemble"),
        get_string(event.data, "health"),
        serving,
        voters,
        get_string(event.data, "leader"),
        int(get_float(event.data, "epoch")) if event.data.get("epoch") is not None else None,
        reading,
        _get_interval(event.data, "before"),
        part,
        enough if isinstance(enough, bool) else serving >= majority_size(voters),
        event.data.get("late") is True,
    )


def _add_last_polls(states: Sequence[QuorumSeen], part: Sequence[Event]) -> list[QuorumSeen]:
    """Return one ensemble's states, each with the last poll that showed it."""
    polls = [(following.before or state.reading)[0] for state, following in pairwise(states)]
    polls.append(max(states[-1].reading[0], _find_last_poll(states[-1], part)))
    return [replace(state, last_poll=poll) for state, poll in zip(states, polls, strict=True)]


def _find_last_poll(state: QuorumSeen, part: Sequence[Event]) -> float:
    """Return when the last poll in this journal began. Every poll covers all ensembles of the run.

    Older journals record no polls, but a run renews its Lease only right after one.
    """
    polls = [poll[0] for event in part if (poll := _get_interval(event.data, "polled")) is not None]
    if polls:
        return max(polls)
    renewed = max((event.wall for event in part if event.kind == "renew"), default=state.wall)
    return state.reading[1] + (renewed - state.wall) - EVIDENCE_MAX_AGE


def _discount_late_answers(states: Sequence[QuorumSeen]) -> list[QuorumSeen]:
    """Return one ensemble's states, with "no quorum" changed to unknown where only late answers suggest it.

    Timeouts count as an outage if an election follows, if another poll proves the outage, or if they persist.
    """
    groups = [list(group) for _, group in groupby(states, lambda state: state.health == QuorumHealth.QUORUM)]
    result: list[QuorumSeen] = []
    for group, following in zip(groups, [*groups[1:], []], strict=True):
        lost = [state for state in group if state.health == QuorumHealth.NO_QUORUM]
        before = next((state for state in reversed(result) if state.leader), None)
        after = next((state for state in following if state.leader), None)
        proven = (
            (before is not None and after is not None and _elected(before, after))
            or any(not state.late for state in lost)
            or sum(state.seconds for state in lost) >= PROVEN_SILENCE
        )
        result += [replace(s, health=QuorumHealth.UNKNOWN.value) if s.late and not proven else s for s in group]
    return result


def elections_in(quorums: Sequence[QuorumSeen]) -> Iterator[Election]:
    """Another leader than the last one seen, or the same in a later epoch."""
    last: dict[str, QuorumSeen] = {}
    for now in quorums:
        before = last.get(now.ensemble)
        if before is not None and _elected(before, now):
            yield Election(now.wall, now.ensemble, now.leader, before.leader, now.epoch)
        if now.leader:
            last[now.ensemble] = now


def _elected(before: QuorumSeen, now: QuorumSeen) -> bool:
    later = before.epoch is not None and now.epoch is not None and now.epoch > before.epoch
    return bool(before.leader and now.leader) and (before.leader != now.leader or later)


def outages_in(standings: Sequence[QuorumSeen]) -> Iterator[Outage]:
    """Each stretch, ensemble by ensemble. One in which a program ended is over if the next one saw so."""

    def key(standing: QuorumSeen) -> tuple[str, int]:
        return (standing.ensemble, standing.part)

    for (ensemble, part), group in groupby(sorted(standings, key=key), key):
        mine = list(group)
        later = [s for s in standings if s.ensemble == ensemble and s.part > part]
        for what, bad in _BAD.items():
            over = any(not bad(s) and (what == UNKNOWN or s.health != QuorumHealth.UNKNOWN) for s in later)
            yield from _stretches(what, bad, mine, over=over)
            if what != UNKNOWN and not bad(mine[-1]):
                yield from _between(what, mine, later)


def _between(what: str, before: Sequence[QuorumSeen], later: Sequence[QuorumSeen]) -> Iterator[Outage]:
    """An election that fell between two programs: while members elect, none serves; for how long, nobody saw."""
    led = next((seen for seen in reversed(before) if seen.leader), None)
    then = next((seen for seen in later if seen.health != QuorumHealth.UNKNOWN), None)
    if led is not None and then is not None and _elected(led, then):
        yield Outage(then.wall, then.ensemble, what, 0.0, None)


_BAD: dict[str, Callable[[QuorumSeen], bool]] = {
    BELOW: lambda s: s.health == QuorumHealth.NO_QUORUM and not s.enough,
    # A quorum can lack its leader's name: the leader answered late, and a follower's sync proved that it is up.
    LEADERLESS: lambda s: s.health == QuorumHealth.NO_QUORUM and not s.leader,
    UNKNOWN: lambda s: s.health == QuorumHealth.UNKNOWN,
}


def _stretches(
    what: str, bad: Callable[[QuorumSeen], bool], quorums: Sequence[QuorumSeen], *, over: bool
) -> Iterator[Outage]:
    """By the moments of the readings: a reading takes a while itself, and what it showed was so at some time in it.

    What is not known does not end a stretch, and does not add to its lower bound. `over`: another program saw that the
    last one had ended. `led`: the last reading with a leader whose end was not told yet; `lost`: the last one before
    nobody led.
    """
    stretch: list[QuorumSeen] = []
    led: QuorumSeen | None = None
    lost: tuple[float, float] | None = None
    for now in quorums:
        hidden = what != UNKNOWN and now.health == QuorumHealth.UNKNOWN
        if bad(now) or (stretch and hidden):
            stretch.append(now)
        elif stretch:
            first = stretch[0]
            yield Outage(first.wall, first.ensemble, what, _least(stretch, bad), now.reading[1] - _began(first))
            stretch, led = [], None
        elif what != UNKNOWN and led is not None and _elected(led, now) and (since := lost or now.before) is not None:
            # It passed between two readings: while members elect, none of them serves. A reading may have come between
            # in which nobody led any more, and the others did not know yet.
            yield Outage(now.wall, now.ensemble, what, 0.0, now.reading[1] - since[0])
        if now.leader:
            led, lost = now, None
        elif led is not None and lost is None:
            lost = now.before
    if stretch:
        yield Outage(stretch[0].wall, stretch[0].ensemble, what, _least(stretch, bad), None, over=over)


def _began(first: QuorumSeen) -> float:
    """Since when it may have been so: since the last good reading."""
    return first.before[0] if first.before is not None else first.reading[0]


def _least(stretch: Sequence[QuorumSeen], bad: Callable[[QuorumSeen], bool]) -> float:
    """Return the seconds that consecutive bad polls cover."""
    runs = [list(run) for is_bad, run in groupby(stretch, bad) if is_bad]
    return sum(max(0.0, run[-1].last_poll - run[0].reading[1]) for run in runs)


def _get_interval(data: Document, key: str) -> tuple[float, float] | None:
    """Return the two numbers of the list under `key`, or None if it does not hold exactly two."""
    numbers = [float(item) for item in get_items(data, key) if isinstance(item, int | float)]
    return (numbers[0], numbers[1]) if len(numbers) == 2 else None
