"""`incident`, `logs` and the screen do not present incomplete or duplicate evidence as fact."""

import json
from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.ui.fakes import TIMESTAMP, FakeLogs, FakeWorld
from tests.unit.cli.handlers.samples import make_log_line
from zktui.cli.handlers.incident import IncidentRequest, run_incident
from zktui.cli.handlers.logs import LogsRequest, run_logs
from zktui.cli.handlers.plain import describe_cluster
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.interfaces import LogBatch, LogRange
from zktui.core.interfaces.deltas import PollResult, SourceKind
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.logs.markers import split_marker
from zktui.maintenance.state.journal import get_journal_path
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import FileJournal
from zktui.tui.logs.markers import MarkerTracker

CONTAINER = "kubernetes-zookeeper"


class FakeKubeletLogs(FakeLogs):
    """Serves zk-1's log as rotated, or fails to serve its previous log."""

    truncation_reason = ""
    previous_error = ""

    async def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncIterator[LogBatch]:
        if log_range.previous and self.previous_error:
            yield LogBatch((), None, self.previous_error)
            return
        if pod.name == "zk-1" and self.truncation_reason:
            yield LogBatch((), None, truncation_reason=self.truncation_reason)
        async for batch in super().read(pod, container, log_range):
            yield batch


@pytest.fixture
def kubelet() -> FakeKubeletLogs:
    source = FakeKubeletLogs()
    source.history["uid-zk-1"] = [
        make_log_line(1, second, "Exception when following the leader") for second in range(7)
    ]
    return source


@pytest.fixture
async def world(kubelet: FakeKubeletLogs) -> FakeWorld:
    world = FakeWorld()
    world.logs = kubelet
    world.set_ensemble()
    return world


async def test_incident_counts_crash_looping_container_once(
    world: FakeWorld, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world.upsert(SourceKind.PODS, world.make_pod(1, "node-2", restarts=3, reason="CrashLoopBackOff"))
    assert await run_incident(world.make_session(tmp_path), IncidentRequest(output="json")) == 0
    assert [event["count"] for event in json.loads(capsys.readouterr().out)["events"]] == [7]


@pytest.mark.parametrize(
    ("error", "restarted_ago", "code"),
    [
        ("the kubelet reports an error: unable to retrieve container logs", 60, 1),
        ("the kubelet reports an error: unable to retrieve container logs", 7000, 0),
        ('previous terminated container "zk" in pod "zk-1" not found', 60, 0),
    ],
)
async def test_incident_reports_lost_previous_log_only_if_relevant(
    world: FakeWorld, tmp_path: Path, error: str, restarted_ago: int, code: int
) -> None:
    assert isinstance(world.logs, FakeKubeletLogs)
    world.logs.previous_error = error
    world.upsert(
        SourceKind.PODS, world.make_pod(1, "node-2", restarts=1, start_times=((CONTAINER, TIMESTAMP - restarted_ago),))
    )
    assert await run_incident(world.make_session(tmp_path), IncidentRequest()) == code


async def test_rotated_log_is_reported_by_every_command(
    world: FakeWorld, kubelet: FakeKubeletLogs, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    kubelet.truncation_reason = "it begins late"
    journal = FileJournal(get_journal_path(tmp_path, "20260921-130000-aaaa"))
    journal.append(JournalEvent(0, TIMESTAMP - 3000, "done", "ended before the first line of the log"))
    journal.close()
    session = world.make_session(tmp_path)
    assert await run_incident(session, IncidentRequest()) == 1
    assert await run_logs(session, LogsRequest(since="1h")) == 1
    assert await run_logs(session, LogsRequest(run="last")) == 1
    assert capsys.readouterr().err.count("it begins late") == 3


async def test_logs_points_to_the_previous_container(
    world: FakeWorld, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world.upsert(SourceKind.PODS, world.make_pod(1, "node-2", restarts=1, start_times=((CONTAINER, TIMESTAMP - 700),)))
    await run_logs(world.make_session(tmp_path), LogsRequest(since="11m"))
    assert capsys.readouterr().err == ""
    await run_logs(world.make_session(tmp_path), LogsRequest(since="1h"))
    assert "Add --previous" in capsys.readouterr().err


async def test_plain_screen_prints_no_count_for_unknown_quorum(world: FakeWorld) -> None:
    world.poll(ServerMode.UNKNOWN, ServerMode.UNKNOWN, ServerMode.UNKNOWN)
    view = world.store.get_view()
    text = " ".join(describe_cluster(view, diagnose_all(view)))
    assert "QUORUM UNKNOWN" in text
    assert "0/3" not in text


async def test_log_pane_does_not_mark_late_reply_as_lost_quorum(world: FakeWorld, tmp_path: Path) -> None:
    markers: list[LogLine] = []
    tracker = MarkerTracker(world.make_session(tmp_path), markers.append)
    (view,) = world.store.get_view().ensembles
    tracker.update(view)
    for duration in (1.5, 1.6, 0.01):
        leader = MemberReport(view.members[1].pod.key, world.clock.now(), ServerMode.UNREACHABLE, duration=duration)
        world.store.apply((PollResult(view.key, (leader,), world.clock.now()),))
        tracker.update(world.store.get_view().ensembles[0])
    assert [split_marker(marker)[0] for marker in markers] == [LogLevel.WARN, LogLevel.ERROR]
    assert "zk-1" in markers[0].text


def test_log_pane_marks_steps_of_run_that_is_resumed_in_the_same_process(tmp_path):
    world = FakeWorld()
    world.set_ensemble()
    markers = []
    session = SimpleNamespace(clock=world.clock, engine=None)
    tracker = MarkerTracker(session, markers.append)
    for part, kinds in enumerate((("cordon", "evict", "abort"), ("uncordon",))):
        journal = FileJournal(tmp_path / f"{part}.jsonl")
        for kind in kinds:
            journal.append(JournalEvent(0, TIMESTAMP, kind, kind))
        journal.close()
        session.engine = SimpleNamespace(run=SimpleNamespace(id="r1", nodes=()), journal=journal)
        tracker.update(world.store.get_view().ensembles[0])
    assert [marker.text.split()[-1] for marker in markers] == ["cordon", "evict", "abort", "uncordon"]
