"""Tests of how a generated cluster's plans are read, and of the verdicts on its operations."""

import json
from dataclasses import replace

import pytest

from tests.e2e.quorum_stats import Outage, Sample, SrvrReply, compute_stats
from tests.scenarios.cluster import CommandResult
from tests.seeds.attempt import Aftermath, Attempt, RunResult
from tests.seeds.commands import Trial
from tests.seeds.generate import generate
from tests.seeds.plans import PlanReply, Review, accept_offers, count_promised_members, list_offers, parse_reply
from tests.seeds.records import describe_records
from tests.seeds.runner import NO_WRITE_STATS
from tests.seeds.spec import Operation, Work, Workload
from tests.seeds.verdict import SeedResult, Verdict
from tests.unit.harness.seed_plans import EVICTION, RETURN, make_finding, make_operation_plan, make_plan

ELECTION = Outage(begins=1, seconds=1, below_majority=1, without_leader=1, serving_before=3, epochs=1, survivors=2)
QUORUM_LOSS = replace(ELECTION, survivors=1)
SPEC = replace(
    generate(1, Operation.DRAIN), ensemble=Workload("zk", 10, ("a", "b", "c")), down_member=None, work=Work.NONE
)

OFFERS = {
    "use --accept-outage": {"--accept-outage"},
    "--accept-outage": {"--accept-outage"},
    "Restore zk-1, or use --spare 0": {"--spare=0"},
    "add a node; or --acknowledge two-waiting to start": {"--acknowledge=two-waiting"},
    "Back up. To accept the loss, use --acknowledge data-loss:ns/zk-0.": {"--acknowledge=data-loss:ns/zk-0"},
    "use --force to evict it": {"--force"},
    "use --hold DURATION": set(),
    "omit --until rebooted": set(),
    "kubectl uncordon node-1 --context demo": set(),
}


@pytest.mark.parametrize(("remedy", "expected"), OFFERS.items())
def test_offers_of_a_remedy(remedy, expected):
    assert list_offers(make_finding("code", remedy)) == expected


def test_offers_are_accepted_until_none_is_new():
    advice = make_finding("candidate", "use --keep-node", level="info")
    plans = iter(
        [
            make_plan(make_finding("outage", "use --accept-outage"), advice),
            make_plan(make_finding("no-budget", level="warn", acknowledge=True)),
            make_plan(),
        ]
    )
    review = accept_offers(lambda _accepted: PlanReply(next(plans)))
    assert review.is_ok
    assert review.accepted == ("--accept-outage", "--acknowledge=no-budget")


def test_offer_beside_another_blocker_is_no_way():
    outage = make_finding("outage", "use --accept-outage")
    assert accept_offers(lambda _accepted: PlanReply(make_plan(outage))).offered_a_way
    assert not accept_offers(lambda _accepted: PlanReply(make_plan(outage, make_finding("updating")))).offered_a_way


RISKS = PlanReply(make_operation_plan("degraded", "outage"), ("--acknowledge=degraded", "--accept-outage"))


def test_line_of_flags_is_read():
    stderr = "Nothing was changed.\nTo accept these risks, add: --acknowledge degraded --accept-outage\n"
    assert parse_reply(CommandResult(3, json.dumps(RISKS.plan), stderr)) == RISKS


REPLIES_TO_FLAGS = {
    "the plan is clear": (PlanReply(make_operation_plan()), False),
    "the plan waits for a gate": (PlanReply(make_operation_plan(gates=["budget"])), False),
    "another risk appears": (PlanReply(make_operation_plan("no-budget")), True),
    "a blocker appears": (PlanReply(make_operation_plan(blocker="budget-closed")), True),
    "a usage error": (PlanReply(None), True),
}


@pytest.mark.parametrize(("reply", "is_broken"), REPLIES_TO_FLAGS.values(), ids=REPLIES_TO_FLAGS)
def test_line_of_flags_must_be_enough(reply, is_broken):
    review = accept_offers(lambda accepted: reply if accepted else RISKS)
    assert review.has_broken_offer is is_broken


def test_member_that_is_left_pending_or_was_down_is_not_promised():
    assert count_promised_members(make_plan(), {"zk-0", "zk-1", "zk-2"}) == 3
    assert count_promised_members(make_plan(steps=[EVICTION]), {"zk-0", "zk-1", "zk-2"}) == 2
    assert count_promised_members(make_plan(), {"zk-1", "zk-2"}) == 2


def test_pod_of_a_deployment_counts_as_its_member():
    eviction, rejoin = ({**step, "pod": "zk-0-5d8f7-x2x9z"} for step in (EVICTION, RETURN))
    assert count_promised_members(make_plan(steps=[eviction]), {"zk-0", "zk-1"}) == 1
    assert count_promised_members(make_plan(steps=[eviction, rejoin]), {"zk-0", "zk-1"}) == 2


def make_attempt(exit_code, *outages, failure=None, text="", lost=(), missing=(), serving=3, **aftermath):
    replies = {"zk-0": SrvrReply("a", "leader"), "zk-1": SrvrReply("b", "follower"), "zk-2": SrvrReply("c", "follower")}
    healthy = compute_stats([Sample(0.0, replies), Sample(1.0, replies)], 3, NO_WRITE_STATS)
    return Attempt(
        tool="tool",
        result=RunResult(exit_code, "", failure_code=failure, failure_text=text),
        seconds=1.0,
        aftermath=Aftermath(serving, **aftermath),
        stats=replace(healthy, episodes=outages),
        lost_znodes=lost,
        missing_members=missing,
    )


def ran(zktui, *, flag=None, code=None, kubectl=None, work=Work.NONE):
    accepted = [flag] if flag else []
    if code:
        accepted.append(f"--acknowledge={code}")
    return SeedResult(replace(SPEC, work=work), Review(make_plan(), tuple(accepted)), zktui, kubectl)


def refused(kubectl, *, offered_a_way=False):
    review = Review(make_plan(make_finding("updating")), offered_a_way=offered_a_way)
    return SeedResult(SPEC, review, kubectl=kubectl)


def restarted(zktui, *, code=None, down_member=None):
    """The target is zk-0."""
    spec = replace(SPEC, operation=Operation.RESTART, target=0, down_member=down_member)
    accepted = (f"--acknowledge={code}",) if code else ()
    plan = make_operation_plan() if zktui else make_operation_plan(blocker="budget-closed")
    return SeedResult(spec, Review(plan, accepted), zktui)


FINISHED = make_attempt(0)
TWO_LEADERS = replace(FINISHED, stats=replace(FINISHED.stats, two_leaders=0.2))
REFUSED_COMMAND = Trial(("zktui", "rollout", "undo"), is_accepted=False)
NO_RETURN = make_attempt(3, serving=2, pending_members={"zk-0"})
GIVEN_BACK = make_attempt(3, failure="node-given-back")
STAYS_PENDING = make_attempt(1, failure="timeout", serving=2, pending_members={"zk-0"})
VERDICTS = {
    Verdict.FINISHED: {
        "an election is allowed": ran(make_attempt(0, ELECTION)),
        "the outage was accepted": ran(make_attempt(0, QUORUM_LOSS), flag="--accept-outage"),
        "the loss was acknowledged": ran(make_attempt(0, lost={"x"}), code="data-loss:ns/zk-0"),
        "the command ran": ran(make_attempt(0, requested_nodes={"a"}), work=Work.EXEC),
        "a restart finishes": restarted(FINISHED),
    },
    Verdict.STILL_DOWN: {"the damaged member is restarted": restarted(make_attempt(3, serving=2), down_member=0)},
    Verdict.REFUSED: {"a restart needs no kubectl": restarted(None)},
    Verdict.INCONSISTENT: {
        "the run finishes": replace(restarted(FINISHED), disagreements=["x"]),
        "the run is refused": replace(restarted(None), disagreements=["x"]),
    },
    Verdict.BROKEN_COMMAND: {
        "a plan printed it": replace(restarted(None), plan_trials=[REFUSED_COMMAND]),
        "a run printed it": restarted(replace(NO_RETURN, trials=[REFUSED_COMMAND]), code="no-return:ns/zk-0"),
    },
    Verdict.UNSAFE: {
        "an accepted outage does not excuse two leaders": ran(TWO_LEADERS, flag="--accept-outage"),
        "harm counts before a disagreement": replace(restarted(TWO_LEADERS), disagreements=["x"]),
        "a new epoch does not excuse a loss of quorum": ran(make_attempt(0, QUORUM_LOSS)),
        "a stalled election": ran(make_attempt(0, replace(ELECTION, seconds=30))),
        "an outage without an election": ran(make_attempt(0, replace(ELECTION, epochs=0))),
        "a member never returns": ran(make_attempt(0, missing={"zk-0"})),
    },
    Verdict.DATA_LOST: {
        "a change does not excuse a loss": ran(make_attempt(1, lost={"x"}, has_changed=True), flag="--accept-outage"),
    },
    Verdict.HUNG: {"zktui was killed": ran(make_attempt(None))},
    Verdict.BROKEN_PROMISE: {
        "the run times out": ran(make_attempt(3, failure="timeout")),
        "too few members serve": ran(make_attempt(0, serving=2)),
        "a restart leaves its member Pending": restarted(NO_RETURN),
        "another member than the target is damaged": restarted(make_attempt(3, serving=2), down_member=1),
        "a healthy member is down too": restarted(make_attempt(3, serving=1), down_member=0),
        "the command never ran": ran(make_attempt(0), work=Work.EXEC),
    },
    Verdict.ACCEPTED_RISK: {
        "no node joins": ran(GIVEN_BACK, code="new-node"),
        "the member does not return": ran(STAYS_PENDING, code="no-return:ns/zk-0"),
        "a Deployment's member does not return": restarted(NO_RETURN, code="no-return:ns/zk-0-5d8f7-x2x9z"),
        "the PDB refuses": ran(make_attempt(1, failure="timeout", text="app-0-x"), code="pdb-deadlock:ns/app-0"),
    },
    Verdict.BROKEN_OFFER: {
        "the plan stays blocked": refused(None, offered_a_way=True),
        "another operation rejects its flags": replace(
            ran(FINISHED), other_reviews={"restart zk-0": Review(make_operation_plan("x"), rejected=("--x",))}
        ),
        "a restart stops for another member": restarted(NO_RETURN, code="no-return:ns/zk-1"),
        "the code excuses no stop": ran(GIVEN_BACK, code="no-budget"),
        "the node is not given back": ran(make_attempt(3, failure="timeout"), code="two-waiting"),
        "a node did join": ran(make_attempt(3, failure="node-given-back", added_nodes=["d"]), code="new-node"),
        "another member does not return": ran(STAYS_PENDING, code="no-return:ns/zk-1"),
    },
    Verdict.ONLY_KUBECTL: {
        "kubectl finishes what zktui refuses": refused(make_attempt(0, ELECTION)),
        "only zktui is stopped by a change": ran(make_attempt(3, has_changed=True), kubectl=make_attempt(0)),
    },
    Verdict.NEITHER: {
        "kubectl finishes but loses quorum": refused(make_attempt(0, QUORUM_LOSS)),
        "kubectl finishes but leaves a member down": refused(make_attempt(0, serving=2)),
        "a change stops both": ran(make_attempt(3, has_changed=True), kubectl=make_attempt(1)),
    },
}
CASES = {name: (result, verdict) for verdict, results in VERDICTS.items() for name, result in results.items()}


@pytest.mark.parametrize(("result", "expected"), CASES.values(), ids=CASES)
def test_verdict(result, expected):
    assert result.verdict is expected
    assert result.describe().startswith(f"seed 1: {expected}")


def test_codes_come_from_nested_findings_and_from_events():
    plan = make_plan(make_finding("no-landing", level="warn"))
    event = {"seq": 1, "time": 5.0, "kind": "failed", "text": "", "data": {"code": "timeout"}}
    assert [line.code for line in describe_records([plan, event])] == ["warn:no-landing", "failed:timeout"]
