"""What the service adds to a review, and which runs it offers and resumes, as tables."""

import asyncio
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_pod, make_statefulset
from tests.unit.maintenance.cases import OPTIONS, RUN_ID
from tests.unit.maintenance.resume.leftovers import CORRUPTED, DONE, PROD, RUNNING, STOPPED, lease, node, pick, record
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.advice.command_hints import ConnectionFlags, use_cluster
from zktui.core.interfaces import Success
from zktui.core.kube.objects import Container, OwnerReference
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.options import ExecCommand, OptionChanges, Options, Until
from zktui.maintenance.resume.stopped_runs import REPEAT_CODE
from zktui.safety.model.errors import RunStartError
from zktui.safety.snapshot import restart_facts
from zktui.safety.snapshot.liveness import COUNTS_FOLLOWERS_CODE
from zktui.safety.snapshot.server_files import FileKind, ServerFile

EXEC = replace(OPTIONS, exec=ExecCommand("reboot"))
COUNTING_PROBE = Container("zk", image="zookeeper", liveness_command=("grep", "zk_synced_followers"))


@pytest.fixture
def harness(tmp_path):
    """Members on node-1 to node-3, whose liveness probes draw a warning if the containers are checked."""
    harness = make_harness(tmp_path)
    harness.world.pod_spec = replace(harness.world.pod_spec, containers=(COUNTING_PROBE,))
    for name, sim_node in harness.world.nodes.items():
        sim_node.uid = f"uid-{name}"
    return harness


@pytest.fixture
def instant(harness):
    """The harness with requests that take no virtual time, so that they can be awaited directly."""
    harness.clock.sleep = lambda _: asyncio.sleep(0)
    return harness


def leave(harness, stored):
    harness.world.leases.update({"default": lease(stored, holder="")} if stored else {})


def list_codes(plan):
    return [finding.code for finding in plan.findings]


@for_each(
    {
        "unfinished run": row(RUNNING, codes={"unfinished"}),
        "stopped run is repeated with --exec": row(STOPPED, options=EXEC, codes={REPEAT_CODE}),
        "stopped run may be repeated without --exec": row(STOPPED, codes=set()),
        "kubectl in --exec would reach a different cluster": row(
            None, options=EXEC, find_server=lambda: "https://test.example", codes={"exec-other-cluster"}
        ),
    },
    options=OPTIONS,
    find_server=None,
)
async def test_review(instant, case, options, find_server, codes):
    leave(instant, case)
    service = instant.create_service(instant.state_dir, instant.launcher, find_default_server=find_server)
    with use_cluster(ConnectionFlags("prod"), PROD):
        plan = await service.review(["node-1"], options)
    assert set(list_codes(plan)) & {"unfinished", REPEAT_CODE, "exec-other-cluster"} == codes


async def test_review_inspects_no_member_if_none_is_moved(instant):
    await instant.service.review(["node-4"], OPTIONS)
    assert instant.members.inspections == []


async def test_review_checks_each_ensemble_on_a_shared_node(instant):
    cluster, view = instant.cluster, instant.build_view()
    second = Ensemble(make_statefulset(namespace="b", uid="sts-b", replicas=1), "zk")
    pods = (*view.pods, make_pod("zk-0", namespace="b", owner=OwnerReference("StatefulSet", "zk", "sts-b")))

    async def select(**fields):
        return Success(tuple(pod for pod in pods if pick(pod, fields) == fields), 0)

    cluster.list_pods = lambda namespace, *_, **__: select(namespace=namespace)
    cluster.list_pods_on_node = lambda name, **_: select(node=name)
    instant.build_view = lambda: replace(view, ensembles=(*view.ensembles, replace(view.ensembles[0], ensemble=second)))
    plan = await instant.create_service(instant.state_dir, None).review(["node-1"], OPTIONS)
    assert len(plan.ensembles) == 2 and list_codes(plan).count(COUNTS_FOLLOWERS_CODE) == 1


@for_each(
    {
        "node is uncordoned at once": row(OPTIONS, expected=[]),
        "node is held": row(replace(OPTIONS, hold=Options().hold), expected=[COUNTS_FOLLOWERS_CODE]),
        "node is rebooted": row(replace(OPTIONS, until=Until.REBOOTED), expected=[COUNTS_FOLLOWERS_CODE]),
    }
)
async def test_probe_that_counts_followers_must_be_acknowledged_for_a_hold(harness, case, expected):
    plan = await harness.run_until_complete(harness.service.review(["node-1"], case))
    assert COUNTS_FOLLOWERS_CODE in list_codes(plan)
    assert [finding.code for finding in plan.unacknowledged] == expected


async def test_resume_needs_an_acknowledgment_of_a_config_map_that_has_changed_since(harness, monkeypatch):
    async def read_changed_files(_executor, _ensemble, pods):
        return {pod.uid: (ServerFile(FileKind.CONFIG_MAP, "config", 2.0, 1.0, is_newer=True),) for pod in pods}

    monkeypatch.setattr(restart_facts, "read_server_files", read_changed_files)
    leave(harness, record(node(1)))
    (run,) = await harness.run_until_complete(harness.service.list_unfinished())
    with pytest.raises(RunStartError, check=lambda error: "--acknowledge configmap-changed" in error.hint):
        await harness.run_until_complete(harness.service.resume(run))

    changes = OptionChanges(acknowledged=frozenset({"configmap-changed"}))
    await harness.run_until_complete(harness.service.resume(run, changes=changes))
    await harness.run_until_complete(harness.service.detach())


async def test_sessions_own_run_is_unfinished_only_after_it_is_detached(harness):
    harness.service.start(await harness.run_until_complete(harness.service.review(["node-4"], OPTIONS)))
    await harness.clock.advance_until(lambda: harness.world.leases)
    plan = await harness.run_until_complete(harness.service.review(["node-4"], OPTIONS))
    await harness.run_until_complete(harness.service.detach())
    assert "unfinished" not in list_codes(plan)
    assert "unfinished" in list_codes(await harness.run_until_complete(harness.service.review(["node-4"], OPTIONS)))


@for_each(
    {
        "unfinished run": (RUNNING, [RUN_ID]),
        "stopped run": (STOPPED, [RUN_ID]),
        "complete run": (DONE, []),
        "corrupted record without a holder or cordon": (CORRUPTED, []),
        "unfinished run with a different id": (record(run="run-2"), []),
    }
)
async def test_resumable_by_id(instant, case, expected):
    leave(instant, case)
    assert [run.run_id for run in await instant.service.find_resumable(RUN_ID)] == expected


async def test_unfinished_run_is_found_with_one_read_of_its_lease(instant):
    instant.cluster.get_lease = AsyncMock(return_value=Success(lease(RUNNING), 0))
    assert await instant.service.find_resumable(RUN_ID) and instant.cluster.get_lease.await_count == 1


async def test_run_with_a_corrupted_record_is_offered_while_it_holds_the_lease(instant):
    instant.world.leases["default"] = lease(CORRUPTED)
    (run,) = await instant.service.find_resumable(RUN_ID)
    assert f"abort {RUN_ID}" in run.blocking_reason


@for_each(
    {
        "containers are checked if a member is left to move": row(node(1), warns=True),
        "containers are not checked if no member is left to move": row(node(4)),
        "changed options apply": row(node(4), changes=OptionChanges(until=Until.REBOOTED)),
    },
    changes=None,
    warns=False,
)
async def test_resume(harness, case, changes, warns):
    leave(harness, record(case))
    (run,) = await harness.run_until_complete(harness.service.list_unfinished())
    engine = await harness.run_until_complete(harness.service.resume(run, changes=changes))
    await harness.run_until_complete(harness.service.detach())
    assert any(event.code == COUNTS_FOLLOWERS_CODE for event in engine.journal.events) is warns
    assert engine.run.plan.options.until is (changes and changes.until)
