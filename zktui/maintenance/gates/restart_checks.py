"""The findings about restarting members. Only `--acknowledge` with its own code accepts a STOP among them."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from msgspec.structs import replace

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates.data_loss import check_data_dirs_known, check_data_loss
from zktui.maintenance.gates.disk_space import check_disk_space
from zktui.maintenance.model.errors import UnacknowledgedFindingError
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.node_filters import node_affinity_reason, volume_binding_reason
from zktui.maintenance.snapshot.restart_facts import RestartFacts
from zktui.maintenance.snapshot.scheduling_state import build_scheduling_state
from zktui.util.text import group_names

UNINSPECTED_CODE = "storage-unchecked"


def check_restart_facts(
    snapshot: ClusterSnapshot, ensemble: Ensemble, facts: RestartFacts, acknowledged: Collection[str] = ()
) -> tuple[Finding, ...]:
    """Return the findings that apply to a restart of any member, and a note on what could not be checked."""
    snapshot = replace(snapshot, storage=facts.storage)
    findings = (check_disk_space(snapshot, ensemble, acknowledged), _describe_uninspected(snapshot, ensemble))
    return (*facts.certificates, *(finding for finding in findings if finding is not None))


def _describe_uninspected(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    inspections = {
        p.name: snapshot.storage[p.uid] for p in snapshot.get_member_pods(ensemble) if p.uid in snapshot.storage
    }
    errors = {name: storage.error for name, storage in inspections.items() if storage.error}
    if any(storage.denied for storage in inspections.values()):
        text = "Not checked without pods/exec: disk space, mount points and certificates"
    elif errors:
        name = f"{ensemble.namespace}/{ensemble.name}"
        text = f"Disk space and mount points of {name} were not checked: {group_names(errors)}"
    else:
        return None
    return Finding(FindingLevel.INFO, text, code=UNINSPECTED_CODE)


def check_restarts(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Iterable[Pod], *, replaces_pod: bool = True
) -> tuple[Finding, ...]:
    """Return the data-loss stops and warnings for restarting these members one at a time."""
    findings: list[Finding | None] = []
    for pod in pods:
        leaves_node = not _is_pinned(snapshot, pod)
        stop = check_data_loss(snapshot, ensemble, pod, (), replaces_pod=replaces_pod, leaves_node=leaves_node)
        findings.append(stop or check_data_dirs_known(snapshot, ensemble, pod))
    return tuple(finding for finding in findings if finding is not None)


def _is_pinned(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    """Return whether the pod's node selector, node affinity and volumes allow only its current node."""
    scheduling = build_scheduling_state(snapshot)
    allowed = [
        name
        for name, node in scheduling.nodes.items()
        if not (node_affinity_reason(pod, node) or volume_binding_reason(pod, node, scheduling))
    ]
    return allowed == [pod.node]


def require_acknowledged(findings: Iterable[Finding], acknowledged: Collection[str]) -> None:
    """Raise `UnacknowledgedFindingError` if a finding needs acknowledgment and its code is not in `acknowledged`."""
    stops = [finding for finding in findings if finding.needs_acknowledgment and finding.code not in acknowledged]
    if stops:
        remedy = ". ".join(f"{stop.remedy[:1].upper()}{stop.remedy[1:]}" for stop in stops)
        raise UnacknowledgedFindingError(" ".join(f"{stop.text}." for stop in stops), remedy)
