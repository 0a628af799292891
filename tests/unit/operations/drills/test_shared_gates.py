"""Tests that drills use the same gates, stop findings and rejoin check as a maintenance."""

import math
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_storage
from tests.unit.operations.drills.fakes import DrillHarness, run_process_drill
from tests.unit.operations.drills.storage_runs import run_drill
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import DataDirs, Ensemble, MemberReport, ServerMode
from zktui.safety.model.errors import PlanBlockedError, RunStartError, UnacknowledgedFindingError
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot import restart_facts


def simulate_standalone(harness: DrillHarness, name: str, condition: Callable[[Pod], bool] = lambda _: True) -> None:
    poll = harness.members.poll

    async def poll_standalone(ensemble: Ensemble, pod: Pod, *args: Any, **kwargs: Any) -> MemberReport:
        report = await poll(ensemble, pod, *args, **kwargs)
        standalone = pod.name == name and report.mode.is_serving and condition(pod)
        return replace(report, mode=ServerMode.STANDALONE) if standalone else report

    harness.members.poll = poll_standalone


async def run_storage_drill(harness: DrillHarness, *acknowledged: str) -> Any:
    return await run_drill(harness, "outage", *acknowledged, orphan=False)


def was_killed(harness: DrillHarness) -> bool:
    return any(command[1] == "kill" for command in harness.executor.commands)


async def test_standalone_member_is_killed_only_with_data_loss_code(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    member = harness.follower
    simulate_standalone(harness, member, lambda _: not was_killed(harness))
    with pytest.raises(UnacknowledgedFindingError, match="standalone"):
        await run_process_drill(harness, member)
    assert not was_killed(harness)
    assert (await run_process_drill(harness, member, f"data-loss:default/{member}")).succeeded


async def test_member_that_restarts_in_standalone_mode_has_not_rejoined(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    member = harness.follower
    simulate_standalone(harness, member, lambda _: was_killed(harness))
    outcome = await run_process_drill(harness, member)
    assert (outcome.succeeded, outcome.rejoined) == (False, None)
    assert "standalone" in outcome.error


async def test_standalone_member_blocks_quorum_gate_of_others(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    simulate_standalone(harness, harness.follower)
    review = await harness.wait_for(harness.drills.review_process(harness.world.get_ensemble(), harness.leader))
    assert [blocker.code for blocker in review.safety.blockers] == ["too-few-voters"]


async def test_standalone_member_blocks_storage_drill_even_if_its_loss_is_accepted(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    member, original = harness.follower, {pod.uid for pod in harness.world.list_members()}
    simulate_standalone(harness, member, lambda pod: pod.uid in original)
    with pytest.raises(PlanBlockedError, match="standalone"):
        await run_storage_drill(harness)
    with pytest.raises(PlanBlockedError, match="degraded"):
        await run_storage_drill(harness, f"data-loss:default/{member}")
    assert harness.objects.changes == []


async def test_storage_drill_is_rejected_during_foreign_disruption(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.world.disruption_targets.add(harness.world.leader)
    with pytest.raises(RunStartError, match="EvictionByEvictionAPI"):
        await run_storage_drill(harness)
    assert harness.objects.changes == []


def simulate_timeouts(harness: DrillHarness, name: str, count: float) -> None:
    poll = harness.members.poll

    async def poll_late(ensemble: Ensemble, pod: Pod, *args: Any, **kwargs: Any) -> MemberReport:
        nonlocal count
        report = await poll(ensemble, pod, *args, **kwargs)
        if pod.name != name or count <= 0:
            return report
        count -= 1
        return MemberReport(pod.key, report.at, ServerMode.UNREACHABLE, error="timed out", duration=1.2)

    harness.members.poll = poll_late


async def test_late_replies_do_not_refuse_storage_drill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    simulate_timeouts(harness, harness.follower, 3)
    assert (await run_storage_drill(harness)).succeeded


async def test_member_that_never_replies_refuses_storage_drill(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    simulate_timeouts(harness, harness.follower, math.inf)
    with pytest.raises(RunStartError, match=harness.follower):
        await run_storage_drill(harness)
    assert harness.objects.changes == []


async def test_expired_certificate_stops_both_drills(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def report_expiry(*_: object) -> tuple[Finding, ...]:
        return (
            Finding(
                FindingLevel.STOP,
                "the certificate expired",
                "renew it",
                "expired-certificate",
                needs_acknowledgment=True,
            ),
        )

    monkeypatch.setattr(restart_facts, "check_certificates", report_expiry)
    harness = DrillHarness(tmp_path)
    with pytest.raises(UnacknowledgedFindingError, match="expired"):
        await run_process_drill(harness, harness.follower)
    with pytest.raises(UnacknowledgedFindingError, match="expired"):
        await run_storage_drill(harness)
    assert (was_killed(harness), harness.objects.changes) == (False, [])
    assert (await run_process_drill(harness, harness.follower, "expired-certificate")).succeeded


async def test_disk_space_stops_both_drills(tmp_path: Path) -> None:
    harness = DrillHarness(tmp_path)
    harness.members.storage[harness.leader] = make_storage(70)
    with pytest.raises(UnacknowledgedFindingError, match="70 MiB free"):
        await run_process_drill(harness, harness.follower)
    with pytest.raises(UnacknowledgedFindingError, match="70 MiB free"):
        await run_storage_drill(harness)
    assert (was_killed(harness), harness.objects.changes) == (False, [])
    assert (await run_process_drill(harness, harness.follower, "disk-space")).succeeded


async def test_image_volume_seen_in_one_member_stops_the_deletion_of_all(tmp_path: Path) -> None:
    async def read_data_dirs(*_: object) -> DataDirs:
        return DataDirs(path, path)

    harness, path = DrillHarness(tmp_path), "/var/lib/zookeeper/data"
    harness.members.read_data_dirs = read_data_dirs
    claim = {"claim_volumes": (("data", "data-zk"),), "durable_volumes": ("data",), "claims": ("data-zk",)}
    harness.world.pod_spec = replace(harness.world.pod_spec, mounts=(("data", "/var/lib/zookeeper"),), **claim)
    harness.members.storage["zk-1"] = make_storage(900, mount=path, path=path)
    with pytest.raises(RunStartError, match=r"zk-0, zk-1, zk-2 would be lost: .* VOLUME"):
        await run_storage_drill(harness)
    assert harness.objects.changes == []
