"""Tests for the drill that deletes and recreates a StatefulSet."""

import asyncio
import json
import math
import shlex
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.operations.drills.fakes import CLUSTER_CONTEXT, ORIGINAL_UID, DrillHarness
from tests.unit.operations.drills.storage_runs import interrupt_drill, review_drill, run_drill
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.objects import Lease
from zktui.operations.drills.storage_recovery import (
    FINISHED_FILE,
    INSTRUCTIONS_FILE,
    MANIFEST_FILE,
    list_other_cluster_drills,
    list_unfinished_drills,
    to_manifest,
)
from zktui.safety.model.errors import ConfirmationMissingError, ReadOnlyError, RunStartError, UnacknowledgedFindingError
from zktui.safety.model.object_names import LEASE_NAME


def get_drill_dir(harness: DrillHarness) -> Path:
    (folder,) = (harness.state_dir / "drills").glob("*-storage")
    return folder


async def test_orphan_drill_recreates_statefulset_and_keeps_pods(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    pods = {p.uid for p in harness.world.list_members()}
    outcome = await run_drill(harness)
    assert outcome.succeeded
    assert (outcome.verified, outcome.missing) == (("zk-0", "zk-1", "zk-2"), ())
    assert outcome.deleted <= outcome.recreated <= outcome.recovered
    assert harness.objects.changes == ["delete orphan", "create"]
    assert {p.uid for p in harness.world.list_members()} == pods
    assert harness.event_kinds == [
        "mark",
        "mark",
        "delete",
        "gone",
        "create",
        "applied",
        "whole",
        "data",
        "data",
        "data",
        "cleared",
        "result",
    ]
    assert harness.write_checker.znodes == {}
    assert harness.drills.list_unfinished() == ()
    assert harness.world.leases["default"].holder == ""
    entries = [json.loads(line) for line in (get_drill_dir(harness) / "journal.jsonl").read_text().splitlines()]
    assert [line["kind"] for line in entries] == harness.event_kinds


async def test_cascading_drill_needs_accept_outage_and_replaces_pods(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    pods = {p.uid for p in harness.world.list_members()}
    review = await review_drill(harness, orphan=False)
    assert [problem.code for problem in review.safety.problems] == ["outage"]
    with pytest.raises(UnacknowledgedFindingError):
        await run_drill(harness, orphan=False)
    outcome = await run_drill(harness, "outage", orphan=False)
    assert outcome.succeeded
    assert harness.objects.changes == ["delete", "create"]
    assert not {p.uid for p in harness.world.list_members()} & pods


async def test_recovery_files_are_written_before_delete(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.objects.metadata = {
        "labels": {"app": "zk"},
        "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}"},
        "managedFields": [{"manager": "kubectl-client-side-apply", "operation": "Update"}],
    }
    instructions: list[str] = []

    def assert_recovery_files() -> None:
        folder = get_drill_dir(harness)
        instructions.append((folder / INSTRUCTIONS_FILE).read_text())
        manifest = json.loads((folder / MANIFEST_FILE).read_text())
        assert manifest == {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "metadata": {
                "name": "zk",
                "namespace": "default",
                "labels": {"app": "zk"},
                "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}"},
            },
            "spec": {"replicas": 3},
        }
        assert not (folder / FINISHED_FILE).exists()
        assert {p.stat().st_mode & 0o777 for p in folder.iterdir()} == {0o600}

    harness.objects.on_delete = assert_recovery_files
    await run_drill(harness)
    finish, *lines = [line.strip() for line in instructions[0].splitlines() if line.startswith("  ")]
    assert finish.endswith("drill storage --finish default/zk")
    kubectl = "kubectl --context prod -n default"
    assert lines[0] == f"{kubectl} get statefulset zk"
    assert shlex.split(lines[1]) == [
        *kubectl.split(),
        "create",
        "--save-config=false",
        "-f",
        str(get_drill_dir(harness) / MANIFEST_FILE),
    ]
    assert "zkCli.sh get /zktui-drill-" in lines[3]
    # The created object equals the saved manifest.
    assert harness.objects.bodies == [json.loads((get_drill_dir(harness) / MANIFEST_FILE).read_text())]


async def test_statefulset_applied_by_zktui_is_recreated_with_apply(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.objects.metadata = {"managedFields": [{"manager": "zktui", "operation": "Apply"}]}
    await run_drill(harness)
    assert harness.objects.changes == ["delete orphan", "apply"]
    assert "apply --server-side --field-manager=zktui -f" in (get_drill_dir(harness) / INSTRUCTIONS_FILE).read_text()


@pytest.mark.parametrize(
    ("spec", "metadata", "reason"),
    [
        ({"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"}}, {}, "whenDeleted"),
        ({}, {"deletionTimestamp": "2026-01-01T00:00:00Z"}, "being deleted"),
        (
            {},
            {"ownerReferences": [{"kind": "ZookeeperCluster", "name": "zk", "controller": True}]},
            "ZookeeperCluster zk",
        ),
        ({}, {"uid": "sts-other"}, "replaced"),
    ],
)
async def test_unsafe_statefulset_blocks_drill(tmp_path: Path, spec: Any, metadata: Any, reason: str) -> None:
    harness = DrillHarness(tmp_path)
    harness.objects.spec |= spec
    harness.objects.metadata |= metadata
    review = await review_drill(harness)
    assert reason in review.safety.blockers[0].text
    with pytest.raises(RunStartError):
        await harness.wait_for(harness.drills.run_storage_drill(review, "zk", harness.events.append))
    assert harness.objects.changes == []


async def test_degraded_ensemble_blocks_drill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    review = await review_drill(harness)
    harness.world.crash(harness.world.list_members()[1], math.inf)
    harness.world.advance(harness.clock.now())
    assert [blocker.code for blocker in (await review_drill(harness, "degraded")).safety.blockers] == ["degraded"]
    # The member went down after the first review.
    with pytest.raises(RunStartError, match="degraded") as refusal:
        await harness.wait_for(harness.drills.run_storage_drill(review, "zk", harness.events.append))
    assert "zk-1" in refusal.value.hint
    assert harness.objects.changes == []
    assert harness.drills.list_unfinished() == ()
    assert harness.world.leases["default"].holder == ""


async def test_data_without_pvc_blocks_cascading_drill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.world.local_volumes = False
    review = await review_drill(harness, "outage", orphan=False)
    (blocker,) = review.safety.blockers
    assert "zk-0, zk-1, zk-2" in blocker.text and "PVC" in blocker.text
    assert (await review_drill(harness)).safety.is_clear


async def test_lease_held_by_another_user_blocks_drill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.cluster.renewing_holder = "bob@desk/7 (run)"
    harness.world.leases["default"] = Lease(
        "default", LEASE_NAME, "l", "v", harness.cluster.renewing_holder, 40, 0.0, 0.0
    )
    assert "bob@desk/7" in (await review_drill(harness)).safety.blockers[0].text


async def test_partitioned_update_blocks_drill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.world.update_revision = "zk-2"
    harness.world.partition = 3
    (blocker,) = (await review_drill(harness)).safety.blockers
    assert "partition 3" in blocker.text


async def test_nothing_is_deleted_when_marker_write_fails(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.write_checker.create_error = "not permitted by its ACL"
    with pytest.raises(RunStartError, match="not permitted by its ACL"):
        await run_drill(harness)
    assert harness.objects.changes == []
    assert harness.drills.list_unfinished() == ()


async def test_rejected_delete_cleans_up_and_raises(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.objects.on_delete = lambda: Rejection(403, "Forbidden", "statefulsets is forbidden", 0.0)
    with pytest.raises(RunStartError, match="statefulsets is forbidden"):
        await run_drill(harness)
    assert harness.cluster.statefulset_uid == ORIGINAL_UID
    assert harness.write_checker.znodes == {}
    assert harness.drills.list_unfinished() == ()


async def test_create_is_not_resent_when_only_its_reply_was_lost(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)

    def lose_reply() -> Any:
        harness.cluster.statefulset_uid = "sts-new"  # The request reached the server.
        return NoResponse("the connection was cut", 0.0)

    harness.objects.on_create = lose_reply
    outcome = await run_drill(harness)
    assert outcome.succeeded
    assert harness.objects.changes == ["delete orphan", "create"]


async def test_failed_create_reports_recovery_dir_and_can_be_finished(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.objects.on_create = lambda: Rejection(403, "Forbidden", "statefulsets is forbidden", 0.0)
    outcome = await run_drill(harness)
    assert not outcome.succeeded
    assert str(get_drill_dir(harness)) in outcome.error
    (unfinished,) = harness.drills.list_unfinished()
    harness.objects.on_create = lambda: None
    assert (await harness.wait_for(harness.drills.finish(unfinished, harness.events.append))).succeeded
    assert harness.drills.list_unfinished() == ()


async def test_missing_data_fails_drill_and_leaves_it_unfinished(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.write_checker.members_without_data = frozenset({"zk-1"})
    outcome = await run_drill(harness)
    assert not outcome.succeeded
    assert (outcome.verified, outcome.missing) == (("zk-0", "zk-2"), ("zk-1: it is gone",))
    assert len(harness.drills.list_unfinished()) == 1


async def test_drill_of_other_context_with_same_server_is_listed_separately(tmp_path: Path) -> None:
    """Tunnels can give two clusters one address. Finishing the drill would create its StatefulSet in the wrong one."""
    harness = DrillHarness(tmp_path)
    harness.write_checker.members_without_data = frozenset({"zk-1"})
    await run_drill(harness)
    assert len(list_unfinished_drills(tmp_path, CLUSTER_CONTEXT)) == 1
    other_context = replace(CLUSTER_CONTEXT, name="staging")
    assert list_unfinished_drills(tmp_path, other_context) == ()
    assert len(list_other_cluster_drills(tmp_path, other_context)) == 1


async def test_cancellation_waits_until_statefulset_is_recreated(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    review = await review_drill(harness)
    task = asyncio.ensure_future(harness.drills.run_storage_drill(review, "zk", harness.events.append))
    await harness.clock.advance_until(lambda: "delete" in harness.event_kinds)
    task.cancel()
    await harness.clock.advance_until(task.done)
    assert task.cancelled()
    assert harness.cluster.statefulset_uid not in ("", ORIGINAL_UID)
    assert harness.drills.list_unfinished() == ()


@pytest.mark.parametrize("stage", ["before", "deleted", "created"])
async def test_interrupted_drill_can_be_finished_from_disk(tmp_path: Path, stage: str) -> None:
    harness = DrillHarness(tmp_path)
    unfinished = await interrupt_drill(harness, stage)
    assert (unfinished.namespace, unfinished.name, unfinished.uid) == ("default", "zk", ORIGINAL_UID)
    # A new drill cannot start until the interrupted one is finished.
    if harness.cluster.statefulset_uid == ORIGINAL_UID:
        with pytest.raises(RunStartError) as exc_info:
            await harness.wait_for(
                harness.drills.run_storage_drill(await review_drill(harness), "zk", harness.events.append)
            )
        assert "--finish" in exc_info.value.hint
    outcome = await harness.wait_for(harness.drills.finish(unfinished, harness.events.append))
    assert outcome.succeeded
    assert harness.cluster.statefulset_uid
    assert harness.write_checker.znodes == {}
    assert harness.drills.list_unfinished() == ()


async def test_drill_of_other_cluster_or_with_corrupt_record_is_not_listed(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    unfinished = await interrupt_drill(harness, "deleted")
    record = unfinished.folder / "drill.json"
    record.write_text(record.read_text().replace("https://prod:6443", "https://other:6443"))
    assert harness.drills.list_unfinished() == ()
    record.write_text("{")
    assert harness.drills.list_unfinished() == ()


async def test_drill_rejects_wrong_confirmation_and_read_only_mode(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    review = await review_drill(harness)
    with pytest.raises(ConfirmationMissingError):
        await harness.drills.run_storage_drill(review, "yes", harness.events.append)
    with pytest.raises(ReadOnlyError):
        await DrillHarness(tmp_path, read_only=True).drills.run_storage_drill(review, "zk", harness.events.append)
    assert not (tmp_path / "drills").exists()


def test_to_manifest_drops_server_set_fields() -> None:
    manifest = to_manifest(
        {
            "kind": "StatefulSet",
            "metadata": {"name": "zk", "uid": "u", "resourceVersion": "1", "generation": 4, "creationTimestamp": "t"},
            "spec": {"replicas": 3},
            "status": {},
        }
    )
    assert manifest == {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": "zk"},
        "spec": {"replicas": 3},
    }
