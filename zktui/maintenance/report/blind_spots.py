"""Time of a run in which nobody looked: no figure of its report speaks of it, so the report names it.

A run that was resumed has the journals of several programs. Between two of them nobody read anything, and what a
program's probe had felt is lost where it was killed.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from zktui.maintenance.model.run import Event
from zktui.util.text import format_age, format_count


class Unwatched(Struct, frozen=True):
    """Wall seconds, by the clock of the machine that wrote the journals."""

    began: float
    ended: float

    @property
    def seconds(self) -> float:
        return max(0.0, self.ended - self.began)


def unwatched_in(parts: Sequence[Sequence[Event]]) -> Iterator[Unwatched]:
    """From the last line of one program to the first reading of the next that made one."""
    last: float | None = None
    for part in parts:
        first = next((event.wall for event in part if event.kind == "quorum"), None)
        if first is None:
            continue
        if last is not None:
            yield Unwatched(last, first)
        last = part[-1].wall


def unprobed_in(parts: Sequence[Sequence[Event]], *, running: bool = False) -> Iterator[Unwatched]:
    """Where the probe's figures say nothing of clients. `running`: the newest program tells its own without a line."""
    last = parts[0][0].wall
    for part in parts:
        told = next((event.wall for event in part if isinstance(event.data.get("probe"), dict)), None)
        if told is None and running and part is parts[-1]:
            told = part[-1].wall
        if told is not None:
            if part[0].wall > last:
                yield Unwatched(last, part[0].wall)
            last = told
        elif part is parts[-1]:
            yield Unwatched(last, part[-1].wall)


def elsewhere(parts: Sequence[Sequence[Event]]) -> int:
    """How many programs had worked at the run before the first of these journals: theirs are on other machines."""
    first = next((event.data.get("part") for event in parts[0] if "resumes" in event.data), None)
    return first - 1 if isinstance(first, int) and not isinstance(first, bool) and first > 1 else 0


def seconds_of(stretches: Sequence[Unwatched]) -> float:
    return sum(stretch.seconds for stretch in stretches)


def not_watched(stretches: Sequence[Unwatched], programs: int = 0, verb: str = "watched") -> str:
    """What follows a figure that does not speak of these, nor of what so many programs did elsewhere; may be empty."""
    told = [f"{format_age(seconds_of(stretches))} not {verb}"] if stretches else []
    return ", ".join([*told, *(["earlier programs not counted"] if programs else [])])


def elsewhere_words(programs: int) -> str:
    who = f"{format_count(programs, 'program')} before {'these' if programs > 1 else 'this one'}"
    return f"{who} worked at it on another machine: what happened then is in the journal there, and is not counted here"
