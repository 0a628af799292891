"""Which servers are a quorum by groups and weights: against ZooKeeper's own class, and a slow definition."""

from __future__ import annotations

import random
import re
from collections.abc import Collection, Iterator
from itertools import combinations
from pathlib import Path

import pytest

from zktui.core.zookeeper.quorum_verifier import (
    compute_margin,
    format_voters,
    is_quorum,
    majority_size,
    min_quorum_size,
)
from zktui.core.zookeeper.types import Server, ServerRole, VoterView

TOLD = (Path(__file__).parent / "quorums" / "recorded.txt").read_text().splitlines()
"""What QuorumHierarchical of ZooKeeper 3.9.4 answered (Record.java)."""


def count(kinds: str, groups: dict[int, int], weights: dict[int, int]) -> VoterView:
    roles = {"P": ServerRole.PARTICIPANT, "O": ServerRole.OBSERVER}
    return VoterView(
        tuple(
            Server(n, f"zk-{n - 1}", roles[kind], group=groups.get(n), weight=weights.get(n, 1))
            for n, kind in enumerate(kinds, 1)
        )
    )


def recorded(line: str) -> tuple[VoterView, str]:
    kinds, groups, weights, answers = re.fullmatch(r"quorum (\w+) \{(.*?)\} \{(.*?)\} (\d+)", line).groups()  # type: ignore[union-attr]
    members = ((int(group), ids) for group, ids in re.findall(r"(\d+)=([\d:]+)", groups))
    group_of = {int(myid): group for group, ids in members for myid in ids.split(":")}
    return count(kinds, group_of, {int(myid): int(w) for myid, w in re.findall(r"(\d+)=(\d+)", weights)}), answers


@pytest.mark.parametrize("line", TOLD)
def test_zookeepers_own_verifier_says_the_same_of_every_set(line: str) -> None:
    counted, answers = recorded(line)
    ours = "".join(
        str(int(is_quorum(counted, {n + 1 for n in range(len(counted.voters)) if place >> n & 1})))
        for place in range(len(answers))
    )
    assert ours == answers


def slowly(counted: VoterView, ids: Collection[int]) -> bool:
    """More than half of the groups that have weight, each with more than half of its own weight."""
    heavy = carried = 0
    for group in {server.group for server in counted.servers if server.group is not None}:
        mine = [server for server in counted.servers if server.group == group]
        whole = sum(server.weight for server in mine)
        there = sum(s.weight for s in mine if s.myid in ids and s.role is ServerRole.PARTICIPANT)
        heavy += whole > 0
        carried += there > whole / 2
    return carried > heavy / 2


def some(seed: int) -> Iterator[tuple[VoterView, frozenset[int]]]:
    rng = random.Random(seed)
    for _ in range(150):
        size = rng.randint(1, 7)
        groups = {n: rng.randint(1, rng.randint(1, 4)) for n in range(1, size + 1)}
        weights = {n: rng.choice((0, 1, 1, 1, 2, 3, 10)) for n in groups}
        kinds = "".join(rng.choice("PPPPPO") for _ in groups)
        counted = count(kinds, groups, weights)
        yield counted, frozenset(n for n in counted.voters if rng.random() < 0.8)


@pytest.mark.parametrize("seed", range(6))
def test_how_many_may_be_lost_whichever_they_are(seed: int) -> None:
    for counted, there in some(seed):
        assert is_quorum(counted, there) == slowly(counted, there)
        spared = compute_margin(counted, there)
        if spared >= 0:
            lost = (there - set(gone) for gone in combinations(there, spared))
            assert all(slowly(counted, rest) for rest in lost), (counted, there)
            assert any(not slowly(counted, there - set(gone)) for gone in combinations(there, spared + 1))
            continue
        away = counted.voters - there
        if len(counted.voters) == len(counted.servers) and slowly(counted, counted.voters):
            assert any(slowly(counted, there | set(more)) for more in combinations(away, -spared)), (counted, there)
        assert not any(slowly(counted, there | set(more)) for more in combinations(away, min(-spared - 1, len(away))))


@pytest.mark.parametrize("voters", range(1, 9))
def test_without_groups_it_is_a_plain_majority_whatever_the_weights(voters: int) -> None:
    """ZooKeeper 3.4 reads weights only beside groups; later versions do not start with them alone."""
    counted = count("P" * voters + "O", {}, {1: 10})
    assert min_quorum_size(counted) == majority_size(voters)
    for serving in range(voters + 1):
        assert compute_margin(counted, range(1, serving + 1)) == serving - majority_size(voters)


def test_one_that_outweighs_the_others() -> None:
    counted = count("PPP", dict.fromkeys((1, 2, 3), 1), {1: 10})
    assert (compute_margin(counted, (1, 2, 3)), min_quorum_size(counted)) == (0, 1)
    assert [is_quorum(counted, ids) for ids in ((1,), (1, 3), (2, 3))] == [True, True, False]
    assert format_voters(counted) == "1 (weight 10), 2, 3"
    assert format_voters(count("PPPP", {1: 1, 2: 1, 3: 2, 4: 2}, {4: 0})) == "group 1: 1, 2; group 2: 3, 4 (weight 0)"
