"""Tests for inferring a leader that reports itself as not serving (`leaderServes=no`) and has no AdminServer."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import get_unreported_pods, make_config, make_pod, make_report
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberSlot, ServerMode, VoterView

NOW = 1000.5
NOT_SERVING, SYNCED, FOLLOWING, DOWN = "not serving", "synced", "following", "down"
"""The states of a member. `SYNCED` is a follower whose sync request was answered by its leader."""


def make_ensemble(
    *states: str, at: float = 1000.0, synced_at: float = 999.9
) -> tuple[tuple[Member, ...], EnsembleConfig]:
    pods = [
        replace(make_pod(f"zk-{n}"), phase="Pending" if state == DOWN else "Running") for n, state in enumerate(states)
    ]
    reports = {pod.uid: _make_member_report(pod, state, at, synced_at) for pod, state in zip(pods, states, strict=True)}
    config = make_config(len(states))
    return assemble_members(pods, reports, config), config


def _make_member_report(pod: Pod, state: str, at: float, synced_at: float):
    mode = {NOT_SERVING: ServerMode.LOOKING, DOWN: ServerMode.UNREACHABLE}.get(state, ServerMode.FOLLOWER)
    return replace(make_report(pod.key, mode, None, at), leader_synced_at=synced_at if state == SYNCED else None)


@pytest.mark.parametrize(
    ("states", "health", "leader", "serving", "tolerance"),
    [
        ((NOT_SERVING, SYNCED, FOLLOWING), QuorumHealth.QUORUM, "zk-0", 3, 1),
        ((NOT_SERVING, SYNCED, DOWN), QuorumHealth.QUORUM, "zk-0", 2, 0),
        # No leader has answered the followers. An election is starting, and they have not noticed yet.
        ((NOT_SERVING, FOLLOWING, FOLLOWING), QuorumHealth.NO_QUORUM, "", 2, 0),
        # One of two members leads. Either there is a quorum without the other one, or the health is unknown.
        ((NOT_SERVING, NOT_SERVING, SYNCED, FOLLOWING, FOLLOWING), QuorumHealth.QUORUM, "", 3, 0),
        ((NOT_SERVING, NOT_SERVING, SYNCED), QuorumHealth.UNKNOWN, "", 1, 0),
        ((NOT_SERVING, NOT_SERVING, NOT_SERVING), QuorumHealth.NO_QUORUM, "", 0, 0),
    ],
)
def test_leader_is_inferred_from_synced_followers(
    states: tuple[str, ...], health: QuorumHealth, leader: str, serving: int, tolerance: int
) -> None:
    quorum = evaluate_quorum(*make_ensemble(*states), NOW)
    assert (quorum.health, quorum.leader) == (health, leader)
    assert (quorum.serving, quorum.failure_tolerance) == (serving, tolerance)


def test_ambiguous_leader_is_reported_as_unknown() -> None:
    quorum = evaluate_quorum(*make_ensemble(NOT_SERVING, NOT_SERVING, SYNCED), NOW)
    assert "zk-0, zk-1" in quorum.reason and "leader" in quorum.reason


def test_follower_report_older_than_sync_does_not_identify_leader() -> None:
    """The follower may have been elected in between, and answered the sync itself."""
    members, config = make_ensemble(NOT_SERVING, SYNCED, FOLLOWING, at=1000.0, synced_at=1000.2)
    assert members[0].role is ServerMode.LOOKING
    assert evaluate_quorum(members, config, NOW).leader == ""


def test_leader_is_not_inferred_while_voter_is_unaccounted_for() -> None:
    pods = [make_pod(f"zk-{n}") for n in range(2)]
    reports = {
        pod.uid: _make_member_report(pod, state, 1000.0, 999.9)
        for pod, state in zip(pods, (NOT_SERVING, SYNCED), strict=True)
    }
    config = make_config(3)
    assert assemble_members(pods, reports, config)[0].role is ServerMode.LOOKING
    assert pods[0].owner is not None
    with_slot = replace(config, slot_ids={MemberSlot("default", "zk-2", pods[0].owner.uid): 3})
    assert assemble_members(pods, reports, with_slot)[0].role is ServerMode.LEADER


def test_removal_needs_voter_view_of_inferred_leader() -> None:
    members, config = make_ensemble(NOT_SERVING, SYNCED, FOLLOWING)
    assert all(check_removal(members, config, member.pod.uid, NOW).ok for member in members)
    views = {member.pod.uid: VoterView(config.servers, "conf") for member in members[1:]}
    without_leader_view = replace(config, voter_views=views)
    allowed = [check_removal(members, without_leader_view, member.pod.uid, NOW).ok for member in members]
    assert allowed == [True, False, False]
    assert get_unreported_pods(check_removal(members, without_leader_view, "uid-zk-1", NOW)) == ("zk-0",)
