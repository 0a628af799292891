"""The rules of the node checks, and of the checks before the command, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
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
from zktui.maintenance.model.node_checks import Baseline, CheckStatus, NodeCheckResult, WaitReason
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult, NodeWork
from zktui.maintenance.model.options import ExecCommand, Until
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.rules import node_checks, workload_check
from zktui.maintenance.rules.exec_checks import check_exec, list_landed_pods
from zktui.maintenance.rules.workload_check import Cordons
from zktui.maintenance.state.run_state import QuorumObservation
from zktui.safety.model.unknown_servers import ReplacementTracker
from zktui.safety.model.workload import Census, Workload
from zktui.safety.snapshot.cluster_snapshot import Observation, OwnerKey

PASSED, UNMET, NOT_CHECKED = CheckStatus.PASSED, CheckStatus.UNMET, CheckStatus.NOT_CHECKED
UNDECIDED = None  # the check needs a read that the snapshot lacks
ROLE = {"node-role.kubernetes.io/control-plane": ""}
CONTROL_PLANE = (
    THREE.node(labels=ROLE).node("node-2", labels=ROLE).add(make_other_pod("etcd-2", node="node-2", mirror=True))
)


@for_each(
    {
        "Ready peer with Ready static pods passes": (CONTROL_PLANE, PASSED),
        "node under maintenance may be NotReady": (CONTROL_PLANE.node(ready=False), PASSED),
        "worker may be NotReady": (CONTROL_PLANE.node("node-3", ready=False), PASSED),
        "peer must be Ready": (CONTROL_PLANE.node("node-2", ready=None), UNMET),
        "peer's static pod must be Ready": (CONTROL_PLANE.pod("etcd-2", ready=False), UNMET),
        "peer's static pod must not be terminating": (CONTROL_PLANE.terminating("etcd-2"), UNMET),
        "completed static pod is ignored": (CONTROL_PLANE.pod("etcd-2", ready=False, phase="Succeeded"), PASSED),
        "unready pod that is not static is ignored": (CONTROL_PLANE.pod("zk-1", ready=False), PASSED),
        "nodes must be readable": (CONTROL_PLANE.read("nodes", FAILED), UNMET),
        "peer's pods must be readable": (CONTROL_PLANE.read("pods_by_node", FAILED), UNMET),
        "peer's pods must be read first": (CONTROL_PLANE.read("pods_by_node", UNREAD), UNDECIDED),
    }
)
def test_other_control_plane_nodes_must_be_healthy(case, expected):
    result = node_checks.check_control_plane(case.snapshot, "node-1")
    assert (result and result.status) == expected


THREE_VOTERS = CONTROL_PLANE.node("node-3", labels=ROLE)


@for_each(
    {
        "two Ready peers keep the majority": row(THREE_VOTERS, is_needed=False),
        "NotReady peer does not count for the majority": row(THREE_VOTERS.node("node-3", ready=False), is_needed=True),
        "worker is not needed even if the control plane is down": row(
            THREE.node("node-2", labels=ROLE, ready=False), is_needed=False
        ),
    }
)
def test_whether_the_api_needs_a_node(case, is_needed):
    assert node_checks.is_needed_for_api(case.snapshot, "node-1", assume_ready=False) is is_needed


def with_volumes(*, in_use, handles=()):
    """Return a case in which the pod that stays on node-1 has a volume for each handle."""
    names = tuple(f"v{number}" for number in range(len(handles)))
    volumes = tuple(
        PersistentVolume(name, name, driver="ebs", handle=h) for name, h in zip(names, handles, strict=True)
    )
    claims = tuple(VolumeClaim("default", name, name, name) for name in names)
    case = THREE.node(volumes_in_use=tuple(f"kubernetes.io/csi/{name}" for name in in_use))
    case = case.add(make_other_pod("agent-1", spec=PodSpec(claims=names)))
    return case.also_read(claims={"default": seen(claims)}, volumes=seen(volumes))


LEGACY = ""  # an in-tree volume has no CSI handle
OWN_VOLUME = with_volumes(in_use=["ebs^a"], handles=["a"])


@for_each(
    {
        "volume of a pod that stays may be in use": (OWN_VOLUME, PASSED),
        "handle must match in full": (with_volumes(in_use=["ebs^ab"], handles=["a"]), UNMET),
        "legacy volume matches any handle of its driver": (with_volumes(in_use=["ebs^x"], handles=[LEGACY]), PASSED),
        "legacy volume does not match another driver": (with_volumes(in_use=["nfs^x"], handles=[LEGACY]), UNMET),
        "legacy volume is matched last": (with_volumes(in_use=["ebs^a", "ebs^x"], handles=[LEGACY, "a"]), PASSED),
        "unbound claim explains no volume": (OWN_VOLUME.read("volumes", {"value": ()}), UNMET),
        "finished pod explains no volume": (OWN_VOLUME.pod("agent-1", phase="Succeeded"), UNMET),
        "terminating pod explains no volume": (OWN_VOLUME.terminating("agent-1"), UNMET),
        "claims must be read first": (OWN_VOLUME.read("claims", UNREAD), UNDECIDED),
        "claims of every pod's namespace must be read first": (
            OWN_VOLUME.add(make_other_pod("log-1", namespace="other", spec=PodSpec(claims=("x",)))),
            UNDECIDED,
        ),
        "claims must be readable": (OWN_VOLUME.read("claims", FAILED), UNMET),
        "forbidden PersistentVolumes skip the check": (OWN_VOLUME.read("volumes", DENIED), NOT_CHECKED),
        "no volume in use passes without reading claims": (
            with_volumes(in_use=[], handles=["a"]).read("claims", UNREAD),
            PASSED,
        ),
        "pods without claims explain no volume": (with_volumes(in_use=["ebs^a"]).read("claims", UNREAD), UNMET),
    }
)
def test_only_pods_that_stay_may_use_a_volume(case, expected):
    snapshot = case.snapshot
    result = node_checks.check_volumes(snapshot, case.nodes[0], snapshot.pods_by_node["node-1"].value)
    assert (result and result.status) == expected


CNI = make_other_pod("cni-1", "DaemonSet")
PROXY = make_other_pod("proxy-1", "Node", mirror=True)


def with_daemonset(case, name, **read):
    return case.also_read(owners={OwnerKey("default", "DaemonSet", name): Observation(NOW, **read)})


WEB = Workload("default", "ReplicaSet", "web", is_replicated=True, ready=3)
OLD_PODS = [make_other_pod(f"db-{number}", "Custom") for number in (1, 2)]
CUSTOM = Workload("default", "Custom", "db", ready=2, pods=Census.take(OLD_PODS))
OLD_POD, NEW_POD = OLD_PODS[0], make_other_pod("db-3", "Custom")
OLD_UNREADY, NEW_UNREADY = replace(OLD_POD, ready=False), replace(NEW_POD, ready=False)
NO_CORDONS, CORDONS = Cordons(frozenset(), is_settled=True), Cordons(frozenset({"node-1"}), is_settled=True)


def replicas(case=THREE, *, ready, desired=3, created=3):
    return case.also_read(replica_counts={WEB.key: seen(ReplicaCounts(desired, created, ready))})


def listed(*pods):
    return THREE.also_read(workload_pods={CUSTOM.key: seen(pods)})


def with_pending(*nodes, **fields):
    """Return a case in which WEB lacks one pod, which is rejected and fits only on these nodes. node-1 is cordoned."""
    pending = {"node": "", "ready": False, "reason": "Unschedulable", "spec": PodSpec(node_affinity=bind_to(*nodes))}
    return replicas(ready=2).cordoned_by("").add(make_other_pod("web-9", **pending | fields))


@for_each(
    {
        "ReplicaSet is counted by its status": row(make_other_pod("web-1"), kinds=["ReplicaSet"], by_status=True),
        "custom kind is counted by its pods": row(make_other_pod("web-1", "Custom"), kinds=["Custom"]),
        "StatefulSet of another API group is counted by its pods": row(
            make_other_pod("web-1", owner=OwnerReference("StatefulSet", "web", "u", "apps.kruise.io/v1")),
            kinds=["StatefulSet"],
        ),
        "Job is not awaited": row(make_other_pod("web-1", "Job"), kinds=[]),
        "bare pod has no workload": row(make_other_pod("web-1", owner=None), kinds=[]),
        "owner of an unready pod is not awaited": row(make_other_pod("web-1", ready=False), kinds=[]),
    },
    by_status=False,
)
def test_workloads_of_evicted_pods(case, kinds, by_status):
    workloads = workload_check.list_workloads([case])
    assert [(w.kind, w.is_replicated) for w in workloads] == [(kind, by_status) for kind in kinds]


@for_each(
    {
        "ReplicaSet's status gives the count": row(replicas(ready=2), ready=2),
        "deleted ReplicaSet has no Ready pod": row(replicas(ready=2).read("replica_counts", ABSENT), ready=0),
        "failed read gives no count yet": row(replicas(ready=2).read("replica_counts", FAILED), ready=None),
        "forbidden read is an error": row(
            replicas(ready=2).read("replica_counts", DENIED), ready=None, error="forbidden"
        ),
        "unread workload has no count yet": row(THREE, ready=None),
        "custom kind counts its Ready pods": row(listed(OLD_POD, NEW_UNREADY), workload=CUSTOM, ready=1),
        "deleted namespace has no Ready pod": row(listed().read("workload_pods", ABSENT), workload=CUSTOM, ready=0),
    },
    workload=WEB,
    error="",
)
def test_ready_count_before_the_drain(case, workload, ready, error):
    counted = workload_check.count_ready(case.snapshot, replace(workload, ready=None))
    assert (counted.ready, counted.error) == (ready, error)


@for_each(
    {
        "as many Ready pods as before pass": (replicas(ready=3), PASSED),
        "missing Ready pod is awaited": (replicas(ready=2), UNMET),
        "scale-down lowers the required count": (replicas(ready=2, desired=2, created=2), PASSED),
        "scale-up does not raise the required count": (replicas(ready=3, desired=5, created=5), PASSED),
        "deleted workload is not awaited": (replicas(ready=0).read("replica_counts", ABSENT), PASSED),
        "unreadable workload is awaited": (replicas(ready=3).read("replica_counts", FAILED), UNMET),
        "every workload must be read to pass": row(replicas(ready=3), workloads=[WEB, CUSTOM], expected=UNDECIDED),
        "short workload outweighs an unread one": row(replicas(ready=2), workloads=[WEB, CUSTOM], expected=UNMET),
        "workload that was never counted is not checked": row(
            replicas(ready=0).read("replica_counts", FAILED), workloads=[replace(WEB, ready=None)], expected=NOT_CHECKED
        ),
    },
    workloads=[WEB],
)
def test_workloads_must_regain_their_ready_pods(case, workloads, expected):
    result = workload_check.check_workloads(case.snapshot, Baseline(workloads=tuple(workloads)), NO_CORDONS)
    assert (result and result.status) == expected


@for_each(
    {
        "Ready replacement passes": (listed(OLD_POD, NEW_POD), PASSED),
        "unready replacement is awaited": (listed(OLD_POD, NEW_UNREADY), UNMET),
        "unready pod from before the drain is not awaited": (listed(NEW_POD, OLD_UNREADY), PASSED),
        "any unready pod is awaited if the old pods are unknown": row(
            listed(NEW_POD, OLD_UNREADY), workload=replace(CUSTOM, pods=None), expected=UNMET
        ),
        "terminating replacement is not awaited": (listed(OLD_POD, replace(NEW_UNREADY, deleting_since=1.0)), PASSED),
        "scale-down lowers the required count": (listed(NEW_POD), PASSED),
        "scale-up does not raise the required count": (listed(*OLD_PODS, NEW_UNREADY), PASSED),
    },
    workload=CUSTOM,
)
def test_workload_of_a_custom_kind_is_judged_by_its_pods(case, workload, expected):
    assert workload_check.check_workloads(case.snapshot, Baseline(workloads=(workload,)), NO_CORDONS).status is expected


def test_workloads_are_not_checked_without_a_baseline():
    assert workload_check.check_workloads(THREE.snapshot, Baseline(is_missing=True), NO_CORDONS) == NodeCheckResult(
        "workloads", NOT_CHECKED, node_checks.NOT_RECORDED
    )


BEFORE_RETRY = replace(CORDONS, is_settled=False)
NEEDS_NODE, FITS_ELSEWHERE = with_pending("node-1"), with_pending("node-1", "node-2")


@for_each(
    {
        "pod that needs the run's cordoned node is excused": (NEEDS_NODE, PASSED),
        "pod behind someone else's cordon is awaited": row(NEEDS_NODE, cordons=NO_CORDONS, expected=UNMET),
        "pod that fits nowhere is awaited": (with_pending("node-9"), UNMET),
        "pod too large for the cordoned node is awaited": (with_pending(spec=PodSpec(cpu=8000)).node(cpu=1000), UNMET),
        "pod that the scheduler has not rejected is awaited": (with_pending("node-1", reason=""), UNMET),
        "terminating pod excuses nothing": (with_pending("node-1", deleting_since=TIMESTAMP), UNMET),
        "pod outside the workload excuses nothing": (with_pending("node-1", owner=None), UNMET),
        "one Pending pod does not excuse two unready ones": (replicas(NEEDS_NODE, ready=1), UNMET),
        "Pending pod excuses the uncreated ordinals after it": (replicas(NEEDS_NODE, ready=1, created=2), PASSED),
        "Pending pod is excused despite surplus pods": (replicas(NEEDS_NODE, ready=2, created=4), PASSED),
        "uncreated replacement is awaited": (replicas(ready=2, created=2), UNMET),
        "pod that may fit elsewhere is awaited until the scheduler retries": row(
            FITS_ELSEWHERE, cordons=BEFORE_RETRY, expected=UNMET
        ),
        "pod that may fit elsewhere is excused once the scheduler has retried": (FITS_ELSEWHERE, PASSED),
        "pod that fits nowhere else is excused at once": row(NEEDS_NODE, cordons=BEFORE_RETRY, expected=PASSED),
        "pod that was bound since its rejection is awaited": (
            NEEDS_NODE.also_read(workload_pods={WEB.key: seen((replace(NEEDS_NODE.get_pod("web-9"), node="node-2"),))}),
            UNMET,
        ),
    },
    cordons=CORDONS,
)
def test_pod_that_only_the_runs_cordon_keeps_pending_is_not_awaited(case, cordons, expected):
    assert workload_check.check_workloads(case.snapshot, Baseline(workloads=(WEB,)), cordons).status is expected


def with_quorum(case, health, late=False):
    return case.observed_state(quorums={case.ensemble.key: QuorumObservation(health, 2, "", (NOW, NOW), late)})


HELD = with_quorum(THREE.own_cordon(NodeStep.HOLD).at(work=NodeWork()), QuorumHealth.QUORUM)
DRAINED = HELD.given(exec=ExecCommand("reboot")).pod("zk-0", node="node-4")
NO_QUORUM = with_quorum(DRAINED, QuorumHealth.NO_QUORUM)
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
        "drained node under the run's cordon passes": (DRAINED, "start"),
        "read of the node must be fresh": (DRAINED.read("target_nodes", STALE), "wait"),
        "node must be readable": (DRAINED.read("target_nodes", FAILED), "wait"),
        "node must have been read": (DRAINED.read("target_nodes", UNREAD), "wait"),
        "node must not have been recreated": (DRAINED.node(uid="new"), "wait"),
        "node must still be cordoned": (DRAINED.node(unschedulable=False), "wait"),
        "another run's cordon does not count": (DRAINED.cordoned_by("run-2"), "wait"),
        "cordon shared with kubectl does not count": (DRAINED.node(cordon_managers=("zktui", "kubectl")), "wait"),
        "boot ID is not needed without --until": (DRAINED.node(info=NodeInfo()), "start"),
        "--until rebooted needs a boot ID": (DRAINED.node(info=NodeInfo()).given(until=Until.REBOOTED), "wait"),
        "--until rebooted starts with a boot ID": (DRAINED.given(until=Until.REBOOTED), "start"),
        "pod list must be fresh": (DRAINED.read("pods_by_node", STALE), "wait"),
        "pods must be readable": (DRAINED.read("pods_by_node", FAILED), "wait"),
        "pods must have been read": (DRAINED.read("pods_by_node", UNREAD), "wait"),
        "new pod repeats the drain": (DRAINED.add(make_other_pod("web-1")), "drain web-1"),
        "new pod repeats the drain even without quorum": (NO_QUORUM.add(make_other_pod("web-1")), "drain web-1"),
        "pod that the drain refuses may not stay": (DRAINED.add(make_other_pod("bare", owner=None)), "drain bare"),
        "static pod may stay": (DRAINED.add(PROXY), "start"),
        "DaemonSet's pod may stay": (with_daemonset(DRAINED.add(CNI), "cni", value=True), "start"),
        "pod's DaemonSet must be readable": (with_daemonset(DRAINED.add(CNI), "cni"), "wait"),
        "replacement that tolerates the cordon may stay": row(after_eviction(), expected="start", tolerated=["web-2"]),
        "only one replacement for each evicted pod may stay": (
            after_eviction().add(make_other_pod("web-3", spec=TOLERANT)),
            "drain web-3",
        ),
        "replacement that does not tolerate the cordon must go": (after_eviction(spec=PodSpec()), "drain web-2"),
        "replacement that is a ZooKeeper server must go": (after_eviction(spec=SERVER), "drain web-2"),
        "tolerant pod of an unrelated owner must go": (
            after_eviction(owner=OwnerReference("ReplicaSet", "a", "a")),
            "drain web-2",
        ),
        "replacement of a skipped pod must go": (after_eviction(PodStep.SKIPPED), "drain web-2"),
        "replacement of a member must go": (after_eviction(name="zk-0"), "drain web-2"),
        "replacement of a pod that someone else deleted must go": (
            after_eviction().drain_state(evicted=frozenset()),
            "drain web-2",
        ),
        "member outside --pod-selector blocks": (
            DRAINED.pod("zk-0", node="node-1").given(pod_selector="app=web"),
            "wait",
        ),
        "unknown server outside --pod-selector blocks": (
            DRAINED.add(make_other_pod("x-1", spec=SERVER)).given(pod_selector="app=web"),
            "wait",
        ),
        "finished member outside --pod-selector may stay": (
            DRAINED.add(make_pod("zk-9", phase="Failed")).given(pod_selector="app=web"),
            "start",
        ),
        "lost quorum blocks": (NO_QUORUM, "wait"),
        "unknown quorum blocks": (with_quorum(DRAINED, QuorumHealth.UNKNOWN), "wait"),
        "quorum with late replies blocks": (with_quorum(DRAINED, QuorumHealth.QUORUM, late=True), "wait"),
        "unobserved quorum blocks": (DRAINED.observed_state(quorums={}), "wait"),
        "accepted outage needs no quorum": (
            NO_QUORUM.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True).track("zk-1"),
            "start",
        ),
        "outage that was not accepted blocks": (NO_QUORUM.track("zk-0", PodStep.UNSCHEDULABLE), "wait"),
        "accepted outage ends when its member rejoins": (
            NO_QUORUM.track("zk-0", PodStep.REJOINED, outage_accepted=True),
            "wait",
        ),
        "outage accepted outside the ensemble does not count": (
            NO_QUORUM.add(make_other_pod("x-1", node="")).track("x-1", PodStep.UNSCHEDULABLE, outage_accepted=True),
            "wait",
        ),
        "node must still exist": (DRAINED.read("target_nodes", ABSENT), "wait"),
        "404 for the pod list is not an empty node": (DRAINED.read("pods_by_node", ABSENT), "wait"),
    },
    tolerated=[],
)
def test_checks_before_the_command(case, expected, tolerated):
    verdict = check_exec(case.context)
    decision = "wait" if verdict.blocker else "drain" if verdict.undrained else "start"
    assert " ".join((decision, *(pod.name for pod in verdict.undrained))) == expected
    assert [pod.name for pod in verdict.tolerated] == tolerated


RUNNING = NodeWork(result=NodeCommandResult(ExecStatus.RUNNING))
LANDED = DRAINED.at(work=RUNNING, cordoned_by_us=False).add(make_other_pod("web-1"))


@for_each(
    {
        "pod that lands during the command counts": (LANDED, ["web-1"]),
        "nothing counts under the run's cordon": (LANDED.at(cordoned_by_us=True), []),
        "nothing counts before the command": (LANDED.at(work=NodeWork()).node(unschedulable=False), []),
        "nothing counts without --exec or --until": (LANDED.at(work=None), []),
        "without --exec, a pod on a schedulable node counts": (
            LANDED.given(exec=None).at(work=NodeWork()).node(unschedulable=False),
            ["web-1"],
        ),
        "without --exec, nothing counts on a cordoned node": (LANDED.given(exec=None), []),
        "nothing counts on a recreated node": (LANDED.node(uid="new"), []),
        "nothing counts on an unreadable node": (LANDED.read("target_nodes", FAILED), []),
        "unreadable pods do not count": (LANDED.read("pods_by_node", FAILED), []),
        "finished pod does not count": (LANDED.pod("web-1", phase="Succeeded"), []),
        "bare pod counts": (LANDED.pod("web-1", owner=None), ["web-1"]),
        "DaemonSet's pod does not count": (LANDED.pod("web-1", owner=CNI.owner), []),
    }
)
def test_pods_that_someones_uncordon_let_onto_the_node(case, expected):
    assert [pod.name for pod in list_landed_pods(case.context)] == expected


@for_each(
    {
        "three problems are all named": (["a", "b", "c"], "a; b; c"),
        "problems past the third are counted": (["a", "b", "c", "d", "e"], "a; b; c; and 2 more"),
    }
)
def test_result_names_only_the_first_problems(case, expected):
    assert node_checks.build_result("agents", list(map(WaitReason, case)), "").detail == expected


def test_new_problem_after_a_lasting_one_is_no_repeat():
    old, new = (node_checks.build_result("agents", [WaitReason("a"), WaitReason(last)], "") for last in ("b", "c"))
    assert not new.repeats(old)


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


@pytest.mark.parametrize("read", ["target_nodes", "pods_by_node"])
def test_failed_read_is_the_blocker_of_the_command(read):
    assert check_exec(DRAINED.read(read, DENIED).context).blocker == "forbidden"


def test_newest_pod_that_the_cordon_does_not_explain_is_named():
    pods = (make_other_pod(f"web-{n}", node="", ready=False, created_at=float(n)) for n in (1, 3, 2))
    case = replicas(with_pending("node-1", created_at=9.0).add(*pods), ready=1, desired=5, created=5)
    result = workload_check.check_workloads(case.snapshot, Baseline(workloads=(WEB,)), CORDONS)
    assert "default/web-3" in result.detail


def test_workload_that_could_not_be_counted_is_named_with_the_cause():
    baseline = Baseline(workloads=(replace(WEB, ready=None, error="forbidden"),))
    assert workload_check.check_workloads(THREE.snapshot, baseline, NO_CORDONS).detail == f"{WEB.label}: forbidden"


@for_each(
    {
        "two of three pods exist": row(replicas(ready=2, created=2), is_blamed=True),
        "all pods exist": row(replicas(ready=2), is_blamed=False),
    }
)
def test_controller_is_blamed_only_for_a_pod_that_it_has_not_created(case, is_blamed):
    result = workload_check.check_workloads(case.snapshot, Baseline(workloads=(WEB,)), NO_CORDONS)
    assert ("controller" in result.detail) is is_blamed
