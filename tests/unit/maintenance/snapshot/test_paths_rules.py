"""Which election paths are tried, and when, as tables."""

from unittest.mock import AsyncMock

from tests.tables import for_each, row
from tests.unit.core.builders import FakeClock
from tests.unit.maintenance.cases import FAILED, NOW, OPEN_PATH, THREE, UNREAD, with_paths
from zktui.core.member_storage import NO_EXEC_REASON
from zktui.core.zookeeper.peer_paths import PathKind, PathResult, PathStatus
from zktui.maintenance.snapshot.paths import PATH_MAX_AGE, list_due_in_scope, try_paths

TRIED = with_paths(THREE).scoped(storage_max_age=5)
UNTRIED, OLD = TRIED.read("paths", UNREAD), TRIED.read("paths", {"at": NOW - PATH_MAX_AGE})
DRAINING = UNTRIED.scoped(nodes=("node-1", "node-2"))
RESOLVING = OLD.scoped(storage_max_age=None, names_since=NOW)
ALL = set(TRIED.snapshot.paths)
LOOKUPS = {path for path in ALL if path.kind is PathKind.NAME}
OF_ZK_0 = {path for path in ALL if "zk-0" in (path.source.pod.name, path.target.pod.name)}


@for_each(
    {
        "untried paths are due": (UNTRIED, ALL),
        "recent results are kept": (TRIED, set()),
        "results of the maximum age are due": (OLD, ALL),
        "forbidden exec is not repeated": (OLD.read("paths", {"reason": NO_EXEC_REASON}), set()),
        "nothing is due without a voter list": (OLD.read("configs", FAILED), set()),
        "nothing is due in a scope without restart facts": (OLD.scoped(storage_max_age=None), set()),
        "only voter on the current node is left out": (DRAINING, ALL - OF_ZK_0),
        "two voters on the current node are both tried": (DRAINING.pod("zk-2", node="node-1"), ALL),
        "lookups made before names_since are due": (TRIED.scoped(names_since=NOW + 1), LOOKUPS),
        "lookups made at names_since are kept": (TRIED.scoped(names_since=NOW), set()),
        "names_since does not hold back old connections": (OLD.scoped(names_since=NOW), ALL),
        "names_since without restart facts repeats only the lookups": (RESOLVING, LOOKUPS),
        "lookups of a terminating member are not repeated": (RESOLVING.terminating("zk-0"), LOOKUPS - OF_ZK_0),
        "lookups of a restarted member are not repeated": (RESOLVING.pod("zk-0", restarts=1), LOOKUPS - OF_ZK_0),
    }
)
def test_paths_that_are_due(case, expected):
    assert set(list_due_in_scope(case.scope, case.snapshot, case.ensemble, NOW)) == expected


@for_each(
    {
        "open path that fails was open": row(earlier=OPEN_PATH, was_open=True),
        "second failure keeps a success": row(earlier=PathResult(PathStatus.FAILED, was_open=True), was_open=True),
        "path that has always failed was not open": row(earlier=PathResult(PathStatus.FAILED), was_open=False),
    }
)
async def test_failure_tells_whether_the_path_was_ever_open(earlier, was_open):
    path = min(ALL)
    members = AsyncMock(try_paths=AsyncMock(return_value={path: PathResult(PathStatus.FAILED)}))
    snapshot = THREE.also_read(paths={path: earlier}).snapshot
    results = await try_paths(members, FakeClock(NOW), snapshot, THREE.ensemble, [path])
    assert results == {path: PathResult(PathStatus.FAILED, at=NOW, was_open=was_open)}
