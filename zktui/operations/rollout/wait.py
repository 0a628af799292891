"""Waiting until an ensemble that was just deployed is in quorum, and saying what keeps it from that."""

from __future__ import annotations

from collections.abc import Callable

from zktui.core.interfaces import ApiResource, Success
from zktui.core.kube.unstructured import Document, get_objects, get_text
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.maintenance.engine.monitor import create_monitor
from zktui.operations.rollout.member_order import quorum_words
from zktui.operations.rollout.rolling_update import LOOK_EVERY, Told
from zktui.operations.rollout.snapshot import Ports, Snapshot, take_snapshot
from zktui.util.text import format_count

PODS = ApiResource("/api/v1", "pods")


def is_whole(reading: Snapshot) -> bool:
    """Every pod that is wanted is Ready and serves, and every voter of the configuration is among them."""
    quorum = reading.quorum
    counted = quorum.is_fully_serving
    return counted and len(reading.members) == reading.statefulset.replicas and all(map(reading.well, reading.members))


async def until_whole(
    ensemble: Ensemble,
    ports: Ports,
    tell: Callable[[Told], None],
    timeout: float,
    stopped: Callable[[], bool] = lambda: False,
) -> Snapshot:
    """The first reading in which it is whole, or the last one, after `timeout` seconds or once `stopped`. Never raises.

    Each change of a member is told as `kubectl get pods -w` would show it, with its role.
    """
    end = ports.clock.now() + timeout
    seen: dict[str, str] = {}
    said = ""
    monitor = create_monitor(ports, ensemble)
    async with monitor.reporting_causes(lambda cause: tell(Told(ports.clock.timestamp(), cause))):
        while True:
            reading = await take_snapshot(monitor, ports.clock)
            for member in reading.members:
                words = pod_words(member)
                if seen.get(member.pod.name) != words:
                    seen[member.pod.name] = words
                    tell(Told(ports.clock.timestamp(), f"{member.pod.name}  {words}", member.pod.name))
            now = quorum_words(reading) if reading.quorum.voters else ""
            if now and now != said:
                tell(Told(ports.clock.timestamp(), now))
                said = now
            if (is_whole(reading) and monitor.have_all_rejoined()) or stopped() or ports.clock.now() > end:
                return reading
            await ports.clock.sleep(LOOK_EVERY)


def pod_words(member: Member) -> str:
    """`1/1 Running leader`; a role only once it has one."""
    ready = "1/1" if member.pod.ready else "0/1"
    role = f"  {member.role.value}" if member.role.is_serving else ""
    return f"{ready}  {member.pod.status}{role}"


async def hindrances(reading: Snapshot, ports: Ports) -> tuple[str, ...]:
    """What each member that is not well waits for, in the API server's words where it has any."""
    if reading.why and not reading.members:
        return (reading.why,)
    found: list[str] = []
    for member in reading.members:
        if not reading.well(member):
            pod = await ports.objects.read(PODS, member.pod.namespace, member.pod.name)
            told = waiting_for(pod.value) if isinstance(pod, Success) else ""
            found.append(f"{member.pod.name}: {told or member.report.error or member.pod.status}")
    missing = reading.statefulset.replicas - len(reading.members)
    if missing > 0:
        found.append(f"{format_count(missing, 'pod')} of {reading.statefulset.replicas} not made yet")
    return tuple(found) or (reading.quorum.reason or reading.why or "not every voter serves",)


def waiting_for(pod: Document) -> str:
    """Why a pod is not running, as its status has it: not scheduled, its image, its last end."""
    for condition in get_objects(pod, "status", "conditions"):
        if get_text(condition, "type") == "PodScheduled" and get_text(condition, "status") == "False":
            return get_text(condition, "message") or get_text(condition, "reason")
    for status in get_objects(pod, "status", "containerStatuses"):
        waiting = get_text(status, "state", "waiting", "reason")
        if waiting:
            message = get_text(status, "state", "waiting", "message")
            return f"{waiting}: {message}" if message else waiting
    return ""
