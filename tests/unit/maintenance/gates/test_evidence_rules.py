"""The rules on which the gates and the review rest, as tables: rejoining, updates, data loss and disruptions."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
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
    list_events,
    make_case,
    under_controller,
    with_claim,
    with_data_on,
    with_revision,
    with_second_statefulset,
)
from zktui.core.kube.objects import Container, OwnerReference, PodSpec, Taint
from zktui.core.zookeeper.types import DataDirs, ServerMode, Zxid
from zktui.maintenance.gates import data_loss, foreign_disruptions, rejoin, restart_checks, rollout_in_progress
from zktui.maintenance.model.errors import UnacknowledgedFindingError
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.model.run import NodeStep, RunStatus
from zktui.maintenance.snapshot.dependencies import Restart
from zktui.maintenance.snapshot.member_queries import POLL_TIMEOUT
from zktui.maintenance.snapshot.restart_facts import RestartFacts
from zktui.maintenance.state.run_state import StablePeriod

EARLIER = StablePeriod(NOW - 9, NOW - 1, ready=True)
TIMED_OUT = THREE.report("zk-0", ServerMode.UNREACHABLE, duration=POLL_TIMEOUT)
BEHIND = THREE.report("zk-0", zxid=Zxid(0x100000001))
SEEN_8_SECONDS_AGO = replace(EARLIER, last_seen=NOW - 8)


def with_interim_poll(age, mode=ServerMode.FOLLOWER):
    return THREE.also_read(interim_reports=(THREE.report("zk-0", mode, at=NOW - age).snapshot.reports,))


@for_each(
    {
        "in sync": ((THREE, None), 0),
        "behind": ((BEHIND, None), None),
        "but has synced": ((BEHIND.also_read(synced={"uid-zk-0"}), None), 0),
        "leader": ((THREE.report("zk-0", ServerMode.LEADER).report("zk-1", ServerMode.FOLLOWER), None), 0),
        "no leader": ((THREE.down("zk-1"), None), None),
        "stale reply": ((THREE.report("zk-0", at=NOW - 3).also_read(synced={"uid-zk-0"}), None), None),
        "continues": ((BEHIND, replace(EARLIER, last_seen=NOW - 5)), 9),
        "gap between replies": ((THREE, replace(EARLIER, last_seen=NOW - 5.1)), 0),
        "an interim reply bridges a gap": ((with_interim_poll(4), SEEN_8_SECONDS_AGO), 9),
        "an interim reply comes too late": ((with_interim_poll(2), SEEN_8_SECONDS_AGO), 0),
        "an interim reply shows it down": ((with_interim_poll(0.5, ServerMode.LOOKING), EARLIER), 0),
        "not yet Ready": ((THREE.pod("zk-0", ready=False), replace(EARLIER, ready=False)), 9),
        "no longer Ready": ((THREE.pod("zk-0", ready=False), EARLIER), 0),
        "terminating": ((THREE.terminating("zk-0"), EARLIER), None),
        "refused": ((THREE.report("zk-0", ServerMode.UNREACHABLE), EARLIER), None),
        "slow to say that it is down": ((TIMED_OUT.report("zk-0", ServerMode.LOOKING), EARLIER), None),
        "timed out": ((TIMED_OUT, replace(EARLIER, last_seen=NOW - 2)), 9),
        "for longer than a reply is valid": ((TIMED_OUT, replace(EARLIER, last_seen=NOW - 2.1)), None),
    }
)
def test_seconds_for_which_a_member_has_been_stable(case, expected):
    case, previous = case
    periods = rejoin.track_members(case.snapshot, [case.ensemble], {"uid-zk-0": previous} if previous else {}, NOW)
    assert (NOW - periods["uid-zk-0"].since if "uid-zk-0" in periods else None) == expected


@for_each(
    {
        "stable": ((THREE, EARLIER, 9), True),
        "not for long enough": ((THREE, EARLIER, 9.1), False),
        "not Ready": ((THREE, replace(EARLIER, ready=False), 9), False),
        "last query timed out": ((TIMED_OUT, EARLIER, 9), False),
    }
)
def test_has_rejoined(case, expected):
    assert rejoin.has_rejoined(case[0].snapshot, {"uid-zk-0": case[1]}, "uid-zk-0", case[2], NOW) is expected


UPDATE = THREE.statefulset(update_revision="two")
REPLACED = UPDATE.members(labels={"controller-revision-hash": "two"})
TWO_REVISIONS = under_controller(THREE).pod("zk-2", owner=OwnerReference("Deployment", "zk", "new"))


@for_each(
    {
        "none": ((THREE, True), None),
        "begun": ((UPDATE, False), 3),
        "from the partition on": ((UPDATE.statefulset(partition=2), False), 1),
        "paused": ((UPDATE.statefulset(partition=3), True), None),
        "pod without a revision": ((with_revision(UPDATE, "zk-0", ""), False), 2),
        "StatefulSet without a revision": ((THREE.statefulset(update_revision=""), False), None),
        "OnDelete": ((UPDATE.statefulset(update_strategy="OnDelete"), False), None),
        "being completed": ((REPLACED, True), 0),
        "but never seen to begin": ((REPLACED, False), None),
        "pods unreadable": ((UPDATE.read("pods", FAILED), True), 0),
        "and none was known": ((UPDATE.read("pods", FAILED), False), None),
        "pods unreadable after it": ((THREE.read("pods", FAILED), True), 0),
        "StatefulSet unreadable": ((THREE.read("statefulsets", FAILED), True), 0),
        "StatefulSet deleted": ((UPDATE.read("statefulsets", {"value": ()}), True), None),
        "Deployment": ((under_controller(UPDATE).read("statefulsets", UNREAD), True), None),
        "with two revisions": ((TWO_REVISIONS, False), 3),
    }
)
def test_number_of_pods_that_an_update_has_yet_to_replace(case, expected):
    case, was_updating = case
    pods = rollout_in_progress.find_outdated_pods(
        case.snapshot, case.ensemble, case.ensemble, was_updating=was_updating
    )
    assert (None if pods is None else len(pods)) == expected


ROLLOUT = {"holder": "bob@desk/1 (rollout 1)"}


@for_each(
    {
        "none": (THREE, None),
        "rollout without an update": (THREE.lease_is(**ROLLOUT), None),
        "by the controller": (UPDATE, "stop updating"),
        "by a rollout": (UPDATE.lease_is(**ROLLOUT), "warn updating"),
        "between its steps": (UPDATE.statefulset(partition=3).lease_is(**ROLLOUT), "warn updating"),
        "paused": (UPDATE.statefulset(partition=3), "warn update-held"),
        "OnDelete": (UPDATE.statefulset(update_strategy="OnDelete"), None),
        "StatefulSet unreadable": (THREE.read("statefulsets", FAILED), "stop statefulset-unknown"),
        "Deployment": (under_controller(UPDATE), None),
        "with two revisions": (TWO_REVISIONS, "stop updating"),
    }
)
def test_finding_on_an_update(case, expected):
    finding = rollout_in_progress.check_update(case.snapshot, case.ensemble, case.ensemble)
    assert (finding and f"{finding.level} {finding.code}") == expected


def on_empty_dir(case):
    return with_data_on(case, empty_dirs=("data",))


@for_each(
    {
        "another voter serves": (on_empty_dir(THREE).down("zk-1"), False),
        "the others are down": (on_empty_dir(THREE).down("zk-1").down("zk-2"), True),
        "or terminating": (on_empty_dir(TWO).terminating("zk-1"), True),
        "down with a PVC": (with_claim(TWO).down("zk-1"), False),
        "down with a hostPath": (with_data_on(TWO, host_paths=("data",)).down("zk-1"), False),
        "standalone with a PVC": (with_claim(TWO).report("zk-1", ServerMode.STANDALONE), True),
        "only an observer serves": (on_empty_dir(make_case(2, 1)).down("zk-1"), True),
        "by its own word": (on_empty_dir(make_case(1, 1)).change(config=None), True),
        "an unlisted server serves": (on_empty_dir(TWO).change(config=ONE.config), True),
        "a follower serves, no list": (on_empty_dir(TWO).change(config=None), False),
        "itself an observer": (
            on_empty_dir(TWO).change(config=None).report("zk-0", ServerMode.OBSERVER).down("zk-1"),
            False,
        ),
    }
)
def test_only_copy_of_the_data(case, expected):
    assert data_loss.is_only_copy(case.snapshot, case.ensemble, case.get_pod("zk-0")) is expected


HOST_PATH = with_data_on(ONE, host_paths=("data",))
NO_VOLUME = ONE.members(spec=replace(MEMBER_SPEC, durable_volumes=())).also_read(
    data_dirs={"uid-zk-0": DataDirs("/data", "/data")}
)
LOSS, UNKNOWN_DIRS = "stop data-loss:default/zk-0", "warn data-dirs-unknown"


@for_each(
    {
        "emptyDir, new pod": ((on_empty_dir(ONE), True), [LOSS]),
        "emptyDir, new container": ((on_empty_dir(ONE), False), []),
        "no volume, new container": ((NO_VOLUME, False), [LOSS]),
        "hostPath": ((HOST_PATH, True), [LOSS]),
        "pinned by node affinity": (
            (with_data_on(ONE, host_paths=("data",), node_affinity=bind_to("node-1")), True),
            [],
        ),
        "pinned by another volume": (
            (with_data_on(with_claim(ONE, bind_to("node-1")), host_paths=("data",), claims=("data",)), True),
            [],
        ),
        "directories unknown": ((ONE, True), [UNKNOWN_DIRS]),
        "log directory unknown": ((ONE.also_read(data_dirs={"uid-zk-0": DataDirs("/data")}), True), [UNKNOWN_DIRS]),
        "unknown, but replicated": ((THREE, True), []),
        "data directory unknown": (
            (ONE.members(spec=PodSpec((Container("zookeeper", env=(("ZOO_DATA_LOG_DIR", "/log"),)),))), True),
            [UNKNOWN_DIRS],
        ),
    }
)
def test_findings_on_a_restart(case, expected):
    case, replaces_pod = case
    findings = restart_checks.check_restarts(case.snapshot, case.ensemble, case.pods[:1], replaces_pod=replaces_pod)
    assert [f"{finding.level} {finding.code}" for finding in findings] == expected


@pytest.mark.parametrize("is_acknowledged", [False, True])
def test_acknowledged_stop_becomes_a_warning_that_still_needs_its_code(is_acknowledged):
    case = on_empty_dir(ONE).also_read(storage={"uid-zk-0": make_storage(1)})
    codes = ("data-loss:default/zk-0", "disk-space") if is_acknowledged else ()
    findings = (
        data_loss.check_data_loss(case.snapshot, case.ensemble, case.pods[0], codes),
        *restart_checks.check_restart_facts(case.snapshot, case.ensemble, RestartFacts(), (), Restart.EVICTION, codes),
    )
    for finding in findings:
        assert finding.level is (FindingLevel.WARN if is_acknowledged else FindingLevel.STOP)
        restart_checks.require_acknowledged([finding, Finding(FindingLevel.WARN, "", code="other")], [finding.code])
        with pytest.raises(UnacknowledgedFindingError):
            restart_checks.require_acknowledged([finding], ["other"])


@for_each(
    {
        "warning": ((FindingLevel.WARN, False, ()), (True, 0)),
        "stop": ((FindingLevel.STOP, False, ()), (False, 0)),
        "to be acknowledged": ((FindingLevel.STOP, True, ()), (False, 1)),
        "acknowledged": ((FindingLevel.WARN, True, {"code"}), (True, 0)),
    }
)
def test_plan_can_start_only_without_a_stop(case, expected):
    finding = Finding(case[0], "", code="code", needs_acknowledgment=case[1])
    plan = replace(THREE.given(acknowledged=case[2]).context.run.plan, findings=(finding,))
    assert (plan.can_start, len(plan.unacknowledged)) == expected


def tainted(case, name, key):
    return case.node(name, taints=(Taint(key, "NoSchedule"),))


@for_each(
    {
        "autoscaler on the drained node": (tainted(THREE, "node-1", "karpenter.sh/disrupted"), 0),
        "on another": (tainted(THREE, "node-2", "karpenter.sh/disrupted"), 1),
        "shutdown of the drained node": (tainted(THREE, "node-1", "node.kubernetes.io/out-of-service"), 1),
    }
)
def test_only_an_autoscaler_may_remove_the_drained_node(case, expected):
    assert (
        len(foreign_disruptions.find_foreign_disruptions(case.snapshot, case.ensemble, frozenset(), "node-1"))
        == expected
    )


@for_each(
    {
        "kured": (foreign_disruptions.KURED_TAINT, ["kured"]),
        "autoscaler": ("DeletionCandidateOfClusterAutoscaler", ["candidate"]),
        "other": ("a", []),
    }
)
def test_notice_of_a_later_disruption_is_journaled_once(case, expected):
    case = tainted(THREE, "node-2", case)
    assert [
        reason.code for reason in foreign_disruptions.find_disruption_notices(case.snapshot, ["node-2"])
    ] == expected
    ctx = case.apply(foreign_disruptions.track_foreign_cordons)
    foreign_disruptions.track_foreign_cordons(ctx)
    assert list_events(ctx) == ["disruption-notice"] * len(expected)


STARTED = THREE.cordon_state(initial=frozenset())
SPARE_CORDONED = STARTED.cordoned_by("", "node-4")


@for_each(
    {
        "member's node": (STARTED.cordoned_by("", "node-2"), ["node-2"]),
        "in the first snapshot": (THREE.cordoned_by("", "node-2"), []),
        "before the run": (THREE.cordoned_by("", "node-2").cordon_state(initial=frozenset({"node-2"})), []),
        "stale list": (STARTED.cordoned_by("", "node-2").read("nodes", STALE), []),
        "while the run ends": (STARTED.cordoned_by("", "node-2").state(closing=RunStatus.DONE), []),
        "own": (STARTED.own_cordon(NodeStep.DRAIN), []),
        "possibly own": (STARTED.cordoned_by("").cordon_state(unconfirmed=frozenset({"node-1"})), []),
        "unrelated node": (SPARE_CORDONED, []),
        "later node": (SPARE_CORDONED.at(name="node-4"), ["node-4"]),
        "drained node": (SPARE_CORDONED.at(NodeStep.HOLD, "node-4"), []),
    }
)
def test_cordon_that_may_begin_another_drain(case, expected):
    ctx = case.apply(foreign_disruptions.track_foreign_cordons)
    assert [reason.subject for reason in foreign_disruptions.find_foreign_drains(ctx)] == expected


def test_update_of_a_statefulset_concerns_only_its_own_pods():
    case = with_second_statefulset(THREE, current_revision="two", update_revision="two")
    group = case.ensemble.owner_groups[1]
    assert rollout_in_progress.find_outdated_pods(case.snapshot, case.ensemble, group, was_updating=False) is None
    assert rollout_in_progress.check_update(case.snapshot, case.ensemble, group) is None


@for_each({"all up": (lambda case: case, False), "one down": (lambda case: case.down("zk-0"), True)})
def test_command_that_resumes_a_paused_update_overrides_only_what_it_must(case, expected):
    case = case(with_second_statefulset(UPDATE.statefulset(partition=3)))
    case = case.add(make_pod("zk-b-0", owner_uid="sts-b"))
    case = case.change(reports={**case.reports, "uid-zk-b-0": case.reports["uid-zk-2"]})
    finding = rollout_in_progress.check_update(case.snapshot, case.ensemble, case.ensemble.owner_groups[0])
    assert ("--override" in finding.command.split()) is expected


def test_update_in_progress_is_not_paused():
    assert not rollout_in_progress.describe_paused_update(UPDATE.ensemble.statefulset, UPDATE.pods)


@for_each(
    {
        "on its volume": ((on_empty_dir(ONE), True), "would lose its data: "),
        "on its node": ((HOST_PATH, True), "would lose its data when node-1 is deleted"),
        "on both": (
            (
                ONE.members(
                    spec=PodSpec(mounts=(("a", "/a"), ("b", "/b")), empty_dirs=("a",), host_paths=("b",))
                ).also_read(data_dirs={"uid-zk-0": DataDirs("/a", "/b")}),
                True,
            ),
            "when node-1 is deleted",
        ),
        "node stays": ((HOST_PATH, False), "would lose its data: "),
        "another is unknown": ((on_empty_dir(TWO).report("zk-1", ServerMode.UNKNOWN), False), "would lose"),
        "itself is unknown": ((on_empty_dir(TWO).down("zk-1").report("zk-0", ServerMode.UNKNOWN), False), "could lose"),
    }
)
def test_data_loss_is_stated_no_more_certainly_than_it_is_known(case, expected):
    case, loses_node = case
    assert expected in data_loss.data_loss_reason(case.snapshot, case.ensemble, case.pods[0], loses_node=loses_node)
