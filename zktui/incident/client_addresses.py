"""Finds the clients' addresses in log messages, and the pods that had them."""

import asyncio
import re
from collections.abc import Sequence
from contextlib import suppress

from zktui.core.zookeeper.server_address import is_ip_address
from zktui.incident.model import EventKind, IncidentEvent, LoggedClient
from zktui.readers.load.client_pods import ClientPods, get_ip, is_loopback
from zktui.util.structs import replace
from zktui.util.text import summarize_names

MAX_NAMED = 4
MAX_LOOKUPS = 20
LOOKUP_TIMEOUT = 5.0
"""The time limit in seconds for all lookups together."""
_ADDRESS_PATTERN = re.compile(r"/(\[?[0-9a-f.:]{3,45}(?:\]:\d{1,5})?)")


def find_address(message: str) -> str | None:
    """Return the first IP address in Java's format, which begins with a slash."""
    ips = (get_ip(match[1].rstrip(".:")) for match in _ADDRESS_PATTERN.finditer(message))
    return next(filter(is_ip_address, ips), None)


def format_client(client: LoggedClient) -> str:
    return f"{client.host} ({client.ip})" if client.host else client.ip


def format_clients(clients: Sequence[LoggedClient]) -> str:
    """Return the end of an event's text, which lists its clients."""
    labels = [format_client(client) for client in clients]
    return f": {summarize_names(labels, MAX_NAMED)}" if labels else ""


async def name_clients(events: Sequence[IncidentEvent], pods: ClientPods) -> list[IncidentEvent]:
    """Add the pod or node of each address. One that is not found in time, or for lack of permission, stays as it is."""
    newest_first = sorted(events, key=lambda event: -event.until)
    ips = dict.fromkeys(client.ip for event in newest_first for client in event.clients[: MAX_NAMED + 1])
    pod_ips = [ip for ip in ips if not is_loopback(ip)]

    with suppress(TimeoutError):
        async with asyncio.timeout(LOOKUP_TIMEOUT):
            await asyncio.gather(*map(pods.look_up, pod_ips[:MAX_LOOKUPS]))
    return [_name_event_clients(event, pods) if event.clients else event for event in events]


def _name_event_clients(event: IncidentEvent, pods: ClientPods) -> IncidentEvent:
    clients = tuple(_name_client(client, pods) for client in event.clients)
    if event.kind is EventKind.REPEATED:  # A quote stays as it was logged.
        text = event.text + "".join(f"; {client.ip} is {client.host}" for client in clients if client.host)
    else:
        text = event.text.removesuffix(format_clients(event.clients)) + format_clients(clients)
    return replace(event, text=text, clients=clients)


def _name_client(client: LoggedClient, pods: ClientPods) -> LoggedClient:
    host = pods.get_host(client.ip)
    if host is None:
        return client
    has_taken_over_address = host.since is not None and host.since > client.first_seen
    return client if has_taken_over_address else client._replace(host=host.label)
