"""The rules of the node checks, and of the checks before the command, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_pod
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    NOW,
    STALE,
    THREE,
    TIMESTAMP,
    UNREAD,
    bind_to,
    make_other_pod,
    seen,
    with_second_statefulset,
)
from zktui.core.kube.objects import (
    Container,
    NodeInfo,
    OwnerReference,
    PersistentVolume,
    PodSpec,
    ReplicaCounts,
    Toleration,
    VolumeClaim,
)
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.gates import node_checks, workload_check
from zktui.maintenance.gates.exec_checks import check_exec, list_landed_pods
from zktui.maintenance.gates.workload_check import Cordons
from zktui.maintenance.model.node_checks import Baseline, Census, CheckResult, CheckStatus, Workload
from zktui.maintenance.model.node_work import ExecResult, ExecStatus, NodeWork
from zktui.maintenance.model.options import ExecCommand, Until
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.model.unknown_servers import ReplacementTracker
from zktui.maintenance.snapshot.cluster_snapshot import Observation, OwnerKey
from zktui.maintenance.state.run_state import QuorumObservation

PASSED, UNMET, NOT_CHECKED = CheckStatus.PASSED, CheckStatus.UNMET, CheckStatus.NOT_CHECKED
ROLE = {"node-role.kubernetes.io/control-plane": ""}
CONTROL_PLANE = (
    THREE.node(labels=ROLE).node("node-2", labels=ROLE).add(make_other_pod("etcd-2", node="node-2", mirror=True))
)


@for_each(
    {
        "healthy": (CONTROL_PLANE, PASSED),
        "itself NotReady": (CONTROL_PLANE.node(ready=False), PASSED),
        "worker NotReady": (CONTROL_PLANE.node("node-3", ready=False), PASSED),
        "other NotReady": (CONTROL_PLANE.node("node-2", ready=None), UNMET),
        "static pod unready": (CONTROL_PLANE.pod("etcd-2", ready=False), UNMET),
        "static pod terminating": (CONTROL_PLANE.terminating("etcd-2"), UNMET),
        "static pod completed": (CONTROL_PLANE.pod("etcd-2", ready=False, phase="Succeeded"), PASSED),
        "other pod unready": (CONTROL_PLANE.pod("zk-1", ready=False), PASSED),
        "nodes unreadable": (CONTROL_PLANE.read("nodes", FAILED), UNMET),
        "pods unreadable": (CONTROL_PLANE.read("pods_by_node", FAILED), UNMET),
        "pods not requested": (CONTROL_PLANE.read("pods_by_node", UNREAD), None),
    }
)
def test_control_plane(case, expected):
    result = node_checks.check_control_plane(case.snapshot, "node-1")
    assert (result and result.status) == expected


def with_volumes(in_use, *handles):
    """Return a case in which the pod that stays on node-1 has a volume for each handle."""
    names = tuple(f"v{number}" for number in range(len(handles)))
    volumes = tuple(
        PersistentVolume(name, name, driver="ebs", handle=h) for name, h in zip(names, handles, strict=True)
    )
    claims = tuple(VolumeClaim("default", name, name, "Bound", name) for name in names)
    case = THREE.node(volumes_in_use=tuple(f"kubernetes.io/csi/{name}" for name in in_use))
    case = case.add(make_other_pod("agent-1", spec=PodSpec(claims=names)))
    return case.also_read(claims={"default": seen(claims)}, volumes=seen(volumes))


OWN_VOLUME = with_volumes(["ebs^a"], "a")


@for_each(
    {
        "its own": (OWN_VOLUME, PASSED),
        "another's": (with_volumes(["ebs^ab"], "a"), UNMET),
        "legacy volume": (with_volumes(["ebs^x"], ""), PASSED),
        "of another driver": (with_volumes(["nfs^x"], ""), UNMET),
        "legacy volume is matched last": (with_volumes(["ebs^a", "ebs^x"], "", "a"), PASSED),
        "unbound claim": (OWN_VOLUME.read("volumes", {"value": ()}), UNMET),
        "finished pod": (OWN_VOLUME.pod("agent-1", phase="Succeeded"), UNMET),
        "terminating pod": (OWN_VOLUME.terminating("agent-1"), UNMET),
        "claims not requested": (OWN_VOLUME.read("claims", UNREAD), None),
        "in one namespace": (
            OWN_VOLUME.add(make_other_pod("log-1", namespace="other", spec=PodSpec(claims=("x",)))),
            None,
        ),
        "claims unreadable": (OWN_VOLUME.read("claims", FAILED), UNMET),
        "volumes forbidden": (OWN_VOLUME.read("volumes", DENIED), NOT_CHECKED),
        "none in use": (with_volumes([], "a").read("claims", UNREAD), PASSED),
        "no pod has a claim": (with_volumes(["ebs^a"]).read("claims", UNREAD), UNMET),
    }
)
def test_volumes(case, expected):
    snapshot = case.snapshot
    result = node_checks.check_volumes(snapshot, case.nodes[0], snapshot.pods_by_node["node-1"].value)
    assert (result and result.status) == expected


CNI = make_other_pod("cni-1", "DaemonSet")
PROXY = make_other_pod("proxy-1", "Node", mirror=True)


def with_daemonset(case, name, **read):
    return case.also_read(owners={OwnerKey("default", "DaemonSet", name): Observation(NOW, **read)})


WEB = Workload("default", "ReplicaSet", "web", True, ready=3)
OLD_CUSTOM = [make_other_pod(f"db-{number}", "Custom") for number in (1, 2)]
CUSTOM = Workload("default", "Custom", "db", ready=2, pods=Census.take(OLD_CUSTOM))
NEW_CUSTOM = make_other_pod("db-3", "Custom")
NO_CORDONS, CORDONS = Cordons(frozenset(), True), Cordons(frozenset({"node-1"}), True)


def counts(desired, created, ready, case=THREE):
    return case.also_read(replica_counts={WEB.key: seen(ReplicaCounts(desired, created, ready))})


def listed(*pods):
    return THREE.also_read(workload_pods={CUSTOM.key: seen(pods)})


def with_pending(*nodes, **fields):
    """Return a case with a rejected pod of WEB that fits only on these nodes. node-1 is cordoned."""
    pending = {"node": "", "ready": False, "reason": "Unschedulable", "spec": PodSpec(node_affinity=bind_to(*nodes))}
    return THREE.cordoned_by("").add(make_other_pod("web-9", **pending | fields))


@for_each(
    {
        "ReplicaSet": (make_other_pod("web-1"), [("ReplicaSet", True)]),
        "custom kind": (make_other_pod("web-1", "Custom"), [("Custom", False)]),
        "other API group": (
            make_other_pod("web-1", owner=OwnerReference("StatefulSet", "web", "u", "apps.kruise.io/v1")),
            [("StatefulSet", False)],
        ),
        "Job": (make_other_pod("web-1", "Job"), []),
        "bare": (make_other_pod("web-1", owner=None), []),
        "unready": (make_other_pod("web-1", ready=False), []),
    }
)
def test_workloads_of_evicted_pods(case, expected):
    assert [(w.kind, w.is_replicated) for w in workload_check.list_workloads([case])] == expected


@for_each(
    {
        "counted": ((counts(3, 3, 2), WEB), (2, "")),
        "deleted": ((counts(3, 3, 2).read("replica_counts", ABSENT), WEB), (0, "")),
        "unreadable": ((counts(3, 3, 2).read("replica_counts", FAILED), WEB), (None, "")),
        "forbidden": ((counts(3, 3, 2).read("replica_counts", DENIED), WEB), (None, "forbidden")),
        "not requested": ((THREE, WEB), (None, "")),
        "by its pods": ((listed(OLD_CUSTOM[0], replace(NEW_CUSTOM, ready=False)), CUSTOM), (1, "")),
        "namespace deleted": ((listed().read("workload_pods", ABSENT), CUSTOM), (0, "")),
    }
)
def test_ready_count_before_the_drain(case, expected):
    workload = workload_check.count_ready(case[0].snapshot, replace(case[1], ready=None))
    assert (workload.ready, workload.error) == expected


@for_each(
    {
        "recovered": ((counts(3, 3, 3), [WEB]), PASSED),
        "short": ((counts(3, 3, 2), [WEB]), UNMET),
        "scaled down": ((counts(2, 2, 2), [WEB]), PASSED),
        "scaled up": ((counts(5, 5, 3), [WEB]), PASSED),
        "deleted": ((counts(3, 3, 0).read("replica_counts", ABSENT), [WEB]), PASSED),
        "unreadable": ((counts(3, 3, 3).read("replica_counts", FAILED), [WEB]), UNMET),
        "one not requested": ((counts(3, 3, 3), [WEB, CUSTOM]), None),
        "but another is short": ((counts(3, 3, 2), [WEB, CUSTOM]), UNMET),
        "never counted": ((counts(3, 3, 0).read("replica_counts", FAILED), [replace(WEB, ready=None)]), NOT_CHECKED),
        "custom, recovered": ((listed(OLD_CUSTOM[0], NEW_CUSTOM), [CUSTOM]), PASSED),
        "custom, new pod unready": ((listed(OLD_CUSTOM[0], replace(NEW_CUSTOM, ready=False)), [CUSTOM]), UNMET),
        "custom, old pod unready": ((listed(NEW_CUSTOM, replace(OLD_CUSTOM[0], ready=False)), [CUSTOM]), PASSED),
        "custom, no census": (
            (listed(NEW_CUSTOM, replace(OLD_CUSTOM[0], ready=False)), [replace(CUSTOM, pods=None)]),
            UNMET,
        ),
        "custom, new pod terminating": (
            (listed(OLD_CUSTOM[0], replace(NEW_CUSTOM, ready=False, deleting_since=1.0)), [CUSTOM]),
            PASSED,
        ),
        "custom, scaled down": ((listed(NEW_CUSTOM), [CUSTOM]), PASSED),
        "custom, scaled up": ((listed(*OLD_CUSTOM, replace(NEW_CUSTOM, ready=False)), [CUSTOM]), PASSED),
    }
)
def test_workloads(case, expected):
    result = workload_check.check_workloads(case[0].snapshot, Baseline(workloads=tuple(case[1])), NO_CORDONS)
    assert (result and result.status) == expected


def test_workloads_are_not_checked_without_a_baseline():
    assert workload_check.check_workloads(THREE.snapshot, Baseline(is_missing=True), NO_CORDONS) == CheckResult(
        "workloads", NOT_CHECKED, node_checks.NOT_RECORDED
    )


UNSETTLED = replace(CORDONS, is_settled=False)


@for_each(
    {
        "kept Pending by the cordon": ((counts(3, 3, 2, with_pending("node-1")), CORDONS), PASSED),
        "by another's cordon": ((counts(3, 3, 2, with_pending("node-1")), NO_CORDONS), UNMET),
        "fits nowhere": ((counts(3, 3, 2, with_pending("node-9")), CORDONS), UNMET),
        "too large for the node": (
            (counts(3, 3, 2, with_pending(spec=PodSpec(cpu=8000)).node(cpu=1000)), CORDONS),
            UNMET,
        ),
        "not yet rejected": ((counts(3, 3, 2, with_pending("node-1", reason="")), CORDONS), UNMET),
        "terminating": ((counts(3, 3, 2, with_pending("node-1", deleting_since=TIMESTAMP)), CORDONS), UNMET),
        "of another owner": ((counts(3, 3, 2, with_pending("node-1", owner=None)), CORDONS), UNMET),
        "another is short too": ((counts(3, 3, 1, with_pending("node-1")), CORDONS), UNMET),
        "later ordinals wait for it": ((counts(3, 2, 1, with_pending("node-1")), CORDONS), PASSED),
        "surplus pods": ((counts(3, 4, 2, with_pending("node-1")), CORDONS), PASSED),
        "replacement not created": ((counts(3, 2, 2), CORDONS), UNMET),
        "verdict may be old": ((counts(3, 3, 2, with_pending("node-1", "node-2")), UNSETTLED), UNMET),
        "verdict is current": ((counts(3, 3, 2, with_pending("node-1", "node-2")), CORDONS), PASSED),
        "verdict cannot change": ((counts(3, 3, 2, with_pending("node-1")), UNSETTLED), PASSED),
        "bound since": (
            (
                counts(3, 3, 2, with_pending("node-1")).also_read(
                    workload_pods={WEB.key: seen((replace(with_pending("node-1").pods[-1], node="node-2"),))}
                ),
                CORDONS,
            ),
            UNMET,
        ),
    }
)
def test_pod_that_only_the_runs_cordon_keeps_pending_is_not_awaited(case, expected):
    assert workload_check.check_workloads(case[0].snapshot, Baseline(workloads=(WEB,)), case[1]).status is expected


def with_quorum(case, health, late=False):
    return case.observed_state(quorums={case.ensemble.key: QuorumObservation(health, 2, "", (NOW, NOW), late)})


HELD = with_quorum(THREE.own_cordon(NodeStep.HOLD).at(work=NodeWork()), QuorumHealth.QUORUM)
DRAINED = HELD.given(exec=ExecCommand("reboot")).pod("zk-0", node="node-4")
LOST = with_quorum(DRAINED, QuorumHealth.NO_QUORUM)
TOLERANT = PodSpec(tolerations=(Toleration(operator="Exists"),))
SERVER = replace(TOLERANT, containers=(Container("zookeeper", "zookeeper:3.9"),))


def after_eviction(step=PodStep.DELETED, name="web-1", **fields):
    """Return a case in which the run has evicted a pod that tolerates the cordon, and web-2 has replaced it."""
    case = DRAINED.add(make_other_pod("web-1")).track(name, step, tracker=ReplacementTracker("uid-web"))
    return (
        case.remove("web-1")
        .drain_state(evicted={f"uid-{name}"})
        .add(make_other_pod("web-2", **{"spec": TOLERANT} | fields))
    )


@for_each(
    {
        "drained": (DRAINED, "start"),
        "stale node": (DRAINED.read("target_nodes", STALE), "wait"),
        "unreadable node": (DRAINED.read("target_nodes", FAILED), "wait"),
        "unread node": (DRAINED.read("target_nodes", UNREAD), "wait"),
        "another node of that name": (DRAINED.node(uid="new"), "wait"),
        "uncordoned": (DRAINED.node(unschedulable=False), "wait"),
        "another run's cordon": (DRAINED.cordoned_by("run-2"), "wait"),
        "cordoned again by kubectl": (DRAINED.node(cordon_managers=("zktui", "kubectl")), "wait"),
        "no boot ID": (DRAINED.node(info=NodeInfo()), "start"),
        "no boot ID to compare": (DRAINED.node(info=NodeInfo()).given(until=Until.REBOOTED), "wait"),
        "boot ID to compare": (DRAINED.given(until=Until.REBOOTED), "start"),
        "stale pods": (DRAINED.read("pods_by_node", STALE), "wait"),
        "unreadable pods": (DRAINED.read("pods_by_node", FAILED), "wait"),
        "unread pods": (DRAINED.read("pods_by_node", UNREAD), "wait"),
        "new pod": (DRAINED.add(make_other_pod("web-1")), "drain web-1"),
        "new pod without a quorum": (LOST.add(make_other_pod("web-1")), "drain web-1"),
        "pod that the drain refuses": (DRAINED.add(make_other_pod("bare", owner=None)), "drain bare"),
        "static pod": (DRAINED.add(PROXY), "start"),
        "DaemonSet": (with_daemonset(DRAINED.add(CNI), "cni", value=True), "start"),
        "unreadable DaemonSet": (with_daemonset(DRAINED.add(CNI), "cni"), "wait"),
        "tolerated replacement": (after_eviction(), "start web-2"),
        "and one more": (after_eviction().add(make_other_pod("web-3", spec=TOLERANT)), "drain web-3"),
        "that does not tolerate it": (after_eviction(spec=PodSpec()), "drain web-2"),
        "that is a server": (after_eviction(spec=SERVER), "drain web-2"),
        "of another owner": (after_eviction(owner=OwnerReference("ReplicaSet", "a", "a")), "drain web-2"),
        "of a skipped pod": (after_eviction(PodStep.SKIPPED), "drain web-2"),
        "of a member": (after_eviction(name="zk-0"), "drain web-2"),
        "of a pod that another deleted": (after_eviction().drain_state(evicted=frozenset()), "drain web-2"),
        "unselected member": (DRAINED.pod("zk-0", node="node-1").given(pod_selector="app=web"), "wait"),
        "unselected server": (DRAINED.add(make_other_pod("x-1", spec=SERVER)).given(pod_selector="app=web"), "wait"),
        "that has finished": (
            DRAINED.add(make_pod("zk-9", phase="Failed")).given(pod_selector="app=web"),
            "start",
        ),
        "no quorum": (LOST, "wait"),
        "unknown quorum": (with_quorum(DRAINED, QuorumHealth.UNKNOWN), "wait"),
        "quorum with late replies": (with_quorum(DRAINED, QuorumHealth.QUORUM, late=True), "wait"),
        "unobserved quorum": (DRAINED.observed_state(quorums={}), "wait"),
        "accepted outage": (LOST.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True).track("zk-1"), "start"),
        "outage not accepted": (LOST.track("zk-0", PodStep.UNSCHEDULABLE), "wait"),
        "accepted outage is over": (LOST.track("zk-0", PodStep.REJOINED, outage_accepted=True), "wait"),
        "outage of another ensemble": (
            LOST.add(make_other_pod("x-1", node="")).track("x-1", PodStep.UNSCHEDULABLE, outage_accepted=True),
            "wait",
        ),
        "deleted node": (DRAINED.read("target_nodes", ABSENT), "wait"),
        "pods not found": (DRAINED.read("pods_by_node", ABSENT), "wait"),
    }
)
def test_checks_before_the_command(case, expected):
    verdict = check_exec(case.context)
    decision = "wait" if verdict.blocker else "drain" if verdict.undrained else "start"
    assert " ".join((decision, *(pod.name for pod in (*verdict.undrained, *verdict.tolerated)))) == expected


RUNNING = NodeWork(result=ExecResult(ExecStatus.RUNNING))
LANDED = DRAINED.at(work=RUNNING, cordoned_by_us=False).add(make_other_pod("web-1"))


@for_each(
    {
        "during the command": (LANDED, True),
        "under the run's cordon": (LANDED.at(cordoned_by_us=True), False),
        "before the command": (LANDED.at(work=NodeWork()).node(unschedulable=False), False),
        "without work": (LANDED.at(work=None), False),
        "no command, schedulable": (LANDED.given(exec=None).at(work=NodeWork()).node(unschedulable=False), True),
        "no command, cordoned": (LANDED.given(exec=None), False),
        "on a new node": (LANDED.node(uid="new"), False),
        "unreadable node": (LANDED.read("target_nodes", FAILED), False),
        "unreadable pods": (LANDED.read("pods_by_node", FAILED), False),
        "finished pod": (LANDED.pod("web-1", phase="Succeeded"), False),
        "bare pod": (LANDED.pod("web-1", owner=None), True),
        "DaemonSet": (LANDED.pod("web-1", owner=CNI.owner), False),
    }
)
def test_landed_pods(case, expected):
    assert bool(list_landed_pods(case.context)) is expected


@pytest.mark.parametrize(("count", "shown"), [(3, 3), (5, 4)])
def test_result_names_only_the_first_problems(count, shown):
    assert len(node_checks.build_result("agents", ["x"] * count, "").detail.split(";")) == shown


def test_member_of_any_ensemble_holds_the_command():
    ensembles = with_second_statefulset(THREE).ensemble.owner_groups
    quorum = QuorumObservation(QuorumHealth.QUORUM, 3, "", (NOW, NOW))
    case = (
        DRAINED.given(pod_selector="app=web")
        .state(ensembles=ensembles)
        .observed_state(quorums={e.key: quorum for e in ensembles})
    )
    assert not check_exec(case.context).blocker
    assert check_exec(case.pod("zk-0", node="node-1").context).blocker


@for_each({"node": ("target_nodes", "forbidden"), "pods": ("pods_by_node", "forbidden")})
def test_failed_read_is_the_blocker_of_the_command(case, expected):
    assert check_exec(DRAINED.read(case, DENIED).context).blocker == expected


def test_newest_pod_that_the_cordon_does_not_explain_is_named():
    pods = (make_other_pod(f"web-{n}", node="", ready=False, created_at=float(n)) for n in (1, 3, 2))
    case = counts(5, 5, 1, with_pending("node-1", created_at=9.0).add(*pods))
    result = workload_check.check_workloads(case.snapshot, Baseline(workloads=(WEB,)), CORDONS)
    assert "default/web-3" in result.detail


def test_workload_that_could_not_be_counted_is_named_with_the_cause():
    baseline = Baseline(workloads=(replace(WEB, ready=None, error="forbidden"),))
    assert workload_check.check_workloads(THREE.snapshot, baseline, NO_CORDONS).detail == f"{WEB.label}: forbidden"
