"""Tests for ensembles whose members run in several namespaces."""

from msgspec.structs import replace

from tests.unit.core.discovery.builders import NOW, make_part, make_reports
from zktui.core.discovery.remote_voters import describe_remote_voters, evaluate_with_remote_voters
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode


def test_voter_in_watched_namespace_counts_for_quorum() -> None:
    one, two = make_part("one", 1, 2), make_part("two", 3)
    for local, expected in (
        (one, "zk-0 (server 3, leader)"),
        (two, "zk-0 (server 1, follower) and zk-1 (server 2, follow"),
    ):
        result = evaluate_with_remote_voters(local, (one, two), make_reports(one, two, leader="two-0"), NOW)
        assert result is not None
        remote_voters, quorum = result
        assert quorum.health is QuorumHealth.QUORUM
        assert (quorum.serving, quorum.voters, quorum.failure_tolerance) == (3, 3, 1)
        assert describe_remote_voters(remote_voters)[0].startswith(expected)


def test_voter_in_unwatched_namespace_is_unknown_not_down() -> None:
    one = make_part("one", 1, 2)
    result = evaluate_with_remote_voters(one, (one,), make_reports(one, leader="two-0"), NOW)
    assert result is not None
    remote_voters, quorum = result
    assert quorum.health is QuorumHealth.UNKNOWN
    assert "server 3" in quorum.reason and "--all-namespaces" in quorum.reason
    (message,) = describe_remote_voters(remote_voters)
    assert all(part in message for part in ("server 3", "namespace two", "--all-namespaces"))
    with_local_leader = evaluate_with_remote_voters(one, (one,), make_reports(one, leader="one-1"), NOW)
    assert with_local_leader is not None
    _, quorum = with_local_leader
    assert (quorum.health, quorum.failure_tolerance) == (QuorumHealth.QUORUM, 0)


def test_quorum_is_lost_if_local_majority_is_looking() -> None:
    one = make_part("one", 1, 2)
    looking = {uid: replace(report, mode=ServerMode.LOOKING) for uid, report in make_reports(one, leader="").items()}
    result = evaluate_with_remote_voters(one, (one,), looking, NOW)
    assert result is not None and result[1].health is QuorumHealth.NO_QUORUM


def test_ensemble_in_single_namespace_has_no_remote_voters() -> None:
    """Unqualified host names resolve in each ensemble's own namespace."""
    short_hosts = ("zk-0.zk-hs", "zk-1.zk-hs")
    one, two = make_part("one", 1, 2, hosts=short_hosts), make_part("two", 1, 2, hosts=short_hosts)
    assert evaluate_with_remote_voters(one, (one, two), make_reports(one, two, leader="one-0"), NOW) is None
