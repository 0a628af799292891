"""Find the periods of a run that were not monitored, and that the report's figures therefore do not cover.

A resumed run has journals from several processes. Nothing is polled between two of them, and the probe results of a
killed process are lost.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from zktui.maintenance.model.run import JournalEvent
from zktui.util.text import format_age, format_count


class BlindSpot(Struct, frozen=True):
    """An unmonitored period, in seconds since the epoch by the clock of the machine that wrote the journals."""

    started_at: float
    ended_at: float

    @property
    def seconds(self) -> float:
        return max(0.0, self.ended_at - self.started_at)


def find_unwatched_periods(parts: Sequence[Sequence[JournalEvent]]) -> Iterator[BlindSpot]:
    """Yield the periods from one process's last event to the next quorum observation by a later process."""
    last: float | None = None
    for part in parts:
        first = next((event.timestamp for event in part if event.kind == "quorum"), None)
        if first is None:
            continue
        if last is not None:
            yield BlindSpot(last, first)
        last = part[-1].timestamp


def find_unprobed_periods(parts: Sequence[Sequence[JournalEvent]], *, running: bool = False) -> Iterator[BlindSpot]:
    """Yield the periods that the client probe's results do not cover.

    `running` means that the newest process is alive, so its results are available without a journal event.
    """
    last = parts[0][0].timestamp
    for part in parts:
        probed_until = next((event.timestamp for event in part if isinstance(event.data.get("probe"), dict)), None)
        if probed_until is None and running and part is parts[-1]:
            probed_until = part[-1].timestamp
        if probed_until is not None:
            if part[0].timestamp > last:
                yield BlindSpot(last, part[0].timestamp)
            last = probed_until
        elif part is parts[-1]:
            yield BlindSpot(last, part[-1].timestamp)


def count_remote_parts(parts: Sequence[Sequence[JournalEvent]]) -> int:
    """Return how many processes executed the run before the first of these journals, on other machines."""
    number = next((event.data.get("part") for event in parts[0] if "resumes" in event.data), None)
    return number - 1 if isinstance(number, int) and not isinstance(number, bool) and number > 1 else 0


def sum_seconds(spots: Sequence[BlindSpot]) -> float:
    return sum(spot.seconds for spot in spots)


def format_coverage_caveat(spots: Sequence[BlindSpot], remote_parts: int = 0, verb: str = "watched") -> str:
    """Return the caveat for a figure that omits these periods and the parts on other machines, or ""."""
    caveats = [f"{format_age(sum_seconds(spots))} not {verb}"] if spots else []
    return ", ".join([*caveats, *(["earlier programs not counted"] if remote_parts else [])])


def describe_remote_parts(remote_parts: int) -> str:
    subject = f"{format_count(remote_parts, 'program')} before {'these' if remote_parts > 1 else 'this one'}"
    caveat = "what happened then is in the journal there, and is not counted here"
    return f"{subject} worked at it on another machine: {caveat}"
