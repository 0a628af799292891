"""The findings that tell what a run will do at a node or at a member's gates. `safety.review` has all others."""

from collections.abc import Iterator, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.safety.gates import data_loss
from zktui.safety.gates.down_ensembles import is_crashed
from zktui.safety.gates.foreign_disruptions import (
    build_taint_reason,
    find_disruption_notices,
    find_termination_taint,
    format_terminating_code,
)
from zktui.safety.gates.no_rollout import get_next_revision, unready_ordinals_reason
from zktui.safety.gates.shared_volume import check_shared_volume
from zktui.safety.model.finding import (
    UPGRADE_CODE,
    VOLATILE_DATA_CODE,
    Finding,
    FindingLevel,
    RemedyKind,
)
from zktui.safety.model.options import StopOptions
from zktui.safety.review.ensemble import check_data_size
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import summarize_names

_CONFIRM_REMEDY = "type the pod's name when the run asks for confirmation"


def check_termination(snapshot: ClusterSnapshot, node: str, options: StopOptions) -> Iterator[Finding]:
    """Ask whether to drain a node that another program is removing. That program may wait for the members for ever."""
    key = find_termination_taint(snapshot, node)
    if key is None:
        return
    code = format_terminating_code(node)
    text = f"{build_taint_reason(node, key).text}, so another program may evict its pods at the same time"
    remedy = "" if code in options.acknowledged else f"wait for that disruption to end; or --acknowledge {code}"
    yield Finding.to_acknowledge(FindingLevel.WARN, text, remedy, code)


def check_lease(snapshot: ClusterSnapshot, namespace: str) -> Iterator[Finding]:
    lease = snapshot.leases.get(namespace)
    if lease is None:
        return
    if lease.value is not None and lease.value.holder:
        text = f"{lease.value.holder} holds Lease {namespace}/{lease.value.name}"
        yield Finding(FindingLevel.WARN, f"This run would wait for another operation: {text}", code="lease-held")
    elif lease.denied:
        remedy = "ask for permission to get leases.coordination.k8s.io"
        yield Finding(FindingLevel.STOP, lease.reason, remedy, code="permission", remedy_kind=RemedyKind.PERMISSION)


def check_autoscalers(snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> Iterator[Finding]:
    """Yield one note for all the members' nodes that the cluster autoscaler has marked for deletion."""
    hosts = (pod.node for pod in snapshot.list_member_pods(ensembles))
    candidates = [reason.subject for reason in find_disruption_notices(snapshot, hosts) if reason.code == "candidate"]
    if candidates:
        text = f"The cluster autoscaler may delete {summarize_names(candidates)}"
        yield Finding(FindingLevel.INFO, text, code="scale-down-candidate")


def check_member(snapshot: ClusterSnapshot, ensemble: Ensemble, member: Member) -> Iterator[Finding]:
    """Yield what the member's gates will require before it is evicted."""
    pod = member.pod
    if is_crashed(snapshot, ensemble, member):
        text = f"{pod.name} is already down ({pod.status}). The maintenance of its node does not wait for it"
        yield Finding(FindingLevel.INFO, text, code="already-down")

    group = ensemble.get_owner_group(pod)
    owner = snapshot.get_statefulset(group).value
    if owner is not None:
        group_pods = [other for other in snapshot.get_member_pods(ensemble) if group.owns(other)]
        missing = unready_ordinals_reason(owner, group_pods, pod)
        if missing:
            yield Finding(
                FindingLevel.WARN,
                missing,
                "wait for the lower ordinals to become Ready",
                code="lower-ordinal-not-ready",
            )
        revision = get_next_revision(owner, pod)
        if pod.revision and revision and pod.revision != revision:
            text = f"Evicting {pod.name} also upgrades it: revision {pod.revision} → {revision}"
            yield Finding(FindingLevel.WARN, text, _CONFIRM_REMEDY, code=UPGRADE_CODE)

    yield from check_data_size(snapshot, ensemble, pod)


def check_member_data(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, options: StopOptions
) -> Iterator[Finding]:
    """Report what the eviction does to the member's data."""
    if shared := check_shared_volume(snapshot, ensemble, pod, options.acknowledged, is_drain=True):
        yield shared

    leaves_node = data_loss.can_leave_host_path(snapshot, pod)
    loses_node = data_loss.is_node_removed(snapshot, pod, options)
    volatile = data_loss.find_volatile_data(snapshot, ensemble, pod, leaves_node=leaves_node, loses_node=loses_node)
    loss = data_loss.check_data_loss(
        snapshot, ensemble, pod, options.acknowledged, leaves_node=leaves_node, loses_node=loses_node
    )

    if (
        loss is not None
        and loss.level is FindingLevel.STOP
        and data_loss.is_loss_accepted(snapshot, ensemble, pod, options)
    ):
        yield Finding(FindingLevel.WARN, f"{loss.text} (accepted by --delete-emptydir-data)", code=VOLATILE_DATA_CODE)
    elif loss is not None:
        yield loss
    elif volatile:
        occasion = "when it is evicted"
        if loses_node:
            occasion = f"when {pod.node} is deleted"
        elif data_loss.is_on_host_path(volatile):
            occasion = "on any other node"
        text = f"{pod.name} loses its local data {occasion}: {data_loss.describe_dirs(volatile)}"
        in_statefulset = ensemble.get_owner_group(pod).controller is None
        needs_confirmation = in_statefulset and data_loss.is_on_scratch_volume(volatile)
        remedy = _CONFIRM_REMEDY if needs_confirmation else "the run evicts it only while all other members are up"
        yield Finding(FindingLevel.WARN, text, remedy, code=VOLATILE_DATA_CODE)
