"""The rules of the six gates as tables. Each case is about the eviction of zk-0, unless it names another member."""

import re

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_budget, make_config, make_pod, make_storage
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    FIVE,
    HOLDER,
    LEASE,
    NOW,
    ONE,
    STALE,
    THREE,
    TIMESTAMP,
    TWO,
    UNREAD,
    bind_to,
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
from zktui.maintenance.gates.evaluate import GateInput, MovedMember, evaluate_gates, evaluate_shared_gates
from zktui.maintenance.gates.quorum_rule import is_unavoidable_outage
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.plan import Action, ActionKind, Gate, GateName, GateStatus, RemedyKind
from zktui.maintenance.model.run import PodStep
from zktui.maintenance.snapshot.cluster_snapshot import Observation

ANOTHER_HOLDER = "bob@desk/1 (run-2)"
ROLLOUT_HOLDER = "bob@desk/1 (rollout 1)"


def build_request(case, pod="zk-0", **fields):
    member, fields = case.get_pod(pod), {"leases": {"default": LEASE}, "planned": case.planned, **fields}
    return GateInput(case.ensemble, member.key, member.node, case.options, HOLDER, **fields)


def evaluate(name, case):
    """Return the gate of a case, which may be paired with further fields of the `GateInput`."""
    case, fields = case if isinstance(case, tuple) else (case, {})
    return next(gate for gate in evaluate_gates(case.snapshot, build_request(case, **fields), NOW) if gate.name is name)


def summarize(gate):
    """Return the status, whether it is final, and the action that is offered."""
    action = f"{gate.action.kind} {gate.action.target}" if gate.action else ""
    return " ".join(filter(None, (gate.status, "final" * gate.final, action)))


def moved(name, step, ensemble="sts-zk"):
    return {"moved": (MovedMember(name, ensemble, step, f"uid-{name}"),)}


# zk-2 is Pending, and fits only on node-3, which is cordoned.
STRANDED = THREE.pending("zk-2").remove("node-4").cordoned_by("", "node-3")
USED_UP = THREE.budget(disruptions_allowed=0)
GRANTED = {"zk-0": TIMESTAMP - 10}


def test_all_gates_wait_for_a_pod_that_is_not_listed():
    gates = evaluate_gates(THREE.remove("zk-0").snapshot, build_request(THREE), NOW)
    assert [gate.status for gate in gates] == [GateStatus.WAITING] * 6


@pytest.mark.parametrize("name", GateName)
def test_stale_pod_list_closes_each_open_gate(name):
    assert summarize(evaluate(name, THREE)) == "ok"
    assert summarize(evaluate(name, THREE.read("pods", STALE))) == "waiting"


def test_stale_pod_list_closes_the_shared_gates_and_leaves_a_blocked_one_blocked():
    case = THREE.read("pods", STALE).lease_is(holder=ANOTHER_HOLDER)
    gates = evaluate_shared_gates(case.snapshot, build_request(case), case.get_pod("zk-0"), NOW)
    assert [summarize(gate) for gate in gates] == ["waiting", "waiting", "blocked final"]


@for_each(
    {
        "two seconds old": (Observation(NOW - 2, ()), True),
        "older": (Observation(NOW - 2.01, ()), False),
        "absent": (Observation(NOW, absent=True), True),
        "absent long ago": (Observation(NOW - 3, absent=True), False),
        "failed": (Observation(NOW), False),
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
        "stale read": (THREE.read("budgets", STALE), "waiting"),
        "forbidden": (THREE.read("budgets", DENIED), "blocked"),
        "two PDBs": (THREE.change(budgets=(make_budget(), make_budget(name="other"))), "blocked"),
        "stale status": (THREE.budget(generation=2, desired_healthy=3), "waiting"),
        "status with an error": (THREE.budget(error="no scale subresource"), "blocked"),
        "used up": (USED_UP, "waiting"),
        "expects no pods yet": (USED_UP.budget(expected_pods=0), "waiting"),
        "never allows one": (USED_UP.budget(desired_healthy=3), "blocked"),
        "held by a rejected eviction": (STRANDED.budget(disruptions_allowed=0, disrupted_pods=GRANTED), "waiting"),
        "held by this run's eviction": (
            (STRANDED.budget(disruptions_allowed=0, disrupted_pods=GRANTED), {"evicted": {"uid-zk-0"}}),
            "blocked uncordon node-3",
        ),
        "no longer held": (
            STRANDED.budget(disruptions_allowed=0, disrupted_pods={"zk-0": TIMESTAMP - 120}),
            "blocked uncordon node-3",
        ),
        "unready, others healthy": (USED_UP.pod("zk-0", ready=False).budget(current_healthy=2), "ok"),
        "unready, too few healthy": (USED_UP.pod("zk-0", ready=False).budget(current_healthy=1), "waiting"),
        "unready, stale status": (USED_UP.pod("zk-0", ready=False).budget(generation=2), "waiting"),
        "unready, none required": (USED_UP.pod("zk-0", ready=False).budget(desired_healthy=0), "waiting"),
        "unready, AlwaysAllow": (
            USED_UP.pod("zk-0", ready=False).budget(current_healthy=1, unhealthy_policy="AlwaysAllow"),
            "ok",
        ),
        "Ready, AlwaysAllow": (USED_UP.budget(unhealthy_policy="AlwaysAllow"), "waiting"),
        "terminating": (USED_UP.terminating("zk-0"), "ok"),
    }
)
def test_budget_gate(case, expected):
    assert summarize(evaluate(GateName.BUDGET, case)) == expected


@pytest.mark.parametrize(("rejection", "is_shown"), [(("no!", "1"), True), (("no!", "0"), False), (("", "1"), False)])
def test_last_rejection_is_shown_while_the_pdb_is_unchanged(rejection, is_shown):
    gate = evaluate(GateName.BUDGET, (THREE, {"last_rejection": rejection}))
    assert (gate != evaluate(GateName.BUDGET, THREE)) is is_shown
    assert summarize(evaluate(GateName.BUDGET, (THREE.change(budgets=()), {"last_rejection": rejection}))) == "ok"


def with_synced_followers(case, count):
    return case.report("zk-1", detail=MemberDetail(synced_followers=count))


def with_lists(case, **voter_counts):
    counts = {pod.uid: voter_counts.get(pod.name.replace("-", ""), len(case.pods)) for pod in case.pods}
    views = {uid: VoterView(make_config(count).servers) for uid, count in counts.items()}
    return case.change(config=replace(case.config, voter_views=views))


LOOKING, UNKNOWN, UNREACHABLE = ServerMode.LOOKING, ServerMode.UNKNOWN, ServerMode.UNREACHABLE
FOUR_OF_FIVE = FIVE.remove("zk-4").statefulset(replicas=4)
FULL_DISK = THREE.also_read(storage={"uid-zk-2": make_storage(1)})
SINGLE = ONE.change(config=None)


@for_each(
    {
        "stale voter list": (THREE.read("configs", STALE), "waiting"),
        "unread voter list": (THREE.read("configs", UNREAD), "waiting"),
        "absent voter list is no outage": (THREE.given(accept_outage=True).read("configs", ABSENT), "waiting"),
        "forbidden voter list": (THREE.read("configs", DENIED), "blocked"),
        "separate servers": (
            TWO.change(config=None).report("zk-0", ServerMode.STANDALONE).report("zk-1", ServerMode.STANDALONE),
            "blocked",
        ),
        "single server": (SINGLE, "blocked override zk-0"),
        "single server, accepted": (SINGLE.given(accept_outage=True), "ok"),
        "single server, no options": ((SINGLE, {"has_options": False}), "blocked"),
        "single server, list unread": (SINGLE.given(accept_outage=True).read("configs", UNREAD), "waiting"),
        "one pod of three voters": (THREE.remove("zk-1", "zk-2").given(accept_outage=True), "waiting"),
        "several pods without a list": (THREE.change(config=None).given(accept_outage=True), "waiting"),
        "observer of two voters": ((make_case(2, 1), {"pod": "zk-2"}), "ok"),
        "another is starting": (THREE.report("zk-2", LOOKING), "waiting"),
        "another is terminating": (THREE.terminating("zk-2"), "waiting"),
        "another is yet to be created": (THREE.remove("zk-2"), "waiting"),
        "another will not be created": (THREE.remove("zk-2").statefulset(replicas=2), "blocked"),
        "and there is no quorum": (THREE.remove("zk-2").statefulset(replicas=2).down("zk-0"), "waiting"),
        "another is standalone": (THREE.report("zk-2", ServerMode.STANDALONE), "blocked"),
        "another has no node": (THREE.pending("zk-2").remove("node-3", "node-4"), "blocked"),
        "another needs an uncordon": (STRANDED, "blocked uncordon node-3"),
        "but is terminating": (STRANDED.terminating("zk-2"), "waiting"),
        "but has a node": (STRANDED.pod("zk-2", node="node-3"), "waiting"),
        "but has failed": (STRANDED.pod("zk-2", phase="Failed"), "blocked"),
        "another's list is unknown": (with_lists(THREE, zk2=0), "blocked"),
        "and a third is starting": (with_lists(FIVE, zk2=0).report("zk-4", LOOKING), "blocked"),
        "another's eviction was granted": (THREE.budget(disrupted_pods={"zk-2": TIMESTAMP}), "waiting"),
        "when it was created": (
            THREE.budget(disrupted_pods={"zk-2": TIMESTAMP}).pod("zk-2", created_at=TIMESTAMP),
            "waiting",
        ),
        "for its predecessor": (
            THREE.budget(disrupted_pods={"zk-2": TIMESTAMP}).pod("zk-2", created_at=TIMESTAMP + 1),
            "ok",
        ),
        "no spare voter": (FOUR_OF_FIVE, "blocked"),
        "spare waived": (FOUR_OF_FIVE.given(spare=0), "ok"),
        "spare that cannot be had": (THREE.given(spare=1), "ok"),
        "no spare for a member that is down": (FIVE.down("zk-4").down("zk-0"), "ok"),
        "or that is Ready and looking": (FOUR_OF_FIVE.report("zk-0", LOOKING), "ok"),
        "spare for one that may be up": (FOUR_OF_FIVE.report("zk-0", UNKNOWN), "blocked"),
        "spare for one that serves unready": (FOUR_OF_FIVE.pod("zk-0", ready=False), "blocked"),
        "no spare for an observer": ((make_case(5, 1).down("zk-4").down("zk-3"), {"pod": "zk-5"}), "ok"),
        "follower not in sync": (with_synced_followers(THREE, 1), "waiting"),
        "followers in sync": (with_synced_followers(THREE, 2), "ok"),
        "none in sync": (with_synced_followers(THREE, 0), "waiting"),
        "count unavailable": (with_synced_followers(THREE, -1), "ok"),
        "stale follower is not counted": (with_synced_followers(THREE, 1).report("zk-0", at=NOW - 3), "ok"),
        "nor a voter that observes": (with_synced_followers(THREE, 1).report("zk-0", ServerMode.OBSERVER), "ok"),
        "nor an unlisted follower": (
            with_synced_followers(make_case(3, 1), 2).report("zk-3", ServerMode.FOLLOWER),
            "ok",
        ),
        "full disk": (FULL_DISK, "blocked final"),
        "full disk, acknowledged": (FULL_DISK.given(acknowledged={"disk-space"}), "ok"),
        "full disk, no options": ((FULL_DISK, {"has_options": False}), "ok"),
        "full disk of an observer": (make_case(3, 1).also_read(storage={"uid-zk-3": make_storage(1)}), "ok"),
        "read-only volume": (
            THREE.also_read(storage={"uid-zk-2": replace(make_storage(900), unwritable=("/data",))}),
            "blocked final",
        ),
        "full disk and a member down": (FULL_DISK.down("zk-2"), "blocked final"),
        "no spare below five voters": (with_weights(make_case(4), 0, 1, 1, 1).down("zk-2"), "ok"),
        "full disk of an observer that is down": (
            make_case(3, 1).down("zk-3").also_read(storage={"uid-zk-3": make_storage(1)}),
            "ok",
        ),
        "another needs only the current node": (
            THREE.pending("zk-2").cordoned_by("").members(spec=PodSpec(node_affinity=bind_to("node-1"))),
            "blocked",
        ),
    }
)
def test_quorum_gate(case, expected):
    assert summarize(evaluate(GateName.QUORUM, case)) == expected


def test_quorum_gate_is_as_old_as_its_oldest_reply():
    case = FIVE.report("zk-2", at=NOW - 1)
    case = case.change(reports={uid: report for uid, report in case.reports.items() if uid != "uid-zk-0"})
    assert evaluate(GateName.QUORUM, case).at == NOW - 1


ORDERED = THREE.statefulset(pod_management="OrderedReady")
LAST = {"pod": "zk-2"}
UPDATE = THREE.statefulset(update_revision="two")
HELD_UPDATE = UPDATE.statefulset(partition=3)
SLOW_START = THREE.statefulset(min_ready_seconds=10, available_replicas=2)


@for_each(
    {
        "node NotReady": (THREE.node(ready=False), "blocked out-of-service node-1"),
        "node of unknown state": (THREE.node(ready=None), "blocked out-of-service node-1"),
        "NotReady only in the list": (
            (THREE.node("node-3", ready=False), LAST),
            "blocked out-of-service node-3",
        ),
        "Ready in the direct read": (THREE.also_read(nodes=seen((replace(THREE.nodes[0], ready=False),))), "ok"),
        "another node is NotReady": ((THREE.node(ready=False), LAST), "ok"),
        "stale StatefulSet": (THREE.read("statefulsets", STALE), "waiting"),
        "unread StatefulSet": (THREE.read("statefulsets", FAILED), "waiting"),
        "forbidden StatefulSet": (THREE.read("statefulsets", DENIED), "blocked"),
        "deleted StatefulSet": (THREE.read("statefulsets", {"value": ()}), "blocked"),
        "update in progress": (UPDATE, "waiting"),
        "spec not yet observed": (THREE.statefulset(generation=2, observed_generation=1), "waiting"),
        "paused update": (HELD_UPDATE, "ok"),
        "paused by a running rollout": (HELD_UPDATE.lease_is(holder=ROLLOUT_HOLDER), "waiting"),
        "paused, Lease unread": (HELD_UPDATE.read("leases", UNREAD), "ok"),
        "paused, another run": (HELD_UPDATE.lease_is(holder=ANOTHER_HOLDER), "ok"),
        "rollout without an update": (THREE.lease_is(holder=ROLLOUT_HOLDER), "ok"),
        "outdated pod at the partition": (UPDATE.statefulset(partition=2), "waiting"),
        "which is terminating": (UPDATE.statefulset(partition=2).terminating("zk-2"), "ok"),
        "which has no revision": (with_revision(UPDATE.statefulset(partition=2), "zk-2", ""), "ok"),
        "eviction at the partition upgrades": (
            (UPDATE.statefulset(partition=2).terminating("zk-2"), LAST),
            "blocked override zk-2",
        ),
        "OnDelete upgrades": (HELD_UPDATE.statefulset(update_strategy="OnDelete"), "blocked override zk-0"),
        "OnDelete during a rollout": (
            UPDATE.statefulset(update_strategy="OnDelete").lease_is(holder=ROLLOUT_HOLDER),
            "blocked override zk-0",
        ),
        "pod without a revision": (with_revision(THREE, "zk-0", ""), "ok"),
        "StatefulSet without a revision": (THREE.statefulset(update_revision=""), "ok"),
        "another is not yet available": (SLOW_START.pod("zk-1", ready_since=TIMESTAMP), "waiting"),
        "itself is not yet available": (SLOW_START.pod("zk-0", ready_since=TIMESTAMP), "ok"),
        "unready pod is not awaited": (SLOW_START.down("zk-2"), "ok"),
        "scaling down": (THREE.statefulset(replicas=2), "waiting"),
        "scaled down": (THREE.statefulset(replicas=2).terminating("zk-2"), "ok"),
        "lower ordinal unready": ((ORDERED.down("zk-0"), LAST), "blocked"),
        "lower ordinal terminating": ((ORDERED.terminating("zk-0"), LAST), "blocked"),
        "lower ordinal missing": ((ORDERED.remove("zk-0"), LAST), "blocked"),
        "higher ordinal unready": (ORDERED.down("zk-2"), "ok"),
        "Parallel": ((THREE.down("zk-0"), LAST), "ok"),
        "moved by this run": ((ORDERED.down("zk-0"), LAST | moved("zk-0", PodStep.SCHEDULED)), "waiting"),
        "and has rejoined": ((ORDERED.down("zk-0"), LAST | moved("zk-0", PodStep.REJOINED)), "blocked"),
        "in another ensemble": ((ORDERED.down("zk-0"), LAST | moved("zk-0", PodStep.SCHEDULED, "other")), "blocked"),
        "Deployment": (under_controller(UPDATE), "ok"),
        "Deployment with two revisions": (
            under_controller(THREE).pod("zk-2", owner=OwnerReference("Deployment", "zk", "new")),
            "waiting",
        ),
        "bare pod": (under_controller(THREE, "Pod"), "blocked override zk-0"),
        "terminating pod is not awaited": (SLOW_START.pod("zk-1", ready_since=TIMESTAMP).terminating("zk-1"), "ok"),
    }
)
def test_no_rollout_gate(case, expected):
    assert summarize(evaluate(GateName.NO_ROLLOUT, case)) == expected


def test_update_of_another_statefulset_of_the_ensemble_closes_the_no_rollout_gate():
    case = with_second_statefulset(THREE, update_revision="two")
    assert summarize(evaluate(GateName.NO_ROLLOUT, case)) == "ok"
    pod = make_pod("zk-b-0", owner_uid="sts-b", labels={"controller-revision-hash": "one"})
    assert summarize(evaluate(GateName.NO_ROLLOUT, case.add(pod))) == "waiting"
    assert summarize(evaluate(GateName.NO_ROLLOUT, with_revision(case.add(pod), "zk-b-0", "two"))) == "ok"


NO_ROOM = THREE.remove("node-4")
SPARE_CORDONED = THREE.cordoned_by("", "node-4")
LEFT = {"left_cordoned": {"node-4"}}
EMPTY_DIR, ONLY_EMPTY_DIR = (with_data_on(case, empty_dirs=("data",)) for case in (THREE, ONE))
HOST_PATH, ONLY_HOST_PATH = (with_data_on(case, host_paths=("data",)) for case in (THREE, ONE))
DATA_LOSS = {"acknowledged": {"data-loss:default/zk-0"}}
STRAY = THREE.report("zk-0", ServerMode.STANDALONE)


def replaced(case):
    return case.given(until=Until.REPLACED).planned_for()


@for_each(
    {
        "stale nodes": (THREE.read("nodes", STALE), "waiting"),
        "forbidden nodes": (THREE.read("nodes", DENIED), "blocked"),
        "PVC": (with_claim(THREE), "ok"),
        "stale PVCs": (with_claim(THREE).read("claims", STALE), "waiting"),
        "unread PVCs": (with_claim(THREE).read("claims", UNREAD), "waiting"),
        "stale volumes": (with_claim(THREE).read("volumes", STALE), "waiting"),
        "volumes are not needed": (THREE.read("volumes", DENIED), "ok"),
        "no room": (NO_ROOM, "blocked override zk-0"),
        "no room any more": (NO_ROOM.planned_for("node-4"), "blocked override zk-0"),
        "as planned": (NO_ROOM.planned_for(), "ok"),
        "as planned, and stays cordoned": ((NO_ROOM.planned_for(), {"stays_cordoned": True}), "ok"),
        "own cordon is no remedy": (NO_ROOM.cordoned_by(""), "blocked override zk-0"),
        "spare node cordoned": (SPARE_CORDONED, "blocked uncordon node-4"),
        "by the user's choice": ((SPARE_CORDONED, LEFT), "ok"),
        "and so will this one be": ((SPARE_CORDONED, LEFT | {"stays_cordoned": True}), "blocked uncordon node-4"),
        "replacement may join": (NO_ROOM.given(until=Until.REPLACED), "waiting override zk-0"),
        "emptyDir": (EMPTY_DIR, "blocked override zk-0"),
        "emptyDir of a StatefulSet": (EMPTY_DIR.given(delete_emptydir_data=True), "blocked override zk-0"),
        "emptyDir of a Deployment": (under_controller(EMPTY_DIR), "blocked override zk-0"),
        "accepted": (under_controller(EMPTY_DIR).given(delete_emptydir_data=True), "ok"),
        "hostPath": (HOST_PATH, "ok"),
        "hostPath, itself down": (HOST_PATH.down("zk-0"), "ok"),
        "hostPath, another down": (HOST_PATH.down("zk-2"), "blocked final"),
        "hostPath, a voter has no pod": (HOST_PATH.remove("zk-2"), "blocked final"),
        "only copy on a hostPath": (ONLY_HOST_PATH, "blocked final"),
        "which the flag does not cover": (
            under_controller(ONLY_HOST_PATH).given(delete_emptydir_data=True),
            "blocked final",
        ),
        "which it returns to": (ONLY_HOST_PATH.remove("node-2").planned_for(), "ok"),
        "unless the node is replaced": (replaced(ONLY_HOST_PATH.remove("node-2")), "blocked final"),
        "only copy on an emptyDir": (ONLY_EMPTY_DIR, "blocked final"),
        "acknowledged": (ONLY_EMPTY_DIR.given(**DATA_LOSS), "ok"),
        "for another pod": (ONLY_EMPTY_DIR.given(acknowledged={"data-loss:default/zk-1"}), "blocked final"),
        "under its planned name": (
            (
                ONLY_EMPTY_DIR.given(**DATA_LOSS).planned_for("node-2").pod("zk-0", name="zk-x"),
                {"pod": "zk-x"},
            ),
            "ok",
        ),
        "by the flag": (under_controller(ONLY_EMPTY_DIR).given(delete_emptydir_data=True), "ok"),
        "standalone member": (STRAY, "blocked final"),
        "standalone member, acknowledged": (STRAY.given(**DATA_LOSS), "ok"),
        "standalone member and the flag": (
            under_controller(with_data_on(STRAY, empty_dirs=("data",))).given(delete_emptydir_data=True),
            "blocked final",
        ),
        "another is standalone": (THREE.report("zk-2", ServerMode.STANDALONE), "ok"),
        "local volume": (with_claim(ONE, bind_to("node-1")).planned_for(), "ok"),
        "local volume, replaced": (replaced(with_claim(ONE, bind_to("node-1"))), "blocked final"),
        "bound to its hostname": (replaced(with_claim(ONE, bind_to("host"))), "blocked final"),
        "bound by another label": (replaced(with_claim(ONE, bind_to("node-1", key="csi/node"))), "blocked final"),
        "and to a zone": (
            replaced(with_claim(ONE, ((*bind_to("node-1")[0], *bind_to("a", key="zone")[0]),))),
            "blocked final",
        ),
        "zonal volume": (replaced(with_claim(ONE, bind_to("a", key="zone"))), "ok"),
        "volume of two nodes": (replaced(with_claim(ONE, bind_to("node-1", "node-2"))), "ok"),
        "volume of a node or a zone": (replaced(with_claim(ONE, bind_to("node-1") + bind_to("a", key="zone"))), "ok"),
        "volume that avoids a node": (replaced(with_claim(ONE, bind_to("node-9", operator="NotIn"))), "ok"),
        "network volume": (replaced(with_claim(ONE, ())), "ok"),
    }
)
def test_schedulable_gate(case, expected):
    assert summarize(evaluate(GateName.SCHEDULABLE, case)) == expected


def stable_for(seconds, name="zk-2"):
    return {"stable_since": {f"uid-{name}": NOW - seconds}}


RESTARTED = THREE.pod("zk-2", ready_since=TIMESTAMP - 59)
MOVED = moved("zk-2", PodStep.SCHEDULED)


@for_each(
    {
        "moved, no successor": ((THREE.remove("zk-2"), MOVED), ("waiting", None)),
        "moved, not in sync": ((THREE, MOVED), ("waiting", None)),
        "moved, stabilizing": ((THREE, MOVED | stable_for(4)), ("waiting", (4, 10))),
        "while unready": ((THREE.pod("zk-2", ready=False), MOVED | stable_for(4)), ("waiting", (4, 10))),
        "stable but unready": ((THREE.pod("zk-2", ready=False), MOVED | stable_for(10)), ("waiting", None)),
        "stable, not yet recorded": ((THREE, MOVED | stable_for(11)), ("waiting", (10, 10))),
        "moved, no room": ((NO_ROOM.pending("zk-2").remove("node-3"), MOVED), ("blocked", None)),
        "moved, needs an uncordon": ((STRANDED, MOVED), ("blocked uncordon node-3", None)),
        "rejoined": ((THREE, moved("zk-2", PodStep.REJOINED)), ("ok", None)),
        "moved in another ensemble": ((THREE, moved("zk-2", PodStep.SCHEDULED, "other")), ("ok", None)),
        "restarted": ((RESTARTED, stable_for(4)), ("waiting", (4, 10))),
        "default period": ((RESTARTED.given(dwell=None), stable_for(4)), ("waiting", (4, 15))),
        "two restarted": (
            (RESTARTED.pod("zk-1", ready_since=None), {"stable_since": {"uid-zk-1": NOW - 2, "uid-zk-2": NOW - 4}}),
            ("waiting", (2, 10)),
        ),
        "restarted and stable": ((RESTARTED, stable_for(10)), ("ok", None)),
        "restarted a minute ago": ((THREE.pod("zk-2", ready_since=TIMESTAMP - 60), stable_for(4)), ("ok", None)),
        "restarted, and itself down": ((RESTARTED.down("zk-0"), stable_for(4)), ("ok", None)),
        "restarted, and a third down": ((RESTARTED.down("zk-1"), stable_for(4)), ("waiting", (4, 10))),
        "restarted and terminating": ((RESTARTED.terminating("zk-2"), stable_for(4)), ("ok", None)),
        "itself restarted": ((THREE.pod("zk-0", ready_since=TIMESTAMP), stable_for(4, "zk-0")), ("ok", None)),
    }
)
def test_settled_gate(case, expected):
    gate = evaluate(GateName.SETTLED, case)
    assert (summarize(gate), gate.progress) == expected


def tainted(name, key="karpenter.sh/disrupted"):
    return THREE.node(name, taints=(Taint(key, "NoSchedule"),))


DISRUPTED = THREE.pod("zk-2", disruption_target="EvictionByEvictionAPI")


@for_each(
    {
        "stale Lease": (THREE.read("leases", STALE), "waiting final"),
        "forbidden Lease": (THREE.read("leases", DENIED), "blocked final"),
        "no Lease": (THREE.read("leases", ABSENT), "waiting final"),
        "released": (THREE.lease_is(holder=""), "waiting final"),
        "write not confirmed": ((THREE, {"leases": {}}), "waiting final"),
        "held by another": (THREE.lease_is(holder=ANOTHER_HOLDER), "blocked final"),
        "which has expired": (THREE.lease_is(holder=ANOTHER_HOLDER, renewed_at=TIMESTAMP - 41), "waiting final"),
        "which was never renewed": (THREE.lease_is(holder=ANOTHER_HOLDER, renewed_at=None), "waiting final"),
        "member disrupted": (DISRUPTED, "blocked"),
        "by this run": ((DISRUPTED, {"evicted": {"uid-zk-2"}}), "ok"),
        "member's node tainted": (tainted("node-3"), "blocked"),
        "own node tainted": (tainted("node-4").at(name="node-4"), "blocked"),
        "unrelated node tainted": (tainted("node-4"), "ok"),
        "harmless taint": (tainted("node-3", "dedicated"), "ok"),
        "taint only in the direct read": (tainted("node-1").also_read(nodes=seen(THREE.nodes)), "blocked"),
        "taint only in the list": (tainted("node-1").read("target_nodes", FAILED), "blocked"),
    }
)
def test_alone_gate(case, expected):
    assert summarize(evaluate(GateName.ALONE, case)) == expected


def test_accepted_disruption_opens_the_alone_gate_only_for_itself():
    accepted = {"accepted_disruptions": {evaluate(GateName.ALONE, DISRUPTED).evidence}}
    assert summarize(evaluate(GateName.ALONE, (DISRUPTED, accepted))) == "ok"
    assert summarize(evaluate(GateName.ALONE, (tainted("node-3"), accepted))) == "blocked"


def test_alone_gate_is_as_old_as_its_lease():
    assert evaluate(GateName.ALONE, THREE.read("leases", {"at": NOW - 1})).at == NOW - 1


@for_each(
    {
        "direct read": (THREE.read("nodes", STALE), NOW),
        "list": (THREE.read("target_nodes", FAILED).read("nodes", STALE), STALE["at"]),
    }
)
def test_gate_of_a_not_ready_node_is_as_old_as_the_read_that_shows_it(case, expected):
    assert evaluate(GateName.NO_ROLLOUT, case.node(ready=False)).at == expected


@for_each(
    {
        "uncordon": (STRANDED, ("blocked uncordon node-3", RemedyKind.CLUSTER_CHANGE)),
        "discard": (
            with_claim(THREE, bind_to("node-9")).pending("zk-2"),
            ("blocked discard-member default/zk-2", RemedyKind.CONFIRMATION),
        ),
    }
)
def test_remedy_for_a_moved_member_that_is_pending(case, expected):
    gate = evaluate(GateName.SETTLED, (case, MOVED))
    assert (summarize(gate), gate.remedy_kind) == expected


@for_each(
    {
        "observer": (make_case(3, 1).report("zk-3", ServerMode.FOLLOWER), ["2/3"]),
        "voter that observes": (THREE.report("zk-2", ServerMode.OBSERVER), ["1/3"]),
    }
)
def test_quorum_gate_shows_only_the_voters_that_count(case, expected):
    assert re.findall(r"\d/\d", evaluate(GateName.QUORUM, case).evidence) == expected


@for_each(
    {
        "two for quorum and spare": (FIVE.down("zk-3").down("zk-4"), False),
        "one by the lists in use": (with_lists(FIVE, zk1=3, zk2=3).down("zk-3").down("zk-4"), True),
    }
)
def test_remedy_asks_for_no_more_voters_than_are_needed(case, expected):
    assert ("1 of " in evaluate(GateName.QUORUM, case).remedy) is expected


@for_each({"uncordon": (ActionKind.UNCORDON, False), "override": (ActionKind.OVERRIDE, True)})
def test_only_an_override_is_a_mere_choice_of_the_user(case, expected):
    gate = Gate.blocked_until(Action(case, "target", "text"), GateName.QUORUM, "evidence", NOW)
    assert gate.remedy_kind.is_user_choice is expected


def test_eviction_of_a_single_server_without_a_voter_list_is_an_outage():
    assert is_unavoidable_outage(ONE.read("configs", FAILED).snapshot, ONE.ensemble, "uid-zk-0")
