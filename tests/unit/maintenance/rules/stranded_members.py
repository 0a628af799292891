"""Clusters in which a member is Pending, because its volume is bound to a node that is gone."""

from tests.unit.maintenance.cases import THREE, bind_to, with_claim
from tests.unit.maintenance.plan_helpers import make_world
from tests.unit.maintenance.schedules.runner import read_snapshot
from tests.unit.maintenance.sim.cluster import SimWorld
from zktui.safety.gates.repairs import find_discard_action
from zktui.safety.model.finding import Action
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scope import SnapshotScope

STRANDED = with_claim(THREE, bind_to("node-9")).pending("zk-0")


def read_full_snapshot(world: SimWorld) -> ClusterSnapshot:
    return read_snapshot(
        world, SnapshotScope((world.get_ensemble(),), tuple(world.nodes), for_gates=True, for_drain_filters=True)
    )


def make_stranded_member_world() -> SimWorld:
    """Return a world in which zk-1 is Pending, because the node that its volume is bound to was deleted."""
    world = make_world(local_volumes=True, ordered=False)
    del world.nodes["node-2"]
    pod = world.find_pod("zk-1")
    assert pod is not None
    world.delete_pod(pod)
    world.advance(10)
    pending_pod = world.find_pod("zk-1")
    assert pending_pod is not None and not pending_pod.node and world.has_quorum()
    return world


def get_discard_action(world: SimWorld) -> Action:
    snapshot = read_full_snapshot(world)
    pod = next(p for p in snapshot.get_member_pods(world.get_ensemble()) if p.name == "zk-1")
    action = find_discard_action(pod, snapshot, world.get_ensemble())
    assert action is not None
    return action
