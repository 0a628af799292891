"""The one check for whether a member is back, used by maintenance, rollouts, drills and repairs.

A member is back when its pod is Ready and its server has served, caught up with the leader, for the dwell without a
break. `track_members` folds each survey into that history, and `is_back` evaluates it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import is_caught_up
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, Ensemble, Member, MemberReport, ServerMode
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.member_queries import POLL_TIMEOUT
from zktui.maintenance.state.run_state import Good

LONGEST_GAP = 5.0
"""The longest time between two answers, in seconds, that still counts as serving without a break."""


def track_members(
    facts: Facts, ensembles: Iterable[Ensemble], previous: Mapping[str, Good], now: float
) -> dict[str, Good]:
    """Return, by pod UID, since when each member has served and been caught up. Other members are left out."""
    tracked: dict[str, Good] = {}
    for ensemble in ensembles:
        leader = facts.leader(ensemble)
        for member in facts.members(ensemble):
            uid = member.pod.uid
            good = _track(member, leader, previous.get(uid), now, synced=uid in facts.synced)
            if good is not None:
                tracked[uid] = good
    return tracked


def _track(
    member: Member, leader: MemberReport | None, before: Good | None, now: float, *, synced: bool
) -> Good | None:
    """Readiness may lag behind the server by a probe period, but losing it is a break.

    An answer that timed out proves nothing, so the previous one counts for as long as it is fresh.
    """
    pod, report = member.pod, member.report
    if pod.is_terminating:
        return None
    if not report.has_serving_role:
        timed_out = report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN) and report.duration >= POLL_TIMEOUT
        return before if timed_out and before is not None and now - before.last <= EVIDENCE_MAX_AGE else None
    if before is not None and report.at - before.last <= LONGEST_GAP and (pod.ready or not before.ready):
        # A member that has caught up stays so, because the leader drops a follower that falls behind.
        return Good(before.since, report.at, pod.ready)
    if leader is None or not report.is_fresh(now):
        return None
    in_sync = leader.pod.uid == pod.uid or is_caught_up(report, leader, synced_read=synced)
    return Good(now, report.at, pod.ready) if in_sync else None


def is_back(facts: Facts, tracked: Mapping[str, Good], uid: str, dwell: float, now: float) -> bool:
    """Whether this pod is Ready, serves now, and has been caught up for `dwell` seconds without a break."""
    good, report = tracked.get(uid), facts.reports.get(uid)
    return (
        good is not None and good.ready and report is not None and report.is_serving(now) and now - good.since >= dwell
    )


def lacks(facts: Facts, ensemble: Ensemble, pod: Pod, now: float) -> str:
    """Describe what keeps a member from being back."""
    report = next(
        (m.report for m in facts.members(ensemble) if m.pod.uid == pod.uid and pod.uid in facts.reports), None
    )
    if report is not None and report.separate:
        return "runs in standalone mode, outside the ensemble"
    if not pod.ready:
        return f"not Ready ({pod.status})"
    if report is None or not report.is_serving(now):
        return f"does not serve ({report.mode if report else 'not asked'})"
    leader = facts.leader(ensemble)
    return f"not caught up (zxid {report.zxid}, leader {leader.zxid if leader else 'unknown'})"
