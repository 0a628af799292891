"""Tests that a standalone member of an ensemble with several voters counts as a voter that is not serving."""

from tests.unit.core.builders import make_config, make_members
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode

NOW = 1000.0


def build_members(config: EnsembleConfig | None, *modes: ServerMode) -> tuple[Member, ...]:
    source = make_members(*modes)
    return assemble_members([m.pod for m in source], {m.pod.uid: m.report for m in source}, config)


def test_standalone_member_neither_leads_nor_serves() -> None:
    members = build_members(make_config(), ServerMode.STANDALONE, ServerMode.LEADER, ServerMode.FOLLOWER)
    quorum = evaluate_quorum(members, make_config(), NOW)
    assert (quorum.health, quorum.serving, quorum.voters, quorum.leader) == (QuorumHealth.QUORUM, 2, 3, "zk-1")
    assert [m.pod.name for m in find_standalone_members(members)] == ["zk-0"]
    assert members[0].lag is None


def test_standalone_member_blocks_removal_of_other_voters() -> None:
    members = build_members(make_config(), ServerMode.STANDALONE, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert [check_removal(members, make_config(), m.pod.uid, NOW).ok for m in members] == [True, False, False]


def test_single_server_is_its_own_quorum() -> None:
    for config in (None, make_config(1)):
        members = build_members(config, ServerMode.STANDALONE)
        assert evaluate_quorum(members, config, NOW).health is QuorumHealth.QUORUM
        assert find_standalone_members(members) == ()


def test_without_config_other_pods_count_as_voters_unless_standalone() -> None:
    one_standalone = build_members(None, ServerMode.STANDALONE, ServerMode.UNREACHABLE, ServerMode.UNREACHABLE)
    assert len(find_standalone_members(one_standalone)) == 1
    all_standalone = build_members(None, ServerMode.STANDALONE, ServerMode.STANDALONE, ServerMode.STANDALONE)
    assert find_standalone_members(all_standalone) == ()
