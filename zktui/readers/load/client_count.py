"""Counts a member's client connections again, if zktui's own requests made the first count ambiguous."""

from zktui.core.interfaces import Clock, MemberClient
from zktui.core.zookeeper.types import Ensemble, Member, MemberReport
from zktui.util.structs import replace

RECOUNT_DELAYS = (0.0, 0.15, 0.3, 0.7)
"""Seconds before each attempt. A server counts a connection for up to a second after zktui has closed it."""
RECOUNT_BUDGET = 1.5
"""The seconds that a recount may add. On a slow link, the number stays unknown instead."""


async def recount_clients(members: MemberClient, clock: Clock, ensemble: Ensemble, member: Member) -> MemberReport:
    """Return the member's report, with the connections of the first later poll that no other request overlaps."""
    report = member.report
    latest = report
    deadline = clock.now() + RECOUNT_BUDGET - 2 * report.duration
    for delay in RECOUNT_DELAYS:
        if not latest.has_ambiguous_connections or clock.now() + delay > deadline:
            break
        await clock.sleep(delay)
        latest = await members.poll(ensemble, member.pod, detail=False)
    return replace(report, connections=latest.connections, has_ambiguous_connections=latest.has_ambiguous_connections)
