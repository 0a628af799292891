"""Members that count by different memberships: what each of them counts decides, and nobody else's word."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations, product

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import pod, report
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


def lines(*ids: int) -> tuple[Server, ...]:
    return tuple(Server(myid, f"zk-{myid - 1}.zk-hs.default.svc") for myid in ids)


def ensemble(
    counts: dict[int, tuple[int, ...] | None], leader: int, sizes: dict[int, int] | None = None
) -> tuple[tuple[Member, ...], EnsembleConfig]:
    """Running servers by id, each with the ids that it counts (None: it does not tell)."""
    pods = {myid: pod(f"zk-{myid - 1}") for myid in counts}
    everyone = sorted({myid for told in counts.values() for myid in told or ()})
    told = {
        pods[myid].uid: VoterView(lines(*ids), "conf") if ids else VoterView(error="conf is closed")
        for myid, ids in counts.items()
    }
    config = EnsembleConfig(lines(*everyone), source="conf", voter_views=told)
    reports: dict[str, MemberReport] = {}
    for myid, one in pods.items():
        said = report(one.key, ServerMode.LEADER if myid == leader else ServerMode.FOLLOWER)
        detail = MemberDetail(quorum_size=(sizes or {}).get(myid))
        reports[one.uid] = MemberReport(said.pod, said.at, said.mode, said.zxid, detail=detail)
    return assemble_members(tuple(pods.values()), reports, config), config


def allowed(counts: dict[int, tuple[int, ...] | None], leader: int, **more: dict[int, int]) -> dict[int, bool]:
    members, config = ensemble(counts, leader, **more)
    return {m.myid or 0: check_removal(members, config, m.pod.uid, NOW).ok for m in members}


FIVE, THREE = (1, 2, 3, 4, 5), (1, 2, 3)


def test_three_of_five_that_run_can_lose_none() -> None:
    """An ensemble grown from three to five of which two never started."""
    members, config = ensemble(dict.fromkeys(THREE, FIVE), leader=2)
    quorum = evaluate_quorum(members, config, NOW)
    assert (quorum.health, quorum.voters, quorum.serving, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 5, 3, 0)
    assert not any(allowed(dict.fromkeys(THREE, FIVE), leader=2).values())


def test_the_word_of_the_one_who_goes_does_not_matter() -> None:
    assert allowed({1: FIVE, 2: THREE, 3: THREE}, leader=2) == {1: True, 2: False, 3: False}


def test_who_stays_and_does_not_tell_keeps_the_others() -> None:
    """Only its own move is open: it goes first, even when it leads."""
    counts: dict[int, tuple[int, ...] | None] = {1: THREE, 2: None, 3: THREE}
    assert allowed(counts, leader=2) == {1: False, 2: True, 3: False}
    members, config = ensemble(counts, leader=2)
    assert check_removal(members, config, members[0].pod.uid, NOW).unreported_pod == "zk-1"
    odd = find_blocking_leader(members, config, NOW)
    assert odd is not None and odd.pod.name == "zk-1"
    assert find_blocking_leader(*ensemble(dict.fromkeys(THREE, THREE), leader=2), NOW) is None
    assert evaluate_quorum(members, config, NOW).failure_tolerance == 0


def test_mntr_tells_how_many_where_nothing_tells_who() -> None:
    counts: dict[int, tuple[int, ...] | None] = {1: THREE, 2: None, 3: THREE}
    assert allowed(counts, leader=2, sizes={2: 3}) == {1: True, 2: True, 3: True}
    assert allowed(counts, leader=2, sizes={2: 5}) == {1: False, 2: True, 3: False}


def heavy(*ids: int) -> tuple[Server, ...]:
    """One group, in which the first weighs ten times as much as each other."""
    return tuple(replace(s, group=1, weight=10 if s.myid == ids[0] else 1) for s in lines(*ids))


def test_each_member_weighs_by_its_own_count() -> None:
    """Weights that are brought in member by member: zk-1 was restarted with them, the others were not."""
    members, config = ensemble(dict.fromkeys(THREE, THREE), leader=3)
    mixed = {**(config.voter_views or {}), members[1].pod.uid: VoterView(heavy(*THREE), "conf")}
    config = replace(config, servers=heavy(*THREE), voter_views=mixed)
    assert {m.myid: check_removal(members, config, m.pod.uid, NOW).ok for m in members} == {1: False, 2: True, 3: True}
    assert check_removal(members, config, members[0].pod.uid, NOW).reason == (
        "zk-1 counts 3 voters, of which 2 would serve, and they are no quorum by its groups and weights"
    )
    assert describe_voter_conflicts(members, config) == (
        "zk-0, zk-2 count 3 voters (1, 2, 3)",
        "zk-1 counts 3 voters (1 (weight 10), 2, 3)",
    )


def test_the_number_of_voters_tells_no_weights() -> None:
    members, config = ensemble({1: THREE, 2: None, 3: THREE}, leader=2, sizes={2: 3})
    told = {m.pod.uid: VoterView(heavy(*THREE), "conf") for m in members if m.myid != 2}
    config = replace(config, servers=heavy(*THREE), voter_views={**(config.voter_views or {}), **told})
    assert check_removal(members, config, members[2].pod.uid, NOW).unreported_pod == "zk-1"
    assert check_removal(members, config, members[1].pod.uid, NOW).ok


def test_two_sources_that_contradict_each_other_are_no_answer() -> None:
    assert allowed(dict.fromkeys(THREE, THREE), leader=2, sizes={1: 5}) == {1: True, 2: False, 3: False}


def test_a_server_that_was_removed_is_no_vote() -> None:
    """It goes on saying that it follows."""
    counts: dict[int, tuple[int, ...] | None] = dict.fromkeys((1, 2, 4), (1, 2, 3))
    assert allowed(counts, leader=1)[2] is False


def test_who_counts_what_is_shown_once_it_has_settled() -> None:
    members, config = ensemble({1: FIVE, 2: THREE, 3: THREE}, leader=2)
    assert describe_voter_conflicts(members, config) == (
        "zk-1, zk-2 count 3 voters (1, 2, 3)",
        "zk-0 counts 5 voters (1, 2, 3, 4, 5)",
    )
    settling = EnsembleConfig(config.servers, "100000000", "conf", NOW, config.voter_views, settling=True)
    assert describe_voter_conflicts(members, settling) == ()
    assert describe_voter_conflicts(*ensemble(dict.fromkeys(THREE, THREE), leader=1)) == ()


@pytest.mark.parametrize("mode", [ServerMode.UNREACHABLE, ServerMode.LOOKING])
def test_an_outage_is_one_though_nothing_else_could_be_read(mode: ServerMode) -> None:
    pods = [pod(f"zk-{n}") for n in range(3)]
    down = {one.uid: report(one.key, mode, None, NOW) for one in pods}
    assert evaluate_quorum(assemble_members(pods, down, None), None, NOW).health is QuorumHealth.NO_QUORUM
    unheard = down | {pods[0].uid: report(pods[0].key, ServerMode.UNKNOWN, None, NOW)}
    assert evaluate_quorum(assemble_members(pods, unheard, None), None, NOW).health is QuorumHealth.UNKNOWN
    for role in (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.OBSERVER):  # whom it follows may be another owner's
        serves = down | {pods[0].uid: report(pods[0].key, role, 1, NOW)}
        assert evaluate_quorum(assemble_members(pods, serves, None), None, NOW).health is QuorumHealth.UNKNOWN


def serves_on(stay: frozenset[int], counts: dict[int, frozenset[int]], leader: int) -> bool:
    """Whether they really do: the leader goes on while it counts enough, else one of them is elected by its own."""

    def enough(who: frozenset[int], myid: int) -> bool:
        return len(who & counts[myid]) >= majority_size(len(counts[myid]))

    if leader in stay:
        return enough(stay, leader)
    able = frozenset(myid for myid in stay if enough(stay, myid))
    return any(enough(able, myid) for myid in able)


def cases() -> Iterator[tuple[dict[int, frozenset[int]], int]]:
    """Every way in which up to five running servers can have been started with one of two memberships."""
    files = [frozenset(range(1, size + 1)) for size in (1, 3, 5)]
    for pair in combinations(files, 2):
        for size in range(2, 6):
            for running in combinations(range(1, 6), size):
                for chosen in product(pair, repeat=size):
                    counts = dict(zip(running, chosen, strict=True))
                    for leader in running:
                        count = counts[leader]
                        if leader in count and len(count.intersection(running)) >= majority_size(len(count)):
                            yield counts, leader


def test_no_mixture_of_memberships_opens_an_outage() -> None:
    tried = opened = 0
    for counts, leader in cases():
        members, config = ensemble({myid: tuple(sorted(ids)) for myid, ids in counts.items()}, leader)
        for member in members:
            tried += 1
            if check_removal(members, config, member.pod.uid, NOW).ok:
                opened += 1
                stay = frozenset(m.myid for m in members if m.myid and m is not member)
                assert serves_on(stay, counts, leader), (counts, leader, member.pod.name)
    assert tried > 5000 and opened > 1000
