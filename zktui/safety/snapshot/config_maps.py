"""Reads the voter lists in the ConfigMaps of the members whose spec has none. This is optional."""

from collections.abc import Awaitable, Iterable, Iterator

from zktui.core.diagnosis.startup_lists import list_config_maps
from zktui.core.interfaces import Clock, KubeClient, Reply, Success
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.declared_voters import ConfigMapVoters, parse_config_map, parse_container_voters
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, ConfigMapKey, Observation, gather_by_key
from zktui.safety.snapshot.dependencies import read_if_allowed


async def refresh_config_maps(
    cluster: KubeClient, clock: Clock, snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble], max_age: float
) -> dict[ConfigMapKey, Observation[ConfigMapVoters]]:
    """Return what the ConfigMaps declare, and read those again whose answer is at least `max_age` seconds old."""
    kept: dict[ConfigMapKey, Observation[ConfigMapVoters]] = {}
    reads: dict[ConfigMapKey, Awaitable[Observation[ConfigMapVoters]]] = {}
    for key in dict.fromkeys(_iter_keys(snapshot, ensembles)):
        known = snapshot.config_maps.get(key)
        if known and (known.denied or clock.now() - known.at < max_age):
            kept[key] = known
        else:
            reads[key] = _read(cluster, key, earlier=known)
    return kept | await gather_by_key(reads)


def _iter_keys(snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble]) -> Iterator[ConfigMapKey]:
    for ensemble in ensembles:
        for group in ensemble.parts:
            statefulset = snapshot.get_statefulset(group).value or group.statefulset
            pods = (pod for pod in snapshot.get_member_pods(ensemble) if group.owns(pod))
            for spec in (statefulset.template, *(pod.spec for pod in pods)):
                if parse_container_voters(spec.get_container(group.container)) is None:
                    yield from ((group.namespace, name) for name in list_config_maps(spec))


async def _read(
    cluster: KubeClient, key: ConfigMapKey, earlier: Observation[ConfigMapVoters] | None
) -> Observation[ConfigMapVoters]:
    namespace, name = key

    async def request() -> Reply[ConfigMapVoters]:
        reply = await cluster.get_config_map(namespace, name)
        return Success(parse_config_map(reply.value), reply.at) if isinstance(reply, Success) else reply

    return await read_if_allowed(cluster, namespace, RequiredObject("ConfigMap", name), request, earlier)
