"""Tests that a resumed run counts the work of its earlier processes."""

import re
from pathlib import Path

from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.run import NodeStep, PodRun, Run
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.maintenance.panels.summary import build_rows

OPTIONS = Options(ignore_daemonsets=True, dwell=2.0, hold=Hold(HoldKind.SECONDS, 5.0))


async def detach_and_resume(tmp_path: Path, *, local: bool) -> tuple[Harness, Run]:
    """Detach during the second node's hold, then resume locally or on a machine without the journal."""
    harness = make_harness(tmp_path)
    plan = await harness.run_until_complete(harness.service.review(("node-1", "node-2"), OPTIONS))
    engine = harness.service.start(plan)
    await harness.clock.advance_until(lambda: engine.run.current == 1 and engine.run.nodes[1].step is NodeStep.HOLD)
    await harness.clock.advance_until(lambda: engine.journal.events[-1].kind == "renew")
    await harness.run_until_complete(harness.service.detach())
    if not local:
        for path in (tmp_path / "runs").iterdir():
            path.unlink()
    unfinished = await harness.run_until_complete(harness.service.list_unfinished())
    while not unfinished[0].free:
        await harness.run_until_complete(harness.clock.sleep(5.0))
        unfinished = await harness.run_until_complete(harness.service.list_unfinished())
    await harness.run_until_complete(harness.service.resume(unfinished[0], unfinished[0].confirmation))
    assert harness.service.task is not None
    run = await harness.run_until_complete(harness.service.task)
    assert run.status is RunStatus.DONE, run.message
    return harness, run


def get_evicted_pods(run: Run) -> dict[str, PodRun]:
    return {pod.key.name: pod for node in run.nodes for pod in node.pods if pod.attempts}


def render_run(run: Run) -> str:
    return "\n".join(row.head.plain + row.body.plain for row in build_rows(run))


async def test_summary_counts_evictions_from_before_resume(tmp_path: Path) -> None:
    harness, run = await detach_and_resume(tmp_path, local=True)
    assert (
        set(get_evicted_pods(run)) == {key.name for key in harness.world.evicted} == {"web-1", "zk-0", "web-2", "zk-1"}
    )
    for pod in get_evicted_pods(run).values():
        assert pod.evicted_at is not None and pod.deleted_at is not None and pod.evicted_at <= pod.deleted_at
        assert pod.rejoined_at is None or pod.rejoined_at > pod.deleted_at
    assert re.search(r"\b2 members\b.*\b2 other pods\b", render_run(run))


async def test_remote_resume_counts_members_without_eviction_times(tmp_path: Path) -> None:
    _, run = await detach_and_resume(tmp_path, local=False)
    members = [pod for pod in get_evicted_pods(run).values() if pod.member]
    assert {pod.key.name: pod.evicted_at for pod in members} == {"zk-0": None, "zk-1": None}
