"""A rollout stops a member only if it will come back, and only as far as the PDB and other disruptions allow."""

import dataclasses

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import (
    DEPLOY_SPEC,
    FakeApplyClient,
    acknowledge,
    get_problem_codes,
    make_service,
    make_service_with_client,
    plan_update,
    run_restart,
)
from tests.unit.operations.rollout.simulator import RolloutSimulator, _FakeKubeClient, make_node
from zktui.core.interfaces import Success
from zktui.core.kube.labels import Requirement
from zktui.core.kube.objects import Container, PersistentVolume, PodSpec, Taint, VolumeClaim
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.update_plan import UpdateAction, UpdateRequest
from zktui.safety.model.errors import PlanBlockedError, UnacknowledgedFindingError
from zktui.safety.model.finding import DISRUPTION_CODE
from zktui.safety.model.gate import GateName

pytestmark = pytest.mark.slow

ALL_MEMBERS = ["zk-2", "zk-1", "zk-0"]
CHANGES = ["restart", "set-resources", "deploy"]
DOOMED = (Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),)


@dataclasses.dataclass
class LocalVolumeSimulator(RolloutSimulator):
    """Each member has a volume that only its own node can mount."""

    def make_pods(self):
        pods = []
        for pod in super().make_pods():
            claim = f"datadir-{pod.name}"
            pods.append(replace(pod, spec=replace(pod.spec, claims=(claim,), claim_volumes=(("datadir", claim),))))
        return tuple(pods)

    def make_clients(self):
        return replace(super().make_clients(), cluster=LocalVolumeClient(self))


class LocalVolumeClient(_FakeKubeClient):
    async def list_claims(self, namespace):
        claims = (VolumeClaim(namespace, f"datadir-{name}", name, f"pv-{name}") for name in self.sim.servers)
        return Success(tuple(claims), self.sim.time)

    async def list_volumes(self):
        volumes = []
        for pod in self.sim.make_pods():
            own_node = Requirement("kubernetes.io/hostname", "In", (pod.node,))
            volumes.append(PersistentVolume(f"pv-{pod.name}", pod.name, node_affinity=((own_node,),)))
        return Success(tuple(volumes), self.sim.time)


async def plan_change(sim, change, cpu="300m"):
    if change == "restart":
        return await plan_update(sim)
    if change == "deploy":
        return await make_service_with_client(sim, FakeApplyClient(sim)).plan_deploy(replace(DEPLOY_SPEC, cpu=cpu))
    sim.template = {"spec": {"containers": [{"name": "zookeeper"}]}}
    request = UpdateRequest(UpdateAction.SET_RESOURCES, resources=ResourceRequirements({"cpu": cpu}))
    return await make_service(sim).plan_update(sim.make_ensemble(), request)


def format_no_return_codes(*names):
    return [f"no-return:default/{name}" for name in names]


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize(
    ("simulator", "is_cordoned", "members"),
    [
        pytest.param(LocalVolumeSimulator, True, ["zk-1"], id="cordoned node with the volume"),
        pytest.param(LocalVolumeSimulator, False, [], id="schedulable node with the volume"),
        pytest.param(RolloutSimulator, True, [], id="cordoned node that the member can leave"),
    ],
)
async def test_member_must_have_a_node_to_return_to(change, simulator, is_cordoned, members):
    sim = simulator(nodes={"spare": make_node("spare")})
    sim.change_node("node-1", unschedulable=is_cordoned)
    plan = await plan_change(sim, change)
    assert get_problem_codes(plan) == format_no_return_codes(*members)
    assert plan.review.is_clear is (not members)


async def test_no_return_is_accepted_for_each_member_by_its_own_code():
    sim = LocalVolumeSimulator()
    sim.change_node("node-1", unschedulable=True)
    with pytest.raises(UnacknowledgedFindingError, match="node-1 would not take zk-1 back"):
        await run_restart(sim, *format_no_return_codes("zk-0"))
    assert sim.patches == []
    assert (await run_restart(sim, *format_no_return_codes("zk-1"))).status is RolloutStatus.DONE


@pytest.mark.parametrize("change", ["set-resources", "deploy"])
@pytest.mark.parametrize(
    ("simulator", "large_nodes", "members"),
    [
        pytest.param(RolloutSimulator, 0, ALL_MEMBERS, id="no node"),
        pytest.param(RolloutSimulator, 3, [], id="only other nodes"),
        pytest.param(LocalVolumeSimulator, 3, ALL_MEMBERS, id="only nodes without the volume"),
    ],
)
async def test_new_template_must_fit(change, simulator, large_nodes, members):
    sim = simulator()
    for number in range(large_nodes):
        name = f"large-{number}"
        sim.nodes[name] = replace(sim.nodes["node-0"], name=name, uid=name, labels={}, cpu=8000)
    assert get_problem_codes(await plan_change(sim, change, cpu="6")) == format_no_return_codes(*members)


@pytest.mark.parametrize("strategy", ["RollingUpdate", "OnDelete"])
@pytest.mark.parametrize("is_uncordoned", [False, True])
async def test_node_that_is_cordoned_during_the_rollout_holds_its_member(strategy, is_uncordoned):
    sim = LocalVolumeSimulator(strategy, leader="zk-0")
    uncordoned_at = sim.time + 60 if is_uncordoned else float("inf")
    sim.hooks.append(
        lambda _: sim.change_node("node-1", unschedulable=bool(sim.recreated) and sim.time < uncordoned_at)
    )

    result = await run_restart(sim)

    if is_uncordoned:
        assert (result.status, sim.recreated) == (RolloutStatus.DONE, ALL_MEMBERS)
        assert sim.servers["zk-1"].created_at > uncordoned_at
    else:
        assert (result.cause, sim.recreated) == (AbortCause.TIMEOUT, ["zk-2"])
        assert "node-1 would not take zk-1 back" in result.message


@pytest.mark.parametrize(("empty_dirs", "codes"), [(("data",), ["emptydir-data"]), ((), [])])
async def test_data_in_an_emptydir_must_be_given_up(empty_dirs, codes):
    spec = PodSpec(
        containers=(Container("zookeeper", "zookeeper:3.9"),),
        mounts=(("data", "/data"),),
        empty_dirs=empty_dirs,
        durable_volumes=() if empty_dirs else ("data",),
    )
    sim = RolloutSimulator(spec=spec)
    assert (await plan_update(sim)).review.missing_codes == tuple(codes)
    assert (await run_restart(sim, *codes)).status is RolloutStatus.DONE


@pytest.mark.parametrize(("phase", "loses_data"), [("Running", True), ("Pending", False)])
async def test_pod_that_never_started_has_no_files_to_lose(phase, loses_data):
    sim = RolloutSimulator(replicas=1, spec=PodSpec((Container("zookeeper", "zookeeper:3.9"),), durable_volumes=()))
    sim.servers["zk-0"].broken = True
    (pod,) = sim.make_pods()
    sim.make_pods = lambda: (replace(pod, phase=phase),)
    assert ("data-loss:default/zk-0" in get_problem_codes(await plan_update(sim))) is loses_data


async def test_unreadable_nodes_must_be_acknowledged():
    sim = RolloutSimulator(forbidden={"nodes"})
    review = (await plan_update(sim)).review
    assert (review.missing_codes, review.blockers) == (("placement-unknown",), ())
    assert (await run_restart(sim, "placement-unknown")).status is RolloutStatus.DONE


async def test_closed_budget_blocks_only_the_evictions_of_on_delete():
    sim = RolloutSimulator("OnDelete", max_unavailable=0)
    with pytest.raises(PlanBlockedError, match="never allows a disruption"):
        await run_restart(sim, "budget-closed")
    assert (sim.patches, sim.evicted) == ([], [])

    sim = RolloutSimulator("RollingUpdate", max_unavailable=0)
    assert (await plan_update(sim)).review.is_clear
    assert (await run_restart(sim)).status is RolloutStatus.DONE


@pytest.mark.parametrize("second_node", [None, "node-0"])
async def test_acknowledged_disruption_is_only_the_one_that_the_review_showed(second_node):
    sim = RolloutSimulator()
    sim.change_node("node-1", taints=DOOMED)
    plan = await plan_update(sim, options=acknowledge(DISRUPTION_CODE))
    if second_node:
        sim.change_node(second_node, taints=DOOMED)

    result = await make_service(sim).execute_update(plan, lambda _: None, timeout=20.0)

    if second_node:
        assert (result.cause, sim.recreated) == (AbortCause.TIMEOUT, [])
        assert GateName.ALONE.label in result.message
        assert "node-0" in result.message and "node-1" not in result.message
    else:
        assert sim.recreated == ALL_MEMBERS


async def test_acknowledgment_without_a_disruption_accepts_no_later_one():
    sim = RolloutSimulator()
    plan = await plan_update(sim, options=acknowledge(DISRUPTION_CODE))
    sim.change_node("node-1", taints=DOOMED)
    result = await make_service(sim).execute_update(plan, lambda _: None, timeout=5.0)
    assert (result.cause, sim.recreated) == (AbortCause.TIMEOUT, [])


@dataclasses.dataclass
class OneNodeSimulator(RolloutSimulator):
    def make_pods(self):
        return tuple(replace(pod, node="node-0") for pod in super().make_pods())


@pytest.mark.parametrize(("cpu", "members"), [("1", []), ("1500m", ["zk-0"])])
async def test_earlier_members_take_up_room_with_their_new_requests(cpu, members):
    sim = OneNodeSimulator()
    sim.nodes = {"node-0": replace(sim.nodes["node-0"], cpu=4000)}
    assert get_problem_codes(await plan_change(sim, "set-resources", cpu=cpu)) == format_no_return_codes(*members)
