"""An update of the StatefulSet in the way of a maintenance: who drives it, what is held, who is not available yet."""

from __future__ import annotations

from collections.abc import Mapping

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import pod, statefulset
from tests.unit.maintenance.gates.test_evaluate import BLOCKED, LEASE, OK, WAITING, Case
from tests.unit.maintenance.sim.cluster import NAMESPACE
from zktui.core.kube.availability import describe_not_yet_available, find_pods_not_yet_available
from zktui.core.kube.objects import Lease, Pod
from zktui.maintenance.gates.rollout_in_progress import check_update
from zktui.maintenance.model.run import ActionKind, FindingLevel, GateName
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.maintenance.state.lease import OperationKind, format_holder

OLD, NEW = "zk-1", "zk-2"
DRIVER = Lease(NAMESPACE, LEASE.name, "u", "8", format_holder("bob@desk/7", OperationKind.ROLLOUT, "20260101-1"), 40)


def updated(case: Case, revisions: Mapping[str, str], **owner: object) -> None:
    """Members with these revisions, under a StatefulSet whose newest is NEW unless `owner` says otherwise."""
    fields = {"update_revision": NEW, "current_revision": OLD, "updated_replicas": 0} | owner
    newest = fields["update_revision"]
    fields["updated_replicas"] = sum(r == newest for r in revisions.values())
    case.owner(**fields)
    before = case.edit

    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        facts = before(facts)
        found = {key: replace(r, value=tuple(map(relabelled, r.value or ()))) for key, r in facts.pods.items()}
        return replace(facts, pods=found)

    def relabelled(one: Pod) -> Pod:
        return replace(one, labels={**one.labels, "controller-revision-hash": revisions[one.name]})

    case.edit = edit


HALF = {"zk-0": OLD, "zk-1": OLD, "zk-2": NEW}


def test_an_update_that_somebody_drives_closes_the_gate_between_its_steps_too() -> None:
    case = Case()
    updated(case, HALF, partition=2)
    case.world.leases[NAMESPACE] = DRIVER
    gate = case.gate(GateName.RECOVERY)
    assert gate.status is WAITING and "bob@desk/7 is rolling out an update" in gate.evidence
    finding = check_update(case.facts(), case.world.ensemble(), case.world.ensemble())
    assert finding is not None and finding.level is FindingLevel.WARN
    assert "bob@desk/7 is rolling out an update" in finding.text and "waits until it ends" in finding.text


def test_a_held_update_that_nobody_drives_is_named_and_members_keep_their_revision() -> None:
    case = Case()
    updated(case, HALF, partition=2)
    for name in HALF:
        assert case.gate(GateName.RECOVERY, name).status is OK
    finding = check_update(case.facts(), case.world.ensemble(), case.world.ensemble())
    assert finding is not None and (finding.level, finding.code) == (FindingLevel.WARN, "update-held")
    assert "held at partition 2, with zk-0, zk-1 on another revision, and not in progress" in finding.text


def test_who_would_come_back_with_another_revision_than_its_own_takes_its_name() -> None:
    """Held at once by `zktui rollout pause`: zk-2 is below the partition, and goes back to the old template."""
    case = Case()
    updated(case, HALF, partition=3)
    gate = case.gate(GateName.RECOVERY, "zk-2")
    assert gate.status is BLOCKED and gate.action is not None
    assert (gate.action.kind, gate.action.target) == (ActionKind.OVERRIDE, "zk-2")
    assert case.gate(GateName.RECOVERY, "zk-0").status is OK


def test_an_update_that_is_undone_goes_on_though_its_revision_is_no_newer_one() -> None:
    case = Case()
    updated(case, HALF, update_revision=OLD)
    gate = case.gate(GateName.RECOVERY)
    assert gate.status is WAITING and "a rolling update is in progress (2 of 3 updated)" in gate.evidence
    finding = check_update(case.facts(), case.world.ensemble(), case.world.ensemble())
    assert finding is not None and finding.level is FindingLevel.STOP


def test_a_partition_counts_from_the_first_ordinal() -> None:
    """With ordinals from 1, partition 1 leaves zk-1 as it is."""
    case = Case()
    updated(case, {"zk-0": NEW, "zk-1": OLD, "zk-2": NEW}, partition=1, first_ordinal=1)
    assert case.gate(GateName.RECOVERY, "zk-1").status is OK


def test_no_update_is_no_finding() -> None:
    case = Case()
    case.world.leases[NAMESPACE] = DRIVER
    assert check_update(case.facts(), case.world.ensemble(), case.world.ensemble()) is None
    assert case.gate(GateName.RECOVERY).status is OK


# -- minReadySeconds --


@pytest.mark.parametrize(("seconds", "available", "names"), [(0, 0, []), (30, 3, []), (30, 2, ["zk-1"]), (30, 0, 3)])
def test_who_became_ready_last_is_who_the_controller_does_not_count(
    seconds: int, available: int, names: list[str] | int
) -> None:
    owner = statefulset(min_ready_seconds=seconds, available_replicas=available)
    pods = [pod(f"zk-{n}", ready_since=at) for n, at in enumerate((100.0, 900.0, 200.0))]
    found = [p.name for p in find_pods_not_yet_available(owner, pods)]
    assert (len(found) if isinstance(names, int) else found) == names
    assert bool(describe_not_yet_available(owner, pods)) is bool(names)


def test_who_terminates_is_counted_and_not_waited_for() -> None:
    owner = statefulset(min_ready_seconds=30, available_replicas=2)
    pods = [
        pod("zk-0", ready_since=1.0),
        pod("zk-1", ready_since=2.0, deleting_since=9.0),
        pod("zk-2", ready_since=3.0),
    ]
    assert [p.name for p in find_pods_not_yet_available(owner, pods)] == ["zk-2"]


def test_a_member_that_is_not_available_yet_is_not_back() -> None:
    case = Case()
    case.owner(min_ready_seconds=30, available_replicas=2)
    before = case.edit

    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        facts = before(facts)
        key = case.world.ensemble().key
        pods = tuple(replace(p, ready_since=900.0 if p.name == "zk-2" else 1.0) for p in facts.pods[key].value or ())
        return replace(facts, pods={key: Observation(facts.at, pods, "")})

    case.edit = edit
    gate = case.gate(GateName.RECOVERY)
    assert gate.status is WAITING and gate.evidence.startswith("zk-2 not available yet: Ready for less than")
    assert case.gate(GateName.RECOVERY, "zk-2").status is OK, "it is the one that goes"
