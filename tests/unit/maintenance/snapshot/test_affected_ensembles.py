"""Which ensembles a maintenance has to do with, by what the servers tell when it is reviewed."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import cast

from msgspec.structs import replace

from tests.unit.core.builders import pod, report, statefulset
from tests.unit.core.discovery.test_membership import ZOOS, deployed, told
from zktui.clients.zookeeper.status.multi_owner import MultiOwnerClient, ServerClient
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import KubeClient, MemberClient, NoResponse, Reply, Success
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.kube.overrides import Override, OverrideValue
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport, ServerMode
from zktui.maintenance.snapshot.affected_ensembles import find_ensembles
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation


@dataclass
class Told:
    """A cluster whose servers tell what `lines` has, by pod name."""

    pods_: Sequence[Pod]
    lines: dict[str, EnsembleConfig] = field(default_factory=dict[str, EnsembleConfig])
    mode: ServerMode = ServerMode.FOLLOWER
    asked: list[tuple[str, ...]] = field(default_factory=list[tuple[str, ...]])

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        return Success(tuple(each for each in self.pods_ if each.namespace == namespace), 1.0)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        self.asked.append(tuple(each.name for each in pods))
        found = next((self.lines[each.name] for each in pods if each.name in self.lines), None)
        return Success(found, 1.0) if found is not None else NoResponse("it tells nobody", 1.0)

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        return report(pod.key, self.mode, at=1.0)


async def found(servers: Told, node: str, *shown: Ensemble, sets: Sequence[StatefulSet] = ()) -> list[str]:
    here = tuple(each for each in servers.pods_ if each.node == node)
    facts = ClusterSnapshot(
        1.0,
        1.0,
        pods_by_node={node: Observation(1.0, here, "")},
        statefulsets={"default": Observation(1.0, tuple(sets), "")},
    )
    cluster, members = cast(KubeClient, servers), cast(MemberClient, servers)
    return [each.name for each in await find_ensembles(cluster, members, shown, facts)]


LINES = told("zoo1", "zoo2", "zoo3")


async def test_one_server_on_the_node_brings_all_of_its_ensemble() -> None:
    servers = Told(ZOOS, {each.name: LINES for each in ZOOS})
    assert await found(servers, "n1") == ["zoo"]
    assert await found(servers, "another") == []


async def test_who_tells_nothing_belongs_to_no_ensemble_unless_it_stands_alone() -> None:
    assert await found(Told(ZOOS[:1]), "n1") == []
    assert await found(Told(ZOOS[:1], mode=ServerMode.STANDALONE), "n1") == ["zoo1"]


async def test_what_the_user_calls_one_ensemble_is_one_whoever_tells_nothing() -> None:
    """Its gates stay closed then: it is not known who votes."""
    together = Override(ensemble=OverrideValue("registry", "config.toml line 1"))
    assert await found(Told([replace(each, override=together) for each in ZOOS]), "n1") == ["registry"]


async def test_a_statefulset_that_is_alone_is_not_asked() -> None:
    servers = Told([pod("zk-0")])
    assert await found(servers, "node-1", sets=[statefulset()]) == ["zk"]
    assert servers.asked == []


async def test_the_rest_of_its_ensemble_may_be_another_statefulset_with_no_pod_on_the_node() -> None:
    """Without it those who are there would be too few for a quorum."""
    names = ("main-0", "main-1", "spare-0", "other-0")
    pods = [pod(name, owner=name[:-2], node=f"n-{name}") for name in names]
    line = told(*(f"{name}.zk" for name in names[:3]))
    servers = Told(pods, dict.fromkeys(names[:3], line) | {"other-0": told("other-0.zk")})
    sets = [statefulset(name, uid=name) for name in ("main", "spare", "other")]
    facts = ClusterSnapshot(
        1.0,
        1.0,
        pods_by_node={"n": Observation(1.0, (pods[2],), "")},
        statefulsets={"default": Observation(1.0, tuple(sets), "")},
    )
    (whole,) = await find_ensembles(cast(KubeClient, servers), cast(MemberClient, servers), (), facts)
    assert [crew.name for crew in whole.parts] == ["main", "spare"]


async def test_what_is_on_the_screen_comes_first() -> None:
    (shown,) = detect_ensembles([statefulset("zz", uid="other")])
    servers = Told([pod("zk-0")], {"zk-0": told("zk-0.zk")})
    assert await found(servers, "node-1", shown, sets=[statefulset()]) == ["zz", "zk"]


async def test_crews_are_asked_each_by_itself_and_tell_together() -> None:
    (zoo,) = await find_ensembles_of(ZOOS)
    servers = Told(ZOOS, {each.name: LINES for each in ZOOS[:2]})
    reply = await MultiOwnerClient(cast(ServerClient, servers)).read_config(zoo, ZOOS)
    assert isinstance(reply, Success)
    assert servers.asked == [(each.name,) for each in ZOOS]
    assert [server.host for server in reply.value.servers] == ["zoo1", "zoo2", "zoo3"]
    silent = Told(ZOOS)
    assert isinstance(await MultiOwnerClient(cast(ServerClient, silent)).read_config(zoo, ZOOS), NoResponse)


async def find_ensembles_of(pods: Sequence[Pod]) -> tuple[Ensemble, ...]:
    servers = Told(pods, {each.name: LINES for each in pods})
    facts = ClusterSnapshot(1.0, 1.0, pods_by_node={"n1": Observation(1.0, tuple(pods), "")})
    return await find_ensembles(cast(KubeClient, servers), cast(MemberClient, servers), (), facts)


async def test_a_deployments_next_revision_is_of_the_same_ensemble() -> None:
    (zoo,) = await find_ensembles_of(ZOOS)
    assert zoo.owns(deployed("zoo2", "7ff"))
