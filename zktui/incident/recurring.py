"""Finds the faults of clients and the errors that keep coming, in a sample of each member's log."""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from zktui.core.health.history import ClientFault, ClientFaultKind, RecurringError
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import expand_json
from zktui.core.logs.quote_selection import make_quotable
from zktui.incident.client_addresses import format_client, name_clients
from zktui.incident.from_logs import EVENT_GAP, IncidentScanner
from zktui.incident.message_sample import CLIENT_FAULTS
from zktui.incident.model import EventKind, IncidentEvent, LoggedClient
from zktui.incident.repeated_messages import MessageCounter, add_exception, parse_warning
from zktui.incident.signatures import QUOTA_PATH_PATTERN, match_signature
from zktui.readers.load.client_pods import ClientPods, PodLocator
from zktui.util.structs import replace
from zktui.util.text import parse_timestamp

MIN_OCCURRENCES = 3
MIN_SPAN_SECONDS = 10.0
"""A shorter burst is a single mishap, however many lines it has."""
_JUDGED_KINDS = (*CLIENT_FAULTS, EventKind.DIGEST_MISMATCH, EventKind.CONNECTION_LIMIT)

LogEvents = Sequence[Sequence[LogLine]]
"""The sampled events of one member."""


class _Quote(NamedTuple):
    pattern: str
    text: str


class RecurringMessages:
    """Judges one ensemble's samples with the scanner of the incident timeline."""

    def __init__(self, cluster: PodLocator) -> None:
        self._pods = ClientPods(cluster)
        self._quote: _Quote | None = None

    async def find_client_faults(self, samples: Iterable[LogEvents], now: float) -> tuple[ClientFault, ...]:
        """A client that is turned away tries the next member, so the events of all members count together."""
        events: list[IncidentEvent] = []
        for sample in samples:
            scanner = IncidentScanner()
            scanner.feed(line for lines in sample for line in lines)
            events += scanner.list_events()
            await asyncio.sleep(0)

        faults: list[ClientFault] = []
        for event_kind, kind in CLIENT_FAULTS.items():
            own = [event for event in events if event.kind == event_kind and event.is_problem]
            if _keeps_coming(own, now):
                current = [event for event in own if _is_current(event, now)]
                is_quota = kind is ClientFaultKind.QUOTA_EXCEEDED
                culprits = _list_quota_paths(current) if is_quota else await self._name_clients(current)
                faults.append(ClientFault(kind, culprits))
        return tuple(faults)

    async def _name_clients(self, events: Sequence[IncidentEvent]) -> tuple[str, ...]:
        clients: dict[str, LoggedClient] = {}
        for client in sorted(client for event in events for client in event.clients):
            clients.setdefault(client.ip, client)
        [named] = await name_clients([replace(events[0], clients=tuple(clients.values()))], self._pods)
        return tuple(map(format_client, named.clients))

    async def find_error(self, samples: Iterable[LogEvents], since: float, now: float) -> RecurringError | None:
        """Return the most frequent error since this time, or the one that was returned before while that recurs."""
        by_pattern: dict[str, list[IncidentEvent]] = {}
        for sample in samples:
            recent = [event for event in sample if (parse_timestamp(event[0].stamp) or 0.0) >= since]
            for pattern, event in _iter_errors(recent):
                if _keeps_coming([event], now):
                    by_pattern.setdefault(pattern, []).append(event)
            await asyncio.sleep(0)

        if not by_pattern:
            self._quote = None
            return None
        if self._quote is None or self._quote.pattern not in by_pattern:
            pattern = max(by_pattern, key=lambda key: sum(event.count for event in by_pattern[key]))
            [named] = await name_clients(by_pattern[pattern][:1], self._pods)
            self._quote = _Quote(pattern, named.text)
        members = sorted(event.member for event in by_pattern[self._quote.pattern])
        return RecurringError(self._quote.text, tuple(members))


def _iter_errors(sample: LogEvents) -> Iterator[tuple[str, IncidentEvent]]:
    """Unlike the timeline, this also counts an error that has a name, such as a full disk, unless a rule judges it."""
    counter = MessageCounter()
    for lines in sample:
        warning = parse_warning(lines[0])
        if warning is None:
            continue
        for line in lines[1:]:
            add_exception(warning, line.text)
        signatures = (match_signature(expand_json(line.text)) for line in lines)
        warning.is_known = any(signature is not None and signature.kind in _JUDGED_KINDS for signature in signatures)
        counter.add(warning)

    for pattern, repetitions in counter.by_pattern.items():
        if repetitions.is_repeated and (event := repetitions.to_event()).severe:
            yield pattern, event


def _is_current(event: IncidentEvent, now: float) -> bool:
    return now - event.until <= EVENT_GAP


def _keeps_coming(events: Sequence[IncidentEvent], now: float) -> bool:
    if sum(event.count for event in events) < MIN_OCCURRENCES:
        return False
    span = max(event.until for event in events) - min(event.timestamp for event in events)
    return span >= MIN_SPAN_SECONDS and any(_is_current(event, now) for event in events)


def _list_quota_paths(events: Iterable[IncidentEvent]) -> tuple[str, ...]:
    matches = (QUOTA_PATH_PATTERN.search(expand_json(line.text)) for event in events for line in event.lines)
    return tuple(sorted({make_quotable(match[1]) for match in matches if match is not None}))
