"""The findings about an ensemble that apply to every way of stopping its members, a drain included."""

from collections.abc import Collection, Iterator, Sequence

from zktui.core.inspection.member_storage import find_data_size
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import describe_voter_conflicts
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.cases import build_stop
from zktui.safety.gates.foreign_disruptions import (
    find_disruption_notices,
    find_foreign_disruptions,
)
from zktui.safety.gates.repairs import find_discard_action
from zktui.safety.gates.rollout_in_progress import check_update
from zktui.safety.lease.lock import list_namespaces
from zktui.safety.model.finding import (
    DISRUPTION_CODE,
    PERMISSION_CODE,
    Finding,
    FindingLevel,
)
from zktui.safety.model.options import StopOptions
from zktui.safety.model.ways import Way
from zktui.safety.review.budgets import check_budgets
from zktui.safety.review.health import (
    check_health,
    check_outage,
)
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.recreation import list_recreation_findings
from zktui.util.text import format_duration, format_size

SNAPSHOT_BYTES_PER_SECOND = 20_000_000
"""The assumed rate at which a member receives a snapshot from the leader, for a slow network and disk."""


def check_ensemble(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    way: Way,
    pods: Sequence[Pod],
    options: StopOptions,
    nodes: Collection[str] = (),
) -> Iterator[Finding]:
    """Yield the findings about stopping these pods, as the table of rules leaves them. `nodes` are being drained."""
    stop = build_stop(snapshot, ensemble, way, pods, options)
    return stop.adapt(filter(None, _iter_findings(snapshot, ensemble, way, pods, options, nodes)))


def _iter_findings(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    way: Way,
    pods: Sequence[Pod],
    options: StopOptions,
    nodes: Collection[str],
) -> Iterator[Finding | None]:
    name = f"{ensemble.namespace}/{ensemble.name}"
    yield check_health(snapshot, ensemble)
    yield _check_voter_lists(snapshot, ensemble, name)
    yield check_outage(snapshot, ensemble, way, pods, options)
    for group in ensemble.parts:
        yield check_update(snapshot, ensemble, group)
    yield from list_recreation_findings(ensemble)
    for namespace in list_namespaces(ensemble):
        yield from check_budgets(snapshot, ensemble, namespace, has_moves=bool(pods))

    yield from _check_anti_affinity(snapshot.get_member_pods(ensemble), name)
    yield from _check_lost_volumes(snapshot, ensemble)
    yield from check_disruptions(snapshot, ensemble, nodes)


def _check_voter_lists(snapshot: ClusterSnapshot, ensemble: Ensemble, name: str) -> Finding | None:
    differing = describe_voter_conflicts(snapshot.list_members(ensemble), snapshot.get_config(ensemble))
    if not differing:
        return None
    text = f"The members of {name} have different voter lists: {'; '.join(differing)}"
    remedy = "check the configuration; each member reloads it when it restarts"
    return Finding(FindingLevel.WARN, text, remedy, code="voter-lists-differ")


def _check_anti_affinity(pods: Sequence[Pod], name: str) -> Iterator[Finding]:
    if not pods:
        return
    for term in pods[0].spec.anti_affinity:
        if not any(term.selector is not None and term.selector.matches(pod.labels) for pod in pods):
            text = f"The anti-affinity of {name} has no effect: its selector ({term.selector}) matches no member"
            yield Finding(FindingLevel.WARN, text, "make the selector match the pods' labels", code="anti-affinity")


def _check_lost_volumes(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Iterator[Finding]:
    for pod in snapshot.get_member_pods(ensemble):
        action = find_discard_action(pod, snapshot, ensemble)
        if action is not None:
            text = f"{pod.name} is Pending: its volume is bound to a deleted node"
            yield Finding(FindingLevel.WARN, text, action.text, code="lost-volume", action=action)


def check_disruptions(snapshot: ClusterSnapshot, ensemble: Ensemble, nodes: Collection[str] = ()) -> Iterator[Finding]:
    """Yield what others do to the members. A drain itself reports the termination taints of its own `nodes`."""
    name = f"{ensemble.namespace}/{ensemble.name}"
    for reason in find_foreign_disruptions(snapshot, ensemble, evicted=frozenset(), waived=nodes):
        yield Finding(
            FindingLevel.WARN, f"{name}: {reason.text}", "wait for the other disruption to end", code=DISRUPTION_CODE
        )

    hosts = (pod.node for pod in snapshot.get_member_pods(ensemble))
    for reason in find_disruption_notices(snapshot, hosts):
        if reason.code == "kured":
            yield Finding(FindingLevel.INFO, f"{name}: {reason.text}", code=reason.code)


def check_data_size(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> Iterator[Finding]:
    """Warn if a snapshot transfer may exceed initLimit ticks, in which case the member would never join."""
    members = snapshot.list_members(ensemble)
    inspections = [snapshot.storage[member.pod.uid] for member in members if member.pod.uid in snapshot.storage]
    size = find_data_size((member.report for member in members), inspections)
    if size is None:
        size = max((storage.snapshot_bytes for storage in inspections), default=0)
    limit = ensemble.init_limit * ensemble.tick_time / 1000
    if size / SNAPSHOT_BYTES_PER_SECOND > limit:
        text = f"{pod.name} may not rejoin: syncing {format_size(size)} can exceed initLimit ({format_duration(limit)})"
        yield Finding(FindingLevel.WARN, text, "increase initLimit", code="init-limit")


def check_permissions(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for permission, observation in snapshot.permissions.items():
        if observation.value is False:
            text = f"Missing permission: {permission}"
            yield Finding(
                FindingLevel.STOP, text, "ask your cluster administrator for this permission", code=PERMISSION_CODE
            )
        elif observation.value is None:
            text = f"Cannot verify the permission to {permission}. {observation.reason}"
            yield Finding(FindingLevel.WARN, text, code="permission-unknown")
