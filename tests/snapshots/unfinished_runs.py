"""An interrupted and an aborted run, on a cluster with real names."""

from msgspec.structs import replace

from tests.real_names import ENSEMBLE, GKE
from tests.ui.fakes import TIMESTAMP, FakeWorld
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, UnfinishedRun
from zktui.safety.lease.run_header import RunStatus

MEMBERS = [f"{ENSEMBLE}-{n}" for n in range(3)]
RUN_ID = "20260921-141008-k7a2"
EVICTED = PodRun(PodKey("default", MEMBERS[2], "u2"), True, PodStep.UNSCHEDULABLE)
INTERRUPTED = UnfinishedRun(
    run_id=RUN_ID,
    namespace="default",
    holder=f"ann@desk/4242 ({RUN_ID})",
    started=TIMESTAMP - 7200,
    renewed=TIMESTAMP - 620,
    status=RunStatus.RUNNING,
    message=f"Waiting for {MEMBERS[2]} to be scheduled",
    nodes=(
        NodeRun(GKE.nodes[0], "n0", NodeStep.VERIFIED),
        NodeRun(GKE.nodes[1], "n1", NodeStep.HOLD, (EVICTED,), True),
        *(NodeRun(name, name, cordoned_by_us=True) for name in GKE.nodes[2:]),
    ),
    cordoned=GKE.nodes[1:],
    members_down=(MEMBERS[2],),
    note="kernel update",
    options=Options(),
    free=True,
    wait=0.0,
    confirmation="",
    next_step=f"Hold {GKE.nodes[1]} until you confirm, then uncordon it.",
    manual_commands=(f"kubectl uncordon {' '.join(GKE.nodes[1:])}",),
)
ABORTED = replace(
    INTERRUPTED,
    run_id="20260921-120001-b2c9",
    holder="",
    status=RunStatus.ABORTED,
    nodes=INTERRUPTED.nodes[:2],
    cordoned=GKE.nodes[1:2],
    manual_commands=(f"kubectl uncordon {GKE.nodes[1]}",),
)


def make_world():
    world = FakeWorld(name=ENSEMBLE, context=GKE.context, node_names=GKE.nodes)
    world.set_ensemble(nodes=30)
    return world
