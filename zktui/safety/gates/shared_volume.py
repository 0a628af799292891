"""The check for whether a member and its replacement could run at the same time on one data directory.

A ReplicaSet creates the replacement as soon as a pod is deleted, whatever its Deployment's strategy. ZooKeeper does not
lock its directories, so two servers then write to the same logs, and acknowledged writes are lost.
"""

from collections.abc import Collection

from zktui.core.discovery.data_volumes import DataVolume, VolumeKind, list_data_volumes
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, Pod
from zktui.core.kube.owners import is_replaced_before_deletion
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.data_loss import format_data_loss_code
from zktui.safety.model.acknowledgment import require_acknowledgment
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot

_ONE_POD = "ReadWriteOncePod"
_MANY_NODES = "ReadWriteMany"
_ALTERNATIVES = f"run it as a StatefulSet, or use a {_ONE_POD} PVC"


def check_shared_volume(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, acknowledged: Collection[str], *, is_drain: bool
) -> Finding | None:
    """Return the data-loss stop for two servers on one volume. In a drain, the member's node is cordoned."""
    container = ensemble.get_owner_group(pod).container
    is_running = pod.get_start_time(container) is not None and not pod.is_terminating
    if not is_running or not is_replaced_before_deletion(pod):
        return None

    delay = _find_stop_delay(snapshot, pod, container)
    if delay is None:
        return None

    may_share_node = _may_share_node(snapshot, pod, is_drain=is_drain)
    volumes = list_data_volumes(pod, container, snapshot.data_dirs.get(pod.uid), snapshot.find_mounts(ensemble, pod))
    shared = [volume for volume in volumes if _can_both_mount(snapshot, pod, volume, may_share_node=may_share_node)]
    if not shared:
        return None

    cause, advice = delay
    kind, name = pod.workload
    text = (
        f"{pod.name} could lose acknowledged writes: {kind} {name} starts the replacement before this pod is gone, "
        f"and {cause}. Two servers could then write to the data {shared[0].describe()}"
    )
    remedy = f"To remove the risk, {advice}, {_ALTERNATIVES}"
    return require_acknowledgment(Finding(FindingLevel.STOP, text, remedy, format_data_loss_code(pod)), acknowledged)


def _find_stop_delay(snapshot: ClusterSnapshot, pod: Pod, container: str) -> tuple[str, str] | None:
    """Return why the server is not known to stop at once, and what would change that."""
    if pod.spec.get_container(container).has_stop_hook:
        return "a preStop hook delays SIGTERM", "remove the hook"

    storage = snapshot.storage.get(pod.uid)
    receives_sigterm = storage.receives_sigterm if storage is not None else None
    if receives_sigterm is None:
        return "it is unknown whether SIGTERM reaches the server", "let zktui read its processes with pods/exec"
    if not receives_sigterm:
        return "SIGTERM does not reach the server", "start the server with exec"
    return None


def _may_share_node(snapshot: ClusterSnapshot, pod: Pod, *, is_drain: bool) -> bool:
    """Return whether the replacement can get the pod's node. The scheduler counts a pod until it is gone."""
    node = snapshot.find_any_node(pod.node).value
    is_cordoned = is_drain or (node is not None and node.unschedulable)
    if (is_cordoned and not pod.spec.tolerates_cordon) or pod.spec.host_ports:
        return False

    for term in pod.spec.anti_affinity:
        selects_itself = term.selector is not None and term.selector.matches(pod.labels)
        is_labeled = term.topology_key == HOSTNAME_TOPOLOGY or (node is not None and term.topology_key in node.labels)
        if selects_itself and is_labeled and term.covers(pod.namespace, pod.namespace):
            return False
    return True


def _can_both_mount(snapshot: ClusterSnapshot, pod: Pod, volume: DataVolume, *, may_share_node: bool) -> bool:
    if volume.is_deleted_with_pod:
        return False
    if volume.kind is VolumeKind.HOST_PATH:
        return may_share_node
    if volume.kind is not VolumeKind.CLAIM:  # such as NFS
        return True

    claims = snapshot.claims.get(pod.namespace)
    listed = claims.value if claims is not None else None
    claim = next((claim for claim in listed or () if claim.name == volume.name), None)
    if claim is None or _MANY_NODES in claim.access_modes:
        return True
    return may_share_node and _ONE_POD not in claim.access_modes
