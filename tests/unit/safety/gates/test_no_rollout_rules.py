"""Where the No rollout gate depends on the way: a pod for which an update waits, and the restart of a container."""

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, THREE, build_gate_request, with_revision
from zktui.core.kube.objects import PodSpec
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.model.gate import GateName
from zktui.safety.model.ways import Way

ORDERED = THREE.statefulset(pod_management="OrderedReady", updated_replicas=2)
ROLLED_BACK = with_revision(ORDERED.pending("zk-2"), "zk-2", "bad")
CORRECTED = ROLLED_BACK.statefulset(update_revision="fixed", updated_replicas=0)
ON_FAILURE = THREE.members(spec=PodSpec(restart_policy="OnFailure"))


@for_each(
    {
        "pod of a revision that was rolled back": row(ROLLED_BACK, is_open=True),
        "Parallel replaces that pod by itself": row(ROLLED_BACK.statefulset(pod_management="Parallel"), is_open=False),
        "another member of the same update": row(ROLLED_BACK, pod="zk-0", is_open=False),
        "outdated pod that is Ready": row(with_revision(ORDERED, "zk-2", "bad"), is_open=False),
        "Kubernetes would then update the others": row(CORRECTED, is_open=False),
        "that is acknowledged": row(CORRECTED.given(acknowledged={"updating"}), is_open=True),
        "the code frees no other member": row(CORRECTED.given(acknowledged={"updating"}), pod="zk-0", is_open=False),
        "a drain still waits for the update": row(ROLLED_BACK, way=Way.DRAIN, is_open=False),
        "signal under restartPolicy Always": row(THREE, way=Way.SIGNAL, is_open=True),
        "signal under restartPolicy OnFailure": row(ON_FAILURE, way=Way.SIGNAL, is_open=False),
        "eviction under restartPolicy OnFailure": row(ON_FAILURE, is_open=True),
    },
    pod="zk-2",
    way=Way.EVICTION,
)
def test_no_rollout_gate(case, pod, way, is_open):
    gates = evaluate_gates(case.snapshot, build_gate_request(case, pod, way=way), NOW)
    assert next(gate for gate in gates if gate.name is GateName.NO_ROLLOUT).is_open is is_open
