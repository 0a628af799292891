"""A leader that tells clients that it does not serve (`leaderServes=no`), and has no AdminServer to tell better."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import config, pod, report
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberSlot, ServerMode, VoterView

NOW = 1000.5
HIDDEN, LED, FOLLOWS, GONE = "hidden", "led", "follows", "gone"
"""It says that it does not serve; it follows, and its leader has answered; it follows; it does not run."""


def ensemble(*said: str, at: float = 1000.0, sync: float = 999.9) -> tuple[tuple[Member, ...], EnsembleConfig]:
    pods = [replace(pod(f"zk-{n}"), phase="Pending" if what == GONE else "Running") for n, what in enumerate(said)]
    reports = {one.uid: _report(one, what, at, sync) for one, what in zip(pods, said, strict=True)}
    told = config(len(said))
    return assemble_members(pods, reports, told), told


def _report(one: Pod, what: str, at: float, sync: float):
    mode = {HIDDEN: ServerMode.LOOKING, GONE: ServerMode.UNREACHABLE}.get(what, ServerMode.FOLLOWER)
    return replace(report(one.key, mode, None, at), leader_synced_at=sync if what == LED else None)


@pytest.mark.parametrize(
    ("said", "health", "leader", "serving", "can_lose"),
    [
        ((HIDDEN, LED, FOLLOWS), QuorumHealth.QUORUM, "zk-0", 3, 1),
        ((HIDDEN, LED, GONE), QuorumHealth.QUORUM, "zk-0", 2, 0),
        # Nobody has answered the followers: an election begins, and they are the last to hear of it.
        ((HIDDEN, FOLLOWS, FOLLOWS), QuorumHealth.NO_QUORUM, "", 2, 0),
        # One of two leads. With or without the other one there is a quorum, or it is not known.
        ((HIDDEN, HIDDEN, LED, FOLLOWS, FOLLOWS), QuorumHealth.QUORUM, "", 3, 0),
        ((HIDDEN, HIDDEN, LED), QuorumHealth.UNKNOWN, "", 1, 0),
        ((HIDDEN, HIDDEN, HIDDEN), QuorumHealth.NO_QUORUM, "", 0, 0),
    ],
)
def test_its_followers_tell(
    said: tuple[str, ...], health: QuorumHealth, leader: str, serving: int, can_lose: int
) -> None:
    quorum = evaluate_quorum(*ensemble(*said), NOW)
    assert (quorum.health, quorum.leader, quorum.serving, quorum.failure_tolerance) == (
        health,
        leader,
        serving,
        can_lose,
    )


def test_who_leads_of_two_that_do_not_tell_is_said_to_be_unknown() -> None:
    assert (
        "somebody leads, and which of zk-0, zk-1 does is not reported"
        in evaluate_quorum(*ensemble(HIDDEN, HIDDEN, LED), NOW).reason
    )


def test_what_a_follower_said_before_its_leader_answered_proves_nothing() -> None:
    """It may have been elected in between, and have answered itself."""
    members, told = ensemble(HIDDEN, LED, FOLLOWS, at=1000.0, sync=1000.2)
    assert members[0].role is ServerMode.LOOKING
    assert evaluate_quorum(members, told, NOW).leader == ""


def test_a_voter_that_nobody_has_seen_may_lead() -> None:
    pods = [pod(f"zk-{n}") for n in range(2)]
    reports = {one.uid: _report(one, what, 1000.0, 999.9) for one, what in zip(pods, (HIDDEN, LED), strict=True)}
    told = config(3)
    assert assemble_members(pods, reports, told)[0].role is ServerMode.LOOKING
    assert pods[0].owner is not None
    seen = replace(told, slot_ids={MemberSlot("default", "zk-2", pods[0].owner.uid): 3})
    assert assemble_members(pods, reports, seen)[0].role is ServerMode.LEADER


def test_others_may_go_only_by_what_that_leader_counts() -> None:
    members, told = ensemble(HIDDEN, LED, FOLLOWS)
    assert all(check_removal(members, told, member.pod.uid, NOW).ok for member in members)
    counts = {member.pod.uid: VoterView(told.servers, "conf") for member in members[1:]}
    untold = replace(told, voter_views=counts)
    assert [check_removal(members, untold, member.pod.uid, NOW).ok for member in members] == [True, False, False]
    assert check_removal(members, untold, "uid-zk-1", NOW).unreported_pod == "zk-0"
