"""Pods of ClickHouse Keeper, which a run evicts like unknown servers.

zktui does not speak to Keeper, so readiness is the only sign that such a server is up.
"""

from collections import Counter
from collections.abc import Iterable

from zktui.core.discovery.detect import detect_server, runs_keeper
from zktui.core.kube.objects import Pod
from zktui.safety.model.unknown_servers import create_tracker, is_related

KEEPER_CODE = "clickhouse-keeper"
_INSTALLATION_LABELS = (
    "clickhouse-keeper.altinity.com/chk",
    "clickhouse.altinity.com/chi",
    "app.kubernetes.io/instance",
)
"""The labels that tell two installations in one namespace apart, the most specific first."""


def is_keeper(pod: Pod) -> bool:
    """Return whether the pod is a Keeper server. A Job only uses Keeper's tools, and an override exempts a pod."""
    is_job = pod.owner is not None and pod.owner.kind == "Job"
    is_exempt = pod.override.zookeeper is not None and not pod.override.zookeeper.value
    return runs_keeper(pod.spec) and not is_job and not is_exempt and detect_server(pod) is None


def list_peers(pod: Pod, namespace_pods: Iterable[Pod]) -> list[Pod]:
    """Return the other Keeper pods that may share a quorum with this one.

    These have the same owner. Operators give each server a StatefulSet of its own, so the pods that are alone under
    their owners count too, unless a label shows that they belong to another installation.
    """
    keepers = [other for other in namespace_pods if not other.is_finished and is_keeper(other)]
    others = [other for other in keepers if other.uid != pod.uid]
    replicas = Counter(other.workload for other in keepers if not other.is_terminating)
    tracker = create_tracker(pod)

    def is_peer(other: Pod) -> bool:
        if is_related(pod.key, tracker, other):
            return True
        are_alone = replicas[pod.workload] <= 1 and replicas[other.workload] <= 1
        return are_alone and not _are_labeled_apart(pod, other)

    return list(filter(is_peer, others))


def _are_labeled_apart(pod: Pod, other: Pod) -> bool:
    key = next((key for key in _INSTALLATION_LABELS if key in pod.labels or key in other.labels), None)
    return key is not None and pod.labels.get(key) != other.labels.get(key)
