"""Waits until a newly deployed ensemble is in quorum, and explains what prevents that."""

from collections.abc import Callable

from zktui.core.interfaces import Success
from zktui.core.kube.api_resources import (
    PODS,
)
from zktui.core.kube.container_status import decode_container_status
from zktui.core.kube.unstructured import Unstructured, get_message, get_objects, get_text
from zktui.core.zookeeper.ensemble_health import judge_health
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.operations.rollout.member_order import describe_quorum
from zktui.operations.rollout.snapshot import POLL_INTERVAL, RolloutClients, RolloutSnapshot, take_snapshot
from zktui.operations.summary import ProgressEvent, ProgressKind
from zktui.safety.monitor.member_monitor import create_monitor
from zktui.util.text import format_count, join_names


def is_ensemble_healthy(snapshot: RolloutSnapshot) -> bool:
    """Return whether the ensemble is healthy, and has no pods beyond the desired ones."""
    is_healthy = judge_health(snapshot.ensemble, snapshot.members, snapshot.quorum) is None
    return is_healthy and len(snapshot.members) == snapshot.statefulset.replicas


async def wait_until_healthy(
    ensemble: Ensemble,
    clients: RolloutClients,
    on_progress: Callable[[ProgressEvent], None],
    timeout: float,
    should_stop: Callable[[], bool] = lambda: False,
) -> RolloutSnapshot:
    """Return the first healthy snapshot, or the last one after `timeout` seconds or a stop request. Never raises.

    Each change of a member is reported as `kubectl get pods -w` would show it, with its role.
    """

    def report(text: str, member: str = "", kind: ProgressKind = ProgressKind.STEP) -> None:
        on_progress(ProgressEvent(clients.clock.timestamp(), text, member, kind))

    deadline = clients.clock.now() + timeout
    last_states: dict[str, str] = {}
    last_summary = ""
    monitor = create_monitor(clients, ensemble)
    monitor.compares_data = False  # No member is stopped.
    async with monitor.reporting_causes(report):
        while True:
            snapshot = await take_snapshot(monitor)
            for member in snapshot.members:
                state = describe_pod(member)
                if last_states.get(member.pod.name) != state:
                    last_states[member.pod.name] = state
                    report(f"{member.pod.name}  {state}", member.pod.name, ProgressKind.DETAIL)

            summary = describe_quorum(snapshot) if snapshot.quorum.voters else ""
            if summary and summary != last_summary:
                report(summary, kind=ProgressKind.DETAIL)
                last_summary = summary

            is_done = is_ensemble_healthy(snapshot) and monitor.have_all_rejoined()
            if is_done or should_stop() or clients.clock.now() > deadline:
                return snapshot

            unhealthy = [member.pod for member in snapshot.members if not snapshot.is_healthy(member)]
            waiting = [f"{pod.name} ({pod.status})" for pod in unhealthy]
            report(f"Waiting for {join_names(waiting, 'the members')} to join", kind=ProgressKind.WAIT)
            await clients.clock.sleep(POLL_INTERVAL)


def describe_pod(member: Member) -> str:
    """Return a pod's state, such as `1/1 Running leader`. The role appears only once the member is serving."""
    ready = "1/1" if member.pod.ready else "0/1"
    role = f"  {member.role.value}" if member.role.is_serving else ""
    return f"{ready}  {member.pod.status}{role}"


async def list_unready_reasons(snapshot: RolloutSnapshot, clients: RolloutClients) -> tuple[str, ...]:
    """Return what each unhealthy member is waiting for, using the API server's message if there is one."""
    if snapshot.error and not snapshot.members:
        return (snapshot.error,)

    reasons: list[str] = []
    for member in snapshot.members:
        if not snapshot.is_healthy(member):
            reply = await clients.objects.read(PODS, member.pod.namespace, member.pod.name)
            waiting_reason = pod_waiting_reason(reply.value) if isinstance(reply, Success) else ""
            reason = waiting_reason or member.report.error or member.pod.status
            reasons.append(f"{member.pod.name}: {reason}")

    missing = snapshot.statefulset.replicas - len(snapshot.members)
    if missing > 0:
        reasons.append(f"{format_count(missing, 'pod')} of {snapshot.statefulset.replicas} not created yet")
    if not reasons:
        reasons.append(snapshot.quorum.reason or snapshot.error or "Not all voters are up")
    return tuple(reasons)


def pod_waiting_reason(pod: Unstructured) -> str:
    """Return why a pod is not running according to its status, such as a scheduling failure, image error or crash."""
    for condition in get_objects(pod, "status", "conditions"):
        if get_text(condition, "type") == "PodScheduled" and get_text(condition, "status") == "False":
            return get_message(condition) or get_text(condition, "reason")
    for status in get_objects(pod, "status", "containerStatuses"):
        wait = decode_container_status(status).wait
        if wait is not None and wait.reason:
            return f"{wait.reason}: {wait.message}" if wait.message else wait.reason
    return ""
