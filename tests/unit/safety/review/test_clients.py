"""Tests of what the review and the report say that clients can expect."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.golden.samples import PROBE_SUMMARY
from tests.unit.maintenance.plan_helpers import (
    ALL_NODES,
    PLAN_OPTIONS,
    edit_members,
    get_finding_codes,
    make_drain_plan,
    make_world,
)
from tests.unit.maintenance.report.helpers import make_event
from zktui.cli.handlers.maintain import format_plan
from zktui.cli.handlers.plan_json import plan_to_json
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import MemberSessions
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.report.as_json import encode_report
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.maintenance.state.journal_metadata import client_impact_to_json
from zktui.safety.model.client_impact import PROBE_LIMITS
from zktui.safety.model.finding import FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot

MEMBERS = ("zk-0", "zk-1", "zk-2")
DEFAULT_SESSIONS = MemberSessions(min_timeout=4000)


def make_plan(
    lingering: tuple[str, ...],
    nodes: tuple[str, ...] = ALL_NODES,
    sessions: MemberSessions = DEFAULT_SESSIONS,
    grace_period: int | None = None,
) -> Plan:
    world = make_world()

    def add_variable(pod: Pod) -> Pod:
        container = replace(pod.spec.containers[0], env=(("ZK_LINGER_SECONDS", "5"),))
        return replace(pod, spec=replace(pod.spec, containers=(container,))) if pod.name in lingering else pod

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        snapshot = edit_members(world, add_variable)(snapshot)
        return replace(snapshot, sessions={pod.uid: sessions for pod in world.list_members()})

    return make_drain_plan(world, nodes, replace(PLAN_OPTIONS, grace_period=grace_period), edit)


@pytest.mark.parametrize(
    ("lingering", "coverage", "gap", "statement"),
    [
        (MEMBERS, "all", 3.5, "Evicted pods linger"),
        (("zk-0", "zk-2"), "mixed", 23.6, "(ZK_LINGER_SECONDS has no value in the pod spec); zk-0 and zk-2 will."),
        ((), "none", 23.6, "zk-0, zk-1 and zk-2 will not linger after eviction (ZK_LINGER_SECONDS has no value"),
    ],
)
def test_review_states_what_clients_can_expect(
    lingering: tuple[str, ...], coverage: str, gap: float, statement: str
) -> None:
    plan = make_plan(lingering)
    document: Any = plan_to_json(plan)
    assert (document["clients"]["linger"], document["clientGapSeconds"]) == (coverage, gap)
    assert document["clients"]["lingering"] == [*lingering]
    assert statement in document["clients"]["message"] and str(gap) not in document["clients"]["message"]
    assert (statement in format_plan(plan)) is (coverage != "all"), "the review shows only advice"
    assert PROBE_LIMITS in format_plan(plan, explain=True)
    assert document["go"]


def test_only_evicted_members_count() -> None:
    assert make_plan(("zk-1",), ("node-2",)).expected_gap == 3.5
    plan = make_plan((), ("node-4",))
    assert (plan.expected_gap, plan.session_timeout, plan_to_json(plan)["clients"]) == (0.0, None, None)


def test_short_grace_period_cuts_linger_short() -> None:
    assert "will not linger after eviction (--grace-period is 2," in format_plan(make_plan(MEMBERS, grace_period=2))


@pytest.mark.parametrize(
    ("lingering", "sessions", "timeout", "warned"),
    [
        (MEMBERS, MemberSessions(), 1.0, True),  # 2 x tickTime of 500 ms
        (MEMBERS, MemberSessions(min_timeout=5000), 5.0, False),
        (MEMBERS, MemberSessions(min_timeout=1000, shortest_timeout=3900), 3.9, True),
        (MEMBERS, MemberSessions(min_timeout=1000, shortest_timeout=4000), 4.0, False),
        ((), MemberSessions(min_timeout=1000, shortest_timeout=20000), 20.0, True),
        ((), MemberSessions(min_timeout=1000, shortest_timeout=30000), 30.0, False),
    ],
)
def test_shortest_session_timeout_is_compared_with_expected_gap(
    lingering: tuple[str, ...], sessions: MemberSessions, timeout: float, warned: bool
) -> None:
    plan = make_plan(lingering, ("node-2",), sessions)
    assert plan.session_timeout == timeout
    assert ("session-timeout" in get_finding_codes(plan, FindingLevel.WARN)) is warned


def test_report_repeats_only_a_recorded_expectation() -> None:
    old = replace(make_event(1, "plan"), data={"gap": 4.0})
    new = replace(old, data={"clients": client_impact_to_json(make_plan(()).client_impact)})
    for probe in (PROBE_SUMMARY, None):
        assert "zk-0, zk-1 and zk-2 will not linger" in to_markdown(replace(build_report([new]), probe=probe))
        assert "linger" not in to_markdown(replace(build_report([old]), probe=probe))
    report = replace(build_report([old]), probe=PROBE_SUMMARY)
    assert PROBE_LIMITS in to_markdown(report)
    assert encode_report(report)["probeLimits"] == PROBE_LIMITS
