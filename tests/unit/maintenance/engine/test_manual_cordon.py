"""Tests of cordoning and uncordoning a single node manually, outside a run."""

import asyncio
import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import advance_time, resume_by_id
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.core.kube.objects import Lease, Node
from zktui.maintenance.model.options import NO_HOLD, Hold
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.report.archive import find_runs
from zktui.maintenance.state.node_annotations import build_cordon_annotations
from zktui.safety.model.errors import LeaseHeldError, ReadOnlyError, RunStartError
from zktui.safety.model.object_names import LEASE_NAME, RUN_ANNOTATION


def get_node(harness: Harness, name: str = "node-2") -> Node:
    return harness.world.to_api_node(harness.world.nodes[name])


async def test_cordon_and_uncordon_are_applied_and_journaled(tmp_path: Path, snapshot) -> None:
    harness = make_harness(tmp_path)
    message = await harness.run_until_complete(harness.service.set_cordon(get_node(harness), unschedulable=True))
    assert message == snapshot(name="cordoned")
    assert get_node(harness).unschedulable
    message = await harness.run_until_complete(harness.service.set_cordon(get_node(harness), unschedulable=True))
    assert message == snapshot(name="already cordoned")
    message = await harness.run_until_complete(harness.service.set_cordon(get_node(harness), unschedulable=False))
    assert message == snapshot(name="uncordoned")
    assert not get_node(harness).unschedulable
    assert harness.cluster.calls == ["cordon node-2", "uncordon node-2"]
    lines = [json.loads(line) for path in (tmp_path / "acts").iterdir() for line in path.read_text().splitlines()]
    assert sorted((line["kind"], line["node"]) for line in lines) == [
        (kind, "node-2") for kind in ("cordon", "reply", "reply", "uncordon")
    ]


async def test_uncordon_removes_run_annotation(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.world.cordon(
        get_node(harness), True, build_cordon_annotations(get_node(harness), "20260101-120000-ab12", keep_node=False)
    )
    message = await harness.run_until_complete(harness.service.set_cordon(get_node(harness), unschedulable=False))
    assert "20260101-120000-ab12" in message
    assert RUN_ANNOTATION not in get_node(harness).annotations


async def test_held_lease_blocks_cordon_but_not_uncordon(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.world.cordon(get_node(harness, "node-3"), True, None)
    harness.world.leases["default"] = Lease("default", LEASE_NAME, holder="bob@desk/9 (20260101-120000-ab12)")
    with pytest.raises(LeaseHeldError, match=r"bob@desk/9 .*default/zktui-maintenance"):
        await harness.run_until_complete(harness.service.set_cordon(get_node(harness), unschedulable=True))
    assert not get_node(harness).unschedulable
    await harness.run_until_complete(harness.service.set_cordon(get_node(harness, "node-3"), unschedulable=False))
    assert not get_node(harness, "node-3").unschedulable


async def test_cordon_is_rejected_for_replaced_node_and_in_read_only_mode(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    with pytest.raises(RunStartError, match="replaced"):
        await harness.run_until_complete(
            harness.service.set_cordon(replace(get_node(harness), uid="before"), unschedulable=True)
        )
    read_only_harness = make_harness(tmp_path, read_only=True)
    with pytest.raises(ReadOnlyError):
        await read_only_harness.service.set_cordon(get_node(read_only_harness), unschedulable=True)
    assert harness.cluster.calls == read_only_harness.cluster.calls == []


async def test_uncordon_after_an_abort_updates_the_runs_report(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold()))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    (before,) = find_runs(tmp_path, run.id)
    await advance_time(harness, 30)
    uncordon = asyncio.ensure_future(harness.service.set_cordon(get_node(harness, "node-4"), unschedulable=False))
    await harness.clock.advance_until(lambda: not get_node(harness, "node-4").unschedulable)
    await uncordon  # it writes the report in a thread, which virtual time does not wait for
    (after,) = find_runs(tmp_path, run.id)
    assert (before.report.cordoned, after.report.cordoned, after.problem) == (("node-4",), (), "")
    assert (after.status, after.report.ended_at) == ("aborted", before.report.ended_at)
    assert after.report.nodes[0].uncordoned_at > after.report.ended_at
    saved = after.markdown_path.read_text().partition("## Run")[0]  # later sections quote the journal
    assert ("Still cordoned" in saved, "kubectl" in saved, "Uncordoned after the run: node-4" in saved) == (
        False,
        False,
        True,
    )

    await resume_by_id(harness, run.id, hold=NO_HOLD)
    await wait_for_run_end(harness)
    assert [(past.status, past.problem) for past in find_runs(tmp_path, run.id)] == [("done", "")]
