"""Snapshots of unfinished runs, reports, incidents and logs with GKE names, on the screen and as command output."""

import shutil
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.golden.samples import STORED
from tests.real_names import EKS, ENSEMBLE, GKE
from tests.snapshots.unfinished_runs import ABORTED, INTERRUPTED, MEMBERS, RUN_ID, make_world
from tests.ui.fakes import TIMESTAMP
from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from tests.ui.maintenance.fake_service import FakeMaintenanceService
from tests.ui.pane_app import PaneApp
from tests.ui.reports.past_runs import BROKEN_RUN, DONE_RUN, REPORT, make_reader, open_runs_screen
from zktui.cli.handlers import runs as runs_handler
from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.incident import IncidentRequest, run_incident
from zktui.cli.handlers.runs import RunsRequest, show_runs
from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import ServerMode
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.report.blind_spots import BlindSpot
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import EvictionRecord, NodeTimeline
from zktui.maintenance.resume.document import build_discard_confirmation, build_unfinished_document
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.incident import IncidentScreen
from zktui.tui.logs.pane import LogPane
from zktui.tui.maintenance.unfinished import UnfinishedScreen
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.table import Grid

SIZES = pytest.mark.parametrize("size", [(80, 23), (140, 40)], ids=["80x23", "140x40"])


def make_past_run(nodes, run_id):
    """Return an aborted and resumed run with 177 slow reads and 12 refused evictions."""
    slow_reads = (
        ProbeGap(TIMESTAMP + n / 2, 0.4, MEMBERS[0], MEMBERS[0], MEMBERS[0], "it was slow") for n in range(177)
    )
    gaps = (*slow_reads, ProbeGap(TIMESTAMP + 46, 3.7, MEMBERS[1], MEMBERS[1], MEMBERS[2], "connection lost"))
    sessions = tuple(ProbeSession("default", name, name, 300, 1, 3.7, 0) for name in MEMBERS)
    rename = {"zk-1": MEMBERS[1], "zk-2": MEMBERS[2], "": ""}
    report = replace(
        REPORT,
        run_id=run_id,
        message=f"Done: {len(nodes)}/{len(nodes)} nodes, all uncordoned.",
        plan={"nodes": [*nodes], "evictions": 1, "elections": 1},
        resume_count=1,
        unwatched=(BlindSpot(TIMESTAMP + 60, TIMESTAMP + 100, "abort"),),
        nodes=tuple(NodeTimeline(name, *(TIMESTAMP + n + step for step in range(5))) for n, name in enumerate(nodes)),
        moves=(
            EvictionRecord(
                "default", MEMBERS[1], nodes[0], True, "u", TIMESTAMP, TIMESTAMP + 3, nodes[1], TIMESTAMP + 21
            ),
        ),
        replies=tuple(
            JournalEvent(0, TIMESTAMP + n, JournalKind.REPLY, f"Eviction of {MEMBERS[1]} refused (429)")
            for n in range(12)
        ),
        messages=(JournalEvent(0, TIMESTAMP + 60, JournalKind.ABORT, "Run aborted by ann"),),
        quorums=tuple(replace(q, ensemble=f"default/{ENSEMBLE}", leader=rename[q.leader]) for q in REPORT.quorums),
        elections=tuple(replace(e, leader=MEMBERS[2], previous_leader=MEMBERS[1]) for e in REPORT.elections),
        probe=ProbeSummary(900, 3, 3.7, {}, sessions, gaps),
    )
    return replace(DONE_RUN, id=run_id, report=report)


def make_incident_world():
    world = make_world()
    for member, second, text in (
        *((1, n, f"fsync-ing the write ahead log in SyncThread:1 took {n}210ms which will") for n in range(1, 6)),
        (0, 8, "Exception when following the leader"),
        (2, 8, "Exception when following the leader"),
        (2, 20, "LEADING - LEADER ELECTION TOOK - 230 MS"),
        (0, 20, "FOLLOWING - LEADER ELECTION TOOK - 230 MS"),
        (2, 26, "Expiring session 0x20000a1b2c0001, timeout of 4000ms exceeded"),
    ):
        name, stamp = MEMBERS[member], format_log_stamp(TIMESTAMP - 600 + second)
        line = LogLine(name, f"uid-{name}", stamp, f"2026-09-21 14:00:00,123 [myid:1] - WARN  [main:Main@1] - {text}")
        world.logs.history.setdefault(line.uid, []).append(line)
    return world


@asynccontextmanager
async def open_screen(session, size, screen_type, screen=None):
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        if screen is not None:
            pilot.app.push_screen(screen)
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, screen_type) and pilot.app.screen.is_mounted)
        await pilot.pause()
        yield pilot


@pytest.mark.sweep(keep=1)
@SIZES
@pytest.mark.parametrize("runs", [(INTERRUPTED,), (ABORTED, INTERRUPTED)], ids=["one", "two"])
async def test_unfinished_screen(tmp_path, snapshot, size, runs):
    world, service = make_world(), FakeMaintenanceService()
    world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)
    service.unfinished_runs = runs
    async with open_screen(world.make_session(tmp_path, maintenance=service), size, UnfinishedScreen) as pilot:
        assert "Press r" in read_screen(pilot)
        assert read_screen(pilot) == snapshot
        if len(runs) == 1:
            await pilot.press("a")
            await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
            await pilot.pause()
            assert GKE.nodes[1] in read_screen(pilot) and "y discard" in read_screen(pilot)


@pytest.mark.sweep(keep=1)
@SIZES
async def test_runs_screen(tmp_path, monkeypatch, snapshot, size):
    """The second run's nodes are not in the cluster."""
    monkeypatch.setenv("HOME", str(tmp_path))
    session = make_world().make_session(tmp_path)
    runs = make_past_run(GKE.nodes, "20260921-141320-a1"), make_past_run(EKS.nodes[:2], "20260920-080000-b2")
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await open_runs_screen(pilot, RunsScreen(session, make_reader(*runs, BROKEN_RUN)), rows=3)
        await pilot.pause()
        assert read_screen(pilot) == snapshot(name="list")
        await pilot.press("down", "enter", "pagedown")
        await pilot.wait_for_scheduled_animations()
        assert read_screen(pilot) == snapshot(name="report")


@SIZES
async def test_incident_screen(tmp_path, snapshot, size):
    world = make_incident_world()
    session = world.make_session(tmp_path)
    screen = IncidentScreen(session, world.store.get_view().ensembles[0])
    async with open_screen(session, size, IncidentScreen, screen) as pilot:
        await wait_until(pilot, lambda: bool(screen.query_one(Grid).rows))
        await pilot.pause()
        assert read_screen(pilot) == snapshot


@SIZES
async def test_log_pane(tmp_path, snapshot, size):
    world = make_world()
    session = world.make_session(tmp_path)
    pane = LogPane(session)
    async with PaneApp(pane).run_test(size=(size[0], 8)) as pilot:
        (view,) = world.store.get_view().ensembles
        pane.show(view)
        pane.focus()
        for n, member in enumerate(view.members):
            world.logs.write(member.pod.key, f"line of member {n}", stamp=format_log_stamp(TIMESTAMP + n))
        await wait_until(pilot, lambda: len(pane.log_view) == 3)
        await pilot.press("s")
        assert read_screen(pilot) == snapshot


def test_unfinished_run_output(snapshot):
    assert format_document(build_unfinished_document(ABORTED, TIMESTAMP)) == snapshot(name="where")
    details = build_unfinished_document(INTERRUPTED, TIMESTAMP, with_actions=False)
    assert format_document((*details, *build_discard_confirmation(INTERRUPTED))) == snapshot(name="abort")


def test_markdown_report(snapshot):
    report = make_past_run(GKE.nodes[:2], RUN_ID).report
    assert (
        to_markdown(
            replace(
                report,
                status="aborted",
                message="Aborted.",
                outcome=RunOutcome("", cordoned=GKE.nodes[:1], is_resumable=True),
            )
        )
        == snapshot
    )


@pytest.mark.parametrize(("state", "run"), [("state", "20261225-224025-eac9"), ("state-unfinished", "")])
def test_runs_output_for_journals_of_first_release(tmp_path, capsys, monkeypatch, snapshot, state, run):
    monkeypatch.setattr(runs_handler, "time", SimpleNamespace(time=lambda: 1_798_240_000.0))
    folder = shutil.copytree(STORED / "4ae89d2" / state / "zktui", tmp_path / "zktui")
    for path in (folder / "runs").glob("*.jsonl"):  # interrupted runs of a demo cluster are not pointed out
        path.write_text(
            path.read_text().replace('"demo": true', '"demo": false').replace('"demo":true', '"demo":false')
        )
    assert show_runs(folder, RunsRequest(run)) == 0
    assert "".join(capsys.readouterr()) == snapshot


async def test_incident_output(tmp_path, capsys, snapshot):
    assert await run_incident(make_incident_world().make_session(tmp_path), IncidentRequest(utc=True, lines=1)) == 0
    assert capsys.readouterr().out == snapshot
