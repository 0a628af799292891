"""Quorum, from the members' own answers only."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import config, members, pod, report
from zktui.core.zookeeper.quorum import (
    QuorumHealth,
    assemble_members,
    compute_lag,
    compute_max_margin_without,
    evaluate_quorum,
    is_caught_up,
    is_indispensable,
)
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.core.zookeeper.types import EnsembleConfig, Server, ServerMode, ServerRole

L, F, O, S, LOOKING, RO = (  # noqa: E741  # the letters ZooKeeper people use
    ServerMode.LEADER,
    ServerMode.FOLLOWER,
    ServerMode.OBSERVER,
    ServerMode.UNREACHABLE,
    ServerMode.LOOKING,
    ServerMode.READ_ONLY,
)


@pytest.mark.parametrize(("voters", "needed"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (7, 4)])
def test_a_majority_is_more_than_half_of_all_voters(voters: int, needed: int) -> None:
    assert majority_size(voters) == needed


@pytest.mark.parametrize(
    ("modes", "health", "serving", "can_lose"),
    [
        ((L, F, F), QuorumHealth.QUORUM, 3, 1),
        ((L, F, S), QuorumHealth.QUORUM, 2, 0),
        ((L, F, LOOKING), QuorumHealth.QUORUM, 2, 0),
        ((L, F, RO), QuorumHealth.QUORUM, 2, 0),
        ((L, S, S), QuorumHealth.NO_QUORUM, 1, 0),
        # Followers go on saying follower for seconds after their leader froze.
        ((S, F, F), QuorumHealth.NO_QUORUM, 2, 0),
        # A thawed leader and its successor: two leaders for a second.
        ((L, L, F), QuorumHealth.UNKNOWN, 3, 0),
        ((L, F, F, F, F), QuorumHealth.QUORUM, 5, 2),
        ((L, F, F, S, S), QuorumHealth.QUORUM, 3, 0),
    ],
)
def test_judged_by_what_members_say(
    modes: tuple[ServerMode, ...], health: QuorumHealth, serving: int, can_lose: int
) -> None:
    quorum = evaluate_quorum(members(*modes), config(len(modes)), 1001.0)
    assert (quorum.health, quorum.serving, quorum.failure_tolerance) == (health, serving, can_lose)


def test_evidence_older_than_two_seconds_is_unknown_and_unknown_is_no() -> None:
    fresh = evaluate_quorum(members(L, F, F, at=1000.0), config(), 1002.0)
    old = evaluate_quorum(members(L, F, F, at=1000.0), config(), 1002.1)
    assert fresh.health is QuorumHealth.QUORUM
    assert old.health is QuorumHealth.UNKNOWN
    assert (old.serving, old.failure_tolerance) == (0, 0)


def test_members_that_could_not_be_asked_are_unknown_not_silent() -> None:
    unknown = ServerMode.UNKNOWN
    assert evaluate_quorum(members(L, F, unknown), config(), 1000.0).health is QuorumHealth.QUORUM
    assert evaluate_quorum(members(unknown, F, F), config(), 1000.0).health is QuorumHealth.UNKNOWN
    assert evaluate_quorum(members(L, S, unknown), config(), 1000.0).health is QuorumHealth.UNKNOWN
    assert evaluate_quorum(members(L, S, S), config(), 1000.0).health is QuorumHealth.NO_QUORUM
    assert evaluate_quorum(members(S, S, unknown), config(), 1000.0).health is QuorumHealth.NO_QUORUM
    assert evaluate_quorum(members(L, S, S, at=990.0), config(), 1000.0).health is QuorumHealth.NO_QUORUM
    assert "zk-0" in evaluate_quorum(members(unknown, F, F), config(), 1000.0).reason


def test_a_voter_without_a_pod_counts_as_not_serving() -> None:
    quorum = evaluate_quorum(members(L, F, F), config(5), 1000.0)
    assert (quorum.voters, quorum.serving, quorum.failure_tolerance) == (5, 3, 0)


def test_observers_never_count() -> None:
    one, two, three = members(L, F, O)
    running = EnsembleConfig((*config(2).servers, Server(3, "zk-2.zk-hs.default.svc", ServerRole.OBSERVER)))
    joined = assemble_members(
        [m.pod for m in (one, two, three)], {m.pod.uid: m.report for m in (one, two, three)}, running
    )
    quorum = evaluate_quorum(joined, running, 1000.0)
    assert (quorum.voters, quorum.serving, quorum.failure_tolerance) == (2, 2, 0)


def test_without_a_configuration_nothing_is_known() -> None:
    assert evaluate_quorum(members(L, F, F), None, 1000.0).health is QuorumHealth.UNKNOWN


def test_one_standalone_server_is_its_own_quorum() -> None:
    quorum = evaluate_quorum(members(ServerMode.STANDALONE), None, 1000.0)
    assert (quorum.health, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 0)


HEAVY = EnsembleConfig(tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in config().servers))
"""As a well-known manifest for ClickHouse has it: server 1 alone is a quorum, and there is none without it."""


@pytest.mark.parametrize(
    ("modes", "health", "phrase"),
    [
        ((L, F, F), QuorumHealth.QUORUM, "can lose none; servers 2 and 3 may each go"),
        ((F, F, L), QuorumHealth.QUORUM, "can lose none; servers 2 and 3 may each go"),
        ((L, F, S), QuorumHealth.QUORUM, "can lose none; server 2 may go"),
        ((L, S, S), QuorumHealth.QUORUM, "can lose none"),
        ((S, L, F), QuorumHealth.NO_QUORUM, "quorum is lost: 2 of 3 voters serve, too few by groups and weights"),
        ((S, F, F), QuorumHealth.NO_QUORUM, "quorum is lost: no member leads"),
    ],
)
def test_groups_and_weights_decide_where_they_are_in_use(
    modes: tuple[ServerMode, ...], health: QuorumHealth, phrase: str
) -> None:
    quorum = evaluate_quorum(members(*modes), HEAVY, 1000.0)
    assert (quorum.health, quorum.failure_tolerance, quorum.majority, quorum.describe()) == (health, 0, 1, phrase)
    assert quorum.has_enough_voters is (modes[0] is not S)


def test_what_the_ensemble_could_not_spare_with_every_voter_serving() -> None:
    assert [is_indispensable(HEAVY, myid) for myid in (1, 2, 3, 4, None)] == [True, False, False, False, False]
    assert [is_indispensable(config(2), myid) for myid in (1, 2, 3, None)] == [True, True, False, True]
    assert [compute_max_margin_without(config(voters), 1) for voters in range(1, 8)] == [0, 0, 0, 0, 1, 1, 2]
    assert [compute_max_margin_without(HEAVY, myid) for myid in (1, 2, 3)] == [0, 0, 0]


def test_weights_without_groups_decide_nothing() -> None:
    """ZooKeeper 3.4 reads them only beside groups; later versions do not start with them alone."""
    alone = EnsembleConfig(tuple(replace(s, group=None) for s in HEAVY.servers))
    assert evaluate_quorum(members(S, L, F), alone, 1000.0).health is QuorumHealth.QUORUM


class TestCaughtUp:
    """docs/maintenance.md, "Caught up": never compare zxids across epochs, never demand equal epochs."""

    leader_pod, member_pod = pod("zk-0").key, pod("zk-1").key

    def test_same_epoch_needs_the_leaders_counter(self) -> None:
        leader = report(self.leader_pod, L, 0x200000010)
        assert is_caught_up(report(self.member_pod, F, 0x200000010), leader)
        assert is_caught_up(report(self.member_pod, F, 0x200000011), leader)
        assert not is_caught_up(report(self.member_pod, F, 0x20000000F), leader)

    def test_idle_after_an_election_a_follower_shows_the_old_epoch(self) -> None:
        leader = report(self.leader_pod, L, 0x200000000)
        assert is_caught_up(report(self.member_pod, F, 0x100000007), leader)

    def test_another_epoch_proves_nothing_once_the_leader_has_written(self) -> None:
        leader = report(self.leader_pod, L, 0x200000001)
        assert not is_caught_up(report(self.member_pod, F, 0x1FFFFFFFF), leader)
        assert is_caught_up(report(self.member_pod, F, 0x1FFFFFFFF), leader, synced_read=True)

    def test_the_leader_must_have_been_asked_first(self) -> None:
        leader = report(self.leader_pod, L, 0x200000010, at=1001.0)
        assert not is_caught_up(report(self.member_pod, F, 0x200000010, at=1000.0), leader)

    @pytest.mark.parametrize("mode", [L, LOOKING, S, RO, ServerMode.UNKNOWN])
    def test_only_followers_and_observers_catch_up(self, mode: ServerMode) -> None:
        leader = report(self.leader_pod, L, 0x200000000)
        assert not is_caught_up(report(self.member_pod, mode, 0x200000000), leader, synced_read=True)


def test_lag_is_a_number_only_within_one_epoch() -> None:
    leader = report(pod("zk-0").key, L, 0x200000010)
    follower = pod("zk-1").key
    assert compute_lag(report(follower, F, 0x20000000C), leader) == 4
    assert compute_lag(report(follower, F, 0x100000010), leader) is None
    assert compute_lag(report(follower, F, 0x100000010), report(pod("zk-0").key, L, 0x200000000)) == 0
    assert compute_lag(report(follower, S, None), leader) is None
