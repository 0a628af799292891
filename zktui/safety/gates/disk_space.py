"""The rule that every voter can write its next snapshot. `unchecked` judges a voter that was not inspected."""

from collections.abc import Callable

from zktui.core.inspection.member_storage import Shortage, find_data_size, find_possible_shortage, find_shortage
from zktui.core.zookeeper.types import Ensemble, MemberStorage
from zktui.safety.gates.data_loss import is_voter
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import group_names, join_names

DISK_SPACE_CODE = "disk-space"
LOW_DISK_SPACE_CODE = "disk-space-low"
_RISK = "A server that starts or becomes the leader writes a snapshot, and exits if it cannot"
_SPACE_REMEDY = "Expand the volumes, or purge old snapshots and logs (autopurge, zkCleanup.sh)"


def _map_voters(snapshot: ClusterSnapshot, ensemble: Ensemble) -> dict[str, MemberStorage]:
    """Return the storage of each voter that was inspected, by pod name."""
    voters = [member.pod for member in snapshot.list_members(ensemble) if is_voter(member)]
    return {pod.name: snapshot.storage[pod.uid] for pod in voters if pod.uid in snapshot.storage}


def _describe_shortages(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    find: Callable[[MemberStorage, int | None], Shortage | None],
    verb: str,
) -> str:
    voters = _map_voters(snapshot, ensemble)
    data_bytes = find_data_size((member.report for member in snapshot.list_members(ensemble)), voters.values())
    shortages = {name: find(storage, data_bytes) for name, storage in voters.items()}
    return group_names({name: shortage.describe(verb) for name, shortage in shortages.items() if shortage is not None})


def find_disk_stop(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    """Return the stop for the voters that are known to lack disk space or write access."""
    voters = _map_voters(snapshot, ensemble)
    unwritable = {name: join_names(storage.unwritable) for name, storage in voters.items() if storage.unwritable}

    problems: list[str] = []
    remedies: list[str] = []
    if shortages := _describe_shortages(snapshot, ensemble, find_shortage, "needs"):
        problems.append(f"is short of disk space: {shortages}")
        remedies.append(_SPACE_REMEDY)
    if unwritable:
        problems.append(f"cannot write to {group_names(unwritable)}")
        remedies.append("Check the directory's owner and mode, and whether the volume has become read-only")
    if not problems:
        return None

    text = f"{ensemble.namespace}/{ensemble.name} {', and '.join(problems)}. {_RISK}"
    return Finding(FindingLevel.STOP, text, ". ".join(remedies), DISK_SPACE_CODE)


def find_disk_warning(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    shortages = _describe_shortages(snapshot, ensemble, find_possible_shortage, "may need up to")
    if not shortages:
        return None
    text = f"{ensemble.namespace}/{ensemble.name} may be short of disk space for its next snapshot: {shortages}"
    return Finding(FindingLevel.WARN, text, _SPACE_REMEDY, LOW_DISK_SPACE_CODE)
