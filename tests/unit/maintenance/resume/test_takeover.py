"""When a run can be taken over, resumed or discarded, as tables."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    ABSENT,
    HOLDER,
    LEASE,
    NOW,
    RUN_ID,
    THREE,
    TIMESTAMP,
    after,
    bind_to,
    list_events,
    make_node,
    make_other_pod,
    seen,
    with_claim,
    with_second_statefulset,
)
from tests.unit.maintenance.resume.restore_cases import COMPLETED, DRAINING, EVICTION, HEALTH, journal, make_record
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import NodeInfo, PodSpec
from zktui.core.zookeeper.types import DataDirs, EnsembleKey
from zktui.maintenance.engine import state_machine
from zktui.maintenance.engine.lifecycle import lease_renewal
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import ExecCommand, OptionChanges, Until
from zktui.maintenance.model.plan import DrainAction
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.planner.own_machine import OwnMachine
from zktui.maintenance.resume.from_leases import LeasedRun
from zktui.maintenance.resume.takeover import RunLoader, require_takeover_allowed
from zktui.maintenance.state.effects import StartInput
from zktui.maintenance.state.lease_record import decode_record, encode_record
from zktui.maintenance.state.run_state import StepContext
from zktui.maintenance.state.stored_ensemble import owner_groups_to_json
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.object_names import PRIMARY_NAMESPACE_ANNOTATION, RUN_ANNOTATION
from zktui.safety.snapshot.capacity import MAX_BATCHES, NODE_BATCH_SIZE

KEY, ZK = THREE.ensemble.key, THREE.ensemble.statefulset
ZK_B = replace(ZK, name="zk-b", uid="sts-b")
MACHINE, COMMAND = OwnMachine("own"), ExecCommand("reboot")
REBOOT = THREE.given(until=Until.REBOOTED)
NO_BOOT_ID, OWN_NODE = REBOOT.node(info=NodeInfo()), REBOOT.node(info=NodeInfo(MACHINE.boot_id))
CONTROL_PLANE = THREE.node(labels={"node-role.kubernetes.io/control-plane": ""})
LOCAL_VOLUME = with_claim(THREE, bind_to("node-1"))
GROUPS = (owner_groups_to_json(with_second_statefulset(THREE).ensemble),)
OTHER_RUN = {RUN_ANNOTATION: "run-2", PRIMARY_NAMESPACE_ANNOTATION: "apps"}


def make_client(**answers):
    """Return a client whose methods reply with these values, or with the results of these functions. None is a 404."""

    def make_method(answer):
        async def request(*args, **_):
            value = answer(*args) if callable(answer) else answer
            return Success(value, NOW) if value is not None else Rejection(404, "NotFound", "not found", NOW)

        return request

    return SimpleNamespace(**{name: make_method(answer) for name, answer in answers.items()})


def make_loader(folder, case=THREE, **answers):
    async def poll(ensemble, pod, *_, **__):
        return case.reports[pod.uid]

    async def read_data_dirs(*_):
        return DataDirs()

    cluster = {
        "get_node": {node.name: node for node in case.nodes}.get,
        "list_nodes": case.nodes,
        "list_pods": case.pods,
        "list_pods_on_node": lambda name: tuple(pod for pod in case.pods if pod.node == name),
        "list_statefulsets": (ZK,),
        "list_budgets": case.budgets,
        "list_claims": case.snapshot.claims["default"].value,
        "list_volumes": case.snapshot.volumes.value,
        "get_lease": case.lease,
        "check_access": True,
    }
    members = make_client(read_config=case.config)
    members.poll, members.read_data_dirs = poll, read_data_dirs
    clock = SimpleNamespace(now=lambda: NOW, timestamp=lambda: TIMESTAMP)
    return RunLoader(make_client(**cluster | answers), members, clock, folder, "bob@desk/9", MACHINE)


def make_run(case=THREE, **record):
    return LeasedRun(LEASE, RUN_ID, replace(make_record(case), **record), "", case.nodes)


CORRUPTED = replace(make_run(DRAINING), record=None, error="The state is corrupted.")


async def resume(folder, case=THREE, run=None, until=None, check=None, **answers):
    return await make_loader(folder, case, **answers).load_for_resume(
        run or make_run(case), OptionChanges(until=until), check
    )


def refused_with(error):
    return pytest.raises(RunStartError, match=error) if error else nullcontext()


@for_each(
    {
        "free run ignores a needless ID": row(typed=RUN_ID),
        "run released since the user saw it is taken": row(holder=""),
        "run with a new holder is refused": row(holder="eve@desk/3", error="taken over by eve"),
        "live process keeps its run": row(free=False, error="active on this machine"),
        "unexpired Lease keeps its run": row(free=False, wait=9, error="may still be active"),
        "wrong ID is refused": row(required=RUN_ID, typed="run-2", error="requires its ID"),
        "right ID confirms": row(required=RUN_ID, typed=RUN_ID),
    },
    holder=HOLDER,
    free=True,
    wait=None,
    required="",
    typed="",
    error="",
)
def test_takeover(holder, free, wait, required, typed, error):
    run = replace(make_run(), lease=replace(LEASE, holder=holder))
    with refused_with(error):
        require_takeover_allowed(SimpleNamespace(holder=HOLDER), run, (free, wait, required), typed)


@for_each(
    {
        "corrupted record is refused": row(run=CORRUPTED, error="corrupted"),
        "complete run is refused": row(run=make_run(status=RunStatus.DONE), error="already complete"),
        "unknown command is refused": row(THREE.given(exec=ExecCommand("")), error="not stored"),
        "missing permission is refused": row(answers={"check_access": False}, error="Cannot resume"),
        "pod that blocks the drain is left to the run": row(THREE.add(make_other_pod("bare", owner=None))),
        "Lease of a different run is refused": row(THREE.lease_is(annotations=OTHER_RUN), error="Another run"),
        "deleted Lease is no obstacle": row(answers={"get_lease": None}),
        "reboot needs a boot ID": row(NO_BOOT_ID, error="no boot ID"),
        "run without a reboot needs no boot ID": row(NO_BOOT_ID.given(until=None)),
        "drained node needs no boot ID": row(NO_BOOT_ID.at(health=HEALTH)),
        "finished node needs no boot ID": row(NO_BOOT_ID.at(NodeStep.VERIFIED)),
        "own node's reboot is refused": row(OWN_NODE, error="zktui runs on"),
        "own node's awaited reboot is refused": row(OWN_NODE.at(work=NodeWork("own")), error="zktui runs on"),
        "own node's reboot can be acknowledged": row(OWN_NODE.given(acknowledged=frozenset({"own-machine"}))),
        "own node that has rebooted is safe": row(OWN_NODE.at(work=NodeWork("earlier"))),
        "own node whose work has ended is safe": row(OWN_NODE.at(work=replace(COMPLETED, boot_id="own"))),
        "own node being uncordoned is safe": row(OWN_NODE.at(NodeStep.UNCORDON)),
        "own node's command is allowed without --until": row(OWN_NODE.given(until=None, exec=COMMAND)),
        "replacing the control plane is refused": row(CONTROL_PLANE.given(until=Until.REPLACED), error="control-plane"),
        "added replacement of a local volume is refused": row(LOCAL_VOLUME, until=Until.REPLACED, error="is bound to"),
        "reviewed replacement can be restated": row(LOCAL_VOLUME.given(until=Until.REPLACED), until=Until.REPLACED),
    },
    case=THREE,
    run=None,
    until=None,
    answers={},
    error="",
)
async def test_resume(tmp_path, case, run, until, answers, error):
    with refused_with(error):
        await resume(tmp_path, case, run, until, **answers)


@for_each(
    {
        "unreadable list is refused": row(found=None, error="Cannot list"),
        "recreated StatefulSet is refused": row(found=(replace(ZK, uid="new"),), error="deleted or recreated"),
        "unrecognized StatefulSet is named": row(found=(replace(ZK, template=PodSpec()),), error="zk is not recog"),
        "ensemble of two StatefulSets is rebuilt": row(groups=GROUPS, found=(ZK, ZK_B), error=""),
        "ensemble that lost a StatefulSet is refused": row(groups=GROUPS, found=(ZK,), error="deleted"),
        "unrecognized second StatefulSet is named": row(
            groups=GROUPS, found=(ZK, replace(ZK_B, template=PodSpec())), error="zk-b is not recog"
        ),
    },
    groups=(),
)
async def test_ensemble_at_a_resume(tmp_path, groups, found, error):
    run = make_run(owner_groups=groups)
    with refused_with(error):
        state = await resume(tmp_path, run=run, list_statefulsets=found)
        assert tuple(part.statefulset for part in state.ensembles[0].parts) == found


async def test_single_and_grouped_ensembles_are_resumed_together(tmp_path):
    single = replace(ZK, name="single", uid="sts-single")
    run = make_run(ensembles=(EnsembleKey("default", single.name, single.uid), KEY), owner_groups=([], *GROUPS))
    state = await resume(tmp_path, run=run, list_statefulsets=(single, ZK, ZK_B))
    assert [[part.statefulset for part in ensemble.parts] for ensemble in state.ensembles] == [[single], [ZK, ZK_B]]


async def test_new_plan_ignores_a_deleted_node(tmp_path):
    assert not (await resume(tmp_path, REBOOT.at(name="deleted"))).run.plan.stops


async def test_new_plan_applies_the_drain_filters(tmp_path):
    state = await resume(tmp_path, THREE.add(make_other_pod("agent-0", "DaemonSet")), object_exists=True)
    assert [pod.action for pod in state.run.plan.nodes[0].others] == [DrainAction.SKIP]


async def test_new_plan_searches_every_node_for_capacity(tmp_path):
    full = [make_node(f"full-{n}", pod_limit=1) for n in range(MAX_BATCHES * NODE_BATCH_SIZE)]
    case = THREE.change(nodes=(*full, *THREE.nodes)).add(*(make_other_pod(n.name, node=n.name) for n in full))
    assert (await resume(tmp_path, case)).run.plan.nodes[0].members[0].placement.nodes == ("node-4",)


@for_each(
    {
        "stop refuses the resume": row(level=FindingLevel.STOP, needs_acknowledgment=True, error="Disk full"),
        "warning is journaled": row(journaled=True),
        "warning that was not acknowledged refuses it too": row(needs_acknowledgment=True, error="Disk full"),
    },
    level=FindingLevel.WARN,
    needs_acknowledgment=False,
    error="",
    journaled=False,
)
async def test_repeated_review(tmp_path, level, needs_acknowledgment, error, journaled):
    async def check(*_):
        return [Finding(level, "Disk full", "", "disk", needs_acknowledgment)]

    with refused_with(error):
        _, effects = state_machine.step(await resume(tmp_path, check=check), StartInput(), NOW)
        assert ("disk" in list_events(SimpleNamespace(effects=effects))) is journaled


@for_each(
    {
        "in doubt without a journal": row(events=(), step=PodStep.EVICT),
        "unsent if the journal lacks it": row(events=journal(JournalKind.PLAN), step=PodStep.PENDING),
    }
)
async def test_announced_eviction(tmp_path, events, step):
    run = replace(make_run(DRAINING.track("zk-0"), intent=EVICTION), events=events)
    assert (await resume(tmp_path, DRAINING, run)).run.node.pods[0].step is step


def acquires(state, case):
    return JournalKind.ACQUIRE in list_events(after(StepContext(state, NOW), case).apply(lease_renewal.ensure_leases))


@for_each(
    {
        "unchanged Lease is taken": row(THREE),
        "Lease renewed since is left": row(THREE.lease_is(resource_version="8"), acquired=False),
        "dead process's late renewal is ignored": row(THREE.lease_is(resource_version="8"), dead=True),
        "deleted Lease is created": row(THREE.read("leases", ABSENT), lease=replace(LEASE, resource_version="")),
    },
    lease=LEASE,
    dead=False,
    acquired=True,
)
async def test_primary_lease(tmp_path, case, lease, dead, acquired):
    assert acquires(await resume(tmp_path, run=replace(make_run(), lease=lease, process_dead=dead)), case) is acquired


@for_each(
    {
        "run's own Lease is taken at once": row(acquired=True),
        "Lease of a different run is awaited": row(run_id="run-2"),
        "Lease that a rollout has taken is awaited": row(holder="eve@desk/3 (rollout 1)"),
    },
    run_id=RUN_ID,
    holder=HOLDER,
    acquired=False,
)
async def test_lease_of_a_second_namespace(tmp_path, run_id, holder, acquired):
    lease = replace(LEASE, namespace="apps", holder=holder, annotations={RUN_ANNOTATION: run_id})
    run = make_run(ensembles=(KEY, EnsembleKey("apps", "zk", "sts-apps")))
    state = await make_loader(tmp_path, get_lease=lease).load_for_abandon(run)
    leases = {"default": seen(replace(LEASE, holder=state.holder)), "apps": seen(lease)}
    assert acquires(state, THREE.also_read(leases=leases)) is acquired


@for_each(
    {
        "record outlives its ensemble": row(run=make_run(DRAINING), found=(), started=TIMESTAMP - 100),
        "corrupted record is rebuilt from the cluster": row(found=(ZK,)),
        "corrupted record needs no readable ensemble": row(found=None, key=EnsembleKey("default", "", "")),
    },
    run=CORRUPTED,
    key=KEY,
    started=TIMESTAMP,
)
async def test_record_of_a_discarded_run(tmp_path, run, found, key, started):
    state = await make_loader(tmp_path, list_statefulsets=found, get_lease=None).load_for_abandon(run)
    record = decode_record(encode_record(replace(state, snapshot=THREE.snapshot)))
    assert (record.discarded, record.ensembles, record.started) == (True, (key,), started)
    assert [(node.name, node.cordoned_by_us) for node in record.nodes] == [("node-1", True)]


async def test_run_of_a_newer_zktui_is_not_discarded(tmp_path):
    with refused_with("newer"):
        await make_loader(tmp_path).load_for_abandon(replace(CORRUPTED, error="newer zktui", from_newer_version=True))
