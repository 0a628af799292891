"""The rules on which the gates and the review rest, as tables: rejoining, updates, data loss and disruptions."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_pod, make_storage
from tests.unit.maintenance.cases import (
    FAILED,
    MEMBER_SPEC,
    NOW,
    ONE,
    STALE,
    THREE,
    TWO,
    UNREAD,
    bind_to,
    crash,
    list_events,
    make_case,
    seen,
    under_controller,
    with_claim,
    with_data_on,
    with_revision,
    with_second_statefulset,
)
from zktui.core.kube.objects import Container, OwnerReference, PodSpec, Taint, VolumeClaim
from zktui.core.zookeeper.types import DataDirs, ServerMode, Zxid
from zktui.maintenance.engine.nodes import foreign_cordons
from zktui.maintenance.model.run import NodeStep
from zktui.safety.gates import data_loss, foreign_disruptions, rejoin, restart_checks, rollout_in_progress
from zktui.safety.gates.rejoin import StablePeriod
from zktui.safety.gates.return_in_place import iter_data_losses
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import UnacknowledgedFindingError
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.options import StopOptions
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Restart, Way
from zktui.safety.snapshot.member_queries import POLL_TIMEOUT
from zktui.safety.snapshot.restart_facts import RestartFacts

TIMED_OUT = THREE.report("zk-0", ServerMode.UNREACHABLE, duration=POLL_TIMEOUT)
BEHIND = THREE.report("zk-0", zxid=Zxid(0x100000001))
UNREADY = THREE.pod("zk-0", ready=False)


def with_interim_poll(age, mode=ServerMode.FOLLOWER):
    return THREE.also_read(interim_reports=(THREE.report("zk-0", mode, at=NOW - age).snapshot.reports,))


def track(case, previous):
    """Return what becomes of the stable period of zk-0."""
    periods = rejoin.track_members(case.snapshot, [case.ensemble], previous, NOW)
    return {NOW: "starts now", NOW - 9: "continues"}[periods["uid-zk-0"].since] if "uid-zk-0" in periods else "unstable"


@for_each(
    {
        "follower at the leader's zxid": (THREE, "starts now"),
        "follower behind the leader": (BEHIND, "unstable"),
        "follower that is behind but served a synced read": (BEHIND.also_read(synced={"uid-zk-0"}), "starts now"),
        "leader": (THREE.report("zk-0", ServerMode.LEADER).report("zk-1", ServerMode.FOLLOWER), "starts now"),
        "follower without a leader": (THREE.down("zk-1"), "unstable"),
        "stale reply despite a sync": (THREE.report("zk-0", at=NOW - 3).also_read(synced={"uid-zk-0"}), "unstable"),
    }
)
def test_stable_period_starts_once_a_member_has_caught_up(case, expected):
    assert track(case, {}) == expected


@for_each(
    {
        "reply after 5 s, even with a lagging zxid": row(BEHIND, last_reply_age=5, expected="continues"),
        "reply after more than 5 s": row(THREE, last_reply_age=5.1, expected="starts now"),
        "interim reply bridges a gap": row(with_interim_poll(age=4), last_reply_age=8, expected="continues"),
        "interim reply leaves a gap of 6 s": row(with_interim_poll(age=2), last_reply_age=8, expected="starts now"),
        "interim reply shows an election": (with_interim_poll(age=0.5, mode=ServerMode.LOOKING), "starts now"),
        "interim poll left the member out": (THREE.also_read(interim_reports=({},)), "continues"),
        "pod is not yet Ready": row(UNREADY, was_ready=False, expected="continues"),
        "pod is no longer Ready": (UNREADY, "starts now"),
        "pod is terminating": (THREE.terminating("zk-0"), "unstable"),
        "connection is refused": (THREE.report("zk-0", ServerMode.UNREACHABLE), "unstable"),
        "slow reply shows an election": (TIMED_OUT.report("zk-0", ServerMode.LOOKING), "unstable"),
        "timeout while the last reply is fresh": row(TIMED_OUT, last_reply_age=2, expected="continues"),
        "timeout once the last reply is stale": row(TIMED_OUT, last_reply_age=2.1, expected="unstable"),
    },
    last_reply_age=1,
    was_ready=True,
)
def test_stable_period_continues_only_while_a_member_is_seen_serving(case, last_reply_age, was_ready, expected):
    assert track(case, {"uid-zk-0": StablePeriod(NOW - 9, NOW - last_reply_age, was_ready)}) == expected


@for_each(
    {
        "Ready and stable for all of the dwell": row(THREE, has_rejoined=True),
        "stable for less than the dwell": row(THREE, dwell=9.1, has_rejoined=False),
        "stable but not Ready": row(THREE, ready=False, has_rejoined=False),
        "stable but the last query timed out": row(TIMED_OUT, has_rejoined=False),
    },
    ready=True,
    dwell=9,
)
def test_member_has_rejoined_once_ready_and_stable(case, ready, dwell, has_rejoined):
    periods = {"uid-zk-0": StablePeriod(NOW - 9, NOW - 1, ready)}
    assert rejoin.has_rejoined(case.snapshot, periods, "uid-zk-0", dwell, NOW) is has_rejoined


UPDATE = THREE.statefulset(update_revision="two")
ALL_PODS_UPDATED = UPDATE.members(labels={"controller-revision-hash": "two"})
NO_UPDATE = None
TWO_REVISIONS = under_controller(THREE).pod("zk-2", owner=OwnerReference("Deployment", "zk", "new"))


@for_each(
    {
        "update is complete": row(THREE, was_updating=True, expected=NO_UPDATE),
        "new revision outdates every pod": (UPDATE, 3),
        "pods below the partition do not count": (UPDATE.statefulset(partition=2), 1),
        "partition pauses the update": row(UPDATE.statefulset(partition=3), was_updating=True, expected=NO_UPDATE),
        "pod without a revision does not count": (with_revision(UPDATE, "zk-0", ""), 2),
        "StatefulSet without a revision": (THREE.statefulset(update_revision=""), NO_UPDATE),
        "OnDelete replaces no pod": (UPDATE.statefulset(update_strategy="OnDelete"), NO_UPDATE),
        "update lasts until the controller completes it": row(ALL_PODS_UPDATED, was_updating=True, expected=0),
        "no update begins without an outdated pod": (ALL_PODS_UPDATED, NO_UPDATE),
        "update lasts while pods are unreadable": row(UPDATE.read("pods", FAILED), was_updating=True, expected=0),
        "no update begins while pods are unreadable": (UPDATE.read("pods", FAILED), NO_UPDATE),
        "completed update lasts until pods are readable": row(
            THREE.read("pods", FAILED), was_updating=True, expected=0
        ),
        "update lasts while the StatefulSet is unreadable": row(
            THREE.read("statefulsets", FAILED), was_updating=True, expected=0
        ),
        "update ends when the StatefulSet is deleted": row(
            UPDATE.read("statefulsets", {"value": ()}), was_updating=True, expected=NO_UPDATE
        ),
        "Deployment's update ends without a read of StatefulSets": row(
            under_controller(UPDATE).read("statefulsets", UNREAD), was_updating=True, expected=NO_UPDATE
        ),
        "every pod of a Deployment with two revisions counts": (TWO_REVISIONS, 3),
    },
    was_updating=False,
)
def test_number_of_pods_that_an_update_has_yet_to_replace(case, was_updating, expected):
    pods = rollout_in_progress.find_outdated_pods(
        case.snapshot, case.ensemble, case.ensemble, was_updating=was_updating
    )
    assert (NO_UPDATE if pods is None else len(pods)) == expected


ROLLOUT = {"holder": "bob@desk/1 (rollout 1)"}


@for_each(
    {
        "no update": (THREE, None),
        "zktui rollout holds the Lease without an update": (THREE.lease_is(**ROLLOUT), None),
        "update driven by the controller": (UPDATE, "stop updating"),
        "update driven by a zktui rollout": (UPDATE.lease_is(**ROLLOUT), "warn updating"),
        "zktui rollout between two steps": (UPDATE.statefulset(partition=3).lease_is(**ROLLOUT), "warn updating"),
        "update paused by the partition": (UPDATE.statefulset(partition=3), "warn update-held"),
        "new revision under OnDelete": (UPDATE.statefulset(update_strategy="OnDelete"), None),
        "StatefulSet unreadable": (THREE.read("statefulsets", FAILED), "stop statefulset-unknown"),
        "Deployment with one revision": (under_controller(UPDATE), None),
        "Deployment with two revisions": (TWO_REVISIONS, "stop updating"),
    }
)
def test_finding_on_an_update(case, expected):
    finding = rollout_in_progress.check_update(case.snapshot, case.ensemble, case.ensemble)
    assert (finding and f"{finding.level} {finding.code}") == expected


def on_empty_dir(case):
    return with_data_on(case, empty_dirs=("data",))


@for_each(
    {
        "one of two peers serves": (on_empty_dir(THREE).down("zk-1"), False),
        "all peers are down with an emptyDir": (on_empty_dir(THREE).down("zk-1").down("zk-2"), True),
        "peer is terminating with an emptyDir": (on_empty_dir(TWO).terminating("zk-1"), True),
        "peer is down with a PVC": (with_claim(TWO).down("zk-1"), False),
        "peer is down with a hostPath": (with_data_on(TWO, host_paths=("data",)).down("zk-1"), False),
        "peer runs standalone with a PVC": (with_claim(TWO).report("zk-1", ServerMode.STANDALONE), True),
        "only an observer serves": (on_empty_dir(make_case(2, 1)).down("zk-1"), True),
        "peer observes, and there is no voter list": (on_empty_dir(make_case(1, 1)).change(config=None), True),
        "peer serves, but is not in the voter list": (on_empty_dir(TWO).change(config=ONE.config), True),
        "peer leads, and there is no voter list": (on_empty_dir(TWO).change(config=None), False),
        "observer never has the only copy": (
            on_empty_dir(TWO).change(config=None).report("zk-0", ServerMode.OBSERVER).down("zk-1"),
            False,
        ),
    }
)
def test_member_has_the_only_copy_of_the_data(case, expected):
    assert data_loss.is_only_copy(case.snapshot, case.ensemble, case.get_pod("zk-0")) is expected


LOG_DIR_IN_ENV = ONE.members(spec=PodSpec((Container("zookeeper", env=(("ZOO_DATA_LOG_DIR", "/log"),)),)))
HOST_PATH = with_data_on(ONE, host_paths=("data",))
NO_VOLUME = ONE.members(spec=replace(MEMBER_SPEC, durable_volumes=())).also_read(
    data_dirs={"uid-zk-0": DataDirs("/data", "/data")}
)
UNUSUAL_MOUNT = ONE.members(spec=replace(with_claim(ONE).pods[0].spec, mounts=(("data", "/unusual"),)))
UNUSUAL_WITH_SCRATCH = UNUSUAL_MOUNT.members(
    spec=replace(UNUSUAL_MOUNT.pods[0].spec, mounts=(("data", "/unusual"), ("tmp", "/scratch")), empty_dirs=("tmp",))
)
UNRELATED_CLAIM = VolumeClaim("default", "other", "claim", "pv", is_terminating=True)
LOSS = "stop data-loss:default/zk-0"


@for_each(
    {
        "emptyDir is lost with the pod": (on_empty_dir(ONE), [LOSS]),
        "emptyDir outlives the container": row(on_empty_dir(ONE), replaces_pod=False, expected=[]),
        "data on no volume is lost with the container": row(NO_VOLUME, replaces_pod=False, expected=[LOSS]),
        "hostPath is lost if the pod can change nodes": (HOST_PATH, [LOSS]),
        "hostPath is kept if node affinity pins the pod": (
            with_data_on(ONE, host_paths=("data",), node_affinity=bind_to("node-1")),
            [],
        ),
        "hostPath is kept if a local volume pins the pod": (
            with_data_on(with_claim(ONE, bind_to("node-1")), host_paths=("data",), claims=("data",)),
            [],
        ),
        "both directories of the only copy are unknown": (ONE, [LOSS]),
        "unrelated Terminating PVC is no loss": (
            crash(UNUSUAL_MOUNT).also_read(claims={"default": seen((UNRELATED_CLAIM,))}),
            [],
        ),
        "running server may write beside its PVC": (UNUSUAL_MOUNT, [LOSS]),
        "frozen server may have written beside its PVC": (UNUSUAL_MOUNT.down("zk-0"), [LOSS]),
        "crashed server may have its data on an emptyDir": (crash(UNUSUAL_WITH_SCRATCH), [LOSS]),
        "pod that never started has no data": (UNUSUAL_WITH_SCRATCH.pending("zk-0"), []),
        "dataLogDir of the only copy is unknown": (
            ONE.also_read(data_dirs={"uid-zk-0": DataDirs("/data")}),
            [LOSS],
        ),
        "unknown directories do not matter if peers have a copy": (THREE, []),
        "dataDir of the only copy is unknown": (LOG_DIR_IN_ENV, [LOSS]),
    },
    replaces_pod=True,
)
def test_data_loss_findings_on_a_restart(case, replaces_pod, expected):
    way = Way.REVISION if replaces_pod else Way.SIGNAL
    findings = iter_data_losses(case.snapshot, case.ensemble, case.pods[0], way)
    assert [f"{finding.level} {finding.code}" for finding in findings] == expected


@pytest.mark.parametrize("is_acknowledged", [False, True], ids=["unacknowledged", "acknowledged"])
def test_acknowledged_stop_becomes_a_warning_that_still_needs_its_code(is_acknowledged):
    case = on_empty_dir(ONE).also_read(storage={"uid-zk-0": make_storage(1)})
    codes = ("data-loss:default/zk-0", "disk-space") if is_acknowledged else ()
    findings = (
        data_loss.check_data_loss(case.snapshot, case.ensemble, case.pods[0], codes),
        *restart_checks.check_restart_facts(case.snapshot, case.ensemble, RestartFacts(), (), Restart.EVICTION, codes),
    )
    for finding in findings:
        assert finding.level is (FindingLevel.WARN if is_acknowledged else FindingLevel.STOP)
        other = Finding(FindingLevel.WARN, "", code="other")
        Review(StopOptions().acknowledge([finding.code]), (finding, other)).require_start()
        with pytest.raises(UnacknowledgedFindingError):
            Review(StopOptions().acknowledge(["other"]), (finding,)).require_start()


@for_each(
    {
        "warning": row(FindingLevel.WARN, can_start=True),
        "stop that cannot be acknowledged": row(FindingLevel.STOP, can_start=False),
        "unacknowledged stop": row(FindingLevel.STOP, needs_code=True, can_start=False, unacknowledged=1),
        "acknowledged stop is a warning": row(FindingLevel.WARN, needs_code=True, codes={"code"}, can_start=True),
    },
    needs_code=False,
    codes=(),
    unacknowledged=0,
)
def test_plan_can_start_only_without_a_stop(case, needs_code, codes, can_start, unacknowledged):
    finding = Finding(case, "", code="code", needs_acknowledgment=needs_code)
    plan = replace(THREE.given(acknowledged=codes).context.run.plan, findings=(finding,))
    assert (plan.can_start, len(plan.unacknowledged)) == (can_start, unacknowledged)


def tainted(case, name, key):
    return case.node(name, taints=(Taint(key, "NoSchedule"),))


@for_each(
    {
        "autoscaler on the drained node": row(tainted(THREE, "node-1", "karpenter.sh/disrupted"), disruptions=[]),
        "autoscaler on a peer's node": row(tainted(THREE, "node-2", "karpenter.sh/disrupted"), disruptions=["taint"]),
        "drained node is marked out of service": row(
            tainted(THREE, "node-1", "node.kubernetes.io/out-of-service"), disruptions=["taint"]
        ),
    }
)
def test_only_an_autoscaler_may_remove_the_drained_node(case, disruptions):
    reasons = foreign_disruptions.find_foreign_disruptions(case.snapshot, case.ensemble, frozenset(), drained="node-1")
    assert [reason.code for reason in reasons] == disruptions


@for_each(
    {
        "kured waits to reboot the node": (foreign_disruptions.KURED_TAINT, ["kured"]),
        "autoscaler may delete the node": ("DeletionCandidateOfClusterAutoscaler", ["candidate"]),
        "ordinary taint is no notice": ("a", []),
    }
)
def test_notice_of_a_later_disruption_is_journaled_once(case, expected):
    case = tainted(THREE, "node-2", case)
    assert [
        reason.code for reason in foreign_disruptions.find_disruption_notices(case.snapshot, ["node-2"])
    ] == expected
    ctx = case.apply(foreign_cordons.track_foreign_cordons)
    foreign_cordons.track_foreign_cordons(ctx)
    assert list_events(ctx) == ["disruption-notice"] * len(expected)


STARTED = THREE.cordon_state(initial=frozenset())
SPARE_CORDONED = STARTED.cordoned_by("", "node-4")


@for_each(
    {
        "new cordon of a member's node counts": (STARTED.cordoned_by("", "node-2"), ["node-2"]),
        "cordon in the run's first read is ignored": (THREE.cordoned_by("", "node-2"), []),
        "older cordon is ignored": (THREE.cordoned_by("", "node-2").cordon_state(initial=frozenset({"node-2"})), []),
        "cordon in a stale node list is ignored": (STARTED.cordoned_by("", "node-2").read("nodes", STALE), []),
        "cordon while the run ends is ignored": (STARTED.cordoned_by("", "node-2").state(closing=RunStatus.DONE), []),
        "run's own cordon is ignored": (STARTED.own_cordon(NodeStep.DRAIN), []),
        "run's unconfirmed cordon is ignored": (
            STARTED.cordoned_by("").cordon_state(unconfirmed=frozenset({"node-1"})),
            [],
        ),
        "cordon of an unrelated node is ignored": (SPARE_CORDONED, []),
        "cordon of a node yet to be drained counts": (SPARE_CORDONED.at(name="node-4"), ["node-4"]),
        "cordon of a drained node is ignored": (SPARE_CORDONED.at(NodeStep.HOLD, "node-4"), []),
    }
)
def test_cordon_that_may_begin_another_drain(case, expected):
    ctx = case.apply(foreign_cordons.track_foreign_cordons)
    assert [reason.subject for reason in foreign_cordons.find_foreign_drains(ctx)] == expected


def test_update_of_a_statefulset_concerns_only_its_own_pods():
    case = with_second_statefulset(THREE, current_revision="two", update_revision="two")
    group = case.ensemble.owner_groups[1]
    assert rollout_in_progress.find_outdated_pods(case.snapshot, case.ensemble, group, was_updating=False) is None
    assert rollout_in_progress.check_update(case.snapshot, case.ensemble, group) is None


@for_each(
    {
        "all members are up": row(UPDATE, flags=[]),
        "a member is down": row(UPDATE.down("zk-0"), flags=["--acknowledge", "degraded"]),
    }
)
def test_command_that_resumes_a_paused_update_acknowledges_only_what_it_must(case, flags):
    case = with_second_statefulset(case.statefulset(partition=3))
    case = case.add(make_pod("zk-b-0", owner_uid="sts-b"))
    case = case.change(reports={**case.reports, "uid-zk-b-0": case.reports["uid-zk-2"]})
    finding = rollout_in_progress.check_update(case.snapshot, case.ensemble, case.ensemble.owner_groups[0])
    assert finding.command.split() == ["zktui", "rollout", "resume", "zk", *flags]


def test_update_in_progress_is_not_paused():
    assert not rollout_in_progress.describe_paused_update(UPDATE.ensemble.statefulset, UPDATE.pods)


@for_each(
    {
        "emptyDir is lost before the node is deleted": row(
            on_empty_dir(ONE), loses_node=True, says="would lose its data: "
        ),
        "hostPath is lost when the node is deleted": row(
            HOST_PATH, loses_node=True, says="would lose its data when node-1 is deleted"
        ),
        "hostPath beside an emptyDir is lost when the node is deleted": row(
            ONE.members(
                spec=PodSpec(mounts=(("a", "/a"), ("b", "/b")), empty_dirs=("a",), host_paths=("b",))
            ).also_read(data_dirs={"uid-zk-0": DataDirs("/a", "/b")}),
            loses_node=True,
            says="when node-1 is deleted",
        ),
        "hostPath is left behind on a node that stays": row(HOST_PATH, says="would lose its data on any other node: "),
        "peer's unknown state leaves the loss certain": row(
            on_empty_dir(TWO).report("zk-1", ServerMode.UNKNOWN), says="would lose"
        ),
        "member's own unknown state makes the loss uncertain": row(
            on_empty_dir(TWO).down("zk-1").report("zk-0", ServerMode.UNKNOWN), says="could lose"
        ),
    },
    loses_node=False,
)
def test_data_loss_is_stated_no_more_certainly_than_it_is_known(case, loses_node, says):
    assert says in data_loss.data_loss_reason(case.snapshot, case.ensemble, case.pods[0], loses_node=loses_node)
