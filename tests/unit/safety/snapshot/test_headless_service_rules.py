"""What the loss of a headless Service does to the quorum gate while DNS caches still have the members' names."""

from unittest.mock import AsyncMock

from tests.tables import for_each, row
from tests.unit.clocks import FakeClock
from tests.unit.maintenance.cases import ABSENT, NOW, OPEN_PATH, THREE, UNREAD, with_paths
from zktui.core.interfaces import Rejection, Success
from zktui.core.zookeeper.peer_paths import PathResult, PathStatus
from zktui.safety.gates.peer_links import find_link_warning
from zktui.safety.gates.restart_checks import find_restart_gate
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.addresses import refresh_services
from zktui.safety.snapshot.cluster_snapshot import Observation
from zktui.safety.snapshot.paths import list_paths, try_paths

LEADER = "zk-1"
MEMBERS = ("zk-0", LEADER, "zk-2")
SERVICE = "default", "zk-hs"
CACHED = with_paths(THREE.members(subdomain="zk-hs", ip="10.0.0.1"))
LEADER_NODES = (CACHED.get_pod(LEADER).node,)
RUN_PATHS = list_paths(CACHED.snapshot, CACHED.ensemble, draining=LEADER_NODES)
ALL_PATHS = list(CACHED.snapshot.paths)
LEADER_PATHS = [path for path in ALL_PATHS if path.source.pod.name == LEADER]

UNKNOWN_NAME = PathResult(PathStatus.FAILED, "lookup failed", is_unknown_name=True)
NO_DNS = PathResult(PathStatus.FAILED, "lookup failed")
EXEC_TIMEOUT = PathResult(PathStatus.UNVERIFIED, "no response in 6s")


def find_gate(case, *acknowledged):
    return find_restart_gate(case.snapshot, case.ensemble, case.get_pod(LEADER), Restart.EVICTION, acknowledged)


async def try_again(case, service, *, paths=RUN_PATHS, sources=MEMBERS, others=OPEN_PATH):
    """Return the case after a test in which the `sources` get the result `service` for the Service's own name."""

    def answer(path):
        is_affected = path.host.startswith("zk-hs.") and path.source.pod.name in sources
        return service if is_affected else others

    async def attempt(_ensemble, _pod, attempts):
        return {path: answer(path) for path in attempts}

    members = AsyncMock(try_paths=attempt)
    results = await try_paths(members, FakeClock(NOW), case.snapshot, case.ensemble, paths, moving_nodes=LEADER_NODES)
    return case.also_read(paths={**case.snapshot.paths, **results})


@for_each(
    {
        "name that resolves closes nothing": row(service=OPEN_PATH, is_closed=False),
        "review fails the cached names": row(paths=ALL_PATHS),
        "run looks it up although it skips the paths to the leader": row(paths=RUN_PATHS),
        "one member's answer outweighs the caches of the others": row(paths=ALL_PATHS, sources=[LEADER]),
        "names that were not due fail too": row(paths=LEADER_PATHS),
        "node without DNS may be drained": row(service=NO_DNS, paths=ALL_PATHS, sources=[LEADER], is_closed=False),
        "member that stays needs DNS": row(service=NO_DNS, sources=["zk-0"]),
        "one Ready pod gives the Service a name": row(CACHED.members(ready=False).pod(LEADER, ready=True)),
        "Service without Ready pods needs no name": row(CACHED.members(ready=False), paths=ALL_PATHS, is_closed=False),
        "Ready pod of another Service does not count": row(
            CACHED.members(ready=False).pod(LEADER, ready=True, subdomain="other"), is_closed=False
        ),
        "Service that no server line uses needs no name": row(CACHED.members(subdomain="other"), is_closed=False),
    },
    case=CACHED,
    service=UNKNOWN_NAME,
    paths=RUN_PATHS,
    sources=MEMBERS,
    is_closed=True,
)
async def test_lookup_of_the_services_name(case, service, paths, sources, is_closed):
    case = await try_again(case, service, paths=paths, sources=sources)
    assert (find_gate(case) is not None) is is_closed


async def test_gate_stays_closed_through_timeouts_and_opens_with_the_restored_service():
    case = await try_again(CACHED, UNKNOWN_NAME)
    for _ in range(2):
        case = await try_again(case, EXEC_TIMEOUT, others=EXEC_TIMEOUT)
        assert EXEC_TIMEOUT.reason in find_gate(case).evidence
    assert find_gate(case, "peer-connections") is None
    assert find_gate(await try_again(case, OPEN_PATH)) is None


async def test_timeout_without_an_earlier_failure_closes_nothing():
    assert find_gate(await try_again(CACHED, EXEC_TIMEOUT, others=EXEC_TIMEOUT)) is None


@for_each(
    {
        "missing Service outweighs lookups that succeed": row(is_closed=True),
        "missing Service needs no exec": row(CACHED.read("paths", UNREAD), is_closed=True),
        "Service that exists closes nothing": row(exists=True),
        "Service that no server line uses may be missing": row(CACHED.members(subdomain="other")),
        "Service is not read without permission": row(may_read=False),
    },
    case=CACHED,
    may_read=True,
    exists=False,
    is_closed=False,
)
async def test_read_of_the_service(case, may_read, exists, is_closed):
    cluster = AsyncMock()
    cluster.check_access.return_value = Success(may_read, NOW)
    cluster.get_service.return_value = Success({}, NOW) if exists else Rejection(404, "NotFound", "not found", NOW)
    answers = await refresh_services(cluster, FakeClock(NOW), case.snapshot, (case.ensemble,), max_age=0)
    case = case.also_read(services=answers)

    assert cluster.get_service.called is may_read
    assert (find_gate(case) is not None) is is_closed
    assert (find_link_warning(case.snapshot, case.ensemble) is not None) is is_closed
    assert find_gate(case, "peer-connections") is None


def test_gate_names_the_missing_service():
    assert "Service zk-hs" in find_gate(CACHED.also_read(services={SERVICE: Observation(NOW, **ABSENT)})).evidence
