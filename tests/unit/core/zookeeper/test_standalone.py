"""A standalone member of a multi-voter ensemble is a voter that does not serve."""

from __future__ import annotations

from tests.unit.core.builders import config, members
from zktui.core.zookeeper.quorum import Health, judge, may_go, members_of
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import EnsembleConfig, Member, Mode

NOW = 1000.0


def build_members(configuration: EnsembleConfig | None, *modes: Mode) -> tuple[Member, ...]:
    source = members(*modes)
    return members_of([m.pod for m in source], {m.pod.uid: m.report for m in source}, configuration)


def test_a_standalone_member_neither_leads_nor_serves() -> None:
    split = build_members(config(), Mode.STANDALONE, Mode.LEADER, Mode.FOLLOWER)
    quorum = judge(split, config(), NOW)
    assert (quorum.health, quorum.serving, quorum.voters, quorum.leader) == (Health.QUORUM, 2, 3, "zk-1")
    assert [m.pod.name for m in find_standalone_members(split)] == ["zk-0"]
    assert split[0].lag is None


def test_no_other_voter_may_go_beside_a_standalone_member() -> None:
    split = build_members(config(), Mode.STANDALONE, Mode.LEADER, Mode.FOLLOWER)
    assert [may_go(split, config(), m.pod.uid, NOW).ok for m in split] == [True, False, False]


def test_a_single_server_is_its_own_quorum() -> None:
    for configuration in (None, config(1)):
        single = build_members(configuration, Mode.STANDALONE)
        assert judge(single, configuration, NOW).health is Health.QUORUM
        assert find_standalone_members(single) == ()


def test_without_a_configuration_other_pods_count_as_voters_unless_they_are_standalone_too() -> None:
    assert len(find_standalone_members(build_members(None, Mode.STANDALONE, Mode.SILENT, Mode.SILENT))) == 1
    assert find_standalone_members(build_members(None, Mode.STANDALONE, Mode.STANDALONE, Mode.STANDALONE)) == ()
