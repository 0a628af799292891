"""An ensemble whose members run in several namespaces."""

from __future__ import annotations

from msgspec.structs import replace

from tests.unit.core.builders import report, statefulset
from tests.unit.core.discovery.test_membership import pod
from zktui.core.discovery.membership import MergedEnsemble, OwnerGroup, merge_owner_groups
from zktui.core.discovery.remote_voters import describe_remote_voters, evaluate_with_remote_voters
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.kube.objects import OwnerReference
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import EnsembleConfig, Server, ServerMode

HOSTS = ("zk-0.zk-hs.one.svc.cluster.local", "zk-1.zk-hs.one.svc.cluster.local", "zk-0.zk-hs.two.svc.cluster.local")
NOW = 1000.5


def part(namespace: str, *ids: int, hosts: tuple[str, ...] = HOSTS) -> MergedEnsemble:
    (ensemble,) = detect_ensembles([statefulset(namespace=namespace, uid=f"sts-{namespace}")])
    owner = OwnerReference("StatefulSet", "zk", f"sts-{namespace}")
    pods = [replace(pod(f"zk-{n}", owner, namespace), uid=f"{namespace}-{n}") for n in range(len(ids))]
    servers = tuple(Server(n, host) for n, host in enumerate(hosts, start=1))
    told = EnsembleConfig(servers, "0", "conf", server_ids={p.uid: myid for p, myid in zip(pods, ids, strict=True)})
    (joined,) = merge_owner_groups([OwnerGroup(ensemble, tuple(pods), told)])
    return joined


def reports(*parts: MergedEnsemble, leader: str):
    pods = [each for joined in parts for each in joined.pods]
    roles = {each.uid: ServerMode.LEADER if each.uid == leader else ServerMode.FOLLOWER for each in pods}
    return {each.uid: report(each.key, roles[each.uid]) for each in pods}


def test_seen_in_its_namespace_a_voter_counts() -> None:
    one, two = part("one", 1, 2), part("two", 3)
    for mine, words in (
        (one, "zk-0 (server 3, leader)"),
        (two, "zk-0 (server 1, follower) and zk-1 (server 2, follow"),
    ):
        found = evaluate_with_remote_voters(mine, (one, two), reports(one, two, leader="two-0"), NOW)
        assert found is not None
        afar, quorum = found
        assert (quorum.health, quorum.serving, quorum.voters, quorum.failure_tolerance) == (
            QuorumHealth.QUORUM,
            3,
            3,
            1,
        )
        assert describe_remote_voters(afar)[0].startswith(words)


def test_in_a_namespace_at_which_nobody_looks_it_is_not_lost() -> None:
    one = part("one", 1, 2)
    found = evaluate_with_remote_voters(one, (one,), reports(one, leader="two-0"), NOW)
    assert found is not None
    afar, quorum = found
    assert quorum.health is QuorumHealth.UNKNOWN
    assert quorum.reason == "server 3 runs in another namespace (--all-namespaces shows them)"
    assert describe_remote_voters(afar) == ["server 3 runs in namespace two: --all-namespaces (-A) shows them"]
    led = evaluate_with_remote_voters(one, (one,), reports(one, leader="one-1"), NOW)
    assert led is not None and (led[1].health, led[1].failure_tolerance) == (QuorumHealth.QUORUM, 0)


def test_without_enough_of_them_quorum_is_lost_whoever_runs_elsewhere() -> None:
    one = part("one", 1, 2)
    silent = {uid: replace(each, mode=ServerMode.LOOKING) for uid, each in reports(one, leader="").items()}
    found = evaluate_with_remote_voters(one, (one,), silent, NOW)
    assert found is not None and found[1].health is QuorumHealth.NO_QUORUM


def test_an_ensemble_of_one_namespace_is_judged_alone() -> None:
    """Names that are not whole are completed by each one's own namespace."""
    short = ("zk-0.zk-hs", "zk-1.zk-hs")
    one, two = part("one", 1, 2, hosts=short), part("two", 1, 2, hosts=short)
    assert evaluate_with_remote_voters(one, (one, two), reports(one, two, leader="one-0"), NOW) is None
