"""Finds the clients that have reached `maxClientCnxns` on a member. The server's counter does not name them."""

import asyncio
from collections import Counter

from zktui.core.health.model import ClientAtLimit, Health, SignalLevel
from zktui.core.interfaces import MemberClient, Success
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.readers.load.client_pods import ClientPods, get_ip, is_loopback

MAX_LISTED_CONNECTIONS = 5000
"""A member with more connections is not asked for them, because the list has no paging."""
MAX_NAMED = 3


def list_refusing(health: Health) -> list[str]:
    """Return the members that have refused a connection lately."""
    refusals = {name: member.refusals for name, member in health.members.items()}
    return [name for name, signal in refusals.items() if signal is not None and signal.level is not SignalLevel.NORMAL]


async def find_clients_at_limit(
    client: MemberClient, pods: ClientPods, ensemble: Ensemble, member: Member
) -> tuple[ClientAtLimit, ...]:
    """Return up to `MAX_NAMED` clients. Loopback is left out, because proxies, probes and port-forwards share it."""
    if (member.report.connections or 0) > MAX_LISTED_CONNECTIONS:
        return ()
    limit = await client.read_connection_limit(ensemble, member.pod)
    if not limit:
        return ()
    reply = await client.read_connections(ensemble, member.pod)
    if not isinstance(reply, Success):
        return ()

    counts = Counter(get_ip(connection.address) for connection in reply.value)
    addresses = sorted(ip for ip, count in counts.items() if count >= limit and not is_loopback(ip))[:MAX_NAMED]
    hosts = await asyncio.gather(*map(pods.look_up, addresses))
    return tuple(ClientAtLimit(host.label if host else ip, limit) for ip, host in zip(addresses, hosts, strict=True))
