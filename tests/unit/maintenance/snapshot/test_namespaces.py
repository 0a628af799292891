"""Maintenance takes voters in several namespaces for one ensemble, as `status` does."""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from msgspec.structs import replace

from tests.unit.core.discovery.test_remote_voters import NOW, part, reports
from zktui.core.discovery.membership import MergedEnsemble
from zktui.core.discovery.remote_voters import evaluate_with_remote_voters
from zktui.core.interfaces import KubeClient, MemberClient, NoResponse, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.maintenance.model.run import Options
from zktui.maintenance.planner.preflight import check_ensemble
from zktui.maintenance.snapshot.affected_ensembles import find_ensembles
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.maintenance.snapshot.collect import read_ensemble_pods
from zktui.maintenance.snapshot.recreation import find_successors
from zktui.maintenance.state.stored_ensemble import ensemble_from_json, list_namespaces, owner_groups_to_json


class Namespaces:
    """A cluster and its servers, with one part of an ensemble in each namespace."""

    def __init__(self, *parts: MergedEnsemble) -> None:
        self.parts = {joined.ensemble.namespace: joined for joined in parts}

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        return Success(self.parts[namespace].pods, NOW)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        config = self.parts[ensemble.namespace].config
        return Success(config, NOW) if config is not None else NoResponse("no answer", NOW)

    async def find(self) -> tuple[Ensemble, ...]:
        shown = [joined.ensemble for joined in self.parts.values()]
        return await find_ensembles(cast(KubeClient, self), cast(MemberClient, self), shown, ClusterSnapshot(NOW, NOW))


async def test_the_parts_are_one_ensemble_with_all_pods() -> None:
    cluster = Namespaces(part("two", 3), part("one", 1, 2))
    (ensemble,) = await cluster.find()
    assert (ensemble.namespace, [crew.namespace for crew in ensemble.parts]) == ("one", ["one", "two"])
    pods = list((await read_ensemble_pods(cast(KubeClient, cluster), ensemble)).value or ())
    assert [pod.uid for pod in pods] == ["one-0", "one-1", "two-0"]
    assert find_successors(pods[0].key, None, pods) == [], "two/zk-0 does not replace one/zk-0"


async def test_a_part_that_does_not_answer_still_belongs() -> None:
    silent = part("two", 3)
    silent = silent._replace(config=None, owner_groups=(silent.owner_groups[0]._replace(config=None),))
    assert len(await Namespaces(part("one", 1, 2), silent).find()) == 1


async def test_status_and_maintenance_agree_on_hosts_without_svc() -> None:
    hosts = ("zk-0.zk-hs.one", "zk-1.zk-hs.one", "zk-0.zk-hs.two")
    one, two = part("one", 1, 2, hosts=hosts), part("two", 3, hosts=hosts)
    one = one._replace(ensemble=replace(one.ensemble, statefulset=replace(one.ensemble.statefulset, replicas=2)))
    assert len(await Namespaces(one, two).find()) == 1
    status = evaluate_with_remote_voters(one, (one, two), reports(one, two, leader="two-0"), NOW)
    assert status is not None and status[1].serving == 3


async def test_equal_names_or_a_copied_manifest_do_not_join_namespaces() -> None:
    short = ("zk-0.zk-hs", "zk-1.zk-hs", "zk-2.zk-hs")
    assert len(await Namespaces(part("one", 1, 2, 3, hosts=short), part("two", 1, 2, 3, hosts=short)).find()) == 2
    full = tuple(f"{host}.one.svc" for host in short)
    assert len(await Namespaces(part("one", 1, 2, 3, hosts=full), part("copy", 1, 2, 3, hosts=full)).find()) == 2


async def test_the_record_keeps_every_namespace() -> None:
    (ensemble,) = await Namespaces(part("one", 1, 2), part("two", 3)).find()
    stored = owner_groups_to_json(ensemble)
    assert list_namespaces([ensemble.key], [stored]) == {"one", "two"}
    assert ensemble_from_json(ensemble.key, stored, {crew.key.uid: crew for crew in ensemble.parts}) == ensemble


def test_a_leader_in_a_namespace_that_is_not_read_is_unknown_not_lost() -> None:
    one = part("one", 1, 2)
    key = one.ensemble.key
    facts = ClusterSnapshot(
        NOW,
        NOW,
        pods={key: Observation(NOW, one.pods, "")},
        configs={key: Observation(NOW, one.config, "")},
        reports=reports(one, leader="two-0"),
    )
    finding = next(check_ensemble(facts, one.ensemble, Options()))
    assert finding.code == "quorum-unknown" and "--all-namespaces" in finding.text
