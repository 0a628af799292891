"""Explains a member by the kubelet's evictions of its pods. Each one leaves a new pod, which has no restarts."""

from zktui.core.advice.command_hints import format_kubectl
from zktui.core.diagnosis.exits import shorten_message
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import STARTUP_SECONDS, DownState
from zktui.core.diagnosis.problem import Cause
from zktui.core.kube.events import EVICTED, ObservedEvent, is_kubelet_eviction
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.util.text import format_datetime

MEMORY_SECONDS = 600.0
MIN_REPEATED_EVICTIONS = 2
FIRST_PODS_SECONDS = 30.0
"""A pod that is created this soon after its StatefulSet has had no predecessor that could be evicted."""


def may_follow_eviction(pod: Pod, ensemble: Ensemble, timestamp: float) -> bool:
    """Return whether the pod is evicted, or is young and has the name of an earlier one."""
    if pod.reason == EVICTED:
        return True
    if pod.created_at is None or timestamp - pod.created_at > MEMORY_SECONDS:
        return False
    owner_created_at = ensemble.get_owner_group(pod).statefulset.created_at
    return owner_created_at is not None and pod.created_at - owner_created_at > FIRST_PODS_SECONDS


def explain_repeated_evictions(pod: Pod, facts: Facts) -> Cause | None:
    evictions = _list_recent_evictions(pod, facts)
    return _build_cause(pod, evictions) if len(evictions) >= MIN_REPEATED_EVICTIONS else None


def explain_eviction(pod: Pod, state: DownState, facts: Facts) -> Cause | None:
    """Return the evictions as the cause of a member that is between two pods, or has only just got a new one."""
    evictions = _list_recent_evictions(pod, facts)
    if not evictions:
        return None
    if evictions[-1].object_uid == pod.uid:
        return _build_cause(pod, evictions)

    is_repeated = len(evictions) >= MIN_REPEATED_EVICTIONS
    if state is DownState.TERMINATING:
        return _build_cause(pod, evictions) if is_repeated else None

    created_at = pod.created_at or 0.0
    is_successor = created_at - evictions[-1].timestamp < STARTUP_SECONDS
    is_new = facts.timestamp - created_at < STARTUP_SECONDS and not pod.restarts
    return _build_cause(pod, evictions) if is_successor and is_new else None


def _list_recent_evictions(pod: Pod, facts: Facts) -> list[ObservedEvent]:
    """Return one Event for each evicted pod of this name, oldest first."""
    events = sorted(facts.health.evictions.get(pod.name, ()), key=lambda event: event.timestamp)
    recent = (event for event in events if facts.timestamp - event.timestamp <= MEMORY_SECONDS)
    return list({event.object_uid: event for event in recent if is_kubelet_eviction(event)}.values())


def _build_cause(pod: Pod, evictions: list[ObservedEvent]) -> Cause:
    latest = evictions[-1]
    message = shorten_message(latest.message)
    gist, _, details = message.partition(". ")
    when = format_datetime(latest.timestamp)
    if len(evictions) > 1:
        history = f"Evicted {len(evictions)} times in the last 10 minutes, last at {when}"
    else:
        history = f"Evicted at {when}"

    selector = f"involvedObject.name={pod.name},reason={EVICTED}"
    return Cause(
        reason=EVICTED,
        text=f"evicted by the kubelet: {gist}",
        evidence=(history, details) if details else (history,),
        next_step=_advise(message),
        command=format_kubectl("get", "events", "--field-selector", selector, namespace=pod.namespace),
    )


def _advise(message: str) -> str:
    """The kubelet evicts a pod that exceeds its own storage limit, and any pod when its node runs short."""
    if "exceed" in message and "low on resource" not in message:
        return "find what fills the pod's ephemeral storage, such as log files, or raise that limit."
    return "relieve the node, and make the pod's requests cover what it uses."
