"""A standalone member of a multi-voter ensemble is a voter that does not serve."""

from __future__ import annotations

from tests.unit.core.builders import config, members
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode

NOW = 1000.0


def build_members(configuration: EnsembleConfig | None, *modes: ServerMode) -> tuple[Member, ...]:
    source = members(*modes)
    return assemble_members([m.pod for m in source], {m.pod.uid: m.report for m in source}, configuration)


def test_a_standalone_member_neither_leads_nor_serves() -> None:
    split = build_members(config(), ServerMode.STANDALONE, ServerMode.LEADER, ServerMode.FOLLOWER)
    quorum = evaluate_quorum(split, config(), NOW)
    assert (quorum.health, quorum.serving, quorum.voters, quorum.leader) == (QuorumHealth.QUORUM, 2, 3, "zk-1")
    assert [m.pod.name for m in find_standalone_members(split)] == ["zk-0"]
    assert split[0].lag is None


def test_no_other_voter_may_go_beside_a_standalone_member() -> None:
    split = build_members(config(), ServerMode.STANDALONE, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert [check_removal(split, config(), m.pod.uid, NOW).ok for m in split] == [True, False, False]


def test_a_single_server_is_its_own_quorum() -> None:
    for configuration in (None, config(1)):
        single = build_members(configuration, ServerMode.STANDALONE)
        assert evaluate_quorum(single, configuration, NOW).health is QuorumHealth.QUORUM
        assert find_standalone_members(single) == ()


def test_without_a_configuration_other_pods_count_as_voters_unless_they_are_standalone_too() -> None:
    assert (
        len(
            find_standalone_members(
                build_members(None, ServerMode.STANDALONE, ServerMode.UNREACHABLE, ServerMode.UNREACHABLE)
            )
        )
        == 1
    )
    assert (
        find_standalone_members(
            build_members(None, ServerMode.STANDALONE, ServerMode.STANDALONE, ServerMode.STANDALONE)
        )
        == ()
    )
