"""Tests for matching pods to servers: by the reported server ID first, and by host name only without one."""

import ipaddress
import random
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_config, make_pod, make_report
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
SERVICE_CONFIG = EnsembleConfig(tuple(Server(n, f"zk-{n}-svc.default.svc.cluster.local") for n in (1, 2, 3)))
"""A configuration whose server lines name one Service for each member."""
PODS = tuple(make_pod(f"zk-{n}") for n in range(3))
REPORTED_IDS = {"uid-zk-0": 1, "uid-zk-1": 2, "uid-zk-2": 3}
NOW = 1000.0


def resolve_ids(config: EnsembleConfig, pods: Sequence[Pod]) -> list[int | None]:
    return [member.myid for member in assemble_members(pods, {}, config)]


def test_standalone_server_is_the_only_one_of_its_zoo_cfg_although_it_reports_id_0() -> None:
    assert resolve_ids(replace(make_config(1), server_ids={"uid-zk-0": 0}), PODS[:1]) == [1]
    assert resolve_ids(replace(make_config(3), server_ids={"uid-zk-0": 0}), PODS[:1]) == [None]


def test_reported_server_id_takes_precedence_over_host_name() -> None:
    config = replace(SERVICE_CONFIG, server_ids=REPORTED_IDS)
    assert resolve_ids(config, PODS) == [1, 2, 3]
    members = assemble_members(
        PODS, {p.uid: make_report(p.key, m) for p, m in zip(PODS, (L, F, F), strict=True)}, config
    )
    quorum = evaluate_quorum(members, config, NOW)
    assert (quorum.health, quorum.serving, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 3, 1)
    assert all(check_removal(members, config, p.uid, NOW).ok for p in PODS)
    crossed = replace(make_config(), server_ids={"uid-zk-0": 2, "uid-zk-1": 1, "uid-zk-2": 3})
    assert resolve_ids(crossed, PODS) == [2, 1, 3], "the reported IDs override the host names"


def test_host_name_is_used_only_if_unambiguous_and_id_is_free() -> None:
    assert resolve_ids(make_config(), PODS) == [1, 2, 3]
    assert resolve_ids(SERVICE_CONFIG, PODS) == [None] * 3
    assert resolve_ids(replace(make_config(), server_ids={"uid-zk-2": 1}), PODS) == [None, 2, 1]
    ambiguous = EnsembleConfig((*make_config().servers, Server(4, "zk-0")))
    assert resolve_ids(ambiguous, PODS) == [None, 2, 3]


def test_pod_with_id_outside_membership_has_no_server() -> None:
    assert resolve_ids(replace(make_config(), server_ids={**REPORTED_IDS, "uid-zk-2": 9}), PODS) == [1, 2, None]


@pytest.mark.parametrize(
    ("modes", "health", "reason"),
    [
        ((L, F, F), QuorumHealth.UNKNOWN, "zk-1 and zk-2"),
        ((F, L, F), QuorumHealth.UNKNOWN, "zk-1 and zk-2"),
        ((ServerMode.UNKNOWN, F, F), QuorumHealth.UNKNOWN, "zk-1 and zk-2"),
        ((F, F, S), QuorumHealth.NO_QUORUM, "no leader"),
    ],
)
def test_duplicate_server_id_is_unresolved_and_blocks_removal(
    modes: tuple[ServerMode, ...], health: QuorumHealth, reason: str
) -> None:
    config = replace(make_config(), server_ids={**REPORTED_IDS, "uid-zk-2": 2})
    members = assemble_members(PODS, {p.uid: make_report(p.key, m) for p, m in zip(PODS, modes, strict=True)}, config)
    assert [m.myid for m in members] == [1, None, None]
    quorum = evaluate_quorum(members, config, NOW)
    assert (quorum.health, quorum.failure_tolerance) == (health, 0) and reason in quorum.reason
    verdicts = [check_removal(members, config, p.uid, NOW) for p in PODS]
    assert {(verdict.ok, verdict.problem.describe()) for verdict in verdicts} == {
        (False, config.find_duplicate_id_error(PODS))
    }


def test_terminating_pod_and_successor_count_as_one_voter() -> None:
    """A ReplicaSet starts the successor while the old pod is still terminating."""
    old = replace(PODS[2], deleting_since=990.0)
    new = make_pod("zk-new", "uid-new")
    pods = (*PODS[:2], old, new)
    config = replace(SERVICE_CONFIG, server_ids={**REPORTED_IDS, "uid-new": 3})
    reports = {p.uid: make_report(p.key, m) for p, m in zip(pods, (L, F, F, S), strict=True)}
    members = assemble_members(pods, reports, config)
    assert [m.myid for m in members] == [1, 2, 3, 3]
    quorum = evaluate_quorum(members, config, NOW)
    assert (quorum.health, quorum.serving, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 2, 0)
    assert not check_removal(members, config, "uid-zk-1", NOW).ok
    rejoined = assemble_members(pods, {**reports, "uid-new": make_report(new.key, F)}, config)
    assert evaluate_quorum(rejoined, config, NOW).serving == 3
    assert check_removal(rejoined, config, "uid-zk-1", NOW).ok


def test_finished_pod_does_not_take_id_from_successor() -> None:
    old = replace(PODS[2], phase="Failed")
    config = replace(SERVICE_CONFIG, server_ids={**REPORTED_IDS, "uid-new": 3})
    assert resolve_ids(config, (*PODS[:2], old, make_pod("zk-new", "uid-new")))[-1] == 3


def test_successor_inherits_id_of_slot_until_it_reports_one() -> None:
    slots = {MemberSlot.from_pod(p): REPORTED_IDS[p.uid] for p in PODS}
    config = replace(SERVICE_CONFIG, server_ids={"uid-zk-0": 1, "uid-zk-1": 2}, slot_ids=slots)
    successor = make_pod("zk-2", "uid-next", phase="Pending", node="")
    assert resolve_ids(config, (*PODS[:2], successor)) == [1, 2, 3]
    with_other_id = replace(config, server_ids={**config.server_ids, "uid-next": 7})
    assert resolve_ids(with_other_id, (*PODS[:2], successor)) == [1, 2, None]
    foreign_pod = replace(successor, owner=OwnerReference("StatefulSet", "zk", "another"))
    assert resolve_ids(config, (*PODS[:2], foreign_pod)) == [1, 2, None]


def test_voter_is_not_reported_missing_while_unidentified_pod_exists() -> None:
    partial = replace(SERVICE_CONFIG, server_ids={"uid-zk-0": 1, "uid-zk-1": 2})
    assert find_voters_without_pod(assemble_members(PODS, {}, partial), partial) == ()
    assert find_voters_without_pod(assemble_members(PODS[:2], {}, partial), partial) == SERVICE_CONFIG.servers[2:]
    with_foreign_id = replace(partial, server_ids={**partial.server_ids, "uid-zk-2": 9})
    missing = find_voters_without_pod(assemble_members(PODS, {}, with_foreign_id), with_foreign_id)
    assert missing == SERVICE_CONFIG.servers[2:], "zk-2 has reported another server ID"
    assert find_voters_without_pod((), None) == ()


def test_ipv6_host_matches_pod_in_any_notation() -> None:
    rng = random.Random(16)
    for _ in range(500):
        number = rng.getrandbits(128) & rng.choice((2**128 - 1, 0xFFFF << 112 | 0xFFFF, 2**128 - 2**64))
        address = ipaddress.IPv6Address(number)
        unpadded = ":".join(f"{int(group, 16):x}" for group in address.exploded.split(":"))
        for host in (address.compressed, address.exploded, unpadded, unpadded.upper()):
            assert host_matches_pod(host, make_pod(ip=str(address)))
            assert not host_matches_pod(host, make_pod(ip=str(ipaddress.IPv6Address(number ^ 1))))
            assert is_wildcard_host(host) == (number == 0)


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "0:0:0:0:0:0:0:0"])
def test_wildcard_host_matches_no_pod(host: str) -> None:
    assert is_wildcard_host(host)
    assert not host_matches_pod(host, make_pod(ip="10.0.0.1"))


@pytest.mark.parametrize("host", ["", "10.0.0", "1.2.3.4.5", "zk-0.other.elsewhere.svc", "fd00::zz", "10.0.0.1.nip.io"])
def test_malformed_or_foreign_host_matches_no_pod(host: str) -> None:
    assert not host_matches_pod(host, make_pod(ip="10.0.0.1"))
    assert not is_wildcard_host(host)
