"""Finds the circumstances on which the exemptions in `model.ways` depend."""

from collections.abc import Iterator, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.kube.stuck_update import find_stuck_pod
from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.gates.rollout_in_progress import list_outdated_pods
from zktui.safety.model.options import StopOptions
from zktui.safety.model.stop import Stop
from zktui.safety.model.ways import Case, Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot


def build_stop(
    snapshot: ClusterSnapshot, ensemble: Ensemble, way: Way, pods: Sequence[Pod], options: StopOptions
) -> Stop:
    """Return the stop of these members. A case counts only if it holds for all of them."""
    return Stop(way, frozenset(_iter_cases(snapshot, ensemble, pods, options)))


def _iter_cases(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod], options: StopOptions
) -> Iterator[Case]:
    uids = {pod.uid for pod in pods}
    members = [member for member in snapshot.list_members(ensemble) if member.pod.uid in uids]
    is_down = not any(map(is_possibly_serving, members))
    if not any(member.report.has_serving_role for member in members):
        yield Case.NOT_SERVING
    if is_down:
        yield Case.DOWN
    # In an election, every member is down for a moment. A rollout that waits for a gate must not seize that moment.
    if is_down and options.accepts(HealthFault.NO_QUORUM):
        yield Case.DOWN_WITHOUT_QUORUM
    if is_down or ensemble.statefulset.update_strategy != "OnDelete":
        yield Case.NOT_EVICTED
    if len(pods) == 1:
        yield from _iter_update_cases(snapshot, ensemble, pods[0])


def _iter_update_cases(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> Iterator[Case]:
    group = ensemble.get_owner_group(pod)
    statefulset = snapshot.get_statefulset(group).value
    if statefulset is None:
        return
    siblings = [other for other in snapshot.get_member_pods(ensemble) if group.owns(other)]
    stuck = find_stuck_pod(statefulset, siblings)
    if stuck is None or stuck.uid != pod.uid:
        return
    yield Case.BLOCKS_UPDATE
    if all(other.uid == pod.uid for other in list_outdated_pods(statefulset, siblings)):
        yield Case.BLOCKS_LAST_STEP
