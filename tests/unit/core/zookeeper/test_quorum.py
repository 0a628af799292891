"""Tests for evaluating the quorum from the members' own reports."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_config, make_members, make_pod, make_report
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

L, F, O, S, LOOKING, RO = (  # noqa: E741  # the usual abbreviations of the modes
    ServerMode.LEADER,
    ServerMode.FOLLOWER,
    ServerMode.OBSERVER,
    ServerMode.UNREACHABLE,
    ServerMode.LOOKING,
    ServerMode.READ_ONLY,
)


@pytest.mark.parametrize(("voters", "needed"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (7, 4)])
def test_majority_is_more_than_half_of_voters(voters: int, needed: int) -> None:
    assert majority_size(voters) == needed


@pytest.mark.parametrize(
    ("modes", "health", "serving", "tolerance"),
    [
        ((L, F, F), QuorumHealth.QUORUM, 3, 1),
        ((L, F, S), QuorumHealth.QUORUM, 2, 0),
        ((L, F, LOOKING), QuorumHealth.QUORUM, 2, 0),
        ((L, F, RO), QuorumHealth.QUORUM, 2, 0),
        ((L, S, S), QuorumHealth.NO_QUORUM, 1, 0),
        # Followers keep reporting "follower" for seconds after their leader freezes.
        ((S, F, F), QuorumHealth.NO_QUORUM, 2, 0),
        # A thawed leader and its successor both report "leader" for a second.
        ((L, L, F), QuorumHealth.UNKNOWN, 3, 0),
        ((L, F, F, F, F), QuorumHealth.QUORUM, 5, 2),
        ((L, F, F, S, S), QuorumHealth.QUORUM, 3, 0),
    ],
)
def test_quorum_is_evaluated_from_reported_modes(
    modes: tuple[ServerMode, ...], health: QuorumHealth, serving: int, tolerance: int
) -> None:
    quorum = evaluate_quorum(make_members(*modes), make_config(len(modes)), 1001.0)
    assert (quorum.health, quorum.serving, quorum.failure_tolerance) == (health, serving, tolerance)


def test_reports_older_than_two_seconds_make_quorum_unknown() -> None:
    fresh = evaluate_quorum(make_members(L, F, F, at=1000.0), make_config(), 1002.0)
    stale = evaluate_quorum(make_members(L, F, F, at=1000.0), make_config(), 1002.1)
    assert fresh.health is QuorumHealth.QUORUM
    assert stale.health is QuorumHealth.UNKNOWN
    assert (stale.serving, stale.failure_tolerance) == (0, 0)


def test_unqueried_members_are_unknown_not_unreachable() -> None:
    unknown = ServerMode.UNKNOWN
    assert evaluate_quorum(make_members(L, F, unknown), make_config(), 1000.0).health is QuorumHealth.QUORUM
    assert evaluate_quorum(make_members(unknown, F, F), make_config(), 1000.0).health is QuorumHealth.UNKNOWN
    assert evaluate_quorum(make_members(L, S, unknown), make_config(), 1000.0).health is QuorumHealth.UNKNOWN
    assert evaluate_quorum(make_members(L, S, S), make_config(), 1000.0).health is QuorumHealth.NO_QUORUM
    assert evaluate_quorum(make_members(S, S, unknown), make_config(), 1000.0).health is QuorumHealth.NO_QUORUM
    assert evaluate_quorum(make_members(L, S, S, at=990.0), make_config(), 1000.0).health is QuorumHealth.NO_QUORUM
    assert "zk-0" in evaluate_quorum(make_members(unknown, F, F), make_config(), 1000.0).reason


def test_voter_without_pod_counts_as_not_serving() -> None:
    quorum = evaluate_quorum(make_members(L, F, F), make_config(5), 1000.0)
    assert (quorum.voters, quorum.serving, quorum.failure_tolerance) == (5, 3, 0)


def test_observers_never_count() -> None:
    leader, follower, observer = make_members(L, F, O)
    config = EnsembleConfig((*make_config(2).servers, Server(3, "zk-2.zk-hs.default.svc", ServerRole.OBSERVER)))
    members = assemble_members(
        [m.pod for m in (leader, follower, observer)],
        {m.pod.uid: m.report for m in (leader, follower, observer)},
        config,
    )
    quorum = evaluate_quorum(members, config, 1000.0)
    assert (quorum.voters, quorum.serving, quorum.failure_tolerance) == (2, 2, 0)


def test_quorum_is_unknown_without_config() -> None:
    assert evaluate_quorum(make_members(L, F, F), None, 1000.0).health is QuorumHealth.UNKNOWN


def test_standalone_server_is_its_own_quorum() -> None:
    quorum = evaluate_quorum(make_members(ServerMode.STANDALONE), None, 1000.0)
    assert (quorum.health, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 0)


WEIGHTED_CONFIG = EnsembleConfig(
    tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in make_config().servers)
)
"""The weights of a well-known manifest for ClickHouse: server 1 alone is a quorum, and every quorum needs it."""


@pytest.mark.parametrize(
    ("modes", "health", "removable"),
    [
        ((L, F, F), QuorumHealth.QUORUM, (2, 3)),
        ((F, F, L), QuorumHealth.QUORUM, (2, 3)),
        ((L, F, S), QuorumHealth.QUORUM, (2,)),
        ((L, S, S), QuorumHealth.QUORUM, ()),
        ((S, L, F), QuorumHealth.NO_QUORUM, ()),
        ((S, F, F), QuorumHealth.NO_QUORUM, ()),
    ],
)
def test_groups_and_weights_decide_quorum(
    snapshot, modes: tuple[ServerMode, ...], health: QuorumHealth, removable: tuple[int, ...]
) -> None:
    quorum = evaluate_quorum(make_members(*modes), WEIGHTED_CONFIG, 1000.0)
    assert (quorum.health, quorum.failure_tolerance, quorum.majority) == (health, 0, 1)
    assert quorum.weighted.removable_ids == removable
    assert quorum.describe() == snapshot
    assert quorum.has_enough_voters is (modes[0] is not S)


def test_indispensable_voters_and_max_margin() -> None:
    indispensable = [is_indispensable(WEIGHTED_CONFIG, myid) for myid in (1, 2, 3, 4, None)]
    assert indispensable == [True, False, False, False, False]
    assert [is_indispensable(make_config(2), myid) for myid in (1, 2, 3, None)] == [True, True, False, True]
    assert [compute_max_margin_without(make_config(voters), 1) for voters in range(1, 8)] == [0, 0, 0, 0, 1, 1, 2]
    assert [compute_max_margin_without(WEIGHTED_CONFIG, myid) for myid in (1, 2, 3)] == [0, 0, 0]


def test_weights_without_groups_are_ignored() -> None:
    """ZooKeeper 3.4 reads weights only together with groups. Later versions do not start with weights alone."""
    ungrouped = EnsembleConfig(tuple(replace(s, group=None) for s in WEIGHTED_CONFIG.servers))
    assert evaluate_quorum(make_members(S, L, F), ungrouped, 1000.0).health is QuorumHealth.QUORUM


class TestCaughtUp:
    """The "In sync" rule of docs/maintenance.md: never compare zxids across epochs, never require equal epochs."""

    leader_pod, member_pod = make_pod("zk-0").key, make_pod("zk-1").key

    def test_same_epoch_requires_leader_counter(self) -> None:
        leader = make_report(self.leader_pod, L, 0x200000010)
        assert is_caught_up(make_report(self.member_pod, F, 0x200000010), leader)
        assert is_caught_up(make_report(self.member_pod, F, 0x200000011), leader)
        assert not is_caught_up(make_report(self.member_pod, F, 0x20000000F), leader)

    def test_old_epoch_is_caught_up_if_leader_is_idle_since_election(self) -> None:
        leader = make_report(self.leader_pod, L, 0x200000000)
        assert is_caught_up(make_report(self.member_pod, F, 0x100000007), leader)

    def test_old_epoch_needs_synced_read_once_leader_has_written(self) -> None:
        leader = make_report(self.leader_pod, L, 0x200000001)
        assert not is_caught_up(make_report(self.member_pod, F, 0x1FFFFFFFF), leader)
        assert is_caught_up(make_report(self.member_pod, F, 0x1FFFFFFFF), leader, synced_read=True)

    def test_leader_must_be_queried_before_member(self) -> None:
        leader = make_report(self.leader_pod, L, 0x200000010, at=1001.0)
        assert not is_caught_up(make_report(self.member_pod, F, 0x200000010, at=1000.0), leader)

    @pytest.mark.parametrize("mode", [L, LOOKING, S, RO, ServerMode.UNKNOWN])
    def test_only_followers_and_observers_catch_up(self, mode: ServerMode) -> None:
        leader = make_report(self.leader_pod, L, 0x200000000)
        assert not is_caught_up(make_report(self.member_pod, mode, 0x200000000), leader, synced_read=True)


def test_lag_is_computed_only_within_one_epoch() -> None:
    leader = make_report(make_pod("zk-0").key, L, 0x200000010)
    follower = make_pod("zk-1").key
    assert compute_lag(make_report(follower, F, 0x20000000C), leader) == 4
    assert compute_lag(make_report(follower, F, 0x100000010), leader) is None
    assert compute_lag(make_report(follower, F, 0x100000010), make_report(make_pod("zk-0").key, L, 0x200000000)) == 0
    assert compute_lag(make_report(follower, S, None), leader) is None
