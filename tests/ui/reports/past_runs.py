"""Sample past runs, and helpers that show them on the runs screen."""

from collections.abc import Callable
from pathlib import Path

from msgspec.structs import replace
from textual.pilot import Pilot

from tests.ui.fakes import TIMESTAMP
from tests.ui.helpers import wait_for_paint, wait_until
from tests.ui.maintenance.run_states import SESSIONS
from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.report.archive import STATUS_BROKEN, PastRun
from zktui.maintenance.report.model import STATUS_UNATTENDED, BudgetPoint, EvictionRecord, NodeTimeline, RunReport
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.monitor.outages import BELOW_MAJORITY, Outage
from zktui.safety.monitor.quorum_periods import Election, QuorumPeriod
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.widgets.table import Grid

REPORT = RunReport(
    "20260921-141320-a1",
    "ann@desk/42 (20260921-141320-a1)",
    "done",
    "Done: every node of the plan. Nothing is left cordoned by this run.",
    TIMESTAMP,
    TIMESTAMP + 153,
    notes=("swapping disks, ann",),
    plan={"nodes": ["node-3", "node-2"], "evictions": 2, "elections": 1, "reasons": ["zk-1 leads, so it goes last"]},
    nodes=(
        NodeTimeline("node-3", TIMESTAMP + 1, TIMESTAMP + 20, TIMESTAMP + 21, TIMESTAMP + 30, TIMESTAMP + 31),
        NodeTimeline("node-2", TIMESTAMP + 40),
    ),
    moves=(
        EvictionRecord(
            "default", "zk-2", "node-3", True, "u2", TIMESTAMP + 5, TIMESTAMP + 8, "node-4", TIMESTAMP + 24, ("201",)
        ),
        EvictionRecord("shop", "web-0", "node-3", False, "w0", TIMESTAMP + 3, TIMESTAMP + 4),
        EvictionRecord("default", "zk-1", "node-2", True, "u1", TIMESTAMP + 45, TIMESTAMP + 48),
    ),
    replies=(JournalEvent(0, TIMESTAMP + 5, JournalKind.REPLY, "evict zk-2: granted [/red]\x1b[2J"),),
    messages=(JournalEvent(0, TIMESTAMP + 90, JournalKind.PAUSE, "the operator pauses the run"),),
    budget_points=(BudgetPoint(TIMESTAMP, "zk-pdb", 1, 3, 2, 3), BudgetPoint(TIMESTAMP + 6, "zk-pdb", 0, 2, 2, 3)),
    quorums=(
        QuorumPeriod(TIMESTAMP, "default/zk", "quorum", 3, 3, "zk-1", 12, (0.0, 0.1), None, 1),
        QuorumPeriod(TIMESTAMP + 46, "default/zk", "no quorum", 1, 3, "", None, (0.0, 0.1), None, 1),
        QuorumPeriod(TIMESTAMP + 47, "default/zk", "unknown", 0, 3, "", None, (0.0, 0.1), None, 1),
        QuorumPeriod(TIMESTAMP + 48, "default/zk", "quorum", 2, 3, "zk-2", 13, (0.0, 0.1), None, 1),
    ),
    elections=(Election(TIMESTAMP + 48, "default/zk", "zk-2", "zk-1", 13),),
    outages=(Outage(TIMESTAMP + 46, "default/zk", BELOW_MAJORITY, 0.4, 1.2),),
    probe=ProbeSummary(
        900,
        4,
        3.7,
        {"zk-1": 3.7},
        (ProbeSession("default", "zk-1", "zk-2", 900, 4, 3.7, 0, 300, 0),),
        (ProbeGap(TIMESTAMP + 46, 3.7, "zk-1", "zk-1", "zk-2", "connection lost"),),
    ),
    outcome=RunOutcome("", sessions=(SESSIONS,)),
    poll_count=306,
    max_poll_interval=0.8,
)
DONE_RUN = PastRun(REPORT.run_id, (Path("/state/runs/20260921-141320-a1.jsonl"),), "done", REPORT)
UNATTENDED_RUN = replace(
    DONE_RUN,
    id="20260920-080000-b2",
    status=STATUS_UNATTENDED,
    report=replace(
        REPORT,
        status=STATUS_UNATTENDED,
        message="The program ended before the run did.",
        outcome=RunOutcome("", cordoned=("node-3",)),
        parts=2,
        resume_count=1,
        outages=(),
        probe=None,
        ended_at=TIMESTAMP + 7,
    ),
)
BROKEN_RUN = PastRun(
    "20260919-070000-c3", (Path("/state/runs/c3.jsonl"),), STATUS_BROKEN, None, "c3.jsonl is corrupted in line 1."
)


async def open_runs_screen(pilot: Pilot[None], screen: RunsScreen, *, rows: int) -> Grid:
    await wait_for_paint(pilot)
    pilot.app.push_screen(screen)
    await wait_until(pilot, lambda: pilot.app.screen is screen and screen.is_mounted)
    grid = screen.query_one(Grid)
    await wait_until(pilot, lambda: len(grid.rows) == rows and "runs" in grid.empty_message)
    return grid


def make_reader(*runs: PastRun) -> Callable[[Path], tuple[PastRun, ...]]:
    return lambda _: runs
