"""At which steps different data ends a run."""

from tests.tables import for_each, row
from tests.unit.maintenance.cases import THREE
from zktui.core.zookeeper.data_comparison import DataComparison, Streak
from zktui.maintenance.engine.ensembles.data_check import fail_if_data_differs
from zktui.maintenance.model.run import NodeStep, PodStep


def compared(streak):
    comparison = DataComparison(
        servers=frozenset(), reference="zk-1", started_at=0, counts={"zk-0": 5, "zk-1": 31}, streaks={"zk-0": streak}
    )
    return THREE.also_read(comparisons={THREE.ensemble.key: comparison}).at(NodeStep.DRAIN)


DIFFERS = compared(Streak(length=3, exact_length=3))


@for_each(
    {
        "before the eviction": row(DIFFERS.track("zk-0", PodStep.GATE), ends=True),
        "while the member terminates": row(DIFFERS.track("zk-0", PodStep.TERMINATING)),
        "before the member has rejoined": row(DIFFERS.track("zk-0", PodStep.SCHEDULED), ends=True),
        "after it has rejoined": row(DIFFERS.track("zk-0", PodStep.REJOINED)),
        "while the node is being maintained": row(DIFFERS.track("zk-0", PodStep.SCHEDULED).at(NodeStep.HOLD)),
        "before the uncordon": row(DIFFERS.track("zk-0", PodStep.SCHEDULED).at(NodeStep.UNCORDON)),
        "while the run is being abandoned": row(DIFFERS.track("zk-0", PodStep.GATE).start_state(abandoning=True)),
        "without proof": row(compared(Streak(length=20)).track("zk-0", PodStep.GATE)),
        "without a comparison": row(THREE.track("zk-0", PodStep.GATE)),
    },
    ends=False,
)
def test_different_data(case, ends):
    assert (case.apply(fail_if_data_differs).run.reason_code == "data-differs") is ends
