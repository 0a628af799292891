"""Tests that a maintenance treats voters in several namespaces as one ensemble, as `status` does."""

from collections.abc import Sequence
from typing import cast

from msgspec.structs import replace

from tests.unit.core.discovery.builders import NOW, make_part, make_reports
from zktui.core.discovery.merge_groups import MergedEnsemble
from zktui.core.discovery.remote_voters import evaluate_with_remote_voters
from zktui.core.interfaces import KubeClient, MemberClient, NoResponse, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.maintenance.model.options import Options
from zktui.maintenance.state.stored_ensemble import ensemble_from_json, list_namespaces, owner_groups_to_json
from zktui.safety.model.ways import Way
from zktui.safety.review.ensemble import check_ensemble
from zktui.safety.snapshot.affected_ensembles import find_ensembles
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.collect import read_ensemble_pods
from zktui.safety.snapshot.recreation import find_successors


class FakeNamespacedCluster:
    """A fake Kubernetes and member client with one part of an ensemble in each namespace."""

    def __init__(self, *parts: MergedEnsemble) -> None:
        self.parts = {part.ensemble.namespace: part for part in parts}

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        return Success(self.parts[namespace].pods, NOW)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        config = self.parts[ensemble.namespace].config
        return Success(config, NOW) if config is not None else NoResponse("no answer", NOW)

    async def discover_ensembles(self) -> tuple[Ensemble, ...]:
        displayed = [part.ensemble for part in self.parts.values()]
        return await find_ensembles(
            cast(KubeClient, self), cast(MemberClient, self), displayed, ClusterSnapshot(NOW, NOW)
        )


async def test_parts_merge_into_one_ensemble_with_all_pods() -> None:
    cluster = FakeNamespacedCluster(make_part("two", 3), make_part("one", 1, 2))
    (ensemble,) = await cluster.discover_ensembles()
    assert (ensemble.namespace, [group.namespace for group in ensemble.parts]) == ("one", ["one", "two"])
    pods = list((await read_ensemble_pods(cast(KubeClient, cluster), ensemble)).value or ())
    assert [pod.uid for pod in pods] == ["one-0", "one-1", "two-0"]
    assert find_successors(pods[0].key, None, pods) == [], "two/zk-0 does not replace one/zk-0"


async def test_unresponsive_part_still_belongs_to_ensemble() -> None:
    unresponsive = make_part("two", 3)
    unresponsive = unresponsive._replace(
        config=None, owner_groups=(unresponsive.owner_groups[0]._replace(config=None),)
    )
    assert len(await FakeNamespacedCluster(make_part("one", 1, 2), unresponsive).discover_ensembles()) == 1


async def test_status_and_maintenance_agree_on_hosts_without_svc() -> None:
    hosts = ("zk-0.zk-hs.one", "zk-1.zk-hs.one", "zk-0.zk-hs.two")
    first, second = make_part("one", 1, 2, hosts=hosts), make_part("two", 3, hosts=hosts)
    first = first._replace(
        ensemble=replace(first.ensemble, statefulset=replace(first.ensemble.statefulset, replicas=2))
    )
    assert len(await FakeNamespacedCluster(first, second).discover_ensembles()) == 1
    status = evaluate_with_remote_voters(first, (first, second), make_reports(first, second, leader="two-0"), NOW)
    assert status is not None and status[1].serving == 3


async def test_equal_names_or_copied_manifest_do_not_merge_namespaces() -> None:
    short_hosts = ("zk-0.zk-hs", "zk-1.zk-hs", "zk-2.zk-hs")
    parts = make_part("one", 1, 2, 3, hosts=short_hosts), make_part("two", 1, 2, 3, hosts=short_hosts)
    assert len(await FakeNamespacedCluster(*parts).discover_ensembles()) == 2
    qualified_hosts = tuple(f"{host}.one.svc" for host in short_hosts)
    parts = make_part("one", 1, 2, 3, hosts=qualified_hosts), make_part("copy", 1, 2, 3, hosts=qualified_hosts)
    assert len(await FakeNamespacedCluster(*parts).discover_ensembles()) == 2


async def test_record_keeps_every_namespace() -> None:
    (ensemble,) = await FakeNamespacedCluster(make_part("one", 1, 2), make_part("two", 3)).discover_ensembles()
    stored = owner_groups_to_json(ensemble)
    assert list_namespaces([ensemble.key], [stored]) == {"one", "two"}
    assert ensemble_from_json(ensemble.key, stored, {group.key.uid: group for group in ensemble.parts}) == ensemble


def test_leader_in_unread_namespace_is_unknown_rather_than_lost() -> None:
    part = make_part("one", 1, 2)
    key = part.ensemble.key
    snapshot = ClusterSnapshot(
        NOW,
        NOW,
        pods={key: Observation(NOW, part.pods, "")},
        configs={key: Observation(NOW, part.config, "")},
        reports=make_reports(part, leader="two-0"),
    )
    finding = next(check_ensemble(snapshot, part.ensemble, Way.DRAIN, part.pods, Options()))
    assert finding.code == "quorum-unknown" and "--all-namespaces" in finding.text
