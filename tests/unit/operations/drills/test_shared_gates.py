"""Drills pass the gates, the stops and the rejoin check of a maintenance."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.drills.fakes import DrillBench
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode
from zktui.maintenance.model.errors import RunStartError, UnacknowledgedFindingError
from zktui.maintenance.model.run import Finding, FindingLevel, GateName
from zktui.operations.drills import monitoring


def make_standalone(bench: DrillBench, name: str, applies: Callable[[Pod], bool] = lambda _: True) -> None:
    poll = bench.members.poll

    async def poll_standalone(ensemble: Ensemble, pod: Pod, *args: Any, **kwargs: Any) -> MemberReport:
        report = await poll(ensemble, pod, *args, **kwargs)
        standalone = pod.name == name and report.mode.is_serving and applies(pod)
        return replace(report, mode=ServerMode.STANDALONE) if standalone else report

    bench.members.poll = poll_standalone


async def drill_process(bench: DrillBench, member: str, *codes: str) -> Any:
    reviewed = await bench.finish(bench.drills.review_process(bench.world.ensemble(), member))
    drill = bench.drills.run_process_drill(reviewed, member, bench.events.append, acknowledged=frozenset(codes))
    return await bench.finish(drill)


async def drill_storage(bench: DrillBench, *codes: str) -> Any:
    reviewed = await bench.finish(bench.drills.review_storage(bench.world.ensemble(), orphan=False, accept_outage=True))
    drill = bench.drills.run_storage_drill(
        reviewed, "zk", bench.events.append, accept_outage=True, acknowledged=frozenset(codes)
    )
    return await bench.finish(drill)


def was_killed(bench: DrillBench) -> bool:
    return any(command[1] == "kill" for command in bench.executor.ran)


async def test_a_standalone_member_is_killed_only_with_its_data_loss_code(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    member = bench.follower
    make_standalone(bench, member, lambda _: not was_killed(bench))
    with pytest.raises(UnacknowledgedFindingError, match="holds separate data"):
        await drill_process(bench, member)
    assert not was_killed(bench)
    assert (await drill_process(bench, member, f"data-loss:default/{member}")).succeeded


async def test_a_member_that_restarts_in_standalone_mode_has_not_rejoined(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    member = bench.follower
    make_standalone(bench, member, lambda _: was_killed(bench))
    outcome = await drill_process(bench, member)
    assert (outcome.succeeded, outcome.rejoined) == (False, None)
    assert "restarted in standalone mode" in outcome.error


async def test_a_standalone_member_closes_the_quorum_gate_of_the_others(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    make_standalone(bench, bench.follower)
    reviewed = await bench.finish(bench.drills.review_process(bench.world.ensemble(), bench.leader))
    assert [gate.name for gate in reviewed.blocked_gates] == [GateName.QUORUM]


async def test_accept_outage_does_not_accept_the_loss_of_a_standalone_members_data(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    member, original = bench.follower, {pod.uid for pod in bench.world.members()}
    make_standalone(bench, member, lambda pod: pod.uid in original)
    with pytest.raises(UnacknowledgedFindingError, match="holds separate data"):
        await drill_storage(bench)
    assert bench.objects.changes == []
    assert (await drill_storage(bench, f"data-loss:default/{member}")).succeeded


async def test_the_storage_drill_is_refused_during_a_foreign_disruption(tmp_path: Path) -> None:
    bench = DrillBench(tmp_path)
    bench.world.deleted_by_us.add(bench.world.leader)
    with pytest.raises(RunStartError, match="disrupted by someone else"):
        await drill_storage(bench)
    assert bench.objects.changes == []


async def test_an_expired_certificate_stops_both_drills(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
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

    monkeypatch.setattr(monitoring, "check_certificates", report_expiry)
    bench = DrillBench(tmp_path)
    with pytest.raises(UnacknowledgedFindingError, match="expired"):
        await drill_process(bench, bench.follower)
    with pytest.raises(UnacknowledgedFindingError, match="expired"):
        await drill_storage(bench)
    assert (was_killed(bench), bench.objects.changes) == (False, [])
    assert (await drill_process(bench, bench.follower, "expired-certificate")).succeeded
