"""Find the periods of a run that were not monitored, and that the report's figures therefore do not cover.

A resumed run has one journal for each part. Nothing is polled between two parts, and the probe results of a killed
process are lost. A new part does not imply a new process: one screen can abort a run and resume it later.
"""

from collections.abc import Iterator, Sequence

from msgspec import Struct

from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.util.text import format_duration, format_time

_ENDINGS: dict[str, str] = {JournalKind.ABORT: "after an abort", JournalKind.FAILED: "after a failure"}


class BlindSpot(Struct, frozen=True):
    """An unmonitored period, in seconds since the epoch by the clock of the machine that wrote the journals."""

    started_at: float
    ended_at: float
    after: str = ""
    """The kind of event that ended the part before it: abort or failed. Empty if the part has no recorded end."""

    @property
    def seconds(self) -> float:
        return max(0.0, self.ended_at - self.started_at)


def find_unwatched_periods(parts: Sequence[Sequence[JournalEvent]]) -> Iterator[BlindSpot]:
    """Yield the periods from one part's last event to the next quorum observation by a later part."""
    previous: Sequence[JournalEvent] = ()
    for part in parts:
        first = next((event.timestamp for event in part if event.kind == JournalKind.QUORUM), None)
        if first is None:
            continue
        if previous:
            yield BlindSpot(previous[-1].timestamp, first, _find_ending(previous))
        previous = part


def _find_ending(part: Sequence[JournalEvent]) -> str:
    return next((event.kind for event in reversed(part) if event.kind in _ENDINGS), "")


def find_unprobed_periods(parts: Sequence[Sequence[JournalEvent]]) -> Iterator[BlindSpot]:
    """Yield the periods that the client probe's results do not cover."""
    covered_until = parts[0][0].timestamp
    for part in parts:
        probed_until = next((event.timestamp for event in part if isinstance(event.data.get("probe"), dict)), None)
        if probed_until is not None:
            if part[0].timestamp > covered_until:
                yield BlindSpot(covered_until, part[0].timestamp)
            covered_until = probed_until
        elif part is parts[-1]:
            yield BlindSpot(covered_until, part[-1].timestamp)


def count_remote_parts(parts: Sequence[Sequence[JournalEvent]]) -> int:
    """Return how many processes executed the run before the first of these journals, on other machines."""
    number = next((event.data.get("part") for event in parts[0] if "resumes" in event.data), None)
    if not isinstance(number, int) or isinstance(number, bool):
        return 0
    return max(0, number - 1)


def sum_seconds(spots: Sequence[BlindSpot]) -> float:
    return sum(spot.seconds for spot in spots)


def format_coverage_caveat(spots: Sequence[BlindSpot], remote_parts: int = 0, verb: str = "monitored") -> str:
    """Return the caveat for a figure that omits these periods and the parts on other machines, or ""."""
    caveats: list[str] = []
    if spots:
        caveats.append(f"{format_duration(sum_seconds(spots))} not {verb}")
    if remote_parts:
        caveats.append("excludes other machines")
    return ", ".join(caveats)


def format_period(spot: BlindSpot) -> str:
    return f"{format_time(spot.started_at)} to {format_time(spot.ended_at)} ({format_duration(spot.seconds)})"


def describe_unwatched(spot: BlindSpot) -> str:
    """Describe a period without polls. The journals show why the run stopped, but not whether zktui was running."""
    return f"{format_period(spot)} {_ENDINGS.get(spot.after, 'after an interruption')}"


def describe_remote_parts(remote_parts: int) -> str:
    parts = "The first part" if remote_parts == 1 else f"The first {remote_parts} parts"
    return f"{parts} of the run ran on another machine. This report covers only the journals on this machine."
