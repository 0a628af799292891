"""Which problems the members' signals give, and which cause slow requests get."""

import pytest

from tests.tables import for_each, row
from tests.unit.core.builders import make_config, make_members
from tests.unit.core.diagnosis.faults import make_world
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Severity
from zktui.core.diagnosis.rules.clients import find_client_problems, needs_any
from zktui.core.diagnosis.rules.data import find_data_problems
from zktui.core.health.model import Health, MemberHealth, Signal, SignalLevel
from zktui.core.zookeeper.data_comparison import DataComparison, Streak
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.util.structs import replace

HIGH = Signal(SignalLevel.HIGH, "900")
FOLLOWER = ServerMode.FOLLOWER
LEADER = ServerMode.LEADER
LOOKING = ServerMode.LOOKING
STANDALONE = ServerMode.STANDALONE


def make_facts(members, quorum=None, data=None):
    """Return three members, of which zk-1 leads. `members` has the fields of each one's health."""
    view = make_world().store.get_view()
    facts = Facts.from_view(view, view.ensembles[0])
    health = Health(members={name: MemberHealth(**fields) for name, fields in members.items()}, data=data)
    ensemble = replace(facts.view, quorum=replace(facts.view.quorum, **quorum or {}))
    return replace(facts, view=ensemble, health=health)


@for_each(
    {
        "one of three": row([FOLLOWER, LEADER, FOLLOWER], expected=False),
        "one of the two that serve": row([FOLLOWER, LEADER, LOOKING], expected=True),
        "no quorum even with it": row([FOLLOWER, LOOKING, LOOKING], expected=False),
        "a single server": row([STANDALONE], expected=True),
        "a single server beside a pod that is down": row([STANDALONE, LOOKING], expected=True),
        "another single server": row([LOOKING, STANDALONE], expected=False),
        "members whose voter list is unknown": row([FOLLOWER, LEADER], expected=False),
    }
)
def test_quorum_needs_the_first_member(case, expected):
    config = make_config() if len(case) == 3 else None
    assert needs_any(make_members(*case), config, ["zk-0"]) is expected


@for_each(
    {
        "a stall beside two slow disks": row(
            {"zk-0": {"fsync_time": HIGH}, "zk-1": {"fsync_time": HIGH, "stall": HIGH}}, cause="zk-0"
        ),
        "slow reads on one member, and slow writes on another": row(
            {
                "zk-0": {"fsync_time": HIGH, "latency": HIGH},
                "zk-1": {"fsync_time": HIGH, "latency": HIGH, "has_slow_writes": True},
            },
            cause="zk-0",
        ),
        "slow reads on the leader while both followers pause": row(
            {"zk-0": {"pauses": HIGH}, "zk-1": {"latency": HIGH}, "zk-2": {"pauses": HIGH}}, cause="zk"
        ),
    }
)
def test_cause_of_slow_requests(case, cause):
    problem, *_ = find_client_problems(make_facts(case))
    assert (problem.code, problem.subject) == ("slow-requests", cause)


@for_each(
    {
        "slow": row({"latency": Signal(SignalLevel.HIGH, "384 ms")}, effect="latency is 384 ms on zk-0"),
        "stalled": row({"stall": Signal(SignalLevel.HIGH, "14 outstanding")}, effect="14 outstanding on zk-0"),
    }
)
def test_figure_of_the_cause_is_kept_apart_from_that_of_the_requests(case, effect):
    pauses = Signal(SignalLevel.HIGH, "7 of 17 polls were late, and took up to 0.8s")
    problem, _ = find_client_problems(make_facts({"zk-0": case, "zk-1": {"pauses": pauses}}))
    assert problem.figure == f"{pauses.figure}; {effect}"


@pytest.mark.parametrize("is_pausing", [False, True])
def test_disk_is_not_blamed_for_the_fsyncs_of_a_member_that_pauses(is_pausing):
    health = {"fsync_time": HIGH, "pauses": HIGH if is_pausing else None}
    problem, *_ = find_client_problems(make_facts({"zk-0": health}))
    assert problem.code == "slow-disk"
    assert ("slow disk" in problem.message) is not is_pausing


def test_leader_that_pauses_is_a_problem_of_its_own_while_no_request_is_slow():
    (problem,) = find_client_problems(make_facts({"zk-1": {"pauses": HIGH}}))
    assert (problem.code, problem.is_repetition) == ("member-pauses", False)


@for_each(
    {
        "a quorum": row({}, repetitions=[False]),
        "a late member beside a quorum": row({"late": ("zk-1",)}, repetitions=[False]),
        "late members leave the quorum unknown": row(
            {"health": QuorumHealth.UNKNOWN, "late": ("zk-1",)}, repetitions=[True]
        ),
        "the quorum is unknown for another reason": row({"health": QuorumHealth.UNKNOWN}, repetitions=[False]),
        "no quorum": row({"health": QuorumHealth.NO_QUORUM}, repetitions=[]),
    }
)
def test_stall_that_the_state_of_the_quorum_explains(case, repetitions):
    problems = find_client_problems(make_facts({"zk-0": {"stall": HIGH}}, quorum=case))
    assert [problem.is_repetition for problem in problems] == repetitions


def test_each_refusing_member_is_named():
    problems = find_client_problems(make_facts({"zk-0": {"refusals": HIGH}, "zk-2": {"refusals": HIGH}}))
    assert [problem.subject for problem in problems] == ["zk-0", "zk-2"]


@for_each(
    {
        "proven": row(Streak(length=3, exact_length=3), is_certain=True),
        "suspect": row(Streak(length=20), is_certain=False),
    }
)
def test_only_a_proven_difference_is_stated_as_a_fact(case, is_certain):
    counts = {"zk-0": 5, "zk-1": 31}
    data = DataComparison(servers=frozenset(), reference="zk-1", started_at=0, counts=counts, streaks={"zk-0": case})
    (problem,) = find_data_problems(make_facts({}, data=data))
    assert (problem.code == "data-differs") is is_certain
    assert (problem.severity is Severity.CRITICAL) is is_certain
    assert ("may" not in problem.summary) is is_certain


def test_digest_mismatches_need_a_leader_to_compare_with():
    assert not list(find_data_problems(make_facts({"zk-0": {"mismatches": HIGH}}, quorum={"leader": ""})))
