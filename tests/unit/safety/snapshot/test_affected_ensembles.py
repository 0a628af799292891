"""Tests for finding the ensembles that a maintenance affects, from the configurations that the servers report."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import cast

from msgspec.structs import replace

from tests.unit.core.builders import make_pod, make_report, make_statefulset
from tests.unit.core.discovery.builders import ZOO_PODS, make_config, make_deployment_pod
from zktui.clients.zookeeper.status.multi_owner import MultiOwnerClient
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import KubeClient, MemberClient, NoResponse, Reply, Success
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.kube.overrides import Override, OverrideValue
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport, ServerMode
from zktui.safety.snapshot.affected_ensembles import find_ensembles
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation


@dataclass
class FakeServers:
    """A fake Kubernetes and member client whose servers report the entries of `configs`, keyed by pod name."""

    pods: Sequence[Pod]
    configs: dict[str, EnsembleConfig] = field(default_factory=dict[str, EnsembleConfig])
    mode: ServerMode = ServerMode.FOLLOWER
    queried: list[tuple[str, ...]] = field(default_factory=list[tuple[str, ...]])
    late: set[str] = field(default_factory=set[str])
    """The pods that miss their first query."""

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        return Success(tuple(pod for pod in self.pods if pod.namespace == namespace), 1.0)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        self.queried.append(tuple(pod.name for pod in pods))
        if late := self.late.intersection(self.queried[-1]):
            self.late -= late
            return NoResponse("timed out", 1.0)
        config = next((self.configs[pod.name] for pod in pods if pod.name in self.configs), None)
        return Success(config, 1.0) if config is not None else NoResponse("it tells nobody", 1.0)

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        return make_report(pod.key, self.mode, at=1.0)


async def find_ensemble_names(
    servers: FakeServers, node: str, *displayed: Ensemble, statefulsets: Sequence[StatefulSet] = ()
) -> list[str]:
    node_pods = tuple(pod for pod in servers.pods if pod.node == node)
    snapshot = ClusterSnapshot(
        1.0,
        1.0,
        pods_by_node={node: Observation(1.0, node_pods, "")},
        statefulsets={"default": Observation(1.0, tuple(statefulsets), "")},
    )
    cluster, members = cast(KubeClient, servers), cast(MemberClient, servers)
    return [ensemble.name for ensemble in await find_ensembles(cluster, members, displayed, snapshot)]


ZOO_CONFIG = make_config("zoo1", "zoo2", "zoo3")


async def test_one_server_on_node_brings_in_its_whole_ensemble() -> None:
    servers = FakeServers(ZOO_PODS, {pod.name: ZOO_CONFIG for pod in ZOO_PODS})
    assert await find_ensemble_names(servers, "n1") == ["zoo"]
    assert await find_ensemble_names(servers, "another") == []


async def test_server_that_misses_one_query_stays_in_its_ensemble() -> None:
    servers = FakeServers(ZOO_PODS, {pod.name: ZOO_CONFIG for pod in ZOO_PODS}, late={ZOO_PODS[0].name})
    assert await find_ensemble_names(servers, "n1") == ["zoo"]
    assert [servers.queried.count((pod.name,)) for pod in ZOO_PODS] == [2, 1, 1]


async def test_server_without_config_forms_ensemble_only_when_standalone() -> None:
    assert await find_ensemble_names(FakeServers(ZOO_PODS[:1]), "n1") == []
    assert await find_ensemble_names(FakeServers(ZOO_PODS[:1], mode=ServerMode.STANDALONE), "n1") == ["zoo1"]


async def test_user_override_forms_ensemble_without_any_config() -> None:
    """The ensemble's gates then stay closed, because its voters are unknown."""
    override = Override(ensemble=OverrideValue("registry", "config.toml line 1"))
    servers = FakeServers([replace(pod, override=override) for pod in ZOO_PODS])
    assert await find_ensemble_names(servers, "n1") == ["registry"]


async def test_sole_statefulset_is_not_queried() -> None:
    servers = FakeServers([make_pod("zk-0")])
    assert await find_ensemble_names(servers, "node-1", statefulsets=[make_statefulset()]) == ["zk"]
    assert servers.queried == []


async def test_ensemble_includes_statefulset_without_pod_on_node() -> None:
    """Without that StatefulSet, the known members would be too few for a quorum."""
    names = ("main-0", "main-1", "spare-0", "other-0")
    pods = [make_pod(name, owner_uid=name[:-2], node=f"n-{name}") for name in names]
    config = make_config(*(f"{name}.zk" for name in names[:3]))
    servers = FakeServers(pods, dict.fromkeys(names[:3], config) | {"other-0": make_config("other-0.zk")})
    statefulsets = [make_statefulset(name, uid=name) for name in ("main", "spare", "other")]
    snapshot = ClusterSnapshot(
        1.0,
        1.0,
        pods_by_node={"n": Observation(1.0, (pods[2],), "")},
        statefulsets={"default": Observation(1.0, tuple(statefulsets), "")},
    )
    (ensemble,) = await find_ensembles(cast(KubeClient, servers), cast(MemberClient, servers), (), snapshot)
    assert [group.name for group in ensemble.parts] == ["main", "spare"]


async def test_displayed_ensembles_come_first() -> None:
    (displayed,) = detect_ensembles([make_statefulset("zz", uid="other")])
    servers = FakeServers([make_pod("zk-0")], {"zk-0": make_config("zk-0.zk")})
    assert await find_ensemble_names(servers, "node-1", displayed, statefulsets=[make_statefulset()]) == ["zz", "zk"]


async def test_owner_groups_are_queried_separately_and_merged() -> None:
    (zoo,) = await find_ensembles_for_pods(ZOO_PODS)
    servers = FakeServers(ZOO_PODS, {pod.name: ZOO_CONFIG for pod in ZOO_PODS[:2]})
    reply = await MultiOwnerClient(cast(MemberClient, servers)).read_config(zoo, ZOO_PODS)
    assert isinstance(reply, Success)
    assert servers.queried == [(pod.name,) for pod in ZOO_PODS]
    assert [server.host for server in reply.value.servers] == ["zoo1", "zoo2", "zoo3"]
    unresponsive = FakeServers(ZOO_PODS)
    assert isinstance(await MultiOwnerClient(cast(MemberClient, unresponsive)).read_config(zoo, ZOO_PODS), NoResponse)


async def find_ensembles_for_pods(pods: Sequence[Pod]) -> tuple[Ensemble, ...]:
    servers = FakeServers(pods, {pod.name: ZOO_CONFIG for pod in pods})
    snapshot = ClusterSnapshot(1.0, 1.0, pods_by_node={"n1": Observation(1.0, tuple(pods), "")})
    return await find_ensembles(cast(KubeClient, servers), cast(MemberClient, servers), (), snapshot)


async def test_ensemble_owns_pods_of_next_deployment_revision() -> None:
    (zoo,) = await find_ensembles_for_pods(ZOO_PODS)
    assert zoo.owns(make_deployment_pod("zoo2", "7ff"))
