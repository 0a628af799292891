"""A node is crowded exactly if its failure loses quorum, and that of any one of its voters does not."""

import random

from msgspec.structs import replace

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.advice.crowding import find_crowded_nodes
from zktui.core.kube.labels import parse_selector
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, Server, ServerMode, ServerRole


def make_member(myid, node, *, role=ServerRole.PARTICIPANT, mode=ServerMode.FOLLOWER, **labels):
    pod = Pod("prod", f"zk-{myid}", f"uid-{myid}", labels={"app": "zk", **labels}, node=node, phase="Running")
    return Member(pod, MemberReport(pod.key, 0.0, mode), Server(myid, pod.name, role))


def find(members):
    return find_crowded_nodes(members, EnsembleConfig(tuple(member.server for member in members)))


def test_random_placements_agree_with_counting():
    rng = random.Random(1)
    for _ in range(500):
        voters = [make_member(n, rng.choice(["a", "b", "c", "d", ""])) for n in range(1, rng.randint(2, 8))]
        observers = [make_member(n, rng.choice("abcd"), role=ServerRole.OBSERVER) for n in (10, 11)]
        left = {node: sum(voter.pod.node != node for voter in voters) for node in "abcd"}
        expected = {node for node, count in left.items() if len(voters) > 2 and 2 * count <= len(voters)}
        assert {crowded.node for crowded in find([*voters, *observers])} == expected


def test_terminating_pod_does_not_count():
    first, *others = (make_member(n, node) for n, node in enumerate("aab", 1))
    assert not find([replace(first, pod=replace(first.pod, deleting_since=1.0)), *others])


def test_command_selects_one_follower():
    members = [make_member(1, "a", mode=ServerMode.LEADER, id="1"), make_member(2, "a", id="2"), make_member(3, "b")]
    (crowded,) = find(members)
    assert [m.myid for m in members if parse_selector(crowded.selector).matches(m.pod.labels)] == [2]
    assert crowded.format_command(ConnectionFlags()) == "zktui -n prod maintain a --pod-selector id=2 --hold 0"
