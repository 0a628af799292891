"""Each fault under each way of stopping a member, in the simulated cluster: what the one review asks or refuses."""

import math

import pytest

from tests.tables import for_each, row
from tests.unit.operations.restart.harness import RestartHarness
from zktui.core.kube.objects import Taint
from zktui.safety.model.options import StopOptions
from zktui.safety.model.stop import Stop
from zktui.safety.model.ways import Case, Effect, Rule, Way, find_rule
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer

WAYS = (Way.EVICTION, Way.REVISION, Way.ROLLBACK, Way.SIGNAL)
NO_RETURN = "no-return:default/zk-1"


async def review(harness, way, *acknowledged, names=("zk-1",), spare=None):
    async def read_and_review():
        reviewer = StopReviewer(harness.clients, harness.world.get_ensemble(), read_only=False)
        await reviewer.read()
        request = StopRequest(way, StopOptions(spare=spare).acknowledge(acknowledged))
        return await reviewer.review(request, [reviewer.monitor.find_pod(name) for name in names])

    return await harness.wait_for(read_and_review())


def summarize(result):
    """Return what holds the stop back: "!" marks a blocker, and "~" a gate that would be awaited."""
    blockers = (f"!{blocker.code}" for blocker in result.blockers)
    waits = (f"~{gate.name}" for gate in result.waiting_gates if gate.progress is None)
    return " ".join(sorted((*blockers, *result.missing_codes, *waits)))


def cordon(world):
    world.kubectl_cordon("node-2")


def crash(*names):
    def stop_servers(world):
        for name in names:
            world.crash(world.find_pod(name), math.inf)

    return stop_servers


def taint_for_termination(world):
    world.nodes["node-1"].taints = (Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),)


def expect(eviction, revision=None, rollback=None, signal=""):
    """A new revision is like an eviction unless it is given, and a rollback like a new revision."""
    revision = eviction if revision is None else revision
    return dict(zip(WAYS, (eviction, revision, revision if rollback is None else rollback, signal), strict=True))


@for_each(
    {
        "healthy ensemble": row(expected=expect("")),
        "cordoned node, and room elsewhere": row(fault=cordon, expected=expect("")),
        "cordoned node of a local volume": row(world={"local_volumes": True}, fault=cordon, expected=expect(NO_RETURN)),
        "data on an emptyDir": row(world={"data_on_empty_dir": True}, expected=expect("emptydir-data")),
        "no PDB": row(world={"budget_count": 0}, expected=expect("no-budget", revision="")),
        "no PDB under OnDelete": row(
            world={"budget_count": 0, "strategy": "OnDelete"}, expected=expect("no-budget", rollback="")
        ),
        "PDB that never allows a disruption": row(
            world={"max_unavailable": 0}, expected=expect("!budget-closed", revision="")
        ),
        "the same PDB under OnDelete": row(
            world={"max_unavailable": 0, "strategy": "OnDelete"}, expected=expect("!budget-closed", rollback="")
        ),
        "two voters": row(world={"replicas": 2}, expected=expect("outage", signal="outage")),
        "another member's node is being removed": row(
            fault=taint_for_termination, expected=expect("foreign-disruption", signal="foreign-disruption")
        ),
        "another member is down": row(
            world={"ordered": False},
            fault=crash("zk-2"),
            expected=expect("!budget-closed !too-few-voters", revision="degraded ~quorum", signal="!too-few-voters"),
        ),
        "the member itself is down": row(
            world={"ordered": False}, fault=crash("zk-1"), expected=expect("", revision="degraded")
        ),
        "the member is down, and there is no quorum": row(
            world={"ordered": False, "unhealthy_policy": "AlwaysAllow"},
            fault=crash("zk-1", "zk-2"),
            expected=expect("", revision="no-quorum"),
        ),
        "a lower ordinal is down under OrderedReady": row(
            world={"replicas": 5, "max_unavailable": 2},
            fault=crash("zk-0"),
            expected=expect("!not-recreated !too-few-voters", "degraded ~quorum ~return", signal="!too-few-voters"),
        ),
    },
    world={},
    fault=lambda _: None,
)
async def test_what_holds_back_each_way(tmp_path, world, fault, expected):
    harness = RestartHarness(tmp_path, **world)
    fault(harness.world)
    await harness.let_pass(30)
    assert {way: summarize(await review(harness, way)) for way in WAYS} == expected


async def test_disruption_blocks_the_deletion_of_a_volume(tmp_path):
    harness = RestartHarness(tmp_path)
    taint_for_termination(harness.world)
    assert summarize(await review(harness, Way.VOLUME, "foreign-disruption")) == "!foreign-disruption"


async def test_spare_and_pdb_are_shown_at_once(tmp_path):
    harness = RestartHarness(tmp_path, replicas=5, ordered=False)
    crash("zk-4")(harness.world)
    await harness.let_pass(30)
    quorum, budget = (await review(harness, Way.EVICTION)).blockers
    assert "--spare 0" in quorum.remedy
    assert (budget.code, "Restore zk-4" in budget.remedy) == ("budget-closed", True)
    assert summarize(await review(harness, Way.EVICTION, spare=0)) == "!budget-closed"


async def test_rollout_shows_the_stop_of_its_last_member_before_it_begins(tmp_path):
    harness = RestartHarness(tmp_path, local_volumes=True)
    harness.world.kubectl_cordon("node-1")
    names = ("zk-2", "zk-1", "zk-0")
    assert summarize(await review(harness, Way.REVISION, names=names)) == "no-return:default/zk-0"
    assert (await review(harness, Way.REVISION, "no-return:default/zk-0", names=names)).is_clear


async def test_rollout_that_would_get_stuck_at_a_later_member_needs_acknowledgment(tmp_path):
    harness = RestartHarness(tmp_path)
    harness.world.nodes["node-1"].ready = False
    names = ("zk-2", "zk-1", "zk-0")
    assert "later-gate-closed" in (await review(harness, Way.REVISION, names=names)).missing_codes
    assert "later-gate-closed" not in (await review(harness, Way.ROLLBACK, names=names)).missing_codes


async def test_rollout_expects_its_earlier_members_to_come_back(tmp_path):
    harness = RestartHarness(tmp_path)
    crash("zk-2")(harness.world)
    await harness.let_pass(30)
    assert (await review(harness, Way.REVISION, "degraded", names=("zk-2", "zk-1", "zk-0"))).is_clear


@pytest.mark.parametrize("way", WAYS)
async def test_acknowledged_stop_is_still_shown(tmp_path, way):
    result = await review(RestartHarness(tmp_path, replicas=2), way, "outage")
    assert result.is_clear
    assert "outage" in [finding.code for finding in result.findings]


@for_each(
    {
        "degraded accepts only itself": row(given="degraded", accepted={"degraded"}),
        "no-quorum accepts each state": row(given="no-quorum", accepted={"degraded", "no-quorum", "quorum-unknown"}),
        "outage is the flag": row(given="outage", accepted={"outage"}),
    }
)
def test_what_an_acknowledgment_accepts(given, accepted):
    options = StopOptions().acknowledge([given])
    codes = ("degraded", "no-quorum", "quorum-unknown", "outage", "data-differs")
    assert {code for code in codes if options.accepts(code)} == accepted


def test_each_code_belongs_to_one_rule():
    for rule in Rule:
        assert [find_rule(f"{code}:default/zk-0") for code in rule.spec.codes] == [rule] * len(rule.spec.codes)


@pytest.mark.parametrize("rule", [Rule.NO_SPLIT, Rule.CERTIFICATES, Rule.NODE_READY, Rule.SETTLED])
def test_no_way_is_exempt_from(rule):
    assert {Stop(way, frozenset(Case)).get_effect(rule) for way in Way} == {None}


def test_only_copy_is_given_up_only_by_a_drain_that_may_delete_its_empty_dir():
    other_cases = frozenset(Case) - {Case.EMPTY_DIR_GIVEN_UP}
    assert {Stop(way, other_cases).get_effect(Rule.ONLY_COPY) for way in Way} == {None}
    assert [way for way in Way if Stop(way, frozenset(Case)).get_effect(Rule.ONLY_COPY)] == [Way.DRAIN]


def test_drain_has_only_these_exemptions():
    effects = {rule: Stop(Way.DRAIN, frozenset(Case)).get_effect(rule) for rule in Rule}
    assert {rule: effect for rule, effect in effects.items() if effect} == {
        Rule.ALL_UP: Effect.WARN,
        Rule.CONTAINER_RESTART: Effect.SKIP,
        Rule.ROOM: Effect.WARN,
        Rule.ONLY_COPY: Effect.WARN,
    }
