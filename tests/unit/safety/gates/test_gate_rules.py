"""The rules of the six gates as tables.

Each case is about the eviction of zk-0, unless `pod` names another member. The other members are its peers.
"""

import re

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_budget, make_config, make_pod, make_storage
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    FIVE,
    LEASE,
    NOW,
    ONE,
    STALE,
    THREE,
    TIMESTAMP,
    TWO,
    UNREAD,
    bind_to,
    build_gate_request,
    make_case,
    seen,
    under_controller,
    with_claim,
    with_data_on,
    with_revision,
    with_second_statefulset,
    with_weights,
)
from zktui.core.kube.objects import OwnerReference, PodSpec, Taint
from zktui.core.zookeeper.types import MemberDetail, ServerMode, VoterView
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import PodStep
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.foreign_disruptions import find_foreign_disruptions
from zktui.safety.gates.quorum_rule import is_unavoidable_outage
from zktui.safety.gates.request import MovedMember
from zktui.safety.gates.schedulable import LandingInput
from zktui.safety.model.finding import Action, ActionKind, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.ways import Way
from zktui.safety.snapshot.cluster_snapshot import Observation

ANOTHER_HOLDER = "bob@desk/1 (run-2)"
ROLLOUT_HOLDER = "bob@desk/1 (rollout 1)"


def evaluate(name, case, **fields):
    return next(
        gate for gate in evaluate_gates(case.snapshot, build_gate_request(case, **fields), NOW) if gate.name is name
    )


def summarize(gate):
    """Return the status, "final" if the gate cannot be overridden, and the action that is offered."""
    action = f"{gate.action.kind} {gate.action.target}" if gate.action else ""
    return " ".join(filter(None, (gate.status, "final" * gate.final, action)))


def moved_member(name, step=PodStep.SCHEDULED, ensemble="sts-zk"):
    return (MovedMember(name, ensemble, step is PodStep.REJOINED, f"uid-{name}"),)


# zk-2 is Pending, and fits only on node-3, which is cordoned.
NEEDS_UNCORDON = THREE.pending("zk-2").remove("node-4").cordoned_by("", "node-3")
PDB_USED_UP = THREE.budget(disruptions_allowed=0)
UNREADY = PDB_USED_UP.pod("zk-0", ready=False)
IN_DISRUPTED_PODS = NEEDS_UNCORDON.budget(disruptions_allowed=0, disrupted_pods={"zk-0": TIMESTAMP - 10})


def test_all_gates_wait_for_a_pod_that_is_not_listed():
    gates = evaluate_gates(THREE.remove("zk-0").snapshot, build_gate_request(THREE), NOW)
    assert [gate.status for gate in gates] == [GateStatus.WAITING] * 6


@pytest.mark.parametrize("name", GateName)
def test_stale_pod_list_closes_each_open_gate(name):
    assert summarize(evaluate(name, THREE)) == "ok"
    assert summarize(evaluate(name, THREE.read("pods", STALE))) == "waiting"


def test_stale_pod_list_leaves_a_blocked_one_blocked():
    case = THREE.read("pods", STALE).lease_is(holder=ANOTHER_HOLDER)
    gates = evaluate_gates(case.snapshot, build_gate_request(case), NOW)
    assert [summarize(gate) for gate in gates] == [*["waiting"] * 5, "blocked final"]


@for_each(
    {
        "read from 2 s ago is fresh": (Observation(NOW - 2, ()), True),
        "read from over 2 s ago is stale": (Observation(NOW - 2.01, ()), False),
        "NotFound just now is fresh": (Observation(NOW, absent=True), True),
        "NotFound from 3 s ago is stale": (Observation(NOW - 3, absent=True), False),
        "failed read is never fresh": (Observation(NOW), False),
    }
)
def test_observation_is_fresh(case, expected):
    assert case.is_fresh(NOW) is expected


@pytest.mark.parametrize("status", GateStatus)
@pytest.mark.parametrize("overridden", [False, True])
def test_gate_is_open_only_if_ok_or_overridden(status, overridden):
    assert Gate(GateName.QUORUM, status, "", NOW, overridden=overridden).is_open is (status == "ok" or overridden)


@for_each(
    {
        "no PDB": (THREE.change(budgets=()), "ok"),
        "stale PDB list": (THREE.read("budgets", STALE), "waiting"),
        "forbidden PDB list": (THREE.read("budgets", DENIED), "blocked"),
        "two PDBs select the pod": (THREE.change(budgets=(make_budget(), make_budget(name="other"))), "blocked"),
        "PDB status lags behind its generation": (THREE.budget(generation=2, desired_healthy=3), "waiting"),
        "PDB status has an error": (THREE.budget(error="no scale subresource"), "blocked"),
        "PDB allows no disruption now": (PDB_USED_UP, "waiting"),
        "PDB expects no pods yet": (PDB_USED_UP.budget(expected_pods=0), "waiting"),
        "PDB that needs every pod never allows a disruption": (PDB_USED_UP.budget(desired_healthy=3), "blocked"),
        "rejected eviction in disruptedPods is waited out": (IN_DISRUPTED_PODS, "waiting"),
        "run's own eviction in disruptedPods is not waited out": row(
            IN_DISRUPTED_PODS, evicted={"uid-zk-0"}, expected="blocked uncordon node-3"
        ),
        "entry in disruptedPods is not waited out after 120 s": (
            NEEDS_UNCORDON.budget(disruptions_allowed=0, disrupted_pods={"zk-0": TIMESTAMP - 120}),
            "blocked uncordon node-3",
        ),
        "unready pod may go while enough are healthy": (UNREADY.budget(current_healthy=2), "ok"),
        "unready pod waits while too few are healthy": (UNREADY.budget(current_healthy=1), "waiting"),
        "unready pod waits for a current PDB status": (UNREADY.budget(generation=2), "waiting"),
        "unready pod is not exempt if desiredHealthy is 0": (UNREADY.budget(desired_healthy=0), "waiting"),
        "AlwaysAllow exempts an unready pod": (UNREADY.budget(current_healthy=1, unhealthy_policy="AlwaysAllow"), "ok"),
        "AlwaysAllow does not exempt a Ready pod": (PDB_USED_UP.budget(unhealthy_policy="AlwaysAllow"), "waiting"),
        "terminating pod is exempt from the PDB": (PDB_USED_UP.terminating("zk-0"), "ok"),
    },
    evicted=frozenset(),
)
def test_budget_gate(case, evicted, expected):
    assert summarize(evaluate(GateName.BUDGET, case, evicted=evicted)) == expected


@for_each(
    {
        "PDB is unchanged since the rejection": row(message="no!", pdb_version="1", is_shown=True),
        "PDB has changed since the rejection": row(message="no!", pdb_version="0", is_shown=False),
        "rejection has no message": row(message="", pdb_version="1", is_shown=False),
    }
)
def test_last_rejection_is_shown_while_the_pdb_is_unchanged(message, pdb_version, is_shown):
    rejection = (message, pdb_version)
    assert (evaluate(GateName.BUDGET, THREE, last_rejection=rejection) != evaluate(GateName.BUDGET, THREE)) is is_shown
    assert summarize(evaluate(GateName.BUDGET, THREE.change(budgets=()), last_rejection=rejection)) == "ok"


def with_synced_followers(case, count):
    return case.report("zk-1", detail=MemberDetail(synced_followers=count))


def with_list_sizes(case, **voter_counts):
    counts = {pod.uid: voter_counts.get(pod.name.replace("-", ""), len(case.pods)) for pod in case.pods}
    views = {uid: VoterView(make_config(count).servers) for uid, count in counts.items()}
    return case.change(config=replace(case.config, voter_views=views))


LOOKING, UNKNOWN = ServerMode.LOOKING, ServerMode.UNKNOWN
FOUR_OF_FIVE = FIVE.remove("zk-4").statefulset(replicas=4)
FULL_DISK = THREE.also_read(storage={"uid-zk-2": make_storage(1)})
SINGLE = ONE.change(config=None)
EVICTION_GRANTED = THREE.budget(disrupted_pods={"zk-2": TIMESTAMP})
ONE_SYNCED = with_synced_followers(THREE, 1)


@for_each(
    {
        "stale voter list": (THREE.read("configs", STALE), "waiting"),
        "unread voter list": (THREE.read("configs", UNREAD), "waiting"),
        "absent voter list is no outage": (THREE.given(accept_outage=True).read("configs", ABSENT), "waiting"),
        "forbidden voter list": (THREE.read("configs", DENIED), "blocked"),
        "standalone servers are no ensemble": (
            TWO.change(config=None).report("zk-0", ServerMode.STANDALONE).report("zk-1", ServerMode.STANDALONE),
            "blocked",
        ),
        "evicting a single server is an outage": (SINGLE, "blocked override zk-0"),
        "single server with --accept-outage": (SINGLE.given(accept_outage=True), "ok"),
        "signal to a single server is an outage": row(SINGLE, way=Way.SIGNAL, expected="blocked override zk-0"),
        "single server, voter list unread": (SINGLE.given(accept_outage=True).read("configs", UNREAD), "waiting"),
        "last of three is no single server": (THREE.remove("zk-1", "zk-2").given(accept_outage=True), "waiting"),
        "several pods without a voter list": (THREE.change(config=None).given(accept_outage=True), "waiting"),
        "evicting the observer of two voters is no outage": row(make_case(2, 1), pod="zk-2", expected="ok"),
        "peer is starting": (THREE.report("zk-2", LOOKING), "waiting"),
        "peer is terminating": (THREE.terminating("zk-2"), "waiting"),
        "peer is yet to be created": (THREE.remove("zk-2"), "waiting"),
        "voter was scaled away and will not return": (THREE.remove("zk-2").statefulset(replicas=2), "blocked"),
        "no quorum after a scale-down": (THREE.remove("zk-2").statefulset(replicas=2).down("zk-0"), "waiting"),
        "peer runs standalone": (THREE.report("zk-2", ServerMode.STANDALONE), "blocked"),
        "Pending peer fits no node": (THREE.pending("zk-2").remove("node-3", "node-4"), "blocked"),
        "Pending peer fits only a cordoned node": (NEEDS_UNCORDON, "blocked uncordon node-3"),
        "no uncordon for a Pending peer that is terminating": (NEEDS_UNCORDON.terminating("zk-2"), "waiting"),
        "no uncordon for a Pending peer that has a node": (NEEDS_UNCORDON.pod("zk-2", node="node-3"), "waiting"),
        "no uncordon for a peer in phase Failed": (NEEDS_UNCORDON.pod("zk-2", phase="Failed"), "blocked"),
        "peer's voter list is unknown": (with_list_sizes(THREE, zk2=0), "blocked"),
        "unknown voter list while a peer starts": (with_list_sizes(FIVE, zk2=0).report("zk-4", LOOKING), "blocked"),
        "peer in disruptedPods counts as leaving": (EVICTION_GRANTED, "waiting"),
        "peer as old as its eviction is leaving": (EVICTION_GRANTED.pod("zk-2", created_at=TIMESTAMP), "waiting"),
        "successor of an evicted peer stays": (EVICTION_GRANTED.pod("zk-2", created_at=TIMESTAMP + 1), "ok"),
        "four of five voters leave no spare": (FOUR_OF_FIVE, "blocked"),
        "--spare 0 waives the spare": (FOUR_OF_FIVE.given(spare=0), "ok"),
        "--spare is capped at what the ensemble can provide": (THREE.given(spare=1), "ok"),
        "member that is down needs no spare": (FIVE.down("zk-4").down("zk-0"), "ok"),
        "member that is Ready but looking needs no spare": (FOUR_OF_FIVE.report("zk-0", LOOKING), "ok"),
        "Ready member of unknown state needs a spare": (FOUR_OF_FIVE.report("zk-0", UNKNOWN), "blocked"),
        "unready member that serves needs a spare": (FOUR_OF_FIVE.pod("zk-0", ready=False), "blocked"),
        "observer needs no spare": row(make_case(5, 1).down("zk-4").down("zk-3"), pod="zk-5", expected="ok"),
        "leader has one of two followers in sync": (ONE_SYNCED, "waiting"),
        "leader has both followers in sync": (with_synced_followers(THREE, 2), "ok"),
        "leader has no follower in sync": (with_synced_followers(THREE, 0), "waiting"),
        "negative zk_synced_followers is ignored": (with_synced_followers(THREE, -1), "ok"),
        "follower with a stale reply need not be in sync": (ONE_SYNCED.report("zk-0", at=NOW - 3), "ok"),
        "voter that runs as an observer need not be in sync": (ONE_SYNCED.report("zk-0", ServerMode.OBSERVER), "ok"),
        "follower that is no voter need not be in sync": (
            with_synced_followers(make_case(3, 1), 2).report("zk-3", ServerMode.FOLLOWER),
            "ok",
        ),
        "full disk of a voter": (FULL_DISK, "blocked final"),
        "full disk, acknowledged": (FULL_DISK.given(acknowledged={"disk-space"}), "ok"),
        "full disk holds back a signal": row(FULL_DISK, way=Way.SIGNAL, expected="blocked final"),
        "full disk does not hold back a rollback": row(FULL_DISK, way=Way.ROLLBACK, expected="ok"),
        "full disk of an observer": (make_case(3, 1).also_read(storage={"uid-zk-3": make_storage(1)}), "ok"),
        "read-only volume of a voter": (
            THREE.also_read(storage={"uid-zk-2": replace(make_storage(900), unwritable=("/data",))}),
            "blocked final",
        ),
        "full disk of a voter that is down": (FULL_DISK.down("zk-2"), "blocked final"),
        "fewer than five voters need no spare": (with_weights(make_case(4), 0, 1, 1, 1).down("zk-2"), "ok"),
        "full disk of an observer that is down": (
            make_case(3, 1).down("zk-3").also_read(storage={"uid-zk-3": make_storage(1)}),
            "ok",
        ),
        "no uncordon of the draining node for a Pending peer": (
            THREE.pending("zk-2").cordoned_by("").members(spec=PodSpec(node_affinity=bind_to("node-1"))),
            "blocked",
        ),
    },
    pod="zk-0",
    way=Way.DRAIN,
)
def test_quorum_gate(case, pod, way, expected):
    assert summarize(evaluate(GateName.QUORUM, case, pod=pod, way=way)) == expected


def test_quorum_gate_is_as_old_as_its_oldest_reply():
    case = FIVE.report("zk-2", at=NOW - 1)
    case = case.change(reports={uid: report for uid, report in case.reports.items() if uid != "uid-zk-0"})
    assert evaluate(GateName.QUORUM, case).at == NOW - 1


UPDATE = THREE.statefulset(update_revision="two")
PAUSED_UPDATE = UPDATE.statefulset(partition=3)
UPDATE_OF_ZK_2 = UPDATE.statefulset(partition=2)
MIN_READY = THREE.statefulset(min_ready_seconds=10, available_replicas=2)


@for_each(
    {
        "node NotReady": (THREE.node(ready=False), "blocked out-of-service node-1"),
        "node of unknown state": (THREE.node(ready=None), "blocked out-of-service node-1"),
        "node NotReady only in the node list": row(
            THREE.node("node-3", ready=False), pod="zk-2", expected="blocked out-of-service node-3"
        ),
        "node's own read outranks the list": (
            THREE.also_read(nodes=seen((replace(THREE.nodes[0], ready=False),))),
            "ok",
        ),
        "peer's node is NotReady": row(THREE.node(ready=False), pod="zk-2", expected="ok"),
        "stale StatefulSet": (THREE.read("statefulsets", STALE), "waiting"),
        "unreadable StatefulSet": (THREE.read("statefulsets", FAILED), "waiting"),
        "forbidden StatefulSet": (THREE.read("statefulsets", DENIED), "blocked"),
        "deleted StatefulSet": (THREE.read("statefulsets", {"value": ()}), "blocked"),
        "update in progress": (UPDATE, "waiting"),
        "new generation is not yet observed": (THREE.statefulset(generation=2, observed_generation=1), "waiting"),
        "update paused by the partition": (PAUSED_UPDATE, "ok"),
        "paused update while a rollout holds the Lease": (PAUSED_UPDATE.lease_is(holder=ROLLOUT_HOLDER), "waiting"),
        "paused update while the Lease is unread": (PAUSED_UPDATE.read("leases", UNREAD), "ok"),
        "paused update while another drain holds the Lease": (PAUSED_UPDATE.lease_is(holder=ANOTHER_HOLDER), "ok"),
        "rollout holds the Lease without an update": (THREE.lease_is(holder=ROLLOUT_HOLDER), "ok"),
        "outdated pod at the partition": (UPDATE_OF_ZK_2, "waiting"),
        "outdated pod at the partition is already terminating": (UPDATE_OF_ZK_2.terminating("zk-2"), "ok"),
        "pod at the partition has no revision": (with_revision(UPDATE_OF_ZK_2, "zk-2", ""), "ok"),
        "eviction at the partition would upgrade the pod": row(
            UPDATE_OF_ZK_2.terminating("zk-2"), pod="zk-2", expected="blocked override zk-2"
        ),
        "OnDelete upgrades the pod": (PAUSED_UPDATE.statefulset(update_strategy="OnDelete"), "blocked override zk-0"),
        "OnDelete would upgrade the pod during a rollout": (
            UPDATE.statefulset(update_strategy="OnDelete").lease_is(holder=ROLLOUT_HOLDER),
            "blocked override zk-0",
        ),
        "pod without a revision": (with_revision(THREE, "zk-0", ""), "ok"),
        "StatefulSet without a revision": (THREE.statefulset(update_revision=""), "ok"),
        "minReadySeconds of a peer is awaited": (MIN_READY.pod("zk-1", ready_since=TIMESTAMP), "waiting"),
        "minReadySeconds of the pod to evict is not awaited": (MIN_READY.pod("zk-0", ready_since=TIMESTAMP), "ok"),
        "minReadySeconds of an unready peer is not awaited": (MIN_READY.down("zk-2"), "ok"),
        "scale-down has yet to delete the surplus pod": (THREE.statefulset(replicas=2), "waiting"),
        "surplus pod of a scale-down is terminating": (THREE.statefulset(replicas=2).terminating("zk-2"), "ok"),
        "Deployment with one revision": (under_controller(UPDATE), "ok"),
        "Deployment with two revisions": (
            under_controller(THREE).pod("zk-2", owner=OwnerReference("Deployment", "zk", "new")),
            "waiting",
        ),
        "bare pod would not be recreated": (under_controller(THREE, "Pod"), "blocked override zk-0"),
        "minReadySeconds of a terminating peer is not awaited": (
            MIN_READY.pod("zk-1", ready_since=TIMESTAMP).terminating("zk-1"),
            "ok",
        ),
    },
    pod="zk-0",
)
def test_no_rollout_gate(case, pod, expected):
    assert summarize(evaluate(GateName.NO_ROLLOUT, case, pod=pod)) == expected


ORDERED = THREE.statefulset(pod_management="OrderedReady")


@for_each(
    {
        "lower ordinal is unready": (ORDERED.down("zk-0"), "blocked"),
        "lower ordinal is terminating": (ORDERED.terminating("zk-0"), "blocked"),
        "lower ordinal is missing": (ORDERED.remove("zk-0"), "blocked"),
        "higher ordinal may be unready": row(ORDERED.down("zk-2"), pod="zk-0", expected="ok"),
        "under Parallel, a lower ordinal may be unready": (THREE.down("zk-0"), "ok"),
        "ordinal that the run moved is awaited": row(
            ORDERED.down("zk-0"), moved=moved_member("zk-0"), expected="waiting"
        ),
        "ordinal that failed after it rejoined is not awaited": row(
            ORDERED.down("zk-0"), moved=moved_member("zk-0", PodStep.REJOINED), expected="blocked"
        ),
        "move in another ensemble does not excuse an unready ordinal": row(
            ORDERED.down("zk-0"), moved=moved_member("zk-0", ensemble="other"), expected="blocked"
        ),
    },
    pod="zk-2",
    moved=(),
)
def test_ordered_ready_needs_the_lower_ordinals_ready(case, pod, moved, expected):
    assert summarize(evaluate(GateName.NO_ROLLOUT, case, pod=pod, moved=moved)) == expected


def test_update_of_another_statefulset_of_the_ensemble_closes_the_no_rollout_gate():
    case = with_second_statefulset(THREE, update_revision="two")
    assert summarize(evaluate(GateName.NO_ROLLOUT, case)) == "ok"
    pod = make_pod("zk-b-0", owner_uid="sts-b", labels={"controller-revision-hash": "one"})
    assert summarize(evaluate(GateName.NO_ROLLOUT, case.add(pod))) == "waiting"
    assert summarize(evaluate(GateName.NO_ROLLOUT, with_revision(case.add(pod), "zk-b-0", "two"))) == "ok"


NO_ROOM = THREE.remove("node-4")
SPARE_CORDONED = THREE.cordoned_by("", "node-4")
EMPTY_DIR, ONLY_EMPTY_DIR = (with_data_on(case, empty_dirs=("data",)) for case in (THREE, ONE))
HOST_PATH, ONLY_HOST_PATH = (with_data_on(case, host_paths=("data",)) for case in (THREE, ONE))
LOSS_ACKNOWLEDGED = {"acknowledged": {"data-loss:default/zk-0"}}
STANDALONE = THREE.report("zk-0", ServerMode.STANDALONE)


def until_replaced(case):
    return case.given(until=Until.REPLACED).planned_for()


@for_each(
    {
        "stale nodes": (THREE.read("nodes", STALE), "waiting"),
        "forbidden nodes": (THREE.read("nodes", DENIED), "blocked"),
        "PVC that any node can mount": (with_claim(THREE), "ok"),
        "stale PVCs": (with_claim(THREE).read("claims", STALE), "waiting"),
        "unread PVCs": (with_claim(THREE).read("claims", UNREAD), "waiting"),
        "stale volumes": (with_claim(THREE).read("volumes", STALE), "waiting"),
        "pod without a PVC needs no access to volumes": (THREE.read("volumes", DENIED), "ok"),
        "no other node fits": (NO_ROOM, "blocked override zk-0"),
        "planned node is gone": (NO_ROOM.planned_for("node-4"), "blocked override zk-0"),
        "plan foresaw that no node fits": (NO_ROOM.planned_for(), "ok"),
        "plan foresaw that no node fits, and the node stays cordoned": row(
            NO_ROOM.planned_for(), stays_cordoned=True, expected="ok"
        ),
        "uncordon of the draining node is not offered": (NO_ROOM.cordoned_by(""), "blocked override zk-0"),
        "spare node cordoned": (SPARE_CORDONED, "blocked uncordon node-4"),
        "user left the spare node cordoned": row(SPARE_CORDONED, left_cordoned={"node-4"}, expected="ok"),
        "user leaves both the spare and the draining node cordoned": row(
            SPARE_CORDONED, left_cordoned={"node-4"}, stays_cordoned=True, expected="blocked uncordon node-4"
        ),
        "--until replaced waits for a node that fits": (NO_ROOM.given(until=Until.REPLACED), "waiting override zk-0"),
        "emptyDir of a StatefulSet": (EMPTY_DIR, "blocked override zk-0"),
        "--delete-emptydir-data does not cover a StatefulSet": (
            EMPTY_DIR.given(delete_emptydir_data=True),
            "blocked override zk-0",
        ),
        "emptyDir of a Deployment": (under_controller(EMPTY_DIR), "blocked override zk-0"),
        "--delete-emptydir-data covers a Deployment": (
            under_controller(EMPTY_DIR).given(delete_emptydir_data=True),
            "ok",
        ),
        "hostPath while all peers are up": (HOST_PATH, "ok"),
        "hostPath of a member that is down": (HOST_PATH.down("zk-0"), "ok"),
        "hostPath while a peer is down": (HOST_PATH.down("zk-2"), "blocked final"),
        "hostPath while a voter has no pod": (HOST_PATH.remove("zk-2"), "blocked final"),
        "only copy on a hostPath": (ONLY_HOST_PATH, "blocked final"),
        "--delete-emptydir-data does not cover the only copy on a hostPath": (
            under_controller(ONLY_HOST_PATH).given(delete_emptydir_data=True),
            "blocked final",
        ),
        "only copy on a hostPath while no other node has room": (
            ONLY_HOST_PATH.remove("node-2").planned_for(),
            "blocked final",
        ),
        "only copy on a hostPath to which the pod is bound": (
            with_data_on(ONE, host_paths=("data",), node_affinity=bind_to("node-1")).planned_for(),
            "ok",
        ),
        "emptyDir that may be deleted, of a member without room": (
            under_controller(EMPTY_DIR).given(delete_emptydir_data=True).remove("node-4"),
            "blocked override zk-0",
        ),
        "only copy on a hostPath of a node to replace": (
            until_replaced(ONLY_HOST_PATH.remove("node-2")),
            "blocked final",
        ),
        "only copy on an emptyDir": (ONLY_EMPTY_DIR, "blocked final"),
        "loss of the only copy is acknowledged": (ONLY_EMPTY_DIR.given(**LOSS_ACKNOWLEDGED), "ok"),
        "acknowledgment for another pod does not count": (
            ONLY_EMPTY_DIR.given(acknowledged={"data-loss:default/zk-1"}),
            "blocked final",
        ),
        "acknowledgment under the pod's planned name counts": row(
            ONLY_EMPTY_DIR.given(**LOSS_ACKNOWLEDGED).planned_for("node-2").pod("zk-0", name="zk-x"),
            pod="zk-x",
            expected="ok",
        ),
        "--delete-emptydir-data covers a Deployment's only copy": (
            under_controller(ONLY_EMPTY_DIR).given(delete_emptydir_data=True),
            "ok",
        ),
        "standalone member would lose its own data": (STANDALONE, "blocked final"),
        "loss of a standalone member's data is acknowledged": (STANDALONE.given(**LOSS_ACKNOWLEDGED), "ok"),
        "--delete-emptydir-data does not cover a standalone member": (
            under_controller(with_data_on(STANDALONE, empty_dirs=("data",))).given(delete_emptydir_data=True),
            "blocked final",
        ),
        "standalone peer loses no data": (THREE.report("zk-2", ServerMode.STANDALONE), "ok"),
        "only copy on a local volume of a node that stays": (with_claim(ONE, bind_to("node-1")).planned_for(), "ok"),
    },
    pod="zk-0",
    left_cordoned=frozenset(),
    stays_cordoned=False,
)
def test_schedulable_gate(case, pod, left_cordoned, stays_cordoned, expected):
    landing = LandingInput(left_cordoned=left_cordoned, stays_cordoned=stays_cordoned)
    gate = evaluate(GateName.SCHEDULABLE, case, pod=pod, landing=landing)
    assert summarize(gate) == expected


(ON_NODE,), (IN_ZONE,) = bind_to("node-1"), bind_to("a", key="zone")


@for_each(
    {
        "volume bound to the node's name": ((ON_NODE,), "blocked final"),
        "volume bound to a hostname that is not the node's name": (bind_to("host"), "blocked final"),
        "volume bound to the node by a CSI label": (bind_to("node-1", key="csi/node"), "blocked final"),
        "volume bound to the node and a zone": ((ON_NODE + IN_ZONE,), "blocked final"),
        "volume bound to a zone": ((IN_ZONE,), "ok"),
        "volume bound to either of two nodes": (bind_to("node-1", "node-2"), "ok"),
        "volume bound to the node or a zone": ((ON_NODE, IN_ZONE), "ok"),
        "volume that only avoids a node": (bind_to("node-9", operator="NotIn"), "ok"),
        "volume without a node affinity": ((), "ok"),
    }
)
def test_node_is_not_replaced_if_the_only_copy_is_on_its_local_volume(case, expected):
    cluster = with_claim(ONE, node_affinity=case or None).node(labels={"zone": "a", "csi/node": "node-1"})
    assert summarize(evaluate(GateName.SCHEDULABLE, until_replaced(cluster))) == expected


def evaluate_settled(case, stable_for, moved=()):
    """Return the gate's summary and progress, when members have been in sync for these seconds."""
    since = {f"uid-{name}": NOW - seconds for name, seconds in stable_for.items()}
    gate = evaluate(GateName.SETTLED, case, stable_since=since, moved=moved)
    return summarize(gate) + ("" if gate.progress is None else " at {:g} of {:g} s".format(*gate.progress))


RESTARTED = THREE.pod("zk-2", ready_since=TIMESTAMP - 59)
ZK_2_UNREADY = THREE.pod("zk-2", ready=False)


@for_each(
    {
        "new pod does not exist yet": (THREE.remove("zk-2"), "waiting"),
        "new pod is not in sync": (THREE, "waiting"),
        "new pod is early in its dwell": row(THREE, stable_for={"zk-2": 4}, expected="waiting at 4 of 10 s"),
        "dwell runs while unready": row(ZK_2_UNREADY, stable_for={"zk-2": 4}, expected="waiting at 4 of 10 s"),
        "new pod is still unready after the dwell": row(ZK_2_UNREADY, stable_for={"zk-2": 10}, expected="waiting"),
        "progress stops at the end of the dwell": row(THREE, stable_for={"zk-2": 11}, expected="waiting at 10 of 10 s"),
        "new pod fits no node": (NO_ROOM.pending("zk-2").remove("node-3"), "blocked"),
        "new pod fits only a cordoned node": (NEEDS_UNCORDON, "blocked uncordon node-3"),
        "member has rejoined": row(THREE, moved=moved_member("zk-2", PodStep.REJOINED), expected="ok"),
        "member is of another ensemble": row(THREE, moved=moved_member("zk-2", ensemble="other"), expected="ok"),
    },
    stable_for={},
    moved=moved_member("zk-2"),
)
def test_settled_gate_awaits_a_moved_member(case, stable_for, moved, expected):
    assert evaluate_settled(case, stable_for, moved) == expected


@for_each(
    {
        "peer that is Ready for under a minute is awaited": (RESTARTED, "waiting at 4 of 10 s"),
        "without a dwell, the ensemble's own period applies": (RESTARTED.given(dwell=None), "waiting at 4 of 15 s"),
        "later of two restarted peers sets the progress": row(
            RESTARTED.pod("zk-1", ready_since=None), stable_for={"zk-1": 2, "zk-2": 4}, expected="waiting at 2 of 10 s"
        ),
        "peer in sync for all of the dwell has settled": row(RESTARTED, stable_for={"zk-2": 10}, expected="ok"),
        "peer that is Ready for a minute has settled": (THREE.pod("zk-2", ready_since=TIMESTAMP - 60), "ok"),
        "member that is down is evicted without waiting": (RESTARTED.down("zk-0"), "ok"),
        "peer is awaited even while a second peer is down": (RESTARTED.down("zk-1"), "waiting at 4 of 10 s"),
        "terminating peer is not awaited": (RESTARTED.terminating("zk-2"), "ok"),
        "restart of the member to evict is not awaited": row(
            THREE.pod("zk-0", ready_since=TIMESTAMP), stable_for={"zk-0": 4}, expected="ok"
        ),
    },
    stable_for={"zk-2": 4},
)
def test_settled_gate_awaits_a_restarted_peer(case, stable_for, expected):
    assert evaluate_settled(case, stable_for) == expected


def tainted(name, key="karpenter.sh/disrupted"):
    return THREE.node(name, taints=(Taint(key, "NoSchedule"),))


FOREIGN_LEASE = THREE.lease_is(holder=ANOTHER_HOLDER)
DISRUPTED = THREE.pod("zk-2", disruption_target="EvictionByEvictionAPI")


@for_each(
    {
        "stale Lease": (THREE.read("leases", STALE), "waiting final"),
        "forbidden Lease": (THREE.read("leases", DENIED), "blocked final"),
        "no Lease": (THREE.read("leases", ABSENT), "waiting final"),
        "Lease has no holder": (THREE.lease_is(holder=""), "waiting final"),
        "run's write of the Lease is unconfirmed": row(THREE, held_leases={}, expected="waiting final"),
        "another run holds the Lease": (FOREIGN_LEASE, "blocked final"),
        "another run's Lease has expired": (FOREIGN_LEASE.lease_is(renewed_at=TIMESTAMP - 41), "waiting final"),
        "another run's Lease was never renewed": (FOREIGN_LEASE.lease_is(renewed_at=None), "waiting final"),
        "peer is evicted by someone else": (DISRUPTED, "blocked"),
        "peer is evicted by this run": row(DISRUPTED, evicted={"uid-zk-2"}, expected="ok"),
        "disruption taint on a peer's node": (tainted("node-3"), "blocked"),
        "disruption taint on a node of the run": (tainted("node-4").at(name="node-4"), "blocked"),
        "disruption taint on an unrelated node": (tainted("node-4"), "ok"),
        "ordinary taint on a peer's node": (tainted("node-3", "dedicated"), "ok"),
        "taint shows only in the node's own read": (tainted("node-1").also_read(nodes=seen(THREE.nodes)), "blocked"),
        "taint shows only in the node list": (tainted("node-1").read("target_nodes", FAILED), "blocked"),
    },
    held_leases={"default": LEASE},
    evicted=frozenset(),
)
def test_alone_gate(case, held_leases, evicted, expected):
    assert summarize(evaluate(GateName.ALONE, case, leases=held_leases, evicted=evicted)) == expected


def test_accepted_disruption_opens_the_alone_gate_only_for_itself():
    accepted = {
        found.subject for found in find_foreign_disruptions(DISRUPTED.snapshot, DISRUPTED.ensemble, frozenset())
    }
    assert summarize(evaluate(GateName.ALONE, DISRUPTED, accepted_disruptions=accepted)) == "ok"
    assert summarize(evaluate(GateName.ALONE, tainted("node-3"), accepted_disruptions=accepted)) == "blocked"


def test_alone_gate_is_as_old_as_its_lease():
    assert evaluate(GateName.ALONE, THREE.read("leases", {"at": NOW - 1})).at == NOW - 1


@for_each(
    {
        "node's own read is preferred": (THREE.read("nodes", STALE), NOW),
        "node list stands in for a failed read": (THREE.read("target_nodes", FAILED).read("nodes", STALE), STALE["at"]),
    }
)
def test_gate_of_a_not_ready_node_is_as_old_as_the_read_that_shows_it(case, expected):
    assert evaluate(GateName.NO_ROLLOUT, case.node(ready=False)).at == expected


@for_each(
    {
        "cordoned node that fits is to be uncordoned": row(
            NEEDS_UNCORDON, expected="blocked uncordon node-3", remedy=RemedyKind.CLUSTER_CHANGE
        ),
        "volume on a deleted node is discarded only with a confirmation": row(
            with_claim(THREE, bind_to("node-9")).pending("zk-2"),
            expected="blocked discard-member default/zk-2",
            remedy=RemedyKind.CONFIRMATION,
        ),
    }
)
def test_remedy_for_a_moved_member_that_is_pending(case, expected, remedy):
    gate = evaluate(GateName.SETTLED, case, moved=moved_member("zk-2"))
    assert (summarize(gate), gate.remedy_kind) == (expected, remedy)


@for_each(
    {
        "observer that runs as a follower is left out": (make_case(3, 1).report("zk-3", ServerMode.FOLLOWER), ["2/3"]),
        "voter that runs as an observer is left out": (THREE.report("zk-2", ServerMode.OBSERVER), ["1/3"]),
    }
)
def test_quorum_gate_shows_only_the_voters_that_count(case, expected):
    assert re.findall(r"\d/\d", evaluate(GateName.QUORUM, case).evidence) == expected


@for_each(
    {
        "quorum and spare need both voters that are down": row(FIVE.down("zk-3").down("zk-4"), asks_for_one=False),
        "peers that list three voters need only one more": row(
            with_list_sizes(FIVE, zk1=3, zk2=3).down("zk-3").down("zk-4"), asks_for_one=True
        ),
    }
)
def test_remedy_asks_for_no_more_voters_than_are_needed(case, asks_for_one):
    case = case.given(acknowledged=frozenset({"voter-list-assumed"}))
    assert ("1 of " in evaluate(GateName.QUORUM, case).remedy) is asks_for_one


@for_each({"uncordon": (ActionKind.UNCORDON, False), "override": (ActionKind.OVERRIDE, True)})
def test_only_an_override_is_a_mere_choice_of_the_user(case, expected):
    gate = Gate.blocked_until(Action(case, "target", "text"), GateName.QUORUM, "evidence", NOW)
    assert gate.remedy_kind.is_user_choice is expected


def test_eviction_of_a_single_server_without_a_voter_list_is_an_outage():
    assert is_unavoidable_outage(ONE.read("configs", FAILED).snapshot, ONE.ensemble, "uid-zk-0")
