"""Reads what decides whether a restarted member gets an address: its Services, and its readiness probe."""

from collections.abc import Awaitable, Iterable, Iterator, Sequence
from pathlib import PurePosixPath

from zktui.core.inspection.probes import ProbeTarget, classify_command, classify_http_path, list_scripts
from zktui.core.inspection.unready_address import UnreadyAddress, find_unready_address, list_needed_routes
from zktui.core.interfaces import Clock, KubeClient, MemberClient
from zktui.core.kube.objects import Pod, PodSpec
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.server_address import DnsRoute
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.cluster_snapshot import (
    ClusterSnapshot,
    Observation,
    ScriptKey,
    ServiceKey,
    gather_by_key,
    observe,
)
from zktui.safety.snapshot.dependencies import gets_newest_template, read_if_allowed


def is_service_missing(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    """Return whether the API server answered that the pod's headless Service does not exist."""
    service = snapshot.services.get((pod.namespace, pod.subdomain))
    return service is not None and service.absent


def judge_address(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, restart: Restart) -> UnreadyAddress | None:
    """Apply `find_unready_address` to the member as it will be after this restart."""
    routes = _list_routes(snapshot, ensemble, pod)
    services: dict[str, Unstructured] = {}
    for route in routes:
        service = snapshot.services.get((pod.namespace, route.service))
        if service is None or service.absent:
            return None  # It was not requested, or the rule for election paths applies.
        if service.value is not None:
            services[route.service] = service.value
    return find_unready_address(routes, _classify_readiness(snapshot, ensemble, pod, restart), services)


def _list_routes(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> list[DnsRoute]:
    config = snapshot.get_config(ensemble)
    if config is None:
        return []
    return list_needed_routes(ensemble, pod, snapshot.get_member_pods(ensemble), config)


def _classify_readiness(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, restart: Restart) -> ProbeTarget:
    group = ensemble.get_owner_group(pod)
    server = _get_next_spec(snapshot, group, pod, restart).get_container(group.container)
    if server.readiness_path is not None:
        return classify_http_path(server.readiness_path)
    if not server.readiness_command:
        return ProbeTarget.NOTHING  # A test of the port needs no quorum either.

    scripts: dict[str, str] = {}
    for path in _list_lasting_scripts(snapshot, group, pod, restart):
        script = snapshot.probe_scripts.get((pod.uid, path))
        if script is not None and script.value is not None:
            scripts[path] = script.value
    return classify_command(server.readiness_command, scripts).target


def _get_next_spec(snapshot: ClusterSnapshot, group: Ensemble, pod: Pod, restart: Restart) -> PodSpec:
    if not gets_newest_template(snapshot, group, pod, restart):
        return pod.spec
    return (snapshot.get_statefulset(group).value or group.statefulset).template


def _list_lasting_scripts(snapshot: ClusterSnapshot, group: Ensemble, pod: Pod, restart: Restart) -> list[str]:
    """Return the scripts of the member's next readiness probe that it takes from the same place as the running pod."""
    spec = _get_next_spec(snapshot, group, pod, restart)
    paths = list_scripts(spec.get_container(group.container).readiness_command)
    owner = snapshot.get_statefulset(group).value or group.statefulset
    if pod.revision == owner.update_revision:
        return paths  # A webhook may have changed the image's name, and will do so again.

    def is_lasting(path: str) -> bool:
        return _find_source(spec, group.container, path) == _find_source(pod.spec, group.container, path)

    return list(filter(is_lasting, paths))


def _find_source(spec: PodSpec, container: str, path: str) -> RequiredObject | str:
    """Return the ConfigMap that a file comes from, or else the container's image."""
    config_maps = dict(spec.config_map_volumes)
    for volume, mount_path in spec.get_mounts(container):
        if volume in config_maps and PurePosixPath(path).is_relative_to(mount_path):
            return RequiredObject("ConfigMap", config_maps[volume])
    return spec.get_container(container).image


async def refresh_services(
    cluster: KubeClient, clock: Clock, snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble], max_age: float
) -> dict[ServiceKey, Observation[Unstructured]]:
    """Return the members' Services, and read those again whose answer is at least `max_age` seconds old."""
    kept: dict[ServiceKey, Observation[Unstructured]] = {}
    reads: dict[ServiceKey, Awaitable[Observation[Unstructured]]] = {}
    for key in dict.fromkeys(_iter_service_keys(snapshot, ensembles)):
        known = snapshot.services.get(key)
        if known and (known.denied or clock.now() - known.at < max_age):
            kept[key] = known
        else:
            reads[key] = _read_service(cluster, key, earlier=known)
    return kept | await gather_by_key(reads)


def _iter_service_keys(snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble]) -> Iterator[ServiceKey]:
    for ensemble in ensembles:
        for pod in snapshot.get_member_pods(ensemble):
            if pod.subdomain:
                yield pod.namespace, pod.subdomain
            for route in _list_routes(snapshot, ensemble, pod):
                yield pod.namespace, route.service


async def _read_service(
    cluster: KubeClient, key: ServiceKey, earlier: Observation[Unstructured] | None
) -> Observation[Unstructured]:
    namespace, name = key
    service = RequiredObject("Service", name)
    return await read_if_allowed(cluster, namespace, service, lambda: cluster.get_service(namespace, name), earlier)


async def refresh_probe_scripts(
    members: MemberClient,
    clock: Clock,
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pods: Sequence[Pod],
    retry_age: float,
) -> dict[ScriptKey, Observation[str]]:
    """Return the known readiness scripts of these pods, after reading those that can change a verdict.

    A script is read once for each pod. A read that failed is repeated after `retry_age` seconds.
    """
    uids = {pod.uid for pod in pods}
    known = {(uid, path): script for (uid, path), script in snapshot.probe_scripts.items() if uid in uids}

    def is_due(key: ScriptKey) -> bool:
        script = known.get(key)
        if script is None:
            return True
        return script.has_failed and not script.denied and clock.now() - script.at >= retry_age

    reads: dict[ScriptKey, Awaitable[Observation[str]]] = {}
    for pod in pods:
        for path in _list_decisive_scripts(snapshot, ensemble, pod):
            if is_due((pod.uid, path)):
                reads[pod.uid, path] = observe(members.search_script(ensemble, pod, path), path)
    return known | await gather_by_key(reads)


def _list_decisive_scripts(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> set[str]:
    paths: set[str] = set()
    for restart in Restart:
        if judge_address(snapshot, ensemble, pod, restart) is not None:
            paths.update(_list_lasting_scripts(snapshot, ensemble.get_owner_group(pod), pod, restart))
    return paths
