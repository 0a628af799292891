"""Tests of the generated clusters, and of the verdicts on their drains."""

from __future__ import annotations

import time
from dataclasses import replace
from unittest import mock

import pytest

from tests.e2e.quorum_stats import Outage, Sample, SrvrReply, WriteStats, compute_stats
from tests.seeds.generate import AntiAffinity, generate, sum_sizes
from tests.seeds.runner import DrainContext
from tests.seeds.verdict import Attempt, DrainResult, SeedResult, Verdict, describe_records

ELECTION = Outage(begins=1, seconds=1, below_majority=1, without_leader=1, serving_before=3, epochs=1, survivors=2)
QUORUM_LOSS = replace(ELECTION, survivors=1)
WRITES = WriteStats(acknowledged=10, unanswered=0, longest_gap=0.1, gap_begins=0.0)


def test_seed_always_gives_same_cluster():
    assert generate(7) == generate(7)
    assert generate(7).apps != generate(8).apps


def test_every_cluster_is_valid():
    for spec in map(generate, range(300)):
        workloads = [spec.ensemble, *spec.apps]
        used = sum_sizes(workloads)
        assert all(30 <= used[node] <= 85 for node in spec.zones), spec
        assert len(spec.ensemble.nodes) in (3, 5), spec
        for workload in workloads:
            if workload.anti_affinity is AntiAffinity.REQUIRED:
                assert len(set(workload.nodes)) == len(workload.nodes), spec


def test_first_eight_seeds_vary_every_subject():
    specs = [generate(seed) for seed in range(1, 9)]
    ensembles = [spec.ensemble for spec in specs]
    assert {len(ensemble.nodes) for ensemble in ensembles} == {3, 5}
    assert {ensemble.anti_affinity for ensemble in ensembles} == set(AntiAffinity)
    for field in ("spread", "budget", "is_pinned"):
        assert {bool(getattr(ensemble, field)) for ensemble in ensembles} == {True, False}, field
    for field in ("round_trip", "uses_ensemble_nodes"):
        assert {bool(getattr(spec, field)) for spec in specs} == {True, False}, field
    assert {spec.leader for spec in specs} == {1, 2, 3, 4}


def make_attempt(exit_code, *outages, **stats):
    replies = {"zk-0": SrvrReply("a", "leader"), "zk-1": SrvrReply("b", "follower"), "zk-2": SrvrReply("c", "follower")}
    healthy = compute_stats([Sample(0.0, replies), Sample(1.0, replies)], 3, WRITES)
    return Attempt("tool", DrainResult(exit_code, ""), 1.0, replace(healthy, episodes=outages, **stats))


VERDICTS = {
    "an election is allowed": (make_attempt(0, ELECTION), None, Verdict.FINISHED),
    "a new epoch does not excuse a loss of quorum": (make_attempt(0, QUORUM_LOSS), None, Verdict.UNSAFE),
    "a stalled election": (make_attempt(0, replace(ELECTION, seconds=30)), None, Verdict.UNSAFE),
    "an outage without an election": (make_attempt(0, replace(ELECTION, epochs=0)), None, Verdict.UNSAFE),
    "a member never returns": (make_attempt(0, whole_since=None), None, Verdict.UNSAFE),
    "a lost write": (make_attempt(0, writes=replace(WRITES, lost={"zk-0": ["1"]})), None, Verdict.UNSAFE),
    "kubectl finishes what zktui refuses": (make_attempt(3), make_attempt(0, ELECTION), Verdict.ONLY_KUBECTL),
    "kubectl finishes but loses quorum": (make_attempt(3), make_attempt(0, QUORUM_LOSS), Verdict.NEITHER),
    "both time out": (make_attempt(1), make_attempt(1), Verdict.NEITHER),
    "kubectl's failure does not excuse a hang": (make_attempt(None), make_attempt(1), Verdict.HUNG),
}


@pytest.mark.parametrize(("zktui", "kubectl", "expected"), VERDICTS.values(), ids=VERDICTS)
def test_verdict(zktui, kubectl, expected):
    assert SeedResult(generate(1), zktui, kubectl).verdict is expected


def test_command_is_killed_at_hard_limit(tmp_path):
    context = DrainContext(mock.Mock(), environment={}, flags=(), deadline=time.monotonic(), folder=tmp_path)
    assert context.run(["sleep", "3600"], stdout=tmp_path / "out", stderr=tmp_path / "err") is None


def test_codes_come_from_nested_findings_and_from_events():
    finding = {"level": "warn", "code": "no-landing", "message": "", "acknowledge": False}
    plan = {"findings": [], "nodes": [{"findings": [], "members": [{"findings": [finding]}], "others": []}]}
    event = {"seq": 1, "time": 5.0, "kind": "failed", "text": "", "data": {"code": "timeout"}}
    assert [line.code for line in describe_records([plan, event])] == ["warn:no-landing", "failed:timeout"]
