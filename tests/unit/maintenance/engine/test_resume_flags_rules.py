"""The command that a run prints at --timeout, if a flag or a code would end its wait."""

from tests.tables import for_each
from tests.unit.maintenance.cases import FIVE, ONE, THREE, make_other_pod, with_data_on
from tests.unit.maintenance.engine.helpers import list_advice
from zktui.core.kube.objects import PodSpec, Taint
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.lifecycle import pause
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.model.options import NodeCheck, Until
from zktui.maintenance.model.run import NodeStep, PodStep

NO_SPARE = THREE.remove("node-4").planned_for()
ONE_OF_FIVE_DOWN = FIVE.down("zk-4")
PAIR = FIVE.members(spec=PodSpec(node_selector={"pool": "a"})).node(labels={"pool": "a"}).pod("zk-4", node="node-1")
EXPIRED = THREE.node(taints=(Taint("karpenter.sh/disrupted", "NoSchedule"),))


def list_flags_at_timeout(case):
    """Let the run take a step and time out. Return the flags of each resume that it suggests besides the plain one."""
    ctx = case.context
    if not pause.pause_for_disruption(ctx):
        node_steps.advance_node(ctx, has_leases=True)
    fail_run(ctx, "timeout", "Timed out")
    resumes = [command for command in list_advice(ctx.run) if "resume" in command]
    return [command.partition("run-1 ")[2].removesuffix(" -n default") for command in resumes[1:]]


@for_each(
    {
        "a spare voter is missing": (ONE_OF_FIVE_DOWN, ["--spare 0"]),
        "the PDB refuses too": (ONE_OF_FIVE_DOWN.budget(disruptions_allowed=0), []),
        "only the PDB refuses": (THREE.budget(disruptions_allowed=0), []),
        "the quorum would be lost": (THREE.down("zk-2"), []),
        "a single server": (with_data_on(ONE), ["--accept-outage"]),
        "a single server on a hostPath": (
            with_data_on(ONE, host_paths=("data",)),
            ["--accept-outage --acknowledge data-loss:default/zk-0"],
        ),
        "the room is gone": (THREE.remove("node-4").planned_for("node-4"), ["--acknowledge no-landing"]),
        "its node was tainted": (
            NO_SPARE.node(taints=(Taint("reserved", "NoSchedule"),)),
            ["--acknowledge no-return:default/zk-0"],
        ),
        "no replacement is awaited": (
            NO_SPARE.given(until=Until.REPLACED, no_wait_for=frozenset({NodeCheck.CAPACITY})),
            ["--acknowledge new-node"],
        ),
        "two members have no room": (PAIR, ["--acknowledge two-waiting"]),
        "the node is being removed": (EXPIRED, ["--acknowledge terminating-node:node-1"]),
        "a pod without a controller has arrived": (THREE.add(make_other_pod("debug-1", owner=None)), ["--force"]),
        "another pod does not terminate": (
            THREE.given(timeout=30)
            .add(make_other_pod("web-1"))
            .terminating("web-1")
            .own_cordon(NodeStep.DRAIN)
            .track("web-1", PodStep.TERMINATING),
            ["--skip-wait-for-delete-timeout 30"],
        ),
    }
)
def test_flags_at_timeout(case, expected):
    assert list_flags_at_timeout(case) == expected
