"""Which server runs in which pod: by its own word first, by names only where that is missing."""

from __future__ import annotations

import ipaddress
import random
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import config, pod, report
from zktui.core.kube.objects import Owner, Pod
from zktui.core.zookeeper.quorum import Health, judge, may_go, members_of, without_pod
from zktui.core.zookeeper.server_address import names_nobody, names_pod
from zktui.core.zookeeper.types import EnsembleConfig, Mode, Seat, Server

L, F, S = Mode.LEADER, Mode.FOLLOWER, Mode.SILENT
SERVICES = EnsembleConfig(tuple(Server(n, f"zk-{n}-svc.default.svc.cluster.local") for n in (1, 2, 3)))
"""Lines that name a Service for each member."""
PODS = tuple(pod(f"zk-{n}") for n in range(3))
TOLD = {"uid-zk-0": 1, "uid-zk-1": 2, "uid-zk-2": 3}
NOW = 1000.0


def ids_of(config: EnsembleConfig, pods: Sequence[Pod]) -> list[int | None]:
    return [member.myid for member in members_of(pods, {}, config)]


def test_its_own_word_decides_whatever_the_lines_name() -> None:
    told = replace(SERVICES, ids=TOLD)
    assert ids_of(told, PODS) == [1, 2, 3]
    members = members_of(PODS, {p.uid: report(p.key, m) for p, m in zip(PODS, (L, F, F), strict=True)}, told)
    quorum = judge(members, told, NOW)
    assert (quorum.health, quorum.serving, quorum.can_lose) == (Health.QUORUM, 3, 1)
    assert all(may_go(members, told, p.uid, NOW).ok for p in PODS)
    crossed = replace(config(), ids={"uid-zk-0": 2, "uid-zk-1": 1, "uid-zk-2": 3})
    assert ids_of(crossed, PODS) == [2, 1, 3], "names say something else"


def test_a_name_counts_only_where_it_is_one_server_s_and_nobody_else_is_that() -> None:
    assert ids_of(config(), PODS) == [1, 2, 3]
    assert ids_of(SERVICES, PODS) == [None] * 3
    assert ids_of(replace(config(), ids={"uid-zk-2": 1}), PODS) == [None, 2, 1]
    twice = EnsembleConfig((*config().servers, Server(4, "zk-0")))
    assert ids_of(twice, PODS) == [None, 2, 3]


def test_one_that_is_no_server_of_the_membership_is_none_of_it_whatever_its_name() -> None:
    assert ids_of(replace(config(), ids={**TOLD, "uid-zk-2": 9}), PODS) == [1, 2, None]


@pytest.mark.parametrize(
    ("modes", "health", "why"),
    [
        ((L, F, F), Health.UNKNOWN, "zk-1 and zk-2 each say that they are server 2"),
        ((F, L, F), Health.UNKNOWN, "zk-1 and zk-2 each say that they are server 2"),
        ((Mode.UNKNOWN, F, F), Health.UNKNOWN, "zk-1 and zk-2 each say that they are server 2"),
        ((F, F, S), Health.NO_QUORUM, "no member leads"),
    ],
)
def test_two_pods_of_one_id_are_unknown_and_nobody_may_go(modes: tuple[Mode, ...], health: Health, why: str) -> None:
    doubled = replace(config(), ids={**TOLD, "uid-zk-2": 2})
    members = members_of(PODS, {p.uid: report(p.key, m) for p, m in zip(PODS, modes, strict=True)}, doubled)
    assert [m.myid for m in members] == [1, None, None]
    quorum = judge(members, doubled, NOW)
    assert (quorum.health, quorum.why, quorum.can_lose) == (health, why, 0)
    partings = [may_go(members, doubled, p.uid, NOW) for p in PODS]
    assert {(parting.ok, parting.why) for parting in partings} == {
        (False, "zk-1 and zk-2 each say that they are server 2")
    }


def test_a_terminating_pod_beside_its_successor_is_a_member_on_its_way() -> None:
    """As with pods of a ReplicaSet, whose successor starts while they end."""
    old = replace(PODS[2], deleting_since=990.0)
    new = pod("zk-new", "uid-new")
    pods = (*PODS[:2], old, new)
    told = replace(SERVICES, ids={**TOLD, "uid-new": 3})
    reports = {p.uid: report(p.key, m) for p, m in zip(pods, (L, F, F, S), strict=True)}
    members = members_of(pods, reports, told)
    assert [m.myid for m in members] == [1, 2, 3, 3]
    quorum = judge(members, told, NOW)
    assert (quorum.health, quorum.serving, quorum.can_lose) == (Health.QUORUM, 2, 0)
    assert not may_go(members, told, "uid-zk-1", NOW).ok
    back = members_of(pods, {**reports, "uid-new": report(new.key, F)}, told)
    assert judge(back, told, NOW).serving == 3
    assert may_go(back, told, "uid-zk-1", NOW).ok


def test_a_finished_pod_takes_no_server_from_its_successor() -> None:
    old = replace(PODS[2], phase="Failed")
    told = replace(SERVICES, ids={**TOLD, "uid-new": 3})
    assert ids_of(told, (*PODS[:2], old, pod("zk-new", "uid-new")))[-1] == 3


def test_a_successor_is_known_by_its_seat_until_it_tells_itself() -> None:
    seats = {Seat.of(p): TOLD[p.uid] for p in PODS}
    known = replace(SERVICES, ids={"uid-zk-0": 1, "uid-zk-1": 2}, seats=seats)
    coming = pod("zk-2", "uid-next", phase="Pending", node="")
    assert ids_of(known, (*PODS[:2], coming)) == [1, 2, 3]
    assert ids_of(replace(known, ids={**known.ids, "uid-next": 7}), (*PODS[:2], coming)) == [1, 2, None]
    stranger = replace(coming, owner=Owner("StatefulSet", "zk", "another"))
    assert ids_of(known, (*PODS[:2], stranger)) == [1, 2, None]


def test_no_voter_is_told_to_lack_a_pod_that_may_be_there() -> None:
    some = replace(SERVICES, ids={"uid-zk-0": 1, "uid-zk-1": 2})
    assert without_pod(members_of(PODS, {}, some), some) == ()
    assert without_pod(members_of(PODS[:2], {}, some), some) == SERVICES.servers[2:]
    other = replace(some, ids={**some.ids, "uid-zk-2": 9})
    assert without_pod(members_of(PODS, {}, other), other) == SERVICES.servers[2:], "it has told that it is another"
    assert without_pod((), None) == ()


def test_an_address_names_a_pod_however_it_is_written() -> None:
    rng = random.Random(16)
    for _ in range(500):
        number = rng.getrandbits(128) & rng.choice((2**128 - 1, 0xFFFF << 112 | 0xFFFF, 2**128 - 2**64))
        address = ipaddress.IPv6Address(number)
        loose = ":".join(f"{int(group, 16):x}" for group in address.exploded.split(":"))
        for written in (address.compressed, address.exploded, loose, loose.upper()):
            assert names_pod(written, pod(ip=str(address)))
            assert not names_pod(written, pod(ip=str(ipaddress.IPv6Address(number ^ 1))))
            assert names_nobody(written) == (number == 0)


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "0:0:0:0:0:0:0:0"])
def test_any_address_is_nobody_s(host: str) -> None:
    assert names_nobody(host)
    assert not names_pod(host, pod(ip="10.0.0.1"))


@pytest.mark.parametrize("host", ["", "10.0.0", "1.2.3.4.5", "zk-0.other.elsewhere.svc", "fd00::zz", "10.0.0.1.nip.io"])
def test_what_is_no_address_of_it_names_no_pod(host: str) -> None:
    assert not names_pod(host, pod(ip="10.0.0.1"))
    assert not names_nobody(host)
