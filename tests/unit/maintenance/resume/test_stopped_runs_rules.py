"""Which nodes a stopped run skips, and which plans repeat it, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import LEASE, THREE
from tests.unit.maintenance.resume.leftovers import NODES, RUNNING, STARTED, STOPPED, decode, lease, node, record
from zktui.maintenance.model.plan import NodePlan
from zktui.maintenance.resume.stopped_runs import check_repeated_nodes, skip_finished_nodes

FAILED = record(node(1, "stopped", stopped="claim"), node(2), status="failed")
WORK_OVER = record(node(1, "rejoin", work={"status": "succeeded", "outcome": "completed"}), node(2))
RESUME = "zktui resume run-1"


def finished(*numbers, since=None, started=STARTED):
    """Return the record of run-2, which has finished these nodes."""
    return record(*(node(n, "verified", since=since) for n in numbers), run="run-2", status="done", started=started)


def attempted(attempts):
    return record(node(1, "stopped", work={"status": "failed", "attempts": attempts}), node(2), status="failed")


@for_each(
    {
        "later node is skipped": row(other=finished(2), skipped=["node-2"], left=["node-1"]),
        "current node is skipped, and its step forgotten": row(
            other=finished(1), skipped=["node-1"], left=["node-2"], step=None
        ),
        "node finished before the run started is kept": row(other=finished(2, started=STARTED - 1)),
        "node finished since by an older run is skipped": row(
            other=finished(2, started=0, since=STARTED), skipped=["node-2"], left=["node-1"]
        ),
        "node with the run's cordon is kept": row(RUNNING, other=finished(1), step=None),
        "node with the run's own completed work is kept": row(WORK_OVER, other=WORK_OVER, step=None),
        "run without remaining nodes": row(record(node(1, "verified"), at=1), other=finished(1), left=[], step=None),
    },
    case=FAILED,
    skipped=[],
    left=["node-1", "node-2"],
    step="claim",
)
def test_skipping(case, other, skipped, left, step):
    result = skip_finished_nodes(decode(case), [], [decode(other)], NODES)
    assert [n.name for n in result.nodes if n.finished_by] == skipped
    assert ([n.name for n in result.nodes[result.current :]], result.stopped_step) == (left, step)


@for_each(
    {
        "plan has a node that the run finished": row(STOPPED, planned=[1], advice=[RESUME]),
        "plan has only the remaining nodes": row(STOPPED, planned=[2, 3]),
        "plan has a node finished since": row(STOPPED, local=[finished(2)], planned=[2], advice=[RESUME]),
        "plan has all nodes of a run that finished none": row(FAILED, advice=[RESUME]),
        "plan has the node whose command was started": row(attempted(1), planned=[1], advice=[RESUME]),
        "plan omits the node whose command was started": row(attempted(1), planned=[2]),
        "plan has a node whose command never started": row(attempted(0), planned=[1]),
        "all remaining nodes were finished since": row(STOPPED, local=[finished(2, 3)]),
        "run has not ended": row(RUNNING),
        "run is complete": row(STOPPED | {"status": "done"}),
        "run was discarded": row(STOPPED | {"discarded": True}),
        "newest run comes first": row(
            STOPPED, local=[FAILED | {"run": "run-2"}], advice=["zktui resume run-2", RESUME]
        ),
        "newer run on other nodes hides no warning": row(
            STOPPED, local=[record(node(4), run="run-2", status="failed")], advice=[RESUME]
        ),
        "advice names the first namespace": row(
            record(status="failed", namespaces=("b", "a")), advice=["zktui -n a resume run-1"]
        ),
    },
    local=[],
    planned=[1, 2, 3],
    advice=[],
)
def test_repeat_warning(case, local, planned, advice):
    nodes = tuple(NodePlan(f"node-{n}", f"uid-node-{n}", False, (), (), ()) for n in planned)
    plan = replace(THREE.context.run.plan, nodes=nodes)
    findings = check_repeated_nodes(plan, [LEASE, lease(case)], [*map(decode, local)], NODES)
    assert [finding.command for finding in findings] == advice
