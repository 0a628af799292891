"""An ensemble whose members run in several namespaces."""

from __future__ import annotations

from msgspec.structs import replace

from tests.unit.core.builders import report, statefulset
from tests.unit.core.discovery.test_membership import pod
from zktui.core.discovery.membership import Crew, Joined, join
from zktui.core.discovery.remote_voters import in_words, judge_afar
from zktui.core.discovery.workloads import discover
from zktui.core.kube.objects import Owner
from zktui.core.zookeeper.quorum import Health
from zktui.core.zookeeper.types import EnsembleConfig, Mode, Server

HOSTS = ("zk-0.zk-hs.one.svc.cluster.local", "zk-1.zk-hs.one.svc.cluster.local", "zk-0.zk-hs.two.svc.cluster.local")
NOW = 1000.5


def part(namespace: str, *ids: int, hosts: tuple[str, ...] = HOSTS) -> Joined:
    (ensemble,) = discover([statefulset(namespace=namespace, uid=f"sts-{namespace}")])
    owner = Owner("StatefulSet", "zk", f"sts-{namespace}")
    pods = [replace(pod(f"zk-{n}", owner, namespace), uid=f"{namespace}-{n}") for n in range(len(ids))]
    servers = tuple(Server(n, host) for n, host in enumerate(hosts, start=1))
    told = EnsembleConfig(servers, "0", "conf", ids={p.uid: myid for p, myid in zip(pods, ids, strict=True)})
    (joined,) = join([Crew(ensemble, tuple(pods), told)])
    return joined


def reports(*parts: Joined, leader: str):
    pods = [each for joined in parts for each in joined.pods]
    roles = {each.uid: Mode.LEADER if each.uid == leader else Mode.FOLLOWER for each in pods}
    return {each.uid: report(each.key, roles[each.uid]) for each in pods}


def test_seen_in_its_namespace_a_voter_counts() -> None:
    one, two = part("one", 1, 2), part("two", 3)
    for mine, words in (
        (one, "zk-0 (server 3, leader)"),
        (two, "zk-0 (server 1, follower) and zk-1 (server 2, follow"),
    ):
        found = judge_afar(mine, (one, two), reports(one, two, leader="two-0"), NOW)
        assert found is not None
        afar, quorum = found
        assert (quorum.health, quorum.serving, quorum.voters, quorum.can_lose) == (Health.QUORUM, 3, 3, 1)
        assert in_words(afar)[0].startswith(words)


def test_in_a_namespace_at_which_nobody_looks_it_is_not_lost() -> None:
    one = part("one", 1, 2)
    found = judge_afar(one, (one,), reports(one, leader="two-0"), NOW)
    assert found is not None
    afar, quorum = found
    assert quorum.health is Health.UNKNOWN
    assert quorum.why == "server 3 runs in another namespace (--all-namespaces shows them)"
    assert in_words(afar) == ["server 3 runs in namespace two: --all-namespaces (-A) shows them"]
    led = judge_afar(one, (one,), reports(one, leader="one-1"), NOW)
    assert led is not None and (led[1].health, led[1].can_lose) == (Health.QUORUM, 0)


def test_without_enough_of_them_quorum_is_lost_whoever_runs_elsewhere() -> None:
    one = part("one", 1, 2)
    silent = {uid: replace(each, mode=Mode.LOOKING) for uid, each in reports(one, leader="").items()}
    found = judge_afar(one, (one,), silent, NOW)
    assert found is not None and found[1].health is Health.NO_QUORUM


def test_an_ensemble_of_one_namespace_is_judged_alone() -> None:
    """Names that are not whole are completed by each one's own namespace."""
    short = ("zk-0.zk-hs", "zk-1.zk-hs")
    one, two = part("one", 1, 2, hosts=short), part("two", 1, 2, hosts=short)
    assert judge_afar(one, (one, two), reports(one, two, leader="one-0"), NOW) is None
