"""Finds out whether the ConfigMaps and Secrets that members need exist. Only metadata is read."""

import math
from collections.abc import Awaitable, Callable, Iterable
from functools import partial

from zktui.core.interfaces import Clock, DynamicClient, KubeClient, Reply, Success
from zktui.core.kube.api_resources import EVENTS
from zktui.core.kube.events import decode_event
from zktui.core.kube.objects import Pod
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Dependency, Observation, gather_by_key, observe
from zktui.util.structs import replace

EVENT_MAX_AGE = 600.0
"""The seconds for which a FailedMount Event counts. A kubelet repeats one at least every five minutes."""


def gets_newest_template(snapshot: ClusterSnapshot, group: Ensemble, pod: Pod, restart: Restart) -> bool:
    """Return whether a StatefulSet recreates the pod from its template, and not from an earlier revision."""
    if restart is Restart.CONTAINER or not group.is_statefulset:
        return False
    owner = snapshot.get_statefulset(group).value or group.statefulset
    is_updating = owner.current_revision != owner.update_revision
    is_held_back = is_updating and parse_ordinal(pod.name) < owner.first_ordinal + owner.partition
    return restart is Restart.UPDATE or not is_held_back


def list_dependencies(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, restart: Restart) -> list[Dependency]:
    """Return the objects that the member needs to start again."""
    group = ensemble.get_owner_group(pod)
    required = pod.spec.required_objects
    if restart is Restart.CONTAINER:
        servers = (
            container for container in (*pod.spec.containers, *pod.spec.sidecars) if container.name == group.container
        )
        required = next((server.required_objects for server in servers), ())
    elif gets_newest_template(snapshot, group, pod, restart):
        owner = snapshot.get_statefulset(group).value or group.statefulset
        required = owner.template.required_objects
    return [(pod.namespace, required_object) for required_object in required]


async def refresh_dependencies(
    cluster: KubeClient, clock: Clock, snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble], max_age: float
) -> dict[Dependency, Observation[bool]]:
    """Return whether each dependency exists, and read those again whose answer is at least `max_age` seconds old."""
    kept: dict[Dependency, Observation[bool]] = {}
    reads: dict[Dependency, Awaitable[Observation[bool]]] = {}
    for dependency in _list_all_dependencies(snapshot, ensembles):
        known = snapshot.dependencies.get(dependency)
        if known and (known.denied or clock.now() - known.at < max_age):
            kept[dependency] = known
        else:
            namespace, required = dependency
            reads[dependency] = _read(cluster, namespace, required, earlier=known)
    return kept | await gather_by_key(reads)


def _list_all_dependencies(snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble]) -> list[Dependency]:
    """Return the distinct objects that any member needs for any kind of restart."""
    needed: list[Dependency] = []
    for ensemble in ensembles:
        for pod in snapshot.get_member_pods(ensemble):
            for restart in Restart:
                needed += list_dependencies(snapshot, ensemble, pod, restart)
    return list(dict.fromkeys(needed))


async def _read(
    cluster: KubeClient, namespace: str, required: RequiredObject, earlier: Observation[bool] | None
) -> Observation[bool]:
    request = partial(cluster.object_exists, namespace, required.kind, "v1", required.name)
    return await read_if_allowed(cluster, namespace, required, request, earlier)


async def read_if_allowed[T](
    cluster: KubeClient,
    namespace: str,
    required: RequiredObject,
    request: Callable[[], Awaitable[Reply[T]]],
    earlier: Observation[T] | None,
) -> Observation[T]:
    """Ask only with permission, because a denied read of a Secret raises alarms. A failure keeps the earlier answer."""
    if earlier is None or earlier.has_failed:
        resource = f"{required.kind.lower()}s"
        access = await observe(cluster.check_access("get", resource, namespace, name=required.name), str(required))
        if not access.value:
            return Observation(
                access.at, value=None, reason=access.reason, denied=access.value is False or access.denied
            )

    latest = await observe(request(), str(required))
    if earlier is not None and latest.has_failed and not latest.denied:
        return replace(earlier, at=latest.at)
    return latest


async def find_failed_mounts(
    objects: DynamicClient | None, snapshot: ClusterSnapshot, ensemble: Ensemble
) -> frozenset[Dependency]:
    """Return the dependencies that could not be read, and that a member's kubelet has recently not found.

    An Event from before the member's start does not count, because the object must have appeared since.
    """
    if objects is None:
        return frozenset()

    unread = [dependency for dependency, exists in snapshot.dependencies.items() if exists.value is None]
    namespaces = dict.fromkeys(namespace for namespace, _ in unread)
    reads = {namespace: objects.list(EVENTS, namespace, fields="reason=FailedMount") for namespace in namespaces}
    replies = await gather_by_key(reads)

    pods = snapshot.get_member_pods(ensemble)
    started_at = {pod.uid: pod.get_start_time(ensemble.get_owner_group(pod).container) or 0.0 for pod in pods}
    messages: dict[str, list[str]] = {}
    for namespace, reply in replies.items():
        events = map(decode_event, reply.value) if isinstance(reply, Success) else ()
        own = (event for event in events if event.timestamp > started_at.get(event.object_uid, math.inf))
        recent = (event for event in own if snapshot.timestamp - event.timestamp <= EVENT_MAX_AGE)
        messages[namespace] = [event.message for event in recent]

    failed: set[Dependency] = set()
    for namespace, required in unread:
        not_found = f'{required.kind.lower()} "{required.name}" not found'
        if any(not_found in message for message in messages[namespace]):
            failed.add((namespace, required))
    return frozenset(failed)
