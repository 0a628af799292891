"""The rule that every voter can write its next snapshot. A member that cannot be inspected does not count."""

from __future__ import annotations

from collections.abc import Collection

from zktui.core.member_storage import find_data_size, find_shortage
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates.data_loss import is_voter
from zktui.maintenance.model.plan import Finding, FindingLevel, Gate, GateName, GateStatus
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import group_names, join_names

DISK_SPACE_CODE = "disk-space"
_RISK = "A server that starts or becomes the leader writes a snapshot, and exits if it cannot"


def _describe_problems(snapshot: ClusterSnapshot, ensemble: Ensemble) -> tuple[str, str]:
    """Return which voters lack disk space or write access, and the remedy. Both are "" if none is known to."""
    members = snapshot.list_members(ensemble)
    data_bytes = find_data_size(member.report for member in members)
    voters = {m.pod.name: snapshot.storage[m.pod.uid] for m in members if is_voter(m) and m.pod.uid in snapshot.storage}
    shortages = {
        name: shortage.describe()
        for name, storage in voters.items()
        if (shortage := find_shortage(storage, data_bytes)) is not None
    }
    unwritable = {name: join_names(storage.unwritable) for name, storage in voters.items() if storage.unwritable}
    problems: list[str] = []
    remedies: list[str] = []
    if shortages:
        problems.append(f"is short of disk space: {group_names(shortages)}")
        remedies.append("Expand the volumes, or purge old snapshots and logs (autopurge, zkCleanup.sh)")
    if unwritable:
        problems.append(f"cannot write to {group_names(unwritable)}")
        remedies.append("Check the directory's owner and mode, and whether the volume has become read-only")
    if not problems:
        return "", ""
    return f"{ensemble.namespace}/{ensemble.name} {', and '.join(problems)}. {_RISK}", ". ".join(remedies)


def check_disk_space(snapshot: ClusterSnapshot, ensemble: Ensemble, acknowledged: Collection[str]) -> Finding | None:
    """Return the stop for a voter that cannot write, which becomes a warning once its code is acknowledged."""
    reason, remedy = _describe_problems(snapshot, ensemble)
    if not reason:
        return None
    if DISK_SPACE_CODE in acknowledged:
        return Finding(FindingLevel.WARN, reason, remedy, DISK_SPACE_CODE, needs_acknowledgment=True)
    remedy = f"{remedy}. To accept the risk, use --acknowledge {DISK_SPACE_CODE}"
    return Finding.to_acknowledge(FindingLevel.STOP, reason, remedy, DISK_SPACE_CODE)


def find_shortage_gate(snapshot: ClusterSnapshot, ensemble: Ensemble, acknowledged: Collection[str]) -> Gate | None:
    """Return the closed quorum gate while a voter cannot write, unless that was acknowledged.

    It is final, because an override of this gate would also waive the count of the remaining voters.
    """
    reason, remedy = _describe_problems(snapshot, ensemble)
    if not reason or DISK_SPACE_CODE in acknowledged:
        return None
    remedy = f"{remedy}. To accept the risk, start again with --acknowledge {DISK_SPACE_CODE}"
    return Gate(GateName.QUORUM, GateStatus.BLOCKED, reason, snapshot.at, remedy=remedy, final=True)
