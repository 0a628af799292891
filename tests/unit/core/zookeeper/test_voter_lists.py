"""Tests for members with different voter lists. A removal is checked against each remaining member's own list."""

from collections.abc import Iterator
from itertools import combinations, product

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import get_unreported_pods, make_pod, make_report
from zktui.core.zookeeper.quorum import (
    QuorumHealth,
    assemble_members,
    check_removal,
    describe_voter_conflicts,
    evaluate_quorum,
    find_blocking_leader,
)
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberDetail, MemberReport, Server, ServerMode, VoterView

NOW = 1000.0


def make_servers(*ids: int) -> tuple[Server, ...]:
    return tuple(Server(myid, f"zk-{myid - 1}.zk-hs.default.svc") for myid in ids)


def make_ensemble(
    voter_lists: dict[int, tuple[int, ...] | None], leader: int, sizes: dict[int, int] | None = None
) -> tuple[tuple[Member, ...], EnsembleConfig]:
    """Return running members and their configuration.

    `voter_lists` maps each server ID to its voter list, or to None if the server does not report one.
    """
    pods = {myid: make_pod(f"zk-{myid - 1}") for myid in voter_lists}
    all_ids = sorted({myid for ids in voter_lists.values() for myid in ids or ()})
    views = {
        pods[myid].uid: VoterView(make_servers(*ids), "conf") if ids else VoterView(error="conf is closed")
        for myid, ids in voter_lists.items()
    }
    config = EnsembleConfig(make_servers(*all_ids), source="conf", voter_views=views)
    reports: dict[str, MemberReport] = {}
    for myid, pod in pods.items():
        report = make_report(pod.key, ServerMode.LEADER if myid == leader else ServerMode.FOLLOWER)
        detail = MemberDetail(quorum_size=(sizes or {}).get(myid))
        reports[pod.uid] = MemberReport(report.pod, report.at, report.mode, report.zxid, detail=detail)
    return assemble_members(tuple(pods.values()), reports, config), config


def check_removals(
    voter_lists: dict[int, tuple[int, ...] | None], leader: int, **kwargs: dict[int, int]
) -> dict[int, bool]:
    members, config = make_ensemble(voter_lists, leader, **kwargs)
    return {m.myid or 0: check_removal(members, config, m.pod.uid, NOW).ok for m in members}


FIVE_VOTERS, THREE_VOTERS = (1, 2, 3, 4, 5), (1, 2, 3)


def test_three_running_of_five_voters_tolerate_no_failure() -> None:
    """The ensemble was scaled from three to five, and the two new members never started."""
    members, config = make_ensemble(dict.fromkeys(THREE_VOTERS, FIVE_VOTERS), leader=2)
    quorum = evaluate_quorum(members, config, NOW)
    assert (quorum.health, quorum.voters, quorum.serving, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 5, 3, 0)
    assert not any(check_removals(dict.fromkeys(THREE_VOTERS, FIVE_VOTERS), leader=2).values())


def test_voter_list_of_removed_member_is_ignored() -> None:
    assert check_removals({1: FIVE_VOTERS, 2: THREE_VOTERS, 3: THREE_VOTERS}, leader=2) == {1: True, 2: False, 3: False}


def test_member_without_voter_list_blocks_removal_of_others() -> None:
    """Only that member can be removed, so it is evicted first, even if it is the leader."""
    voter_lists: dict[int, tuple[int, ...] | None] = {1: THREE_VOTERS, 2: None, 3: THREE_VOTERS}
    assert check_removals(voter_lists, leader=2) == {1: False, 2: True, 3: False}
    members, config = make_ensemble(voter_lists, leader=2)
    assert get_unreported_pods(check_removal(members, config, members[0].pod.uid, NOW)) == ("zk-1",)
    blocking_leader = find_blocking_leader(members, config, NOW)
    assert blocking_leader is not None and blocking_leader.pod.name == "zk-1"
    assert find_blocking_leader(*make_ensemble(dict.fromkeys(THREE_VOTERS, THREE_VOTERS), leader=2), NOW) is None
    assert evaluate_quorum(members, config, NOW).failure_tolerance == 0


def test_mntr_quorum_size_substitutes_for_missing_voter_list() -> None:
    voter_lists: dict[int, tuple[int, ...] | None] = {1: THREE_VOTERS, 2: None, 3: THREE_VOTERS}
    assert check_removals(voter_lists, leader=2, sizes={2: 3}) == {1: True, 2: True, 3: True}
    assert check_removals(voter_lists, leader=2, sizes={2: 5}) == {1: False, 2: True, 3: False}


def make_weighted_servers(*ids: int) -> tuple[Server, ...]:
    """Return servers in one group, where the first has weight 10 and the others have weight 1."""
    return tuple(replace(s, group=1, weight=10 if s.myid == ids[0] else 1) for s in make_servers(*ids))


def test_each_member_applies_its_own_weights(
    snapshot,
) -> None:
    """Weights are being rolled out: zk-1 has been restarted with them, and the others have not."""
    members, config = make_ensemble(dict.fromkeys(THREE_VOTERS, THREE_VOTERS), leader=3)
    mixed = {**(config.voter_views or {}), members[1].pod.uid: VoterView(make_weighted_servers(*THREE_VOTERS), "conf")}
    config = replace(config, servers=make_weighted_servers(*THREE_VOTERS), voter_views=mixed)
    assert {m.myid: check_removal(members, config, m.pod.uid, NOW).ok for m in members} == {1: False, 2: True, 3: True}
    assert check_removal(members, config, members[0].pod.uid, NOW).problem.describe() == snapshot
    assert describe_voter_conflicts(members, config) == snapshot


def test_quorum_size_does_not_substitute_for_weighted_voter_list() -> None:
    members, config = make_ensemble({1: THREE_VOTERS, 2: None, 3: THREE_VOTERS}, leader=2, sizes={2: 3})
    views = {m.pod.uid: VoterView(make_weighted_servers(*THREE_VOTERS), "conf") for m in members if m.myid != 2}
    config = replace(
        config, servers=make_weighted_servers(*THREE_VOTERS), voter_views={**(config.voter_views or {}), **views}
    )
    assert get_unreported_pods(check_removal(members, config, members[2].pod.uid, NOW)) == ("zk-1",)
    assert check_removal(members, config, members[1].pod.uid, NOW).ok


def test_voter_list_that_contradicts_quorum_size_is_unknown() -> None:
    allowed = check_removals(dict.fromkeys(THREE_VOTERS, THREE_VOTERS), leader=2, sizes={1: 5})
    assert allowed == {1: True, 2: False, 3: False}


def test_server_removed_from_membership_has_no_vote() -> None:
    """A removed server keeps reporting that it is a follower."""
    voter_lists: dict[int, tuple[int, ...] | None] = dict.fromkeys((1, 2, 4), (1, 2, 3))
    assert check_removals(voter_lists, leader=1)[2] is False


def test_voter_conflicts_are_described_only_after_settling(
    snapshot,
) -> None:
    members, config = make_ensemble({1: FIVE_VOTERS, 2: THREE_VOTERS, 3: THREE_VOTERS}, leader=2)
    assert describe_voter_conflicts(members, config) == snapshot
    settling = EnsembleConfig(config.servers, "100000000", "conf", NOW, config.voter_views, settling=True)
    assert describe_voter_conflicts(members, settling) == ()
    assert describe_voter_conflicts(*make_ensemble(dict.fromkeys(THREE_VOTERS, THREE_VOTERS), leader=1)) == ()


@pytest.mark.parametrize("mode", [ServerMode.UNREACHABLE, ServerMode.LOOKING])
def test_outage_is_detected_without_config(mode: ServerMode) -> None:
    pods = [make_pod(f"zk-{n}") for n in range(3)]
    down = {pod.uid: make_report(pod.key, mode, None, NOW) for pod in pods}
    assert evaluate_quorum(assemble_members(pods, down, None), None, NOW).health is QuorumHealth.NO_QUORUM
    one_unknown = down | {pods[0].uid: make_report(pods[0].key, ServerMode.UNKNOWN, None, NOW)}
    assert evaluate_quorum(assemble_members(pods, one_unknown, None), None, NOW).health is QuorumHealth.UNKNOWN
    for role in (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.OBSERVER):  # its leader may have another owner
        one_serving = down | {pods[0].uid: make_report(pods[0].key, role, 1, NOW)}
        assert evaluate_quorum(assemble_members(pods, one_serving, None), None, NOW).health is QuorumHealth.UNKNOWN


def keeps_quorum(remaining: frozenset[int], voter_lists: dict[int, frozenset[int]], leader: int) -> bool:
    """Return whether the remaining servers really keep serving.

    A remaining leader needs a majority of its own voter list. Otherwise another server must be elected by a majority of
    its list.
    """

    def has_majority(ids: frozenset[int], myid: int) -> bool:
        return len(ids & voter_lists[myid]) >= majority_size(len(voter_lists[myid]))

    if leader in remaining:
        return has_majority(remaining, leader)
    electable = frozenset(myid for myid in remaining if has_majority(remaining, myid))
    return any(has_majority(electable, myid) for myid in electable)


def generate_cases() -> Iterator[tuple[dict[int, frozenset[int]], int]]:
    """Yield every way in which up to five running servers can have been started with one of two memberships."""
    memberships = [frozenset(range(1, size + 1)) for size in (1, 3, 5)]
    for pair in combinations(memberships, 2):
        for size in range(2, 6):
            for running in combinations(range(1, 6), size):
                for chosen in product(pair, repeat=size):
                    voter_lists = dict(zip(running, chosen, strict=True))
                    for leader in running:
                        voters = voter_lists[leader]
                        if leader in voters and len(voters.intersection(running)) >= majority_size(len(voters)):
                            yield voter_lists, leader


def test_allowed_removal_never_loses_quorum_with_mixed_voter_lists() -> None:
    checked = allowed = 0
    for voter_lists, leader in generate_cases():
        members, config = make_ensemble({myid: tuple(sorted(ids)) for myid, ids in voter_lists.items()}, leader)
        for member in members:
            checked += 1
            if check_removal(members, config, member.pod.uid, NOW).ok:
                allowed += 1
                remaining = frozenset(m.myid for m in members if m.myid and m is not member)
                assert keeps_quorum(remaining, voter_lists, leader), (voter_lists, leader, member.pod.name)
    assert checked > 5000 and allowed > 1000
