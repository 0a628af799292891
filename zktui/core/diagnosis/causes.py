"""Finds Kubernetes' reason why a pod is missing or its server does not run, as `kubectl describe` would show it."""

import re
from collections.abc import Sequence

from zktui.core.diagnosis.exits import SHORT_RUN_SECONDS, explain_exit, keeps_restarting, shorten_message
from zktui.core.diagnosis.facts import Facts, Lookup
from zktui.core.diagnosis.member_state import STARTUP_SECONDS, DownState, format_describe_command
from zktui.core.diagnosis.problem import Cause
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import ContainerWait, Pod
from zktui.core.kube.stuck_update import ROUTINE_WAITS
from zktui.core.zookeeper.types import Ensemble

NODE_NOT_READY = "NodeNotReady"

_SETUP_FAILURE_REASONS = ("FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox")
_SETUP_SUCCESS_REASONS = ("Pulling", "Pulled", "Created", "Started")
_IMAGE_WAITS = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName")


def find_cause(pod: Pod, state: DownState, facts: Facts) -> Cause | None:
    """Return why the pod's server is in this state, or None if Kubernetes reports no fault."""
    lookup = facts.get_lookup(pod)
    if state is DownState.NODE_DOWN:
        return Cause(NODE_NOT_READY, f"{facts.find_dead_node(pod)} is NotReady")
    if pod.is_terminating:
        return None
    if not pod.node:
        if pod.reason == "Unschedulable":  # The condition has the text of the latest Event, and is never stale.
            return _quote("FailedScheduling", pod.message)
        return _quote_latest(lookup.events, ("FailedScheduling",))

    container = facts.ensemble.get_log_container(pod)
    if pod.phase != "Running":
        return _explain_unstarted_pod(pod, container, lookup)
    if _has_recovered(pod, container, state, facts.timestamp):
        return None
    return explain_container(pod, container, lookup)


def explain_container(pod: Pod, container: str, lookup: Lookup) -> Cause | None:
    """Return why the container cannot start, or else why it last exited."""
    own_waits = [wait for wait in pod.waits if wait.container == container]
    return _explain_waits(pod, own_waits) or explain_exit(pod, container, lookup)


def find_creation_failure(group: Ensemble, name: str, events: Sequence[ObservedEvent]) -> Cause | None:
    """Return why the pod cannot be created, according to the Events of its owner."""
    if group.is_statefulset:
        this_pod = re.compile(rf"\bPod {re.escape(name)} ", re.IGNORECASE)
        events = [event for event in events if this_pod.search(event.message)]
    # A PVC is created before its pod, so its success does not end the pod's failure.
    events = [event for event in events if not re.fullmatch(r"(?i)create claim .* success", event.message)]
    return _quote_latest(events, ("FailedCreate",), ("SuccessfulCreate", "SuccessfulDelete"))


def _has_recovered(pod: Pod, container: str, state: DownState, timestamp: float) -> bool:
    """Return whether the container has run for so long that its last exit does not explain its state."""
    started_at = pod.get_start_time(container)
    if started_at is None:
        return pod.ready
    if keeps_restarting(pod, container, timestamp):
        return False
    if state is DownState.NO_CONTACT and pod.ready:
        return True
    may_be_loading = not pod.ready and state is not DownState.NO_LEADER
    return timestamp - started_at >= (SHORT_RUN_SECONDS if may_be_loading else STARTUP_SECONDS)


def _explain_unstarted_pod(pod: Pod, container: str, lookup: Lookup) -> Cause | None:
    cause = _explain_waits(pod, pod.waits)
    cause = cause or _quote_latest(lookup.events, _SETUP_FAILURE_REASONS, _SETUP_SUCCESS_REASONS)
    cause = cause or explain_exit(pod, container, lookup)
    if cause is None and pod.reason and pod.message:
        return _quote(pod.reason, pod.message)
    return cause


def _explain_waits(pod: Pod, waits: Sequence[ContainerWait]) -> Cause | None:
    wait = next((wait for wait in waits if wait.reason not in ROUTINE_WAITS), None)
    if wait is None:
        return None

    if wait.reason in _IMAGE_WAITS:
        next_step = "check the image's name, its pull secret, and whether the node reaches the registry."
    else:
        next_step = f"check the events of pod {pod.name}."
    text = f"{_quote(wait.reason, wait.message).text} (container {wait.container})"
    return Cause(wait.reason, text, next_step=next_step, command=format_describe_command(pod))


def _quote_latest(
    events: Sequence[ObservedEvent], failures: Sequence[str], successes: Sequence[str] = ()
) -> Cause | None:
    """Quote the latest failure that no success has followed. The cluster's own timestamps are compared."""
    recovered_at = max((event.timestamp for event in events if event.reason in successes), default=-1.0)
    current = [event for event in events if event.reason in failures and event.timestamp > recovered_at]
    # The kubelet's periodic summary is less specific than the failure that precedes it.
    specific = [event for event in current if "timed out waiting for the condition" not in event.message]
    latest = max(specific or current, key=lambda event: event.timestamp, default=None)
    return None if latest is None else _quote(latest.reason, latest.message)


def _quote(reason: str, message: str) -> Cause:
    return Cause(reason, shorten_message(f"{reason}: {message}"))
