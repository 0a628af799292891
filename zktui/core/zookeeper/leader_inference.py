"""Who leads, where the leader does not tell: with `leaderServes=no` it answers as a server does without a quorum.

Its followers tell. One of them has passed a `sync` on that was answered: somebody leads. Where every other voter says
after that that it follows, or does not run, it can only be the one that is left.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, EnsembleConfig, MemberReport, Mode

_SAY = (Mode.LEADER, Mode.STANDALONE)
BY_EXCLUSION = "it leads, since all other voters follow, and serves no clients by itself (leaderServes=no)"


def leads_unsaid(pods: Sequence[Pod], reports: Mapping[str, MemberReport]) -> bool:
    """Followers tell that somebody leads, nobody says so of itself, and one says what a leader that serves no clients
    says."""
    mine = [reports[pod.uid] for pod in pods if pod.uid in reports]
    modes = {report.mode for report in mine if not report.separate}
    led = any(report.mode is Mode.FOLLOWER and report.leader_at is not None for report in mine)
    return led and Mode.LOOKING in modes and modes.isdisjoint(_SAY)


def with_leader(
    pods: Sequence[Pod], reports: Mapping[str, MemberReport], config: EnsembleConfig | None
) -> Mapping[str, MemberReport]:
    """The reports, by pod UID; that of such a leader says that it leads. `pods` are all of the ensemble."""
    if config is None or not leads_unsaid(pods, reports):
        return reports
    mine = {pod.uid: reports[pod.uid] for pod in pods if pod.uid in reports}
    looking = [uid for uid, report in mine.items() if report.mode is Mode.LOOKING]
    followers = {uid: report for uid, report in mine.items() if report.mode is Mode.FOLLOWER}
    led = [report.leader_at for report in followers.values() if report.leader_at is not None]
    newest = max(report.at for report in mine.values())
    if newest - min(led) > EVIDENCE_MAX_AGE:
        return reports
    servers = config.servers_of(pods)
    after = {uid for uid, report in followers.items() if report.at >= min(led)}
    others = {servers[uid].myid for uid in after if uid in servers}
    here = {servers[pod.uid].myid for pod in pods if pod.uid in servers and _runs(pod)}
    left = {server.myid for server in config.voters} - others - (_known(pods, config) - here)
    found = [uid for uid in looking if uid in servers and left == {servers[uid].myid}]
    if len(found) != 1:
        return reports
    return {**reports, found[0]: replace(mine[found[0]], mode=Mode.LEADER, note=BY_EXCLUSION)}


def _known(pods: Sequence[Pod], config: EnsembleConfig) -> set[int]:
    """Servers that have, or had, a pod of these owners: those that have none now don't run."""
    owners = {pod.owner.uid for pod in pods if pod.owner is not None}
    servers = config.servers_of(pods)
    return {myid for seat, myid in config.seats.items() if seat.owner in owners} | {s.myid for s in servers.values()}


def _runs(pod: Pod) -> bool:
    return bool(pod.node) and not pod.finished and pod.phase != "Pending"
