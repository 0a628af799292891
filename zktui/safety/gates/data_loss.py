"""The check for whether replacing a member's pod loses data that no other voter holds.

Every command that replaces or restarts a member uses this check. `is_loss_accepted` says what accepts the loss.
"""

from collections.abc import Collection
from typing import TypedDict

from zktui.core.discovery.data_volumes import (
    VolatileDir,
    VolumeKind,
    find_volatile_dirs,
    list_data_volumes,
    resolve_data_dirs,
)
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, Node, Pod, PodKey
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import Ensemble, Member, ServerMode, ServerRole
from zktui.safety.gates.down_ensembles import is_crashed
from zktui.safety.gates.foreign_disruptions import find_termination_taint
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.options import StopOptions
from zktui.safety.model.placement import PlannedMember
from zktui.safety.model.unknown_servers import DATA_LOSS_CODE
from zktui.safety.model.ways import Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scheduling.node_binding import get_host_name, is_bound_to_node, list_local_claims
from zktui.safety.snapshot.scheduling.node_filters import node_affinity_reason, volume_binding_reason
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state


def format_data_loss_code(pod: Pod | PodKey) -> str:
    return f"{DATA_LOSS_CODE}:{pod.namespace}/{pod.name}"


def find_volatile_data(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, *, leaves_node: bool, loses_node: bool = False
) -> tuple[VolatileDir, ...]:
    """Return the member's data directories that do not follow its pod. `loses_node` means that its node is deleted."""
    container = ensemble.get_owner_group(pod).container
    dirs = snapshot.data_dirs.get(pod.uid)
    local_claims = _list_local_claims(snapshot, pod) if loses_node else ()
    mounts = snapshot.find_mounts(ensemble, pod)
    return find_volatile_dirs(
        pod,
        container,
        dirs,
        leaves_node=leaves_node or loses_node,
        lost_claims=local_claims,
        terminating_claims=_list_terminating_claims(snapshot, pod),
        mounts=mounts,
    )


def _list_terminating_claims(snapshot: ClusterSnapshot, pod: Pod) -> list[str]:
    claims = snapshot.claims.get(pod.namespace)
    if claims is None:
        return []
    return [claim.name for claim in claims.value or () if claim.is_terminating and claim.name in pod.spec.claims]


def _list_local_claims(snapshot: ClusterSnapshot, pod: Pod) -> tuple[str, ...]:
    node = snapshot.find_any_node(pod.node).value or Node(pod.node, uid="")
    return list_local_claims(pod, node, build_scheduling_state(snapshot))


def can_leave_node(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    """Return whether a drain can bring the member to another node, even if none has room for it now."""
    node = snapshot.find_any_node(pod.node).value
    return node is None or not is_bound_to_node(pod, node, build_scheduling_state(snapshot))


def is_node_removed(snapshot: ClusterSnapshot, pod: Pod, options: StopOptions) -> bool:
    """Return whether the member's node is deleted after its drain, by the run or by the program that has tainted it."""
    return options.deletes_node or find_termination_taint(snapshot, pod.node) is not None


def can_leave_host_path(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    return bool(pod.spec.host_paths) and can_leave_node(snapshot, pod)


class Fate(TypedDict):
    """What a stop does to a member's pod. `data_loss_reason` explains each key."""

    replaces_pod: bool
    leaves_node: bool
    loses_node: bool


def foresee_fate(snapshot: ClusterSnapshot, pod: Pod, way: Way, options: StopOptions) -> Fate:
    if way is Way.SIGNAL:
        return Fate(replaces_pod=False, leaves_node=False, loses_node=False)
    leaves_node = can_leave_host_path(snapshot, pod) and (way is Way.DRAIN or not _is_pinned(snapshot, pod))
    return Fate(replaces_pod=True, leaves_node=leaves_node, loses_node=is_node_removed(snapshot, pod, options))


def _is_pinned(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    """Return whether the successor's node selector, node affinity and volumes allow only the pod's current node.

    That is enough outside a drain, where the successor is scheduled before another node can join.
    """
    scheduling = build_scheduling_state(snapshot)
    pod = scheduling.build_successor(pod)
    allowed = [
        name
        for name, node in scheduling.nodes.items()
        if not (node_affinity_reason(pod, node) or volume_binding_reason(pod, node, scheduling))
    ]
    return allowed == [pod.node] and not scheduling.is_cordoned(scheduling.nodes[pod.node])


def find_lost_data(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, *, replaces_pod: bool, leaves_node: bool, loses_node: bool
) -> list[VolatileDir]:
    """Return the data directories that the member loses. `data_loss_reason` explains the last three arguments."""
    volatile = find_volatile_data(
        snapshot, ensemble, pod, leaves_node=leaves_node and replaces_pod, loses_node=loses_node
    )
    if pod.phase == "Pending" and not pod.has_log:  # It has written nothing, and only a volume can hold earlier data.
        volatile = [directory for directory in volatile if not directory.storage.is_deleted_with_container]
    return [directory for directory in volatile if replaces_pod or directory.storage.is_deleted_with_container]


def is_on_host_path(volatile: Collection[VolatileDir]) -> bool:
    """Return whether these directories would all survive if the pod returned to its node."""
    return bool(volatile) and all(directory.storage.kind is VolumeKind.HOST_PATH for directory in volatile)


def is_only_copy(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> bool:
    """Return whether no other voter holds this member's data. Observers do not count: they cannot lead."""
    members = snapshot.list_members(ensemble)
    if any(member.pod.uid == pod.uid and not is_voter(member) for member in members):
        return False
    config = snapshot.get_config(ensemble)
    if config is not None and len(config.voters) == 1:
        return True
    others = (member for member in members if member.pod.uid != pod.uid and is_voter(member))
    return not any(_holds_data(snapshot, ensemble, member) for member in others)


def is_voter(member: Member) -> bool:
    if member.server is not None:
        return member.server.role is ServerRole.PARTICIPANT
    return member.role is not ServerMode.OBSERVER


def _holds_data(snapshot: ClusterSnapshot, ensemble: Ensemble, voter: Member) -> bool:
    """Return whether the voter holds the data. A voter that is down still does if it uses a persistent volume."""
    if voter.role is ServerMode.STANDALONE:
        return False
    if voter.role.is_serving and not voter.pod.is_terminating:
        return True
    return not find_volatile_data(snapshot, ensemble, voter.pod, leaves_node=False)


def data_loss_reason(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pod: Pod,
    *,
    replaces_pod: bool = True,
    leaves_node: bool = True,
    loses_node: bool = False,
) -> str:
    """Return why stopping this member loses data permanently, or "" if it does not.

    Without `replaces_pod`, only the container restarts, and it keeps its volumes. `leaves_node` means that the
    replacement pod may be scheduled on another node, and `loses_node` that the node is then deleted.
    """
    if _is_stray_standalone(snapshot, ensemble, pod):
        return (
            f"{pod.name} runs in standalone mode with its own data. After a restart it joins the ensemble and loses "
            "that data"
        )

    lost = find_lost_data(
        snapshot, ensemble, pod, replaces_pod=replaces_pod, leaves_node=leaves_node, loses_node=loses_node
    )
    if not is_only_copy(snapshot, ensemble, pod):
        return ""
    if not lost:
        return _unknown_dirs_reason(snapshot, ensemble, pod)

    if any(member.pod.uid == pod.uid and member.is_unknown for member in snapshot.list_members(ensemble)):
        return (
            f"The state of {pod.name} is unknown. By its pod's spec, {describe_dirs(lost)}, so it could lose its data"
        )
    occasion = ""
    if loses_node and not all(directory.storage.is_deleted_with_pod for directory in lost):
        occasion = f" when {pod.node} is deleted"
    elif is_on_host_path(lost):
        occasion = " on any other node"
    return f"{pod.name} would lose its data{occasion}: {describe_dirs(lost)}. No other voter has a copy"


def describe_dirs(dirs: Collection[VolatileDir]) -> str:
    storages = {directory.storage for directory in dirs}
    if len(dirs) > 1 and len(storages) == 1:
        paths = " and ".join(directory.path or "dataDir" for directory in dirs)
        return f"{paths} are {storages.pop().describe()}"
    return " and ".join(directory.describe() for directory in dirs)


def check_data_loss(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pod: Pod,
    acknowledged: Collection[str],
    *,
    replaces_pod: bool = True,
    leaves_node: bool = True,
    loses_node: bool = False,
) -> Finding | None:
    """Return the data-loss stop for this member, which becomes a warning once its code is acknowledged."""
    reason = data_loss_reason(
        snapshot, ensemble, pod, replaces_pod=replaces_pod, leaves_node=leaves_node, loses_node=loses_node
    )
    if not reason:
        return None
    code = format_data_loss_code(pod)
    if code in acknowledged:
        return Finding(FindingLevel.WARN, reason, code=code, needs_acknowledgment=True)

    advice = "Back up the data first (zktui znode export)"
    volatile = find_volatile_data(snapshot, ensemble, pod, leaves_node=leaves_node)
    if is_on_host_path(volatile) and not loses_node and not _is_stray_standalone(snapshot, ensemble, pod):
        advice = _describe_binding(snapshot, pod)
    elif reason == _unknown_dirs_reason(snapshot, ensemble, pod):
        advice = "Check that both are on persistent volumes. zktui reads them with conf, the AdminServer or pods/exec"
    remedy = f"{advice}. To accept the loss, use --acknowledge {code}"
    return Finding.to_acknowledge(FindingLevel.STOP, reason, remedy, code)


def _describe_binding(snapshot: ClusterSnapshot, pod: Pod) -> str:
    node = snapshot.find_any_node(pod.node).value
    host = get_host_name(node) if node is not None else pod.node
    return f"Bind the pod to {pod.node} first, with the nodeSelector {HOSTNAME_TOPOLOGY}: {host} in its template"


def is_on_scratch_volume(volatile: Collection[VolatileDir]) -> bool:
    """Return whether one of the directories is on an emptyDir or a generic ephemeral volume."""
    return any(directory.storage.kind in (VolumeKind.EMPTY_DIR, VolumeKind.EPHEMERAL) for directory in volatile)


def is_emptydir_deletion_accepted(
    volatile: Collection[VolatileDir], ensemble: Ensemble, pod: Pod, options: StopOptions
) -> bool:
    """Return whether --delete-emptydir-data accepts the loss of these directories.

    It does not for a StatefulSet's member. Those normally have volumes, so the flag may be meant for other pods.
    """
    return (
        options.delete_emptydir_data
        and ensemble.get_owner_group(pod).controller is not None
        and is_on_scratch_volume(volatile)
    )


def is_loss_acknowledged(pod: Pod, options: StopOptions, planned: PlannedMember | None) -> bool:
    """`planned` may list the member under an earlier name."""
    keys = (pod.key,) if planned is None else (pod.key, planned.pod)
    return any(format_data_loss_code(key) in options.acknowledged for key in keys)


def is_loss_accepted(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, options: StopOptions, planned: PlannedMember | None = None
) -> bool:
    """Return whether a maintenance may lose the only copy. --delete-emptydir-data accepts that only for an emptyDir."""
    if is_loss_acknowledged(pod, options, planned):
        return True
    volatile = find_volatile_data(snapshot, ensemble, pod, leaves_node=False)
    if any(directory.storage.kind in (VolumeKind.EPHEMERAL, VolumeKind.TERMINATING_CLAIM) for directory in volatile):
        return False
    is_stray = _is_stray_standalone(snapshot, ensemble, pod)
    return not is_stray and is_emptydir_deletion_accepted(volatile, ensemble, pod, options)


def _is_stray_standalone(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> bool:
    return any(member.pod.uid == pod.uid for member in find_standalone_members(snapshot.list_members(ensemble)))


def _unknown_dirs_reason(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> str:
    """Return why the only copy may be lost, if nothing shows where it is."""
    container = ensemble.get_owner_group(pod).container
    dirs = resolve_data_dirs(pod, container, snapshot.data_dirs.get(pod.uid))
    if (dirs.data and dirs.log) or not pod.has_log:  # A pod that never started has written nothing.
        return ""

    # A container that crashes takes its own files with it, so a new pod could only lose those on a volume.
    members = snapshot.list_members(ensemble)
    has_crashed = any(member.pod.uid == pod.uid and is_crashed(snapshot, ensemble, member) for member in members)
    volumes = list_data_volumes(pod, container, dirs, mounts={})
    if has_crashed and all(volume.kind in (VolumeKind.CLAIM, VolumeKind.OTHER) for volume in volumes):
        return ""
    return (
        f"{pod.name} has the only copy of the data, and its dataDir or dataLogDir is unknown, so it could lose its data"
    )
