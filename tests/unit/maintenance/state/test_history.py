"""A run that was taken up again counts what its earlier programs did."""

from __future__ import annotations

from pathlib import Path

from tests.unit.maintenance.sim.fakes import Bench, bench
from zktui.maintenance.model.run import Hold, HoldKind, NodeStep, Options, PodRun, Run, RunStatus
from zktui.tui.maintenance.panels.summary import build_rows

OPTIONS = Options(ignore_daemonsets=True, dwell=2.0, hold=Hold(HoldKind.SECONDS, 5.0))


async def resumed(tmp_path: Path, *, here: bool) -> tuple[Bench, Run]:
    """Left in the second node's hold, and taken up here, or on a machine that has no journal of it."""
    table = bench(tmp_path)
    plan = await table.finish(table.desk.review(("node-1", "node-2"), OPTIONS))
    engine = table.desk.start(plan)
    await table.clock.until(lambda: engine.run.current == 1 and engine.run.nodes[1].step is NodeStep.HOLD)
    await table.clock.until(lambda: engine.journal.events[-1].kind == "renew")
    await table.finish(table.desk.detach())
    if not here:
        for path in (tmp_path / "runs").iterdir():
            path.unlink()
    found = await table.finish(table.desk.list_unfinished())
    while not found[0].free:
        await table.finish(table.clock.sleep(5.0))
        found = await table.finish(table.desk.list_unfinished())
    await table.finish(table.desk.resume(found[0], found[0].confirmation))
    assert table.desk.task is not None
    run = await table.finish(table.desk.task)
    assert run.status is RunStatus.DONE, run.message
    return table, run


def evicted(run: Run) -> dict[str, PodRun]:
    return {pod.pod.name: pod for node in run.nodes for pod in node.pods if pod.attempts}


def text(run: Run) -> str:
    return "\n".join(item.head.plain + item.body.plain for item in build_rows(run))


async def test_the_end_counts_what_was_evicted_before_it_was_resumed(tmp_path: Path) -> None:
    table, run = await resumed(tmp_path, here=True)
    assert set(evicted(run)) == {key.name for key in table.world.evicted} == {"web-1", "zk-0", "web-2", "zk-1"}
    for pod in evicted(run).values():
        assert pod.evicted_at is not None and pod.deleted_at is not None and pod.evicted_at <= pod.deleted_at
        assert pod.rejoined_at is None or pod.rejoined_at > pod.deleted_at
    assert "2 members and 2 other pods evicted" in text(run)


async def test_where_its_journal_is_elsewhere_members_are_counted_without_their_times(tmp_path: Path) -> None:
    _, run = await resumed(tmp_path, here=False)
    members = [pod for pod in evicted(run).values() if pod.member]
    assert {pod.pod.name: pod.evicted_at for pod in members} == {"zk-0": None, "zk-1": None}
