"""What is recorded for the node checks to compare with, and when, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import FAILED, NOW, THREE, TIMESTAMP, UNREAD, after, make_other_pod
from tests.unit.maintenance.engine.hold_cases import (
    AGENTS,
    CAPACITY,
    CNI,
    NEW_BOOT,
    OLD_BOOT,
    UNCOUNTED,
    WEB,
    WORKLOADS,
    write_record,
)
from zktui.core.kube.objects import ContainerExit, Taint
from zktui.maintenance.engine.hold import check_waits
from zktui.maintenance.engine.nodes.baseline import record_baseline, track_baseline, track_ready_periods
from zktui.maintenance.model.node_checks import Agent, Baseline, PoolRecord
from zktui.maintenance.model.node_work import NodeHealth
from zktui.maintenance.model.options import NodeCheck, Until
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.safety.model.workload import Census

GPU, SCALE_DOWN = Taint("gpu", "NoSchedule"), Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule")
NODE = THREE.given(until=Until.REPLACED).node(labels={"agentpool": "a"}, taints=(GPU,)).add(CNI)
LISTED = (
    NODE.add(make_other_pod("web-1"), make_other_pod("log-1", "DaemonSet", ready=False)).track("web-1").track("zk-0")
)
POOL, AGENT = "agentpool=a", Agent("default", "cni", boot_id="a")
FULL = Baseline((AGENT,), (), (UNCOUNTED,), POOL, broken=(Agent("default", "log"),), taints=frozenset({"gpu"}))
NO_AGENTS, OLD = replace(FULL, agents=(), broken=None), Baseline(workloads=(WEB,))
RECORDED = LISTED.at(baseline=OLD)


@for_each(
    {
        "--until replaced records everything": (LISTED, FULL),
        "run without checks records nothing": (LISTED.given(no_wait_for=set(NodeCheck)), None),
        "unreadable node records nothing": (LISTED.read("target_nodes", FAILED), None),
        "only the capacity check needs taints and broken agents": (
            LISTED.given(no_wait_for={CAPACITY}),
            replace(FULL, broken=None, taints=None),
        ),
        "--no-wait-for agents records no agents": (LISTED.given(no_wait_for={AGENTS}), NO_AGENTS),
        "agents check needs the workloads too": (LISTED.given(no_wait_for={WORKLOADS}), FULL),
        "capacity check needs no workloads": (
            LISTED.given(no_wait_for={AGENTS, WORKLOADS}),
            replace(NO_AGENTS, workloads=()),
        ),
        "pod that stays adds no workload": (LISTED.track("web-1", PodStep.IGNORED), replace(FULL, workloads=())),
        "untouched node is recorded anew": (RECORDED, FULL),
        "draining node keeps its baseline": (RECORDED.at(NodeStep.DRAIN), OLD),
        "node with an evicted pod keeps its baseline": (RECORDED.drain_state(evicted={"uid-zk-0"}), OLD),
        "node that was drained before keeps its baseline": (RECORDED.at(health=NodeHealth(OLD_BOOT, OLD_BOOT)), OLD),
        "drain adds a new workload": (LISTED.at(NodeStep.DRAIN, baseline=Baseline()), Baseline(workloads=(UNCOUNTED,))),
    }
)
def test_baseline_after_the_pods_are_listed(case, expected):
    assert case.apply(record_baseline).node.baseline == expected


HELD, MISSING = NODE.at(NodeStep.HOLD), Baseline(pool=POOL, is_missing=True)
TRACKED = HELD.at(baseline=FULL)
RESTARTED = TRACKED.pod("cni-1", container_id="new")
REBOOTED = RESTARTED.node(info=NEW_BOOT)


@for_each(
    {
        "drained node without a baseline is marked so": (HELD, MISSING),
        "unreadable node's missing baseline has no pool": (
            HELD.read("target_nodes", FAILED),
            replace(MISSING, pool=""),
        ),
        "node is read before its baseline counts as missing": (HELD.read("target_nodes", UNREAD), None),
        "run without checks misses no baseline": (HELD.given(no_wait_for=set(NodeCheck)), None),
        "draining node misses no baseline yet": (NODE.at(NodeStep.DRAIN), None),
        "skipped node misses no baseline": (HELD.request_state(skipping="node-1"), None),
        "autoscaler's taint is noted": (TRACKED.node(taints=(GPU, SCALE_DOWN)), replace(FULL, is_autoscaled=True)),
        "agent's restart within a boot is followed": row(
            RESTARTED, previous=RESTARTED.snapshot, expected=replace(FULL, agents=(replace(AGENT, container_id="new"),))
        ),
        "container read without its node is not followed": row(
            RESTARTED, previous=RESTARTED.read("target_nodes", FAILED).snapshot, expected=FULL
        ),
        "container read across a reboot is not followed": row(REBOOTED, previous=RESTARTED.snapshot, expected=FULL),
    },
    previous=None,
)
def test_baseline_after_a_snapshot(case, previous, expected):
    assert case.apply(track_baseline, previous).node.baseline == expected


NODES = tuple(replace(node, created_at=TIMESTAMP) for node in NODE.nodes)
JOINED = NODE.change(nodes=NODES).node("node-4", created_at=TIMESTAMP + 1).start_state(timestamp=TIMESTAMP)


@for_each(
    {
        "new run takes every node as old": row(JOINED, new=[]),
        "resume takes a node from after the start as new": row(JOINED.start_state(resume_message="x"), new=["node-4"]),
        "nodes are counted only once": row(
            JOINED.observed_state(pools=PoolRecord(Census.take(NODES[:3]))), new=["node-4"]
        ),
        "unreadable nodes are not counted": row(JOINED.read("nodes", FAILED), new=None),
        "only the capacity check counts the nodes": row(JOINED.given(no_wait_for={CAPACITY}), new=None),
    }
)
def test_nodes_that_can_be_replacements(case, new):
    pools = write_record(case.apply(track_baseline, None)).pools
    assert (pools and [node.name for node in case.nodes if pools.nodes.is_new(node)]) == new


@for_each(
    {
        "held node needs one replacement": row(TRACKED, owed={POOL: 1}),
        "node that an autoscaler removed needs none": row(HELD.at(baseline=replace(FULL, is_autoscaled=True)), owed={}),
        "untouched node needs none": row(TRACKED.at(NodeStep.ACQUIRE), owed={}),
    }
)
def test_replacements_for_a_node_that_two_snapshots_show_as_deleted(case, owed):
    ctx = case.remove("node-1").apply(track_baseline, None)
    track_baseline(ctx, ctx.snapshot)
    assert write_record(ctx).pools.deleted == owed


def later(ctx, case, seconds):
    """Return the run after a snapshot of the case that is read this much later."""
    ctx = after(ctx, case.also_read(at=NOW + seconds)).context
    ctx.now += seconds
    track_ready_periods(ctx)
    return ctx


@for_each(
    {
        "agent left running has nothing to prove": row(NODE, seconds=0, waits=False),
        "restarted agent is awaited for 10 s": row(RESTARTED, seconds=9, waits=True),
        "restarted agent passes after 10 s": row(RESTARTED, seconds=10, waits=False),
        "agent is timed while the node list is unreadable": row(
            RESTARTED.read("nodes", FAILED), seconds=10, waits=False
        ),
        "agent is timed on a node that is only listed": row(
            RESTARTED.read("target_nodes", UNREAD), seconds=10, waits=False
        ),
        "time as an unready pod does not count": row(NODE.pod("cni-1", ready=False), seconds=10, waits=True),
        "time before a pod's adoption does not count": row(RESTARTED.pod("cni-1", owner=None), seconds=10, waits=True),
    }
)
def test_time_for_which_an_agent_has_been_ready(case, seconds, waits):
    ctx = later(NODE.at(name="node-2").apply(record_baseline), case, 0)
    ctx = later(ctx, case.change(edits=()).pod("cni-1", ready=True, owner=CNI.owner), seconds)
    assert check_waits.wait_before_uncordon(ctx, restores_quorum=False) is waits


@for_each(
    {
        "between two crashes": row(fields={"exits": (ContainerExit("cni", 1),)}),
        "adopted later": row(fields={"owner": None}),
    }
)
def test_pod_that_was_no_healthy_agent_before_the_drain_must_stay_ready_first(fields):
    case = NODE.add(make_other_pod("cni-2", "DaemonSet"))
    ctx = later(case.pod("cni-2", **fields).apply(record_baseline), case.remove("cni-1"), 0)
    assert check_waits.wait_before_uncordon(ctx, restores_quorum=False)


def test_time_before_any_node_has_a_baseline_does_not_count():
    ctx = NODE.apply(track_ready_periods)
    ctx.update_node(baseline=FULL)
    ctx = later(ctx, NODE, 10)
    assert check_waits.wait_before_uncordon(ctx, restores_quorum=False)
    assert not check_waits.wait_before_uncordon(later(ctx, NODE, 20), restores_quorum=False)
