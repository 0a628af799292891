"""When a run may pass an ensemble that is already down, and what that waives."""

from tests.tables import for_each
from tests.unit.maintenance.cases import ONE, THREE, after, crash, summarize, with_data_on
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.ensembles.observe import observe
from zktui.maintenance.model.options import Hold
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.rules.waived_ensembles import is_waived

CODE = "ensemble-down:default/zk"


def acknowledge(case, code=CODE):
    return case.given(acknowledged=frozenset({code})).own_cordon(NodeStep.DRAIN).track("zk-0")


def list_stops(case, node="node-1"):
    snapshot = case.at(name=node).snapshot
    return [stop.code for stop in build_plan(snapshot, (node,), case.options, (case.ensemble,)).stops]


def advance(case):
    return case.apply(node_steps.advance_node, has_leases=True)


SINGLE = ONE.change(budgets=())
DEAD = crash(SINGLE)
ONE_CRASHED = crash(THREE.change(budgets=()), "zk-1").report("zk-2", ServerMode.LOOKING)


@for_each(
    {
        "in back-off": (DEAD, True),
        "between two crashes": (crash(SINGLE, running_for=2), True),
        "never started": (SINGLE.down("zk-0").pod("zk-0", phase="Pending"), True),
        "two of three crash": (crash(ONE_CRASHED), True),
        "merely unreachable": (SINGLE.down("zk-0"), False),
        "unreachable long after its last crash": (crash(SINGLE, running_for=800), False),
        "only a sidecar crashes": (crash(SINGLE, container="exporter", running_for=2), False),
        "server on the node still runs": (ONE_CRASHED.report("zk-0", ServerMode.LOOKING), False),
        "healthy": (SINGLE, False),
    }
)
def test_acknowledgment_is_offered_and_honored_only_for_a_stopped_server(case, expected):
    assert (list_stops(case) == [CODE]) is expected
    assert (list_stops(acknowledge(case)) == []) is expected
    assert (summarize(advance(acknowledge(case))) == "evict zk-0") is expected


def test_crash_beside_a_quorum_needs_no_acknowledgment():
    assert list_stops(crash(THREE)) == []


def test_node_without_a_member_has_the_same_way_on():
    assert list_stops(DEAD, "node-2") == [CODE]


def test_acknowledgment_of_another_ensemble_does_not_count():
    assert summarize(advance(acknowledge(DEAD, "ensemble-down:staging/zk"))) == "drain"


def test_data_loss_still_blocks():
    case = acknowledge(with_data_on(DEAD, empty_dirs=("data",)))
    assert "data-loss:default/zk-0" in list_stops(case)
    assert summarize(advance(case)) == "drain"


def test_node_is_held_without_a_rejoin_or_a_quorum():
    case = acknowledge(DEAD).given(hold=Hold()).track("zk-0", PodStep.TERMINATING).pod("zk-0", uid="new", node="node-2")
    ctx = advance(after(case.apply(observe), case))
    assert summarize(ctx) == "hold"
    assert not ctx.state.observed.conditions[0].is_degraded
    assert ctx.run.unplanned == ()


def test_waiver_ends_when_the_ensemble_recovers():
    ctx = acknowledge(DEAD).apply(observe)
    assert is_waived(ctx.state, DEAD.ensemble)
    assert not is_waived(after(ctx, SINGLE).apply(observe).state, DEAD.ensemble)
