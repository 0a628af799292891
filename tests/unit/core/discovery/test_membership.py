"""Which crews are one ensemble, and how that is called."""

from __future__ import annotations

import random
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import report, statefulset
from zktui.core.discovery.membership import MergedEnsemble, OwnerGroup, merge_owner_groups
from zktui.core.discovery.owner_groups import OwnerGroupRegistry, group_pods_by_owner
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.kube.labels import NO_LABELS, Labels
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodSpec
from zktui.core.kube.overrides import Override, OverrideValue
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Server, ServerMode, ServerRole

SPEC = PodSpec(containers=(Container("zookeeper", "zookeeper:3.9"),))


def pod(name: str, owner: OwnerReference | None, namespace: str = "default", labels: Labels = NO_LABELS) -> Pod:
    return Pod(namespace, name, f"uid-{name}", node="n1", phase="Running", labels=labels, owner=owner, spec=SPEC)


def deployed(name: str, revision: str = "5d9", namespace: str = "default") -> Pod:
    """The pod of a Deployment with one replica."""
    owner = OwnerReference("ReplicaSet", f"{name}-{revision}", f"rs-{name}-{revision}")
    return pod(f"{name}-{revision}-x", owner, namespace, {"app": "zk", "pod-template-hash": revision})


def told(*hosts: str, ids: dict[str, int] | None = None, version: str = "0") -> EnsembleConfig:
    servers = tuple(Server(n, host) for n, host in enumerate(hosts, start=1))
    return EnsembleConfig(servers, version, "conf", 1.0, server_ids=ids or {})


def crews(pods: Sequence[Pod], *configs: EnsembleConfig | None) -> list[OwnerGroup]:
    return [
        OwnerGroup(crew, mine, config) for (crew, mine), config in zip(group_pods_by_owner(pods), configs, strict=True)
    ]


def names(found: Sequence[OwnerGroup]) -> list[tuple[str, list[str]]]:
    return [(joined.ensemble.name, [pod.name for pod in joined.pods]) for joined in merge_owner_groups(found)]


ZOOS = [deployed(f"zoo{n}") for n in (1, 2, 3)]
"""Three Deployments with a Service each."""


def test_three_deployments_that_tell_one_membership_are_one_ensemble() -> None:
    lines = told("zoo1", "zoo2", "zoo3")
    (found,) = merge_owner_groups(crews(ZOOS, lines, lines, lines))
    assert found.ensemble.name == "zoo"
    assert found.ensemble.owner_names == ("deployment/zoo1", "deployment/zoo2", "deployment/zoo3")
    assert found.ensemble.key.uid == "rs-zoo1-5d9"
    assert all(found.ensemble.owns(each) for each in ZOOS)
    assert found.ensemble.statefulset.replicas == 3
    assert found.config is not None
    assert [server.myid for server in found.config.voters] == [1, 2, 3]


def test_who_has_not_told_stands_alone() -> None:
    lines = told("zoo1", "zoo2", "zoo3")
    assert names(crews(ZOOS, lines, None, lines)) == [
        ("zoo", ["zoo1-5d9-x", "zoo3-5d9-x"]),
        ("zoo2", ["zoo2-5d9-x"]),
    ]


@pytest.mark.parametrize(
    ("one", "other", "same"),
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
        (("0.0.0.0", "zk2"), ("zk1", "0.0.0.0"), True),  # each gives its own line so
        (("0.0.0.0", "zk2", "zk3"), ("zk1", "0.0.0.0", "zk3"), True),
        (("0.0.0.0",), ("0.0.0.0",), False),
        (("0.0.0.0", "zk2"), ("0.0.0.0", "zoo2"), False),
    ],
)
def test_who_names_the_same_server_belongs_together(one: tuple[str, ...], other: tuple[str, ...], same: bool) -> None:
    found = crews(ZOOS[:2], told(*one), told(*other))
    assert len(merge_owner_groups(found)) == (1 if same else 2)
    assert len(merge_owner_groups(reversed(found))) == (1 if same else 2)


def test_the_same_text_in_two_namespaces_is_two_ensembles() -> None:
    lines = told("zk1", "zk2")
    pods = [deployed(f"zk{n}", namespace=namespace) for namespace in ("a", "b") for n in (1, 2)]
    assert [(j.ensemble.namespace, len(j.pods)) for j in merge_owner_groups(crews(pods, *[lines] * 4))] == [
        ("a", 2),
        ("b", 2),
    ]


def test_one_port_on_each_node_for_two_ensembles_tells_them_apart() -> None:
    """With hostNetwork both name the nodes."""
    one, other = (EnsembleConfig((Server(1, "node-1", client_port=port),)) for port in (2181, 12181))
    assert len(merge_owner_groups(crews(ZOOS[:2], one, other))) == 2


def test_the_users_word_joins_and_parts() -> None:
    def with_word(crew: OwnerGroup, word: str) -> OwnerGroup:
        made = replace(crew.ensemble.statefulset, override=Override(ensemble=OverrideValue(word, "an annotation")))
        return crew._replace(ensemble=replace(crew.ensemble, statefulset=made))

    silent = crews(ZOOS, None, None, None)
    (found,) = merge_owner_groups([with_word(crew, "main") for crew in silent])
    assert (found.ensemble.name, len(found.pods)) == ("main", 3)
    lines = told("zoo1", "zoo2", "zoo3")
    assert (
        len(merge_owner_groups([with_word(c, w) for c, w in zip(crews(ZOOS, lines, lines, lines), "aab", strict=True)]))
        == 2
    )


def test_one_statefulset_alone_is_called_as_ever() -> None:
    (plain,) = detect_ensembles([statefulset(template_labels={"app.kubernetes.io/instance": "release"})])
    (found,) = merge_owner_groups([OwnerGroup(plain, (), told("zk-0.zk"))])
    assert found.ensemble is plain
    assert found.ensemble.is_statefulset
    given = replace(plain.statefulset, override=Override(ensemble=OverrideValue("main", "config.toml line 1")))
    (found,) = merge_owner_groups([OwnerGroup(replace(plain, statefulset=given))])
    assert (found.ensemble.name, found.ensemble.names) == ("zk", ("zk", "main")), "and answers to the name it was given"


def test_two_statefulsets_are_called_by_their_instance() -> None:
    """Role groups of one cluster, as Stackable makes them."""
    labels = {"app.kubernetes.io/instance": "simple-zk"}
    sets = detect_ensembles(
        [statefulset(f"simple-zk-{group}", template_labels=labels) for group in ("primary", "secondary")]
    )
    lines = told("simple-zk-primary-0.p", "simple-zk-primary-1.p", "simple-zk-secondary-0.s")
    (found,) = merge_owner_groups(OwnerGroup(each, (), lines) for each in sets)
    assert (found.ensemble.name, found.ensemble.key.uid) == ("simple-zk", "sts-simple-zk-primary")
    assert not found.ensemble.is_statefulset
    assert found.ensemble.names == ("simple-zk", "simple-zk-primary", "simple-zk-secondary")


def test_what_crews_tell_is_put_together() -> None:
    """Weights, observers and voters that anybody knows of; the others know the name of who calls itself 0.0.0.0."""
    a, b = ZOOS[:2]
    mine = EnsembleConfig((Server(1, a.name), Server(2, "zoo2", group=1, weight=3)), server_ids={a.uid: 1}, at=3.0)
    theirs = EnsembleConfig((Server(1, "zoo1", ServerRole.OBSERVER), Server(2, b.name)), server_ids={b.uid: 2}, at=2.0)
    (found,) = merge_owner_groups(crews([a, b], mine, theirs))
    assert found.config is not None
    assert found.config.servers == (Server(1, "zoo1"), Server(2, "zoo2", group=1, weight=3))
    assert (dict(found.config.server_ids), found.config.at) == ({a.uid: 1, b.uid: 2}, 2.0)
    assert found.config.voter_views is not None
    assert [len(found.config.voter_views[each.uid].servers) for each in (a, b)] == [2, 2]


def test_only_the_newest_version_counts() -> None:
    """A live reconfiguration has come to one of them."""
    (found,) = merge_owner_groups(
        crews(ZOOS[:2], told("zoo1", "zoo2", "old"), told("zoo1", "zoo2", version="100000003"))
    )
    assert found.config is not None
    assert [server.host for server in found.config.servers] == ["zoo1", "zoo2"]


def test_joining_does_not_depend_on_the_order_and_parts_no_ensemble() -> None:
    """Crews of random ensembles, each of which leaves out some lines: joined they are what they were."""
    rng = random.Random(7)
    for _ in range(200):
        sizes = [rng.randint(3, 7) for _ in range(rng.randint(1, 4))]
        found: list[OwnerGroup] = []
        for number, size in enumerate(sizes):
            hosts = [f"zk{number}-{n}" for n in range(size)]
            for n in range(size):
                lines = ["0.0.0.0" if each == n and rng.random() < 0.5 else host for each, host in enumerate(hosts)]
                made = deployed(f"e{number}x{n}")
                found += crews([made], told(*lines, ids={made.uid: n + 1}))
        rng.shuffle(found)
        joined = merge_owner_groups(found)
        assert sorted(len(each.owner_groups) for each in joined) == sorted(sizes)
        for each in joined:
            assert len({crew.ensemble.name.partition("x")[0] for crew in each.owner_groups}) == 1


# --- who makes pods ---------------------------------------------------------------------------------------------------


def test_pods_of_any_owner_are_crews() -> None:
    podset = OwnerReference("StrimziPodSet", "my-cluster-zookeeper", "ps", "core.strimzi.io/v1beta2")
    pods = [
        pod("my-cluster-zookeeper-0", podset, labels={"strimzi.io/name": "x", "pod": "0"}),
        pod("my-cluster-zookeeper-1", podset, labels={"strimzi.io/name": "x", "pod": "1"}),
        pod("bare", None),
        pod("zk-0", OwnerReference("StatefulSet", "zk", "sts", "apps/v1")),
        deployed("zoo1"),
    ]
    found = {crew.owner_names: (crew, mine) for crew, mine in group_pods_by_owner(pods)}
    assert set(found) == {("strimzipodset/my-cluster-zookeeper",), ("pod/bare",), ("deployment/zoo1",)}
    crew, mine = found["strimzipodset/my-cluster-zookeeper",]
    assert len(mine) == 2
    assert crew.statefulset.template_labels == {"strimzi.io/name": "x"}, "what its next pod has as well"
    assert not crew.is_statefulset


def test_pods_that_only_sleep_or_have_ended_are_none() -> None:
    asleep = PodSpec(containers=(Container("main", "zookeeper:3.9", ("sleep", "60")),))
    pods = [Pod("default", "a", "a", spec=asleep), Pod("default", "b", "b", phase="Failed", spec=SPEC)]
    assert group_pods_by_owner(pods) == ()


def test_a_successor_belongs_to_the_same_crew() -> None:
    ((zoo, _),) = group_pods_by_owner([deployed("zoo1")])
    assert zoo.owns(pod("zoo1-5d9-y", OwnerReference("ReplicaSet", "zoo1-5d9", "rs-zoo1-5d9")))
    assert zoo.owns(deployed("zoo1", "7ff")), "of the Deployment's next revision"
    assert not zoo.owns(deployed("zoo2"))
    assert not zoo.owns(deployed("zoo1", namespace="other"))
    ((bare, _),) = group_pods_by_owner([pod("bare", None)])
    assert bare.owns(Pod("default", "bare", "again", spec=SPEC))
    assert not bare.owns(pod("other", None))


def test_an_ensemble_keeps_its_name_and_key_while_a_pod_is_on_its_way() -> None:
    roll, lines = OwnerGroupRegistry(), told("zoo1", "zoo2", "zoo3")

    def call(pods: Sequence[Pod]) -> tuple[tuple[str, str, str], int]:
        (found,) = roll.update((), pods, lambda _: lines)
        return found.ensemble.key, len(found.pods)

    key, _ = call(ZOOS)
    assert call(ZOOS[1:]) == (key, 2)
    assert call([*ZOOS[1:], deployed("zoo1", "7ff")]) == (key, 3)
    assert roll.update((), (), lambda _: lines) == ()


def test_a_statefulset_without_pods_is_still_there() -> None:
    sets = [OwnerGroup(each) for each in detect_ensembles([statefulset()])]
    assert [joined.ensemble.name for joined in OwnerGroupRegistry().update(sets, (), lambda _: None)] == ["zk"]


def observing(observers: int = 2) -> MergedEnsemble:
    """Voters in one StatefulSet, and observers alone in another one."""
    sets = {"zk": (1, 2, 3), "zk-obs": tuple(range(4, 4 + observers))}
    hosts = {myid: f"{name}-{n}.{name}.default.svc" for name, ids in sets.items() for n, myid in enumerate(ids)}
    roles = {myid: ServerRole.OBSERVER if myid > 3 else ServerRole.PARTICIPANT for myid in hosts}
    lines = tuple(Server(myid, host, roles[myid]) for myid, host in hosts.items())
    crews: list[OwnerGroup] = []
    for name, ids in sets.items():
        (ensemble,) = detect_ensembles([statefulset(name)])
        pods = tuple(pod(f"{name}-{n}", OwnerReference("StatefulSet", name, f"sts-{name}")) for n in range(len(ids)))
        told = {each.uid: myid for each, myid in zip(pods, ids, strict=True)}
        crews.append(OwnerGroup(ensemble, pods, EnsembleConfig(lines, "0", "conf", 1.0, server_ids=told)))
    (joined,) = merge_owner_groups(crews)
    return joined


@pytest.mark.parametrize("out", ["", "zk-1", "zk-obs-0"])
def test_observers_of_a_set_of_their_own_belong_to_the_ensemble_and_no_quorum_needs_them(out: str) -> None:
    joined = observing()
    assert joined.ensemble.owner_names == ("statefulset/zk", "statefulset/zk-obs")
    roles = {"zk-0": ServerMode.LEADER, "zk-1": ServerMode.FOLLOWER, "zk-2": ServerMode.FOLLOWER}
    said = {
        each.uid: ServerMode.UNREACHABLE if each.name == out else roles.get(each.name, ServerMode.OBSERVER)
        for each in joined.pods
    }
    members = assemble_members(joined.pods, {p.uid: report(p.key, said[p.uid]) for p in joined.pods}, joined.config)
    quorum = evaluate_quorum(members, joined.config, 1000.0)
    assert (quorum.health, quorum.voters, quorum.serving) == (QuorumHealth.QUORUM, 3, 2 if out == "zk-1" else 3)
    free = {member.pod.name for member in members if check_removal(members, joined.config, member.pod.uid, 1000.0).ok}
    assert free == {"zk-1", "zk-obs-0", "zk-obs-1"} if out == "zk-1" else free == {each.name for each in joined.pods}
