"""The results of the node checks, and the records that they compare with, as tables."""

from tests.tables import for_each, row
from tests.unit.maintenance.cases import TIMESTAMP, make_node, make_other_pod
from zktui.maintenance.model.node_checks import CheckStatus, NodeCheckResult, PoolRecord
from zktui.maintenance.model.options import NodeCheck
from zktui.safety.model.workload import CLOCK_MARGIN, Census, Workload

CUTOFF = TIMESTAMP - CLOCK_MARGIN
OLD, AT_CUTOFF = make_node("old", created_at=CUTOFF - 1), make_node("at-cutoff", created_at=CUTOFF)
COUNTED = OLD, AT_CUTOFF, make_node("newest", created_at=TIMESTAMP)


@for_each(
    {
        "counted node from before the cutoff is not new": row(OLD, is_new=False),
        "counted node created at the cutoff is not new": row(AT_CUTOFF, is_new=False),
        "uncounted node created at the cutoff is new": row(make_node("late", created_at=CUTOFF), is_new=True),
    }
)
def test_census_allows_for_clocks_that_differ(case, is_new):
    assert Census.take(COUNTED).is_new(case) is is_new


def test_workload_owns_only_the_pods_of_its_controller():
    web = Workload("default", "ReplicaSet", "web")
    assert web.owns(make_other_pod("web-1")) and not web.owns(make_other_pod("db-1"))


def test_deletion_keeps_the_taints_of_other_pools():
    taints = frozenset({"dedicated"})
    assert PoolRecord(Census()).add_deleted("pool=a", taints).add_deleted("pool=b", None).taints == {"pool=a": taints}


def result(detail, *summaries, status=CheckStatus.UNMET):
    return NodeCheckResult(NodeCheck.AGENTS, status, detail, summaries)


@for_each(
    {
        "same detail repeats": row(result("down"), repeats=True),
        "changed detail is news": row(result("missing"), repeats=False),
        "changed status is news": row(result("down", status=CheckStatus.GAVE_UP), repeats=False),
        "same summary repeats": row(result("down (2s)", "down"), earlier=result("down (1s)", "down"), repeats=True),
    },
    earlier=result("down"),
)
def test_result_repeats_an_earlier_one(case, earlier, repeats):
    assert case.repeats(earlier) is repeats


@for_each(
    {
        "pass without a detail is moot": row(result("", status=CheckStatus.PASSED), is_moot=True),
        "pass with a detail is mentioned": row(result("Ready", status=CheckStatus.PASSED), is_moot=False),
        "override without a detail is mentioned": row(result("", status=CheckStatus.OVERRIDDEN), is_moot=False),
    }
)
def test_moot_result(case, is_moot):
    assert case.is_moot is is_moot
