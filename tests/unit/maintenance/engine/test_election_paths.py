"""Tests that a run reads the election paths and the members' dependencies again, and no more often than needed."""

from itertools import combinations, pairwise

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import (
    list_member_evictions,
    review,
    start_run,
    wait_for_run_end,
    wait_for_shortage,
)
from tests.unit.maintenance.engine.work_helpers import resume_by_id
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.kube.objects import Container
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.peer_paths import PathKind, PathResult, PathStatus
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus


@pytest.fixture
def harness(tmp_path):
    harness = make_harness(tmp_path)
    harness.world.pod_spec = replace(harness.world.pod_spec, required_objects=(RequiredObject("Secret", "jaas"),))
    return harness


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("kind", list(PathKind))
async def test_lost_paths_stop_the_review_until_they_are_acknowledged(harness, kind):
    harness.world.lose_paths(kind)
    assert [stop.code for stop in (await review(harness, *ALL_NODES)).stops] == ["peer-connections"]
    await start_run(harness, ALL_NODES, replace(FAST_OPTIONS, acknowledged=frozenset({"peer-connections"})))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.slow
async def test_path_that_is_lost_during_the_run_holds_the_next_eviction_and_is_retried_every_30_seconds(harness):
    harness.cluster.on_evict = lambda pod: harness.world.lose_paths(PathKind.ELECTION) if "zk" in pod.name else None
    engine = await start_run(harness, ALL_NODES)
    harness.members.tried.clear()
    await wait_for_shortage(harness, engine)
    await harness.run_until_complete(harness.clock.sleep(100))
    assert len(list_member_evictions(harness)) == 1
    harness.cluster.on_evict = lambda _: None
    harness.world.lost_paths.clear()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    connections = sorted((path, at) for at, path in harness.members.tried if path.kind is not PathKind.NAME)
    repeats = [(path, later - earlier) for (path, earlier), (other, later) in pairwise(connections) if path == other]
    early = {(path.kind, path.target.pod.name) for path, gap in repeats if gap < 30}
    assert early == {(PathKind.ELECTION, "zk-1")}, "only the failed paths to the new pod are repeated sooner"
    assert any(gap >= 30 for _, gap in repeats)


@pytest.mark.slow
async def test_path_that_times_out_does_not_restart_the_stabilization_period(harness):
    upward = combinations(("zk-0", "zk-1", "zk-2"), 2)  # An election does not need these paths.
    harness.world.lost_paths |= {(*pair, PathKind.ELECTION): 0.0 for pair in upward}
    options = replace(FAST_OPTIONS, dwell=15.0, acknowledged=frozenset({"broken-path"}))
    engine = await start_run(harness, ALL_NODES, options)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    steps = [e for e in engine.journal.events if e.kind in (JournalKind.REJOINED, JournalKind.EVICT) and "zk" in e.pod]
    waits = [after.timestamp - step.timestamp for step, after in pairwise(steps) if step.kind == JournalKind.REJOINED]
    assert len(waits) == 2 and max(waits) < 15


async def test_run_starts_while_dns_has_a_members_old_address_and_evicts_only_afterwards(harness, monkeypatch):
    harness.world.find_pod("zk-2").created_at = harness.world.timestamp
    stale_hosts = {"zk-2"}

    def try_path(path):
        is_stale = path.kind is not PathKind.NAME and path.host.partition(".")[0] in stale_hosts
        return PathResult(PathStatus.FAILED, "timed out") if is_stale else PathResult(PathStatus.OPEN)

    monkeypatch.setattr(harness.world, "try_path", try_path)
    node = harness.world.find_pod("zk-0").node
    assert "peer-connections" not in {finding.code for finding in (await review(harness, node)).list_findings()}

    await start_run(harness, (node,))
    await harness.run_until_complete(harness.clock.sleep(30))
    assert list_member_evictions(harness) == []

    stale_hosts.clear()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_names_that_an_evicted_pod_served_hold_the_member(harness):
    harness.cluster.on_evict = lambda _: harness.world.lose_paths(PathKind.NAME)
    await wait_for_shortage(harness, await start_run(harness, ("node-1",)))
    assert any(call.startswith("evict") for call in harness.cluster.calls) and list_member_evictions(harness) == []


@pytest.mark.slow
async def test_object_that_is_deleted_during_the_run_holds_the_next_eviction(harness):
    harness.cluster.on_evict = lambda pod: harness.cluster.deleted_objects.update(["jaas"] * ("zk" in pod.name))
    pod = await wait_for_shortage(harness, await start_run(harness, ALL_NODES))
    assert "Secret jaas does not exist" in pod.note and len(list_member_evictions(harness)) == 1
    harness.cluster.on_evict = lambda _: None
    harness.cluster.deleted_objects.clear()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.slow
async def test_secret_is_not_requested_without_permission(harness):
    harness.cluster.denied = frozenset({"get secrets"})
    harness.cluster.deleted_objects.add("jaas")
    await start_run(harness, ALL_NODES)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert "Secret jaas" not in harness.cluster.reads


async def test_size_from_the_admin_server_gives_the_init_limit_warning(harness):
    harness.members.data_bytes = 10**9
    assert "init-limit" in {finding.code for finding in (await review(harness, "node-1")).list_findings()}


@pytest.mark.slow
async def test_service_that_is_deleted_after_the_review_holds_the_member_until_it_is_restored(harness):
    harness.cluster.on_evict = lambda _: harness.cluster.deleted_objects.add("zk-hs")
    pod = await wait_for_shortage(harness, await start_run(harness, ("node-1",)))
    assert "Service zk-hs does not exist" in pod.note
    assert list_member_evictions(harness) == []

    harness.cluster.on_evict = lambda _: None
    harness.cluster.deleted_objects.clear()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.slow
async def test_timeout_after_a_resume_does_not_clear_a_failure(tmp_path, monkeypatch):
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-1",), replace(FAST_OPTIONS, timeout=20))
    monkeypatch.setattr(harness.world, "try_path", lambda _: PathResult(PathStatus.FAILED, "lookup failed"))
    assert (await wait_for_run_end(harness)).reason_code == "timeout"

    monkeypatch.setattr(harness.world, "try_path", lambda _: PathResult(PathStatus.UNVERIFIED, "no response"))
    await resume_by_id(harness, engine.run.id)
    assert (await wait_for_run_end(harness)).reason_code == "timeout"
    assert list_member_evictions(harness) == []

    monkeypatch.setattr(harness.world, "try_path", lambda _: PathResult(PathStatus.OPEN))
    await resume_by_id(harness, engine.run.id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.slow
async def test_service_that_hides_unready_pods_after_the_review_holds_the_member_until_it_is_patched(harness):
    def hide(_pod):
        harness.cluster.publishes_unready_addresses = False

    server = Container("zk", "zookeeper:3.9", readiness_command=("zkServer.sh", "status"))
    harness.world.pod_spec = replace(harness.world.pod_spec, containers=(server,))
    harness.cluster.on_evict = hide
    await wait_for_shortage(harness, await start_run(harness, ("node-1",)))
    assert list_member_evictions(harness) == []

    harness.cluster.on_evict = lambda _: None
    harness.cluster.publishes_unready_addresses = True
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
