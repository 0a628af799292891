"""Tests for merging owner groups into ensembles, and for the names of the merged ensembles."""

import random
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_report, make_statefulset
from tests.unit.core.discovery.builders import (
    SPEC,
    ZOO_PODS,
    make_config,
    make_deployment_pod,
    make_owner_groups,
    make_pod,
)
from zktui.core.discovery.merge_groups import MergedEnsemble, OwnerGroup, merge_owner_groups
from zktui.core.discovery.owner_groups import OwnerGroupRegistry, group_pods_by_owner
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodSpec
from zktui.core.kube.overrides import Override, OverrideValue
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Server, ServerMode, ServerRole


def summarize_merge(groups: Sequence[OwnerGroup]) -> list[tuple[str, list[str]]]:
    return [(merged.ensemble.name, [pod.name for pod in merged.pods]) for merged in merge_owner_groups(groups)]


def test_three_deployments_with_same_membership_are_one_ensemble() -> None:
    config = make_config("zoo1", "zoo2", "zoo3")
    (merged,) = merge_owner_groups(make_owner_groups(ZOO_PODS, config, config, config))
    assert merged.ensemble.name == "zoo"
    assert merged.ensemble.owner_names == ("deployment/zoo1", "deployment/zoo2", "deployment/zoo3")
    assert merged.ensemble.key.uid == "rs-zoo1-5d9"
    assert all(merged.ensemble.owns(pod) for pod in ZOO_PODS)
    assert merged.ensemble.statefulset.replicas == 3
    assert merged.config is not None
    assert [server.myid for server in merged.config.voters] == [1, 2, 3]


def merge_with_silent_member(host: str) -> tuple[MergedEnsemble, ...]:
    silent = replace(ZOO_PODS[1], hostname="second", subdomain="peers", ip="10.0.0.2")
    config = make_config("zoo1", host, "zoo3")
    return merge_owner_groups(make_owner_groups([ZOO_PODS[0], silent, ZOO_PODS[2]], config, None, config))


@pytest.mark.parametrize(
    "host", ["zoo2", "zoo2.default", "zoo2.default.svc.cluster.local", "second.peers", "second.peers.default.svc"]
)
def test_group_without_config_joins_the_ensemble_that_names_its_pod(host: str) -> None:
    (merged,) = merge_with_silent_member(host)
    assert merged.config.find_server(merged.pods[1], merged.pods).myid == 2


@pytest.mark.parametrize(
    "host", ["other", "zoo2.staging.svc", "zoo2.example.com", "second", "second.others.default.svc", "10.0.0.2"]
)
def test_group_without_config_stays_apart_if_no_line_names_its_pod(host: str) -> None:
    assert [merged.ensemble.name for merged in merge_with_silent_member(host)] == ["zoo", "zoo2"]


@pytest.mark.parametrize(
    ("hosts", "other_hosts", "same"),
    [
        (("zk1", "zk2"), ("zk1", "zk2"), True),
        (("zk1", "zk2"), ("zk1", "zk2", "zk3"), True),  # zk3 is being added
        (("zk1", "zk2"), ("zk1.default.svc.cluster.local", "zk2.default.svc.cluster.local"), True),
        (("zk-0.zk", "zk-1.zk"), ("zk-0.zk.default.svc", "zk-1.zk.default.svc"), True),
        (("zk1", "zk2"), ("ZK1", "x"), True),
        (("zk1", "zk2"), ("zk2", "zk1"), False),
        (("zk1", "zk2", "zk3"), ("zoo1", "zoo2", "zoo3"), False),
        (("10.0.0.1", "10.0.0.2"), ("10.0.0.1", "10.0.0.2"), True),
        (("fd00::1", "fd00::2"), ("fd00:0:0:0:0:0:0:1", "fd00::2"), True),
        (("0.0.0.0", "zk2"), ("zk1", "0.0.0.0"), True),  # each server lists itself as 0.0.0.0
        (("0.0.0.0", "zk2", "zk3"), ("zk1", "0.0.0.0", "zk3"), True),
        (("0.0.0.0",), ("0.0.0.0",), False),
        (("0.0.0.0", "zk2"), ("0.0.0.0", "zoo2"), False),
    ],
)
def test_groups_that_name_same_server_are_merged(
    hosts: tuple[str, ...], other_hosts: tuple[str, ...], same: bool
) -> None:
    groups = make_owner_groups(ZOO_PODS[:2], make_config(*hosts), make_config(*other_hosts))
    assert len(merge_owner_groups(groups)) == (1 if same else 2)
    assert len(merge_owner_groups(reversed(groups))) == (1 if same else 2)


def test_same_short_hosts_in_two_namespaces_are_two_ensembles() -> None:
    config = make_config("zk1", "zk2")
    pods = [make_deployment_pod(f"zk{n}", namespace=namespace) for namespace in ("a", "b") for n in (1, 2)]
    ensembles = merge_owner_groups(make_owner_groups(pods, *[config] * 4))
    assert [(merged.ensemble.namespace, len(merged.pods)) for merged in ensembles] == [("a", 2), ("b", 2)]


def test_client_port_distinguishes_ensembles_on_same_nodes() -> None:
    """With hostNetwork, both ensembles use the nodes' names as hosts."""
    first, second = (EnsembleConfig((Server(1, "node-1", client_port=port),)) for port in (2181, 12181))
    assert len(merge_owner_groups(make_owner_groups(ZOO_PODS[:2], first, second))) == 2


def test_ensemble_override_merges_and_splits_groups() -> None:
    def with_override(group: OwnerGroup, name: str) -> OwnerGroup:
        statefulset = replace(
            group.ensemble.statefulset, override=Override(ensemble=OverrideValue(name, "an annotation"))
        )
        return group._replace(ensemble=replace(group.ensemble, statefulset=statefulset))

    unconfigured = make_owner_groups(ZOO_PODS, None, None, None)
    (merged,) = merge_owner_groups([with_override(group, "main") for group in unconfigured])
    assert (merged.ensemble.name, len(merged.pods)) == ("main", 3)
    config = make_config("zoo1", "zoo2", "zoo3")
    configured = make_owner_groups(ZOO_PODS, config, config, config)
    overridden = [with_override(group, name) for group, name in zip(configured, "aab", strict=True)]
    assert len(merge_owner_groups(overridden)) == 2


def test_single_statefulset_keeps_its_name() -> None:
    (plain,) = detect_ensembles([make_statefulset(template_labels={"app.kubernetes.io/instance": "release"})])
    (merged,) = merge_owner_groups([OwnerGroup(plain, (), make_config("zk-0.zk"))])
    assert merged.ensemble is plain
    assert merged.ensemble.is_statefulset
    overridden = replace(plain.statefulset, override=Override(ensemble=OverrideValue("main", "config.toml line 1")))
    (merged,) = merge_owner_groups([OwnerGroup(replace(plain, statefulset=overridden))])
    assert (merged.ensemble.name, merged.ensemble.names) == ("zk", ("zk", "main")), "the override adds an alias"


def test_two_statefulsets_are_named_after_instance_label() -> None:
    """Stackable creates one StatefulSet for each role group of a cluster."""
    labels = {"app.kubernetes.io/instance": "simple-zk"}
    ensembles = detect_ensembles(
        [make_statefulset(f"simple-zk-{group}", template_labels=labels) for group in ("primary", "secondary")]
    )
    config = make_config("simple-zk-primary-0.p", "simple-zk-primary-1.p", "simple-zk-secondary-0.s")
    (merged,) = merge_owner_groups(OwnerGroup(ensemble, (), config) for ensemble in ensembles)
    assert (merged.ensemble.name, merged.ensemble.key.uid) == ("simple-zk", "sts-simple-zk-primary")
    assert not merged.ensemble.is_statefulset
    assert merged.ensemble.names == ("simple-zk", "simple-zk-primary", "simple-zk-secondary")


def test_configs_of_groups_are_combined() -> None:
    """A weight or a vote from any group's config is kept. A server's entry for itself takes another config's host."""
    a, b = ZOO_PODS[:2]
    config_a = EnsembleConfig((Server(1, a.name), Server(2, "zoo2", group=1, weight=3)), server_ids={a.uid: 1}, at=3.0)
    config_b = EnsembleConfig(
        (Server(1, "zoo1", ServerRole.OBSERVER), Server(2, b.name)), server_ids={b.uid: 2}, at=2.0
    )
    (merged,) = merge_owner_groups(make_owner_groups([a, b], config_a, config_b))
    assert merged.config is not None
    assert merged.config.servers == (Server(1, "zoo1"), Server(2, "zoo2", group=1, weight=3))
    assert (dict(merged.config.server_ids), merged.config.at) == ({a.uid: 1, b.uid: 2}, 2.0)
    assert merged.config.voter_views is not None
    assert [len(merged.config.voter_views[pod.uid].servers) for pod in (a, b)] == [2, 2]


def test_only_newest_config_version_is_used() -> None:
    """A dynamic reconfiguration has reached only one of the groups."""
    (merged,) = merge_owner_groups(
        make_owner_groups(
            ZOO_PODS[:2], make_config("zoo1", "zoo2", "old"), make_config("zoo1", "zoo2", version="100000003")
        )
    )
    assert merged.config is not None
    assert [server.host for server in merged.config.servers] == ["zoo1", "zoo2"]


@pytest.mark.slow
def test_merge_is_order_independent_and_never_splits_ensemble() -> None:
    """Merge the shuffled groups of random ensembles, in which some servers list themselves as 0.0.0.0."""
    rng = random.Random(7)
    for _ in range(200):
        sizes = [rng.randint(3, 7) for _ in range(rng.randint(1, 4))]
        groups: list[OwnerGroup] = []
        for number, size in enumerate(sizes):
            hosts = [f"zk{number}-{n}" for n in range(size)]
            for n in range(size):
                listed_hosts = ["0.0.0.0" if i == n and rng.random() < 0.5 else host for i, host in enumerate(hosts)]
                pod = make_deployment_pod(f"e{number}x{n}")
                groups += make_owner_groups([pod], make_config(*listed_hosts, ids={pod.uid: n + 1}))
        rng.shuffle(groups)
        merged = merge_owner_groups(groups)
        assert sorted(len(ensemble.owner_groups) for ensemble in merged) == sorted(sizes)
        for ensemble in merged:
            assert len({group.ensemble.name.partition("x")[0] for group in ensemble.owner_groups}) == 1


# --- pod owners ---


def test_pods_of_any_owner_kind_form_owner_groups() -> None:
    podset = OwnerReference("StrimziPodSet", "my-cluster-zookeeper", "ps", "core.strimzi.io/v1beta2")
    pods = [
        make_pod("my-cluster-zookeeper-0", podset, labels={"strimzi.io/name": "x", "pod": "0"}),
        make_pod("my-cluster-zookeeper-1", podset, labels={"strimzi.io/name": "x", "pod": "1"}),
        make_pod("bare", None),
        make_pod("zk-0", OwnerReference("StatefulSet", "zk", "sts", "apps/v1")),
        make_deployment_pod("zoo1"),
    ]
    by_owner = {group.owner_names: (group, owned) for group, owned in group_pods_by_owner(pods)}
    assert set(by_owner) == {("strimzipodset/my-cluster-zookeeper",), ("pod/bare",), ("deployment/zoo1",)}
    group, owned = by_owner["strimzipodset/my-cluster-zookeeper",]
    assert len(owned) == 2
    assert group.statefulset.template_labels == {"strimzi.io/name": "x"}, "only the labels that all pods share"
    assert not group.is_statefulset


def test_idle_and_finished_pods_form_no_owner_group() -> None:
    idle_spec = PodSpec(containers=(Container("main", "zookeeper:3.9", ("sleep", "60")),))
    pods = [Pod("default", "a", "a", spec=idle_spec), Pod("default", "b", "b", phase="Failed", spec=SPEC)]
    assert group_pods_by_owner(pods) == ()


def test_successor_belongs_to_same_owner_group() -> None:
    ((zoo, _),) = group_pods_by_owner([make_deployment_pod("zoo1")])
    assert zoo.owns(make_pod("zoo1-5d9-y", OwnerReference("ReplicaSet", "zoo1-5d9", "rs-zoo1-5d9")))
    assert zoo.owns(make_deployment_pod("zoo1", "7ff")), "a pod of the Deployment's next revision"
    assert not zoo.owns(make_deployment_pod("zoo2"))
    assert not zoo.owns(make_deployment_pod("zoo1", namespace="other"))
    ((bare, _),) = group_pods_by_owner([make_pod("bare", None)])
    assert bare.owns(Pod("default", "bare", "again", spec=SPEC))
    assert not bare.owns(make_pod("other", None))


def test_ensemble_keeps_its_key_while_pod_is_replaced() -> None:
    registry, config = OwnerGroupRegistry(), make_config("zoo1", "zoo2", "zoo3")

    def update(pods: Sequence[Pod]) -> tuple[tuple[str, str, str], int]:
        (merged,) = registry.update((), pods, lambda _: config)
        return merged.ensemble.key, len(merged.pods)

    key, _ = update(ZOO_PODS)
    assert update(ZOO_PODS[1:]) == (key, 2)
    assert update([*ZOO_PODS[1:], make_deployment_pod("zoo1", "7ff")]) == (key, 3)
    assert registry.update((), (), lambda _: config) == ()


def test_statefulset_without_pods_is_still_listed() -> None:
    groups = [OwnerGroup(ensemble) for ensemble in detect_ensembles([make_statefulset()])]
    assert [merged.ensemble.name for merged in OwnerGroupRegistry().update(groups, (), lambda _: None)] == ["zk"]


def make_ensemble_with_observers(observers: int = 2) -> MergedEnsemble:
    """Return an ensemble with its voters in one StatefulSet and its observers in another."""
    ids_by_statefulset = {"zk": (1, 2, 3), "zk-obs": tuple(range(4, 4 + observers))}
    hosts = {
        myid: f"{name}-{n}.{name}.default.svc" for name, ids in ids_by_statefulset.items() for n, myid in enumerate(ids)
    }
    roles = {myid: ServerRole.OBSERVER if myid > 3 else ServerRole.PARTICIPANT for myid in hosts}
    servers = tuple(Server(myid, host, roles[myid]) for myid, host in hosts.items())
    groups: list[OwnerGroup] = []
    for name, ids in ids_by_statefulset.items():
        (ensemble,) = detect_ensembles([make_statefulset(name)])
        pods = tuple(
            make_pod(f"{name}-{n}", OwnerReference("StatefulSet", name, f"sts-{name}")) for n in range(len(ids))
        )
        server_ids = {pod.uid: myid for pod, myid in zip(pods, ids, strict=True)}
        groups.append(OwnerGroup(ensemble, pods, EnsembleConfig(servers, "0", "conf", 1.0, server_ids=server_ids)))
    (merged,) = merge_owner_groups(groups)
    return merged


@pytest.mark.parametrize("down", ["", "zk-1", "zk-obs-0"])
def test_observer_statefulset_joins_ensemble_but_does_not_count_for_quorum(down: str) -> None:
    merged = make_ensemble_with_observers()
    assert merged.ensemble.owner_names == ("statefulset/zk", "statefulset/zk-obs")
    roles = {"zk-0": ServerMode.LEADER, "zk-1": ServerMode.FOLLOWER, "zk-2": ServerMode.FOLLOWER}
    modes = {
        pod.uid: ServerMode.UNREACHABLE if pod.name == down else roles.get(pod.name, ServerMode.OBSERVER)
        for pod in merged.pods
    }
    members = assemble_members(
        merged.pods, {p.uid: make_report(p.key, modes[p.uid]) for p in merged.pods}, merged.config
    )
    quorum = evaluate_quorum(members, merged.config, 1000.0)
    assert (quorum.health, quorum.voters, quorum.serving) == (QuorumHealth.QUORUM, 3, 2 if down == "zk-1" else 3)
    removable = {
        member.pod.name for member in members if check_removal(members, merged.config, member.pod.uid, 1000.0).ok
    }
    expected = {"zk-1", "zk-obs-0", "zk-obs-1"} if down == "zk-1" else {pod.name for pod in merged.pods}
    assert removable == expected
