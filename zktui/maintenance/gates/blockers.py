"""The stops of a rollout or a drill: findings that only `--acknowledge` with their own code accepts."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates.data_loss import check_data_dirs_known, check_data_loss
from zktui.maintenance.model.errors import Unacknowledged
from zktui.maintenance.model.run import Finding
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.node_filters import selected, stored
from zktui.maintenance.snapshot.scheduling_state import terrain_of


def check_restarts(
    facts: Facts, ensemble: Ensemble, pods: Iterable[Pod], *, replaces_pod: bool = True
) -> tuple[Finding, ...]:
    """Return the data-loss stops and warnings for restarting these members one at a time."""
    findings: list[Finding | None] = []
    for pod in pods:
        leaves_node = not _is_pinned(facts, pod)
        stop = check_data_loss(facts, ensemble, pod, (), replaces_pod=replaces_pod, leaves_node=leaves_node)
        findings.append(stop or check_data_dirs_known(facts, ensemble, pod))
    return tuple(finding for finding in findings if finding is not None)


def _is_pinned(facts: Facts, pod: Pod) -> bool:
    """Whether the pod's node selector, node affinity and volumes allow no node but its present one."""
    terrain = terrain_of(facts)
    allowed = [name for name, node in terrain.nodes.items() if not (selected(pod, node) or stored(pod, node, terrain))]
    return allowed == [pod.node]


def require_acknowledged(findings: Iterable[Finding], acknowledged: Collection[str]) -> None:
    """Raise Unacknowledged if one of the findings is a stop whose code is not in `acknowledged`."""
    stops = [finding for finding in findings if finding.acknowledge and finding.code not in acknowledged]
    if stops:
        remedy = ". ".join(f"{stop.unblock[:1].upper()}{stop.unblock[1:]}" for stop in stops)
        raise Unacknowledged(" ".join(f"{stop.text}." for stop in stops), remedy)
