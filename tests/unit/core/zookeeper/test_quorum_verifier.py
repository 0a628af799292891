"""Tests for hierarchical quorums, against ZooKeeper's own verifier and a naive reference implementation."""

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

RECORDED_CASES = (Path(__file__).parent / "quorums" / "recorded.txt").read_text().splitlines()
"""The results of `QuorumHierarchical` in ZooKeeper 3.9.4, recorded with Record.java."""


def make_voter_view(kinds: str, groups: dict[int, int], weights: dict[int, int]) -> VoterView:
    roles = {"P": ServerRole.PARTICIPANT, "O": ServerRole.OBSERVER}
    return VoterView(
        tuple(
            Server(n, f"zk-{n - 1}", roles[kind], group=groups.get(n), weight=weights.get(n, 1))
            for n, kind in enumerate(kinds, 1)
        )
    )


def parse_recorded_case(line: str) -> tuple[VoterView, str]:
    kinds, groups, weights, expected = re.fullmatch(r"quorum (\w+) \{(.*?)\} \{(.*?)\} (\d+)", line).groups()  # type: ignore[union-attr]
    members = ((int(group), ids) for group, ids in re.findall(r"(\d+)=([\d:]+)", groups))
    group_by_id = {int(myid): group for group, ids in members for myid in ids.split(":")}
    weight_by_id = {int(myid): int(weight) for myid, weight in re.findall(r"(\d+)=(\d+)", weights)}
    return make_voter_view(kinds, group_by_id, weight_by_id), expected


@pytest.mark.parametrize("line", RECORDED_CASES)
def test_is_quorum_matches_zookeeper_verifier_for_every_subset(line: str) -> None:
    view, expected = parse_recorded_case(line)
    actual = "".join(
        str(int(is_quorum(view, {n + 1 for n in range(len(view.voters)) if mask >> n & 1})))
        for mask in range(len(expected))
    )
    assert actual == expected


def is_quorum_reference(view: VoterView, ids: Collection[int]) -> bool:
    """Return whether `ids` hold more than half the weight in more than half of the groups that have any weight."""
    weighted_groups = won_groups = 0
    for group in {server.group for server in view.servers if server.group is not None}:
        servers = [server for server in view.servers if server.group == group]
        total_weight = sum(server.weight for server in servers)
        serving_weight = sum(s.weight for s in servers if s.myid in ids and s.role is ServerRole.PARTICIPANT)
        weighted_groups += total_weight > 0
        won_groups += serving_weight > total_weight / 2
    return won_groups > weighted_groups / 2


def generate_cases(seed: int) -> Iterator[tuple[VoterView, frozenset[int]]]:
    rng = random.Random(seed)
    for _ in range(150):
        size = rng.randint(1, 7)
        groups = {n: rng.randint(1, rng.randint(1, 4)) for n in range(1, size + 1)}
        weights = {n: rng.choice((0, 1, 1, 1, 2, 3, 10)) for n in groups}
        kinds = "".join(rng.choice("PPPPPO") for _ in groups)
        view = make_voter_view(kinds, groups, weights)
        yield view, frozenset(n for n in view.voters if rng.random() < 0.8)


@pytest.mark.parametrize("seed", range(6))
def test_margin_is_number_of_arbitrary_voters_that_can_fail(seed: int) -> None:
    for view, serving in generate_cases(seed):
        assert is_quorum(view, serving) == is_quorum_reference(view, serving)
        margin = compute_margin(view, serving)
        if margin >= 0:
            remainders = (serving - set(lost_ids) for lost_ids in combinations(serving, margin))
            assert all(is_quorum_reference(view, rest) for rest in remainders), (view, serving)
            remainders = (serving - set(lost_ids) for lost_ids in combinations(serving, margin + 1))
            assert any(not is_quorum_reference(view, rest) for rest in remainders)
            continue
        down = view.voters - serving
        if len(view.voters) == len(view.servers) and is_quorum_reference(view, view.voters):
            enough = combinations(down, -margin)
            assert any(is_quorum_reference(view, serving | set(rejoined)) for rejoined in enough), (view, serving)
        too_few = combinations(down, min(-margin - 1, len(down)))
        assert not any(is_quorum_reference(view, serving | set(rejoined)) for rejoined in too_few)


@pytest.mark.parametrize("voters", range(1, 9))
def test_quorum_without_groups_is_plain_majority(voters: int) -> None:
    """ZooKeeper 3.4 reads weights only together with groups. Later versions do not start with weights alone."""
    view = make_voter_view("P" * voters + "O", {}, {1: 10})
    assert min_quorum_size(view) == majority_size(voters)
    for serving in range(voters + 1):
        assert compute_margin(view, range(1, serving + 1)) == serving - majority_size(voters)


def test_voter_that_outweighs_others_is_quorum_alone() -> None:
    view = make_voter_view("PPP", dict.fromkeys((1, 2, 3), 1), {1: 10})
    assert (compute_margin(view, (1, 2, 3)), min_quorum_size(view)) == (0, 1)
    assert [is_quorum(view, ids) for ids in ((1,), (1, 3), (2, 3))] == [True, True, False]
    assert format_voters(view) == "1 (weight 10), 2, 3"
    two_groups = make_voter_view("PPPP", {1: 1, 2: 1, 3: 2, 4: 2}, {4: 0})
    assert format_voters(two_groups) == "group 1: 1, 2; group 2: 3, 4 (weight 0)"
