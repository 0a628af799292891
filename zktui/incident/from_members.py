"""Asks the members for what the known log messages may miss: the last election, and the errors of those that failed."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from zktui.core.kube.events import ObservedEvent, select_own_events
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.core.zookeeper.types import Ensemble, Member, ServerMode
from zktui.incident.model import EventKind, EventSource, IncidentEvent, IncidentSources, RoleChange
from zktui.readers.failures.log_quotes import QuoteReader

POLL_TIMEOUT = 3.0
MEMBER_TIMEOUT = 6.0
"""The time limit in seconds for everything that is asked of one member."""


@dataclass(slots=True)
class MemberFindings:
    name: str
    is_down: bool = False
    is_silent: bool = False
    """Whether it only seems down: it is unreachable, but its pod is Ready."""
    quote: LogQuote | None = None
    elected_at: float | None = None
    """When the member became the leader, if it leads now and reports `leader_uptime`."""

    def to_election(self) -> IncidentEvent | None:
        if self.elected_at is None:
            return None
        return IncidentEvent(
            timestamp=self.elected_at,
            until=self.elected_at,
            kind=EventKind.LEADS,
            member=self.name,
            text="Elected leader, according to its leader_uptime",
            severe=True,
            source=EventSource.SERVER,
            role_changes=(RoleChange(self.elected_at, EventKind.LEADS, self.name),),
        )


async def examine_member(
    sources: IncidentSources, ensemble: Ensemble, pod: Pod, since: float, kube_events: Sequence[ObservedEvent] = ()
) -> MemberFindings:
    """Return what is found in time. This needs no permission beyond the logs, so a failed query is no error."""
    findings = MemberFindings(pod.name, is_down=not pod.ready)
    with suppress(TimeoutError):
        async with asyncio.timeout(MEMBER_TIMEOUT) as timeout:
            role = await _poll(sources, ensemble, pod, findings)
            if role is ServerMode.LEADER:
                findings.elected_at = await _read_election_time(sources, ensemble, pod)

            container = ensemble.get_owner_group(pod).container
            reader = QuoteReader(
                sources.logs,
                pod,
                container,
                sources.clock.timestamp(),
                events=select_own_events(kube_events, pod.uid),
                deadline=timeout.when(),
            )
            if findings.is_down and pod.has_log and not pod.is_terminating:
                findings.quote = await reader.read_quote(is_electing=role is ServerMode.LOOKING)
            if findings.quote is None and reader.has_exited_since(since):
                findings.quote = await reader.read_previous_quote()
    return findings


async def _poll(sources: IncidentSources, ensemble: Ensemble, pod: Pod, findings: MemberFindings) -> ServerMode:
    # A member that is not Ready must leave time to read its log.
    with suppress(TimeoutError):
        async with asyncio.timeout(None if pod.ready else POLL_TIMEOUT):
            member = Member(pod, await sources.members.poll(ensemble, pod, detail=False))
            findings.is_down = member.is_down
            findings.is_silent = pod.ready and member.role is ServerMode.UNREACHABLE
            return member.role
    return ServerMode.UNKNOWN


async def _read_election_time(sources: IncidentSources, ensemble: Ensemble, leader: Pod) -> float | None:
    uptime = (await sources.members.read_metrics(ensemble, leader)).leader_uptime
    if uptime is None or uptime <= 0:  # The server reports 0 until a quorum has synced with it.
        return None
    return sources.clock.timestamp() - uptime / 1000
