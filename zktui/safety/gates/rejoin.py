"""The single check for whether a member has rejoined, used by maintenance, rollouts, drills and repairs.

A member has rejoined when its pod is Ready and its server has been continuously serving and caught up with the leader
for the stabilization period, and no comparison shows that its data differs. `track_members` folds each snapshot into
that history, and `has_rejoined` evaluates it.
"""

from collections.abc import Iterable, Mapping

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.data_comparison import DataComparison
from zktui.core.zookeeper.quorum import is_caught_up
from zktui.core.zookeeper.types import (
    EVIDENCE_MAX_AGE,
    Ensemble,
    Member,
    MemberReport,
    ServerMode,
)
from zktui.safety.gates.phrases import describe_mode
from zktui.safety.gates.splits import list_sides
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.member_queries import POLL_TIMEOUT
from zktui.util.structs import replace

MAX_REPLY_GAP = 5.0
"""The longest time between two replies, in seconds, that still counts as continuous serving."""


def track_members(
    snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble], previous: Mapping[str, StablePeriod], now: float
) -> dict[str, StablePeriod]:
    """Return the stable period of each member that is serving and caught up, by pod UID."""
    tracked: dict[str, StablePeriod] = {}
    for ensemble in ensembles:
        if list_sides(snapshot, ensemble):
            continue  # A member that is in sync with one of two leaders has not rejoined.
        leader = snapshot.find_leader(ensemble)
        for member in snapshot.list_members(ensemble):
            uid = member.pod.uid
            period = previous.get(member.pod.uid)
            interim_reports = [reports[uid] for reports in snapshot.interim_reports if uid in reports]
            for report in interim_reports:
                earlier = replace(member, report=report)
                period = _update_period(earlier, leader=None, previous=period, now=report.at, synced=False)
            period = _update_period(member, leader, period, now, synced=uid in snapshot.synced)
            if period is not None:
                tracked[uid] = period
    return tracked


def _update_period(
    member: Member, leader: MemberReport | None, previous: StablePeriod | None, now: float, *, synced: bool
) -> StablePeriod | None:
    """Extend, start or end a member's stable period.

    Readiness may lag behind the server by a probe period, but losing it ends the period. A query that timed out proves
    nothing, so the previous reply counts for as long as it is fresh.
    """
    pod = member.pod
    report = member.report
    if pod.is_terminating:
        return None
    if not report.has_serving_role:
        timed_out = report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN) and report.duration >= POLL_TIMEOUT
        is_previous_fresh = previous is not None and now - previous.last_seen <= EVIDENCE_MAX_AGE
        return previous if timed_out and is_previous_fresh else None

    if previous is not None:
        is_continuous = report.at - previous.last_seen <= MAX_REPLY_GAP
        has_lost_readiness = previous.ready and not pod.ready
        if is_continuous and not has_lost_readiness:
            # A member that has caught up stays so, because the leader drops a follower that falls behind.
            return StablePeriod(previous.since, report.at, pod.ready)

    if leader is None or not report.is_fresh(now):
        return None
    in_sync = leader.pod.uid == pod.uid or is_caught_up(report, leader, synced_read=synced)
    return StablePeriod(now, report.at, pod.ready) if in_sync else None


def has_rejoined(
    snapshot: ClusterSnapshot, tracked: Mapping[str, StablePeriod], uid: str, stabilization: float, now: float
) -> bool:
    """Return whether the pod is Ready and serving, and has been continuously caught up for `stabilization` seconds."""
    period = tracked.get(uid)
    report = snapshot.reports.get(uid)
    return (
        period is not None
        and period.ready
        and report is not None
        and report.is_serving(now)
        and now - period.since >= stabilization
        and find_unsettled_comparison(snapshot, uid) is None
    )


def find_unsettled_comparison(snapshot: ClusterSnapshot, uid: str) -> DataComparison | None:
    """Return the comparison of this pod's data with the others', if it is open or has proven a difference."""
    for comparison in snapshot.comparisons.values():
        is_compared = any(server.pod_uid == uid for server in comparison.servers)
        if is_compared and (comparison.is_open or comparison.differing):
            return comparison
    return None


def _describe_unready(pod: Pod) -> str:
    state = "Pending" if pod.phase == "Pending" else "not Ready"
    return state if pod.status in ("Pending", "Running") else f"{state} ({pod.status})"


def not_rejoined_reason(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, now: float) -> str:
    """Return why the member has not rejoined yet, as a state that can follow "NAME is"."""
    report = None
    if pod.uid in snapshot.reports:
        report = next((member.report for member in snapshot.list_members(ensemble) if member.pod.uid == pod.uid), None)

    if report is not None and report.separate:
        return "in standalone mode, outside the ensemble"
    if list_sides(snapshot, ensemble):
        return "in an ensemble that has split, and has two leaders"
    if not pod.ready:
        return _describe_unready(pod)
    if report is None:
        return "not queried yet"
    if not report.is_serving(now):
        return describe_mode(report, now)
    if comparison := find_unsettled_comparison(snapshot, pod.uid):
        return "up, but the data differs" if comparison.differing else "up, and its data is being compared"

    leader = snapshot.find_leader(ensemble)
    leader_zxid = leader.zxid if leader else "unknown"
    return f"syncing (zxid {report.zxid}, leader {leader_zxid})"


class StablePeriod(Struct, frozen=True):
    """A period in which a member was continuously observed serving and caught up. Times are monotonic seconds."""

    since: float
    last_seen: float
    """The time of the latest query that the member answered."""
    ready: bool
    """Whether the pod was also Ready at that time."""
