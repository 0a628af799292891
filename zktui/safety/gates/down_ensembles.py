"""The way past an ensemble that is already down, so that its crashed servers do not block their nodes for ever."""

from collections.abc import Collection, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import summarize_names

ENSEMBLE_DOWN_CODE = "ensemble-down"
CRASH_LOOP_RUN = 60.0
"""A running container is between two crashes if neither this run nor its last has lasted this many seconds."""


def format_down_code(ensemble: Ensemble) -> str:
    return f"{ENSEMBLE_DOWN_CODE}:{ensemble.namespace}/{ensemble.name}"


def _is_stopped(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> bool:
    """Return whether Kubernetes shows that the server is crash-looping or has not started. Silence is no proof."""
    container = ensemble.get_owner_group(pod).container
    started_at = pod.get_start_time(container)
    exits = [ended for ended in pod.list_exits(since=0.0) if ended.container == container]
    if started_at is None:
        return pod.phase == "Pending" or bool(exits)
    if not exits or pod.restarts < 2:
        return False
    last_run = exits[-1].finished_at - exits[-1].started_at
    return max(last_run, snapshot.timestamp - started_at) < CRASH_LOOP_RUN


def is_crashed(snapshot: ClusterSnapshot, ensemble: Ensemble, member: Member) -> bool:
    """Return whether the member is down in a way that a new pod is unlikely to mend."""
    return _is_stopped(snapshot, ensemble, member.pod) and not is_possibly_serving(member)


def is_ensemble_down(snapshot: ClusterSnapshot, ensemble: Ensemble) -> bool:
    """Return whether a server is stopped, and the others are known to have no quorum."""
    members = snapshot.list_members(ensemble)
    if any(member.report.has_serving_role for member in members):
        return False
    running = [member for member in members if not _is_stopped(snapshot, ensemble, member.pod)]
    if len(running) == len(members):
        return False
    is_lost = snapshot.evaluate_quorum(ensemble, snapshot.at).health is QuorumHealth.NO_QUORUM
    return is_lost or not any(map(is_possibly_serving, running))


def is_stopped_without_quorum(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> bool:
    return _is_stopped(snapshot, ensemble, pod) and is_ensemble_down(snapshot, ensemble)


def find_down_stop(
    snapshot: ClusterSnapshot, ensemble: Ensemble, leaving: Sequence[Pod], acknowledged: Collection[str]
) -> Finding | None:
    """Return the stop for an ensemble that is down, unless a server that still runs is `leaving`."""
    if not is_ensemble_down(snapshot, ensemble) or not all(_is_stopped(snapshot, ensemble, pod) for pod in leaving):
        return None

    text = f"{ensemble.namespace}/{ensemble.name} has no quorum"
    if leaving:
        states = summarize_names(f"{pod.name} ({pod.status})" for pod in leaving)
        text += f". The run would evict {states} without waiting for a rejoin"
    code = format_down_code(ensemble)
    if code in acknowledged:
        return Finding(FindingLevel.WARN, text, code=code, needs_acknowledgment=True)
    remedy = f"restore its quorum; or --acknowledge {code}"
    return Finding(FindingLevel.STOP, text, remedy, code, needs_acknowledgment=True)


def is_eviction_acknowledged(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, acknowledged: Collection[str]
) -> bool:
    return format_down_code(ensemble) in acknowledged and is_stopped_without_quorum(snapshot, ensemble, pod)
