"""`incident`, `logs` and the screen do not present incomplete or duplicate evidence as fact."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.ui.fakes import WALL, FakeLogs, World
from tests.unit.cli.handlers.test_incident import line
from zktui.cli.handlers.incident import IncidentRequest, run_incident
from zktui.cli.handlers.logs import LogsRequest, run_logs
from zktui.cli.handlers.plain import describe_cluster
from zktui.core.deltas import PollResult, SourceKind
from zktui.core.interfaces import LogBatch, LogRange
from zktui.core.kube.objects import PodKey
from zktui.core.log_buffer import LogLine
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.maintenance.model.run import JournalEvent
from zktui.maintenance.state.journal import FileJournal, get_journal_path
from zktui.tui.logs.markers import MarkerTracker

CONTAINER = "kubernetes-zookeeper"


class KubeletLogs(FakeLogs):
    """Serves zk-1's log as rotated, or fails to serve its previous log."""

    truncated = ""
    previous_error = ""

    async def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncIterator[LogBatch]:
        if log_range.previous and self.previous_error:
            yield LogBatch((), None, self.previous_error)
            return
        if pod.name == "zk-1" and self.truncated:
            yield LogBatch((), None, truncation_reason=self.truncated)
        async for batch in super().read(pod, container, log_range):
            yield batch


@pytest.fixture
def kubelet() -> KubeletLogs:
    source = KubeletLogs()
    source.past["uid-zk-1"] = [line(1, second, "Exception when following the leader") for second in range(7)]
    return source


@pytest.fixture
async def world(kubelet: KubeletLogs) -> World:
    result = World()
    result.logs = kubelet
    result.ensemble()
    return result


async def test_incident_counts_a_crash_looping_container_once(
    world: World, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world.upsert(SourceKind.PODS, world.pod(1, "node-2", restarts=3, reason="CrashLoopBackOff"))
    assert await run_incident(world.session(tmp_path), IncidentRequest(output="json")) == 0
    assert [event["count"] for event in json.loads(capsys.readouterr().out)["events"]] == [7]


@pytest.mark.parametrize(
    ("error", "restarted_ago", "code"),
    [
        ("the kubelet reports an error: unable to retrieve container logs", 60, 1),
        ("the kubelet reports an error: unable to retrieve container logs", 7000, 0),
        ('previous terminated container "zk" in pod "zk-1" not found', 60, 0),
    ],
)
async def test_incident_reports_a_lost_previous_log_only_if_it_matters(
    world: World, tmp_path: Path, error: str, restarted_ago: int, code: int
) -> None:
    assert isinstance(world.logs, KubeletLogs)
    world.logs.previous_error = error
    world.upsert(SourceKind.PODS, world.pod(1, "node-2", restarts=1, start_times=((CONTAINER, WALL - restarted_ago),)))
    assert await run_incident(world.session(tmp_path), IncidentRequest()) == code


async def test_a_rotated_log_is_reported_by_every_command(
    world: World, kubelet: KubeletLogs, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    kubelet.truncated = "it begins late"
    journal = FileJournal(get_journal_path(tmp_path, "20260921-130000-aaaa"))
    journal.append(JournalEvent(0, WALL - 3000, "done", "ended before the first line of the log"))
    journal.close()
    session = world.session(tmp_path)
    assert await run_incident(session, IncidentRequest()) == 1
    assert await run_logs(session, LogsRequest(since="1h")) == 1
    assert await run_logs(session, LogsRequest(run="last")) == 1
    assert capsys.readouterr().err.count("it begins late") == 3


async def test_logs_points_to_the_previous_container(
    world: World, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world.upsert(SourceKind.PODS, world.pod(1, "node-2", restarts=1, start_times=((CONTAINER, WALL - 700),)))
    await run_logs(world.session(tmp_path), LogsRequest(since="11m"))
    assert capsys.readouterr().err == ""
    await run_logs(world.session(tmp_path), LogsRequest(since="1h"))
    assert "Add --previous" in capsys.readouterr().err


async def test_the_plain_screen_prints_no_count_for_an_unknown_quorum(world: World) -> None:
    world.poll(ServerMode.UNKNOWN, ServerMode.UNKNOWN, ServerMode.UNKNOWN)
    text = " ".join(describe_cluster(world.store.get_view()))
    assert "not known" in text
    assert "0 of 3" not in text


async def test_the_log_pane_does_not_mark_a_late_answer_as_a_lost_quorum(world: World, tmp_path: Path) -> None:
    markers: list[LogLine] = []
    happenings = MarkerTracker(world.session(tmp_path), markers.append)
    (view,) = world.store.get_view().ensembles
    happenings.update(view)
    for took in (1.5, 1.6, 0.01):
        leader = MemberReport(view.members[1].pod.key, world.clock.now(), ServerMode.UNREACHABLE, duration=took)
        world.store.apply((PollResult(view.key, (leader,), world.clock.now()),))
        happenings.update(world.store.get_view().ensembles[0])
    assert [marker.text for marker in markers] == [
        "quorum is not confirmed: no answer in time from zk-1",
        "quorum was lost",
    ]
