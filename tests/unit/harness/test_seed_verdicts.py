"""Tests of how a generated cluster's plans are read, and of the verdicts on its drains."""

from dataclasses import replace

import pytest

from tests.e2e.quorum_stats import Outage, Sample, SrvrReply, compute_stats
from tests.seeds.attempt import Aftermath, Attempt, DrainResult
from tests.seeds.generate import generate
from tests.seeds.plans import Review, accept_offers, count_promised_members, list_offers
from tests.seeds.records import describe_records
from tests.seeds.runner import NO_WRITE_STATS
from tests.seeds.spec import Work, Workload
from tests.seeds.verdict import SeedResult, Verdict

ELECTION = Outage(begins=1, seconds=1, below_majority=1, without_leader=1, serving_before=3, epochs=1, survivors=2)
QUORUM_LOSS = replace(ELECTION, survivors=1)
SPEC = replace(generate(1), ensemble=Workload("zk", 10, ("a", "b", "c")), down_member=None, work=Work.NONE)
EVICTION = {"action": "evict", "pod": "zk-0", "member": True}
RETURN = {**EVICTION, "action": "return"}


def make_finding(code, remedy=None, *, level="stop", acknowledge=False):
    return {"level": level, "code": code, "message": "", "unblock": remedy, "acknowledge": acknowledge}


def make_plan(*findings, steps=(EVICTION, RETURN)):
    node = {"name": "a", "findings": [], "members": [{"findings": list(findings)}], "others": []}
    codes = [finding["code"] for finding in findings if finding["acknowledge"]]
    return {"go": not findings, "findings": [], "nodes": [node], "unacknowledged": codes, "steps": steps}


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
    review = accept_offers(lambda _accepted: next(plans))
    assert review.is_ok
    assert review.accepted == ("--accept-outage", "--acknowledge=no-budget")


def test_offer_beside_another_blocker_is_no_way():
    outage = make_finding("outage", "use --accept-outage")
    assert accept_offers(lambda _accepted: make_plan(outage)).offered_a_way
    assert not accept_offers(lambda _accepted: make_plan(outage, make_finding("updating"))).offered_a_way


def test_member_that_is_left_pending_or_was_down_is_not_promised():
    assert count_promised_members(make_plan(), {"zk-0", "zk-1", "zk-2"}) == 3
    assert count_promised_members(make_plan(steps=[EVICTION]), {"zk-0", "zk-1", "zk-2"}) == 2
    assert count_promised_members(make_plan(), {"zk-1", "zk-2"}) == 2


def make_attempt(exit_code, *outages, failure=None, text="", lost=(), missing=(), serving=3, **aftermath):
    replies = {"zk-0": SrvrReply("a", "leader"), "zk-1": SrvrReply("b", "follower"), "zk-2": SrvrReply("c", "follower")}
    healthy = compute_stats([Sample(0.0, replies), Sample(1.0, replies)], 3, NO_WRITE_STATS)
    return Attempt(
        tool="tool",
        drain=DrainResult(exit_code, "", failure_code=failure, failure_text=text),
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


GIVEN_BACK = make_attempt(3, failure="node-given-back")
STAYS_PENDING = make_attempt(1, failure="timeout", serving=2, pending_members={"zk-0"})
VERDICTS = {
    Verdict.FINISHED: {
        "an election is allowed": ran(make_attempt(0, ELECTION)),
        "the outage was accepted": ran(make_attempt(0, QUORUM_LOSS), flag="--accept-outage"),
        "the loss was acknowledged": ran(make_attempt(0, lost={"x"}), code="data-loss:ns/zk-0"),
        "the command ran": ran(make_attempt(0, requested_nodes={"a"}), work=Work.EXEC),
    },
    Verdict.UNSAFE: {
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
        "the command never ran": ran(make_attempt(0), work=Work.EXEC),
    },
    Verdict.ACCEPTED_RISK: {
        "no node joins": ran(GIVEN_BACK, code="new-node"),
        "the member does not return": ran(STAYS_PENDING, code="no-return:ns/zk-0"),
        "the PDB refuses": ran(make_attempt(1, failure="timeout", text="app-0-x"), code="pdb-deadlock:ns/app-0"),
    },
    Verdict.BROKEN_OFFER: {
        "the plan stays blocked": refused(None, offered_a_way=True),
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
