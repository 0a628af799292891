"""When a member and its replacement could write to one volume at the same time."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_storage
from tests.unit.maintenance.cases import (
    FAILED,
    MEMBER_SPEC,
    NOW,
    ONE,
    TIMESTAMP,
    build_gate_request,
    plan_drain,
    seen,
    under_controller,
    with_claim,
)
from zktui.core.kube.objects import Container, HostPort, OwnerReference, Toleration, VolumeClaim
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.shared_volume import check_shared_volume
from zktui.safety.model.gate import GateName
from zktui.safety.model.ways import Way

CODE = "data-loss:default/zk-0"


def make_server(*, kind="ReplicaSet", mode="ReadWriteOnce", receives_sigterm=False, **spec):
    """Return a single server on a PVC, whose shell ignores SIGTERM."""
    case = under_controller(with_claim(ONE), kind)
    case = case.members(
        spec=replace(case.pods[0].spec, **{"anti_affinity": ()} | spec), start_times=(("zookeeper", TIMESTAMP - 900),)
    )
    claim = VolumeClaim("default", "data", "claim", "pv", access_modes=(mode,))
    storage = replace(make_storage(900), data=None, receives_sigterm=receives_sigterm)
    return case.also_read(claims={"default": seen((claim,))}, storage={"uid-zk-0": storage})


WITH_HOOK = (Container("zookeeper", has_stop_hook=True),)
OWN_SET = OwnerReference("StrimziPodSet", "zk", "sts-zk")


@for_each(
    {
        "shell ignores SIGTERM": row(make_server(), restart=True, drain=False),
        "processes could not be read": row(make_server(receives_sigterm=None), restart=True, drain=False),
        "server gets SIGTERM": row(make_server(receives_sigterm=True), restart=False, drain=False),
        "preStop hook delays SIGTERM": row(
            make_server(receives_sigterm=True, containers=WITH_HOOK), restart=True, drain=False
        ),
        "other nodes can mount the PVC too": row(make_server(mode="ReadWriteMany"), restart=True, drain=True),
        "only one pod can mount the PVC": row(make_server(mode="ReadWriteOncePod"), restart=False, drain=False),
        "replacement tolerates the cordon": row(
            make_server(tolerations=(Toleration(operator="Exists"),)), restart=True, drain=True
        ),
        "node is already cordoned": row(make_server().node(unschedulable=True), restart=False, drain=False),
        "anti-affinity keeps the replacement off the node": row(
            make_server(anti_affinity=MEMBER_SPEC.anti_affinity), restart=False, drain=False
        ),
        "host port keeps the replacement off the node": row(
            make_server(host_ports=(HostPort(2181),)), restart=False, drain=False
        ),
        "hostPath is shared on its node": row(make_server(host_paths=("data",)), restart=True, drain=False),
        "NFS volume is shared everywhere": row(make_server(claim_volumes=()), restart=True, drain=True),
        "emptyDir is never shared": row(make_server(empty_dirs=("data",)), restart=False, drain=False),
        "server does not run": row(make_server().members(start_times=()), restart=False, drain=False),
        "DaemonSet waits for the deletion": row(make_server(kind="DaemonSet"), restart=False, drain=False),
        "StatefulSet waits for the deletion": row(make_server(kind="StatefulSet"), restart=False, drain=False),
        "set that reuses the name waits too": row(make_server(kind=OWN_SET.kind), restart=False, drain=False),
    }
)
def test_two_servers_on_one_volume_need_the_data_loss_code(case, restart, drain):
    pod = case.pods[0]
    for way, is_at_risk in ((Way.EVICTION, restart), (Way.DRAIN, drain)):
        finding = check_shared_volume(case.snapshot, case.ensemble, pod, (), is_drain=way is Way.DRAIN)
        assert (finding and finding.code) == (CODE if is_at_risk else None)

        gates = evaluate_gates(case.snapshot, build_gate_request(case, pod.name, way=way), NOW)
        gate = next(gate for gate in gates if gate.name is GateName.SCHEDULABLE)
        assert ("Two servers" in gate.evidence and gate.final and not gate.is_open) is is_at_risk


def test_pvc_that_could_not_be_read_may_be_shared():
    case = make_server().read("claims", FAILED)
    assert check_shared_volume(case.snapshot, case.ensemble, case.pods[0], (), is_drain=True) is not None


def test_drain_says_how_to_remove_the_risk_and_goes_on_with_the_code():
    case = make_server(mode="ReadWriteMany").given(accept_outage=True)
    (stop,) = plan_drain(case, "node-1").stops
    assert (stop.code, "start the server with exec" in stop.remedy) == (CODE, True)

    plan = plan_drain(case.given(acknowledged=frozenset({CODE})), "node-1")
    assert (plan.can_start, plan.unacknowledged, plan.closed_gate) == (True, (), None)
