"""Pending pods that would take the room of a member which fits only on its own node."""

import asyncio
import itertools
import random

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    FAILED,
    MEMBER_SPEC,
    THREE,
    TIMESTAMP,
    UNREAD,
    bind_to,
    build_gate_request,
    make_other_pod,
    plan_drain,
    seen,
)
from zktui.core.interfaces import Success
from zktui.core.kube.objects import PersistentVolume, PodSpec
from zktui.maintenance.engine.drain.evict import evaluate_member_gates
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.model.gate import GateName
from zktui.safety.model.ways import Way
from zktui.safety.snapshot.capacity import CapacitySearch, read_rivals
from zktui.safety.snapshot.scheduling.rivals import MAX_GROUPS, find_lost_room
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state

NO_RETURN = "no-return:default/zk-0"
WITH_SPARE = THREE.members(spec=replace(MEMBER_SPEC, cpu=500)).node(cpu=2000)
ONLY_OWN = WITH_SPARE.remove("node-4")
"""zk-0 needs a quarter of node-1, and fits nowhere else."""


def pending(name="web-aaaaa", cpu=1600, *, spec=None, **fields):
    fields = {"node": "", "phase": "Pending", "ready": False, "reason": "Unschedulable", **fields}
    return make_other_pod(name, spec=PodSpec(cpu=cpu, **(spec or {})), **fields)


def with_priority(case, priority):
    return case.members(spec=replace(case.get_pod("zk-0").spec, priority=priority))


def with_volume_on(case, node):
    volume = PersistentVolume("pv", "pv", bind_to(node), claim=("default", "db"))
    return case.add(pending(spec={"claims": ("db",)})).also_read(volumes=seen((volume,)))


def check_restart(case):
    gates = evaluate_gates(case.snapshot, build_gate_request(case, way=Way.EVICTION), case.snapshot.at)
    return next(gate for gate in gates if gate.name is GateName.SCHEDULABLE)


def check_drain(case):
    ctx = case.planned_for().track("zk-0").context
    member = next(pod for pod in ctx.node.pods if pod.member)
    return next(gate for gate in evaluate_member_gates(ctx, member) if gate.name is GateName.SCHEDULABLE)


LOW_PRIORITY_POD = make_other_pod("batch-aaaaa", spec=PodSpec(cpu=1000, priority=-1))


@for_each(
    {
        "no pod is Pending": row(ONLY_OWN),
        "one takes the room": row(ONLY_OWN.add(pending()), names="default/web-aaaaa"),
        "the member fits beside it": row(ONLY_OWN.add(pending(cpu=1500))),
        "it is too large for the node": row(ONLY_OWN.add(pending(cpu=2001))),
        "two take the room together": row(
            ONLY_OWN.add(pending(cpu=800), pending("job-bbbbb", 800)), names="default/job-bbbbb"
        ),
        "only one of many fits": row(ONLY_OWN.add(*(pending(f"web-{n:05}", 1100) for n in range(500)))),
        "the younger of two takes the room": row(
            ONLY_OWN.add(pending("api-aaaaa", 1100, created_at=1.0), pending(created_at=2.0)), names="web-aaaaa"
        ),
        "its priority is lower": row(with_priority(ONLY_OWN, 1).add(pending())),
        "its priority is higher": row(ONLY_OWN.add(pending(spec={"priority": 1})), names="web-aaaaa"),
        "it preempts another pod": row(ONLY_OWN.add(pending(), LOW_PRIORITY_POD), names="web-aaaaa"),
        "it is gated": row(ONLY_OWN.add(pending(reason="SchedulingGated"))),
        "it is terminating": row(ONLY_OWN.add(pending(deleting_since=TIMESTAMP))),
        "it is nominated for another node": row(ONLY_OWN.add(pending(nominated_node="node-2"))),
        "it is nominated for this node": row(ONLY_OWN.add(pending(nominated_node="node-1")), names="web-aaaaa"),
        "it selects another node": row(ONLY_OWN.add(pending(spec={"node_selector": {"pool": "gpu"}}))),
        "it waits for its PVC": row(ONLY_OWN.add(pending(message='persistentvolumeclaim "db" not found'))),
        "its volume is on another node": row(with_volume_on(ONLY_OWN, "node-2")),
        "its volume is on this node": row(with_volume_on(ONLY_OWN, "node-1"), names="web-aaaaa"),
        "it repels the member": row(
            ONLY_OWN.add(pending(cpu=1, spec={"anti_affinity": MEMBER_SPEC.anti_affinity})), names="web-aaaaa"
        ),
        "another node fits the member": row(WITH_SPARE.add(pending())),
        "the list cannot be read": row(ONLY_OWN.read("pods_by_node", FAILED, ""), names="timed out"),
        "too many workloads would fit": row(
            ONLY_OWN.add(*(pending(f"job{n}-aaaaa", 1100) for n in range(MAX_GROUPS + 1))), names="101 workloads"
        ),
    },
    names=None,
)
def test_review_drain_and_restart_agree(case, names):
    stops = plan_drain(case, "node-1").stops
    gates = (check_drain(case), check_restart(case))
    if names is None:
        assert not stops
        assert all(gate.is_open for gate in gates)
        return

    (stop,) = stops
    assert (stop.code, gates[0].resume_flags[-1], gates[1].code) == (NO_RETURN,) * 3
    assert names in stop.text
    assert all(not gate.is_open and names in gate.evidence for gate in gates)

    accepted = case.given(acknowledged=frozenset({NO_RETURN}))
    assert plan_drain(accepted, "node-1").can_start
    assert check_drain(accepted).is_open
    assert check_restart(accepted).is_open


@pytest.mark.parametrize(("priority", "is_open"), [(-1, True), (0, False)])
def test_restarted_member_may_preempt_its_way_onto_another_node(priority, is_open):
    occupant = make_other_pod("batch-aaaaa", node="node-4", spec=PodSpec(cpu=1000, priority=priority))
    case = WITH_SPARE.node("node-4", cpu=1000).add(pending(), occupant)
    assert check_restart(case).is_open is is_open


def test_pending_pod_is_no_obstacle_to_a_wait_for_karpenter():
    case = ONLY_OWN.node(labels={"karpenter.sh/nodepool": "default"}).given(until=Until.REPLACED)
    assert plan_drain(case.add(pending()), "node-1").can_start


def after_eviction(name):
    case = ONLY_OWN.add(make_other_pod(name)).own_cordon(NodeStep.DRAIN).track(name, PodStep.DELETED)
    return case.drain_state(evicted=frozenset({case.get_pod(name).uid})).remove(name)


@for_each(
    {
        "replacement with a generated name": (after_eviction("web-zzzzz").add(pending()), True),
        "replacement with the same name": (after_eviction("db-0").add(pending("db-0", uid="new")), True),
        "another ordinal": (after_eviction("db-0").add(pending("db-1")), False),
        "another namespace": (after_eviction("web-zzzzz").add(pending(namespace="other")), False),
        "a replica was Pending before": (after_eviction("web-zzzzz").add(pending(), pending("web-bbbbb")), False),
        "someone else deleted the pod": (
            after_eviction("web-zzzzz").drain_state(evicted=frozenset()).add(pending()),
            False,
        ),
    }
)
def test_only_replacements_of_evicted_pods_are_ignored(case, expected):
    assert check_drain(case).is_open is expected


def test_pod_that_stays_on_the_node_keeps_its_room():
    case = ONLY_OWN.add(make_other_pod("db-0", spec=PodSpec(cpu=1000)), pending(cpu=800))
    assert not check_restart(case).is_open
    assert check_drain(case.track("db-0")).is_open
    assert not check_drain(case.track("db-0", PodStep.IGNORED)).is_open


def fill(free, requests):
    """Return the room that a scheduler leaves after it has tried these requests in order."""
    for request in requests:
        if request <= free:
            free -= request
    return free


@pytest.mark.parametrize("seed", range(5))
def test_verdict_lies_between_the_queue_order_and_the_worst_order(seed):
    rng = random.Random(seed)
    for _ in range(40):
        requests = [rng.randrange(100, 2400, 100) for _ in range(rng.randint(1, 4))]
        case = ONLY_OWN.add(*(pending(f"job{n}-aaaaa", cpu, created_at=n + 1.0) for n, cpu in enumerate(requests)))
        lost = find_lost_room(case.get_pod("zk-0"), case.nodes[0], build_scheduling_state(case.snapshot))
        if lost is None:
            assert fill(2000, requests) >= 500, requests
        else:
            assert any(fill(2000, order) < 500 for order in itertools.permutations(requests)), requests


@for_each(
    {
        "another node fits": row(WITH_SPARE, reads=[]),
        "no other node fits": row(ONLY_OWN, reads=[""]),
        "a review has room for its only pod": row(WITH_SPARE, exhaustive=True, reads=[]),
        "other pods may take that room": row(WITH_SPARE.add(LOW_PRIORITY_POD), exhaustive=True, reads=[""]),
    },
    exhaustive=False,
)
def test_unscheduled_pods_are_read_only_if_needed(case, exhaustive, reads):
    requested = []

    class Cluster:
        async def list_pods_on_node(self, name):
            requested.append(name)
            return Success((), 0.0)

    search = CapacitySearch(Cluster(), {"node-1": [case.get_pod("zk-0")]}, {}, exhaustive=exhaustive)
    asyncio.run(read_rivals(search, case.read("pods_by_node", UNREAD, "").snapshot))
    assert requested == reads
