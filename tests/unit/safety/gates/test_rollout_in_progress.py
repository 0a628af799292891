"""Tests of the No rollout gate during a StatefulSet update: active rollouts, held updates and minReadySeconds."""

import re
from collections.abc import Mapping

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_pod, make_statefulset
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.safety.gates.gate_inputs import BLOCKED, LEASE, OK, WAITING, GateCase
from zktui.core.kube.availability import describe_not_yet_available, find_pods_not_yet_available
from zktui.core.kube.objects import Lease, Pod
from zktui.safety.gates.rollout_in_progress import check_update
from zktui.safety.lease.holder import OperationKind, format_holder
from zktui.safety.model.finding import ActionKind, FindingLevel
from zktui.safety.model.gate import GateName
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation

OLD_REVISION, NEW_REVISION = "zk-1", "zk-2"
ROLLOUT_LEASE = Lease(
    NAMESPACE, LEASE.name, "u", "8", format_holder("bob@desk/7", OperationKind.ROLLOUT, "20260101-1"), 40
)


def set_revisions(case: GateCase, revisions: Mapping[str, str], **overrides: object) -> None:
    """Give the members these revisions. The StatefulSet's update revision is `NEW_REVISION` unless overridden."""
    fields = {"update_revision": NEW_REVISION, "current_revision": OLD_REVISION, "updated_replicas": 0} | overrides
    update_revision = fields["update_revision"]
    fields["updated_replicas"] = sum(r == update_revision for r in revisions.values())
    case.set_statefulset(**fields)
    previous_edit = case.edit

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        snapshot = previous_edit(snapshot)
        pods = {key: replace(r, value=tuple(map(relabel, r.value or ()))) for key, r in snapshot.pods.items()}
        return replace(snapshot, pods=pods)

    def relabel(pod: Pod) -> Pod:
        return replace(pod, labels={**pod.labels, "controller-revision-hash": revisions[pod.name]})

    case.edit = edit


PARTLY_UPDATED = {"zk-0": OLD_REVISION, "zk-1": OLD_REVISION, "zk-2": NEW_REVISION}


def test_active_rollout_closes_gate_between_its_steps() -> None:
    case = GateCase()
    set_revisions(case, PARTLY_UPDATED, partition=2)
    case.world.leases[NAMESPACE] = ROLLOUT_LEASE
    gate = case.evaluate(GateName.NO_ROLLOUT)
    assert gate.status is WAITING and "bob@desk/7" in gate.evidence
    finding = check_update(case.read_snapshot(), case.world.get_ensemble(), case.world.get_ensemble())
    assert finding is not None and finding.level is FindingLevel.WARN
    assert "bob@desk/7" in finding.text


def test_held_update_without_rollout_warns_and_leaves_gate_open() -> None:
    case = GateCase()
    set_revisions(case, PARTLY_UPDATED, partition=2)
    for name in PARTLY_UPDATED:
        assert case.evaluate(GateName.NO_ROLLOUT, name).status is OK
    finding = check_update(case.read_snapshot(), case.world.get_ensemble(), case.world.get_ensemble())
    assert finding is not None and (finding.level, finding.code) == (FindingLevel.WARN, "update-held")
    assert "partition 2" in finding.text and re.findall(r"zk-\d", finding.text) == ["zk-0", "zk-1"]


def test_member_that_would_change_revision_requires_override() -> None:
    """After `zktui rollout pause`, zk-2 is below the partition and would return to the old template."""
    case = GateCase()
    set_revisions(case, PARTLY_UPDATED, partition=3)
    gate = case.evaluate(GateName.NO_ROLLOUT, "zk-2")
    assert gate.status is BLOCKED and gate.action is not None
    assert (gate.action.kind, gate.action.target) == (ActionKind.OVERRIDE, "zk-2")
    assert case.evaluate(GateName.NO_ROLLOUT, "zk-0").status is OK


def test_rollback_counts_as_update_in_progress() -> None:
    case = GateCase()
    set_revisions(case, PARTLY_UPDATED, update_revision=OLD_REVISION)
    gate = case.evaluate(GateName.NO_ROLLOUT)
    assert gate.status is WAITING and "2/3" in gate.evidence
    finding = check_update(case.read_snapshot(), case.world.get_ensemble(), case.world.get_ensemble())
    assert finding is not None and finding.level is FindingLevel.STOP


def test_partition_counts_from_first_ordinal() -> None:
    """With ordinals that start at 1, partition 1 leaves zk-1 unchanged."""
    case = GateCase()
    set_revisions(
        case, {"zk-0": NEW_REVISION, "zk-1": OLD_REVISION, "zk-2": NEW_REVISION}, partition=1, first_ordinal=1
    )
    assert case.evaluate(GateName.NO_ROLLOUT, "zk-1").status is OK


def test_no_finding_without_update() -> None:
    case = GateCase()
    case.world.leases[NAMESPACE] = ROLLOUT_LEASE
    assert check_update(case.read_snapshot(), case.world.get_ensemble(), case.world.get_ensemble()) is None
    assert case.evaluate(GateName.NO_ROLLOUT).status is OK


# -- minReadySeconds --


@pytest.mark.parametrize(("seconds", "available", "expected"), [(0, 0, []), (30, 3, []), (30, 2, ["zk-1"]), (30, 0, 3)])
def test_most_recently_ready_pods_are_not_yet_available(
    seconds: int, available: int, expected: list[str] | int
) -> None:
    owner = make_statefulset(min_ready_seconds=seconds, available_replicas=available)
    pods = [make_pod(f"zk-{n}", ready_since=at) for n, at in enumerate((100.0, 900.0, 200.0))]
    names = [p.name for p in find_pods_not_yet_available(owner, pods)]
    assert (len(names) if isinstance(expected, int) else names) == expected
    assert bool(describe_not_yet_available(owner, pods)) is bool(expected)


def test_terminating_pod_is_counted_but_not_awaited() -> None:
    owner = make_statefulset(min_ready_seconds=30, available_replicas=2)
    pods = [
        make_pod("zk-0", ready_since=1.0),
        make_pod("zk-1", ready_since=2.0, deleting_since=9.0),
        make_pod("zk-2", ready_since=3.0),
    ]
    assert [p.name for p in find_pods_not_yet_available(owner, pods)] == ["zk-2"]


def test_no_rollout_gate_waits_for_member_that_is_not_yet_available() -> None:
    case = GateCase()
    case.set_statefulset(min_ready_seconds=30, available_replicas=2)
    previous_edit = case.edit

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        snapshot = previous_edit(snapshot)
        key = case.world.get_ensemble().key
        pods = tuple(replace(p, ready_since=900.0 if p.name == "zk-2" else 1.0) for p in snapshot.pods[key].value or ())
        return replace(snapshot, pods={key: Observation(snapshot.at, pods, "")})

    case.edit = edit
    gate = case.evaluate(GateName.NO_ROLLOUT)
    assert gate.status is WAITING and "zk-2" in gate.evidence and "minReadySeconds" in gate.evidence
    assert case.evaluate(GateName.NO_ROLLOUT, "zk-2").status is OK, "the evicted member itself need not be available"
