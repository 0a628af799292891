"""Which server runs in which pod: by its own word first, by names only where that is missing."""

from __future__ import annotations

import ipaddress
import random
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import config, pod, report
from zktui.core.kube.objects import OwnerReference, Pod
from zktui.core.zookeeper.quorum import (
    QuorumHealth,
    assemble_members,
    check_removal,
    evaluate_quorum,
    find_voters_without_pod,
)
from zktui.core.zookeeper.server_address import host_matches_pod, is_wildcard_host
from zktui.core.zookeeper.types import EnsembleConfig, MemberSlot, Server, ServerMode

L, F, S = ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.UNREACHABLE
SERVICES = EnsembleConfig(tuple(Server(n, f"zk-{n}-svc.default.svc.cluster.local") for n in (1, 2, 3)))
"""Lines that name a Service for each member."""
PODS = tuple(pod(f"zk-{n}") for n in range(3))
TOLD = {"uid-zk-0": 1, "uid-zk-1": 2, "uid-zk-2": 3}
NOW = 1000.0


def ids_of(config: EnsembleConfig, pods: Sequence[Pod]) -> list[int | None]:
    return [member.myid for member in assemble_members(pods, {}, config)]


def test_its_own_word_decides_whatever_the_lines_name() -> None:
    told = replace(SERVICES, server_ids=TOLD)
    assert ids_of(told, PODS) == [1, 2, 3]
    members = assemble_members(PODS, {p.uid: report(p.key, m) for p, m in zip(PODS, (L, F, F), strict=True)}, told)
    quorum = evaluate_quorum(members, told, NOW)
    assert (quorum.health, quorum.serving, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 3, 1)
    assert all(check_removal(members, told, p.uid, NOW).ok for p in PODS)
    crossed = replace(config(), server_ids={"uid-zk-0": 2, "uid-zk-1": 1, "uid-zk-2": 3})
    assert ids_of(crossed, PODS) == [2, 1, 3], "names say something else"


def test_a_name_counts_only_where_it_is_one_server_s_and_nobody_else_is_that() -> None:
    assert ids_of(config(), PODS) == [1, 2, 3]
    assert ids_of(SERVICES, PODS) == [None] * 3
    assert ids_of(replace(config(), server_ids={"uid-zk-2": 1}), PODS) == [None, 2, 1]
    twice = EnsembleConfig((*config().servers, Server(4, "zk-0")))
    assert ids_of(twice, PODS) == [None, 2, 3]


def test_one_that_is_no_server_of_the_membership_is_none_of_it_whatever_its_name() -> None:
    assert ids_of(replace(config(), server_ids={**TOLD, "uid-zk-2": 9}), PODS) == [1, 2, None]


@pytest.mark.parametrize(
    ("modes", "health", "why"),
    [
        ((L, F, F), QuorumHealth.UNKNOWN, "zk-1 and zk-2 each say that they are server 2"),
        ((F, L, F), QuorumHealth.UNKNOWN, "zk-1 and zk-2 each say that they are server 2"),
        ((ServerMode.UNKNOWN, F, F), QuorumHealth.UNKNOWN, "zk-1 and zk-2 each say that they are server 2"),
        ((F, F, S), QuorumHealth.NO_QUORUM, "no member leads"),
    ],
)
def test_two_pods_of_one_id_are_unknown_and_nobody_may_go(
    modes: tuple[ServerMode, ...], health: QuorumHealth, why: str
) -> None:
    doubled = replace(config(), server_ids={**TOLD, "uid-zk-2": 2})
    members = assemble_members(PODS, {p.uid: report(p.key, m) for p, m in zip(PODS, modes, strict=True)}, doubled)
    assert [m.myid for m in members] == [1, None, None]
    quorum = evaluate_quorum(members, doubled, NOW)
    assert (quorum.health, quorum.reason, quorum.failure_tolerance) == (health, why, 0)
    partings = [check_removal(members, doubled, p.uid, NOW) for p in PODS]
    assert {(parting.ok, parting.reason) for parting in partings} == {
        (False, "zk-1 and zk-2 each say that they are server 2")
    }


def test_a_terminating_pod_beside_its_successor_is_a_member_on_its_way() -> None:
    """As with pods of a ReplicaSet, whose successor starts while they end."""
    old = replace(PODS[2], deleting_since=990.0)
    new = pod("zk-new", "uid-new")
    pods = (*PODS[:2], old, new)
    told = replace(SERVICES, server_ids={**TOLD, "uid-new": 3})
    reports = {p.uid: report(p.key, m) for p, m in zip(pods, (L, F, F, S), strict=True)}
    members = assemble_members(pods, reports, told)
    assert [m.myid for m in members] == [1, 2, 3, 3]
    quorum = evaluate_quorum(members, told, NOW)
    assert (quorum.health, quorum.serving, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 2, 0)
    assert not check_removal(members, told, "uid-zk-1", NOW).ok
    back = assemble_members(pods, {**reports, "uid-new": report(new.key, F)}, told)
    assert evaluate_quorum(back, told, NOW).serving == 3
    assert check_removal(back, told, "uid-zk-1", NOW).ok


def test_a_finished_pod_takes_no_server_from_its_successor() -> None:
    old = replace(PODS[2], phase="Failed")
    told = replace(SERVICES, server_ids={**TOLD, "uid-new": 3})
    assert ids_of(told, (*PODS[:2], old, pod("zk-new", "uid-new")))[-1] == 3


def test_a_successor_is_known_by_its_seat_until_it_tells_itself() -> None:
    seats = {MemberSlot.from_pod(p): TOLD[p.uid] for p in PODS}
    known = replace(SERVICES, server_ids={"uid-zk-0": 1, "uid-zk-1": 2}, slot_ids=seats)
    coming = pod("zk-2", "uid-next", phase="Pending", node="")
    assert ids_of(known, (*PODS[:2], coming)) == [1, 2, 3]
    assert ids_of(replace(known, server_ids={**known.server_ids, "uid-next": 7}), (*PODS[:2], coming)) == [1, 2, None]
    stranger = replace(coming, owner=OwnerReference("StatefulSet", "zk", "another"))
    assert ids_of(known, (*PODS[:2], stranger)) == [1, 2, None]


def test_no_voter_is_told_to_lack_a_pod_that_may_be_there() -> None:
    some = replace(SERVICES, server_ids={"uid-zk-0": 1, "uid-zk-1": 2})
    assert find_voters_without_pod(assemble_members(PODS, {}, some), some) == ()
    assert find_voters_without_pod(assemble_members(PODS[:2], {}, some), some) == SERVICES.servers[2:]
    other = replace(some, server_ids={**some.server_ids, "uid-zk-2": 9})
    assert find_voters_without_pod(assemble_members(PODS, {}, other), other) == SERVICES.servers[2:], (
        "it has told that it is another"
    )
    assert find_voters_without_pod((), None) == ()


def test_an_address_names_a_pod_however_it_is_written() -> None:
    rng = random.Random(16)
    for _ in range(500):
        number = rng.getrandbits(128) & rng.choice((2**128 - 1, 0xFFFF << 112 | 0xFFFF, 2**128 - 2**64))
        address = ipaddress.IPv6Address(number)
        loose = ":".join(f"{int(group, 16):x}" for group in address.exploded.split(":"))
        for written in (address.compressed, address.exploded, loose, loose.upper()):
            assert host_matches_pod(written, pod(ip=str(address)))
            assert not host_matches_pod(written, pod(ip=str(ipaddress.IPv6Address(number ^ 1))))
            assert is_wildcard_host(written) == (number == 0)


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "0:0:0:0:0:0:0:0"])
def test_any_address_is_nobody_s(host: str) -> None:
    assert is_wildcard_host(host)
    assert not host_matches_pod(host, pod(ip="10.0.0.1"))


@pytest.mark.parametrize("host", ["", "10.0.0", "1.2.3.4.5", "zk-0.other.elsewhere.svc", "fd00::zz", "10.0.0.1.nip.io"])
def test_what_is_no_address_of_it_names_no_pod(host: str) -> None:
    assert not host_matches_pod(host, pod(ip="10.0.0.1"))
    assert not is_wildcard_host(host)
