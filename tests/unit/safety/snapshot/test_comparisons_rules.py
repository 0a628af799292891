"""When a run compares the members' data, and which members."""

from tests.tables import for_each, row
from tests.unit.core.builders import make_statefulset
from tests.unit.maintenance.cases import FULL_SCOPE, NOW, THREE
from zktui.core.zookeeper.data_comparison import DataComparison, Streak, identify_servers
from zktui.core.zookeeper.types import ServerMode, Zxid
from zktui.readers.health.data_reader import DataReader
from zktui.safety.snapshot.comparisons import advance_comparisons, begin_due_comparisons
from zktui.util.structs import replace

KEY = THREE.ensemble.key
ALL = ["zk-0", "zk-1", "zk-2"]
HEALTHY = THREE.report("zk-0", znodes=31).report("zk-1", znodes=31).report("zk-2", znodes=31)
LAGGING = HEALTHY.report("zk-0", zxid=Zxid(0x1_0000_0001))
NO_LEADER = HEALTHY.report("zk-1", ServerMode.FOLLOWER)
SCOPE = replace(FULL_SCOPE, ensembles=(THREE.ensemble,))
OPEN = {"zk-0": Streak()}


def make_comparison(names=ALL, *, reference="zk-1", streaks=None):
    members = (member for member in HEALTHY.snapshot.list_members(THREE.ensemble) if member.pod.name in names)
    return DataComparison(
        servers=identify_servers(THREE.ensemble, members),
        reference=reference,
        started_at=0,
        counts={},
        streaks=streaks or {},
    )


@for_each(
    {
        "at the start": row(HEALTHY, compared=ALL),
        "a member lags": row(LAGGING, compared=["zk-1", "zk-2"]),
        "it has answered a sync": row(LAGGING.also_read(synced=frozenset({"uid-zk-0"})), compared=ALL),
        "it was in sync before": row(LAGGING, caught_up={"uid-zk-0"}, compared=ALL),
        "no leader": row(NO_LEADER),
        "the same servers": row(HEALTHY, last={}),
        "fewer servers": row(HEALTHY.down("zk-0"), last={}),
        "a server has started since": row(HEALTHY, last={"names": ["zk-1", "zk-2"]}, compared=ALL),
        "the comparison goes on": row(HEALTHY, last={"streaks": OPEN}),
        "its reference has stopped": row(
            HEALTHY.down("zk-2"), last={"reference": "zk-2", "streaks": OPEN}, compared=["zk-0", "zk-1"]
        ),
        "its reference has stopped after the verdict": row(HEALTHY.down("zk-2"), last={"reference": "zk-2"}),
    },
    caught_up=(),
    last=None,
    compared=None,
)
def test_members_of_a_new_comparison(case, caught_up, last, compared):
    known = {} if last is None else {KEY: make_comparison(**last)}
    comparisons = begin_due_comparisons(replace(SCOPE, caught_up=frozenset(caught_up)), case.snapshot, known)
    if compared is None:
        assert comparisons == known
    else:
        assert (comparisons[KEY].started_at, sorted(comparisons[KEY].counts)) == (NOW, compared)


def test_second_ensemble_is_compared_although_the_first_is_not_due():
    first = replace(THREE.ensemble, statefulset=make_statefulset("other"))
    scope = replace(SCOPE, ensembles=(first, THREE.ensemble))
    assert KEY in begin_due_comparisons(scope, HEALTHY.snapshot, {first.key: make_comparison()})


@for_each(
    {
        "an open comparison": row(last={"streaks": OPEN}, is_continued=True),
        "one that has ended": row(last={}, is_continued=False),
        "none": row(last=None, is_continued=False),
    }
)
async def test_comparison_that_is_continued(monkeypatch, last, is_continued):
    async def advance(_reader, _comparison, _pods, _seconds):
        return "continued"

    monkeypatch.setattr(DataReader, "advance", advance)
    known = {} if last is None else {KEY: make_comparison(**last)}
    comparisons = await advance_comparisons(None, None, SCOPE, HEALTHY.also_read(comparisons=known).snapshot)
    assert comparisons == ({KEY: "continued"} if is_continued else known)
