"""Which election paths are tried, and when, as tables."""

from unittest.mock import AsyncMock

import pytest

from tests.tables import for_each, row
from tests.unit.clocks import FakeClock
from tests.unit.maintenance.cases import FAILED, NOW, OPEN_PATH, THREE, TIMESTAMP, UNREAD, with_paths
from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.zookeeper.peer_paths import PathKind, PathResult, PathStatus
from zktui.safety.snapshot.paths import PATH_MAX_AGE, list_due_in_scope, mark_dns_lag, try_paths

TRIED = with_paths(THREE).scoped(storage_max_age=5)
UNTRIED, OLD = TRIED.read("paths", UNREAD), TRIED.read("paths", {"at": NOW - PATH_MAX_AGE})
DRAINING = UNTRIED.scoped(nodes=("node-1", "node-2"))
RESOLVING = OLD.scoped(storage_max_age=None, names_since=NOW)
ALL = set(TRIED.snapshot.paths)
LOOKUPS = {path for path in ALL if path.kind is PathKind.NAME}
OF_ZK_0 = {path for path in ALL if "zk-0" in (path.source.pod.name, path.target.pod.name)}
FAILING = TRIED.read("paths", {"at": NOW - 5, "status": PathStatus.FAILED})
TO_ZK_0 = {path for path in ALL if path.target.pod.name == "zk-0"}
TO_LEADER = {path for path in ALL if path.kind is PathKind.ELECTION and path.target.pod.name == "zk-1"}


@for_each(
    {
        "untried paths are due": (UNTRIED, ALL),
        "recent results are kept": (TRIED, set()),
        "results of the maximum age are due": (OLD, ALL),
        "failed paths to a new pod are due sooner": (FAILING.pod("zk-0", created_at=TIMESTAMP - 20), TO_ZK_0),
        "failed paths to an old pod are not": (FAILING, set()),
        "forbidden exec is not repeated": (OLD.read("paths", {"reason": NO_EXEC_REASON}), set()),
        "nothing is due without a voter list": (OLD.read("configs", FAILED), set()),
        "nothing is due in a scope without restart facts": (OLD.scoped(storage_max_age=None), set()),
        "only voter on the current node tries only the leader": (DRAINING, ALL - OF_ZK_0 | TO_LEADER),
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
    results = await try_paths(members, FakeClock(NOW), snapshot, THREE.ensemble, [path], moving_nodes=())
    assert results == {path: PathResult(PathStatus.FAILED, at=NOW, was_open=was_open)}


NAMED = THREE.pod("zk-0", subdomain="zk-hs", ip="10.0.0.1", other_ips=("fd00::1",)).pod("zk-1", subdomain="zk-hs")


async def try_all(moving_nodes, failing_hosts=()):
    """Return the hosts that were tried for zk-0 and for the other members, and the paths that failed."""
    hosts = {"zk-0": set(), "zk-1": set(), "zk-2": set()}

    async def attempt(_ensemble, _pod, paths):
        for path in paths:
            hosts[path.target.pod.name].add(path.host)
        return {path: PathResult(PathStatus.FAILED) if path.host in failing_hosts else OPEN_PATH for path in paths}

    members = AsyncMock(try_paths=attempt)
    results = await try_paths(
        members, FakeClock(NOW), NAMED.snapshot, NAMED.ensemble, [*ALL], moving_nodes=moving_nodes
    )
    assert set(results) == ALL
    return hosts, {path for path, result in results.items() if result.status is PathStatus.FAILED}


SERVICE = "zk-hs.default.svc.cluster.local"


@pytest.mark.parametrize("moving_nodes", [{"node-1"}, None])
async def test_name_of_a_member_that_will_move_is_not_looked_up(moving_nodes):
    hosts, _ = await try_all(moving_nodes)
    assert hosts["zk-0"] == {SERVICE, "10.0.0.1", "fd00::1"}


async def test_name_of_a_member_that_stays_is_looked_up_with_its_service():
    hosts, _ = await try_all({"node-3"})
    assert hosts["zk-0"] == {f"zk-0.{SERVICE}", SERVICE}


async def test_deleted_service_fails_the_names_under_it_and_one_address_family_is_enough():
    _, failed = await try_all({"node-1"}, failing_hosts={SERVICE, "10.0.0.1"})
    assert failed == {path for path in LOOKUPS if path.target.pod.name in ("zk-0", "zk-1")}


POD_NAME, ADDRESSES = f"zk-0.{SERVICE}", {"10.0.0.1", "fd00::1"}


@for_each(
    {
        "new pod fails only by its name": row(age=59, failing_hosts={POD_NAME}, lagging=TO_ZK_0),
        "name of a pod a minute old must work": row(age=60, failing_hosts={POD_NAME}, lagging=set()),
        "firewall also blocks the addresses": row(age=5, failing_hosts={POD_NAME, *ADDRESSES}, lagging=LOOKUPS),
        "deleted Service fails the lookups": row(age=5, failing_hosts={POD_NAME, SERVICE}, lagging=ALL - LOOKUPS),
    }
)
async def test_failure_is_dns_lag_if_a_new_pod_is_reached_without_its_name(age, failing_hosts, lagging):
    case = NAMED.pod("zk-0", created_at=TIMESTAMP - age)

    async def attempt(_ensemble, _pod, paths):
        return {path: PathResult(PathStatus.FAILED) if path.host in failing_hosts else OPEN_PATH for path in paths}

    members = AsyncMock(try_paths=attempt)
    tried = await try_paths(members, FakeClock(NOW), case.snapshot, case.ensemble, [*ALL], moving_nodes=())

    results = await mark_dns_lag(members, case.also_read(paths=tried).snapshot, case.ensemble, moving_nodes=())

    assert {results[path].status for path in TO_ZK_0} == {PathStatus.FAILED}
    assert {path for path, result in results.items() if result.is_dns_lag} == lagging & TO_ZK_0


@pytest.mark.parametrize(
    ("host", "looked_up"),
    [
        ("zk-0.zk-hs", "zk-hs"),
        ("zk-0.zk-hs.default.svc.example.org.", "zk-hs.default.svc.example.org."),
        ("zk-0.default.svc", "zk-0.default.svc"),
        ("zk-0.example.org", "zk-0.example.org"),
        ("zk-0.misspelled", "zk-0.misspelled"),
        ("zoo1", "zoo1"),
    ],
)
def test_only_a_pods_own_name_is_replaced_by_its_service(host, looked_up):
    (attempt,) = min(LOOKUPS)._replace(host=host).avoid_pod_name(NAMED.get_pod("zk-0"))
    assert attempt.host == looked_up
