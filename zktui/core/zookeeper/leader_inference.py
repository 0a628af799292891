"""Infers the leader when it does not report its role.

With `leaderServes=no`, a leader replies like a server without a quorum. A successful `sync` through a follower proves
that a leader exists. If every other voter then reports that it follows, or is not running, the remaining voter must be
the leader.
"""

from collections.abc import Mapping, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, EnsembleConfig, MemberReport, ServerMode
from zktui.util.structs import replace

_LEADER_MODES = (ServerMode.LEADER, ServerMode.STANDALONE)
INFERRED_LEADER_NOTE = "leader inferred from its followers, and accepts no clients (leaderServes=no)"


def has_hidden_leader(pods: Sequence[Pod], reports: Mapping[str, MemberReport]) -> bool:
    """Return whether a follower has reached a leader, no member reports leading, and one replies as not serving."""
    member_reports = [reports[pod.uid] for pod in pods if pod.uid in reports]
    modes = {report.mode for report in member_reports if not report.separate}
    leader_reached = any(
        report.mode is ServerMode.FOLLOWER and report.leader_synced_at is not None for report in member_reports
    )
    return leader_reached and ServerMode.LOOKING in modes and modes.isdisjoint(_LEADER_MODES)


def infer_leader(
    pods: Sequence[Pod], reports: Mapping[str, MemberReport], config: EnsembleConfig | None
) -> Mapping[str, MemberReport]:
    """Return the reports by pod UID, with an inferred leader marked as the leader.

    `pods` must be all pods of the ensemble.
    """
    if config is None or not has_hidden_leader(pods, reports):
        return reports

    member_reports = {pod.uid: reports[pod.uid] for pod in pods if pod.uid in reports}
    followers = {uid: report for uid, report in member_reports.items() if report.mode is ServerMode.FOLLOWER}
    first_sync_at = min(report.leader_synced_at for report in followers.values() if report.leader_synced_at is not None)
    last_report_at = max(report.at for report in member_reports.values())
    if last_report_at - first_sync_at > EVIDENCE_MAX_AGE:
        return reports

    ids_by_uid = {uid: server.myid for uid, server in config.match_servers(pods).items()}
    recent_followers = {uid for uid, report in followers.items() if report.at >= first_sync_at}
    follower_ids = {ids_by_uid[uid] for uid in recent_followers if uid in ids_by_uid}
    running_ids = {ids_by_uid[pod.uid] for pod in pods if pod.uid in ids_by_uid and _may_be_running(pod)}
    stopped_ids = _collect_known_ids(pods, config) - running_ids
    remaining_ids = set(config.voter_ids) - follower_ids - stopped_ids
    if len(remaining_ids) != 1:
        return reports

    looking = [uid for uid, report in member_reports.items() if report.mode is ServerMode.LOOKING]
    candidates = [uid for uid in looking if ids_by_uid.get(uid) in remaining_ids]
    if len(candidates) != 1:
        return reports
    leader_uid = candidates[0]
    leader_report = replace(reports[leader_uid], mode=ServerMode.LEADER, note=INFERRED_LEADER_NOTE)
    return {**reports, leader_uid: leader_report}


def _collect_known_ids(pods: Sequence[Pod], config: EnsembleConfig) -> set[int]:
    """Return the ids of the servers that have or had a pod of these owners. Those without a pod are not running."""
    owners = {pod.owner.uid for pod in pods if pod.owner is not None}
    servers = config.match_servers(pods)
    slot_ids = {myid for slot, myid in config.slot_ids.items() if slot.owner_uid in owners}
    return slot_ids | {server.myid for server in servers.values()}


def _may_be_running(pod: Pod) -> bool:
    return bool(pod.node) and not pod.is_finished and pod.phase != "Pending"
