"""Computes what one kind of client experienced from the events that its sessions printed. Does no I/O."""

from dataclasses import dataclass

from tests.e2e.writer import find_longest_gap


@dataclass(frozen=True, slots=True)
class ClientStats:
    """The result for one kind of client. The fields are keys in measured.jsonl."""

    library: str
    settings: str
    address: str
    """What the connection string names: the Service or the pods."""
    expired: int
    """The number of sessions that expired."""
    disconnected: list[float]
    """Each client's longest time without a reply, in seconds."""


def parse_events(output: str, event: str) -> dict[int, list[float]]:
    """Return the times of one kind of event, by client number. A last line that is still incomplete is ignored."""
    times: dict[int, list[float]] = {}
    for line in output.split("\n")[:-1]:
        name, number, at = line.split()
        if name == event:
            times.setdefault(int(number), []).append(float(at))
    return times


def measure_clients(output: str, count: int, started_at: float, ended_at: float) -> tuple[int, list[float]]:
    """Return the expired sessions of `count` clients, and each one's longest gap. Silence lasts until `ended_at`."""
    replies = parse_events(output, "reply")
    gaps = [
        find_longest_gap(started_at, [at for at in replies.get(number, ()) if started_at <= at <= ended_at], ended_at)
        for number in range(count)
    ]
    expired = sum(len(times) for times in parse_events(output, "expired").values())
    return expired, [round(seconds, 2) for seconds, _, _ in gaps]
