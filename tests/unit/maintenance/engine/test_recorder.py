"""Tests, in virtual time, of what a run records: the client probe's results, Kubernetes Events and the report."""

import asyncio
import json
import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.recording import (
    make_recording_harness,
)
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.journals import find_events
from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary, Rejection, Reply
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Hold
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.maintenance.report.archive import find_runs, list_runs
from zktui.maintenance.report.as_json import encode_report, to_jsonl
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import STATUS_UNATTENDED, RunReport, build_report
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS

pytestmark = pytest.mark.slow


def make_report(engine: Engine) -> RunReport:
    return build_report(engine.journal.events)


@pytest.mark.parametrize("seed", range(1, 7))
async def test_report_of_rolling_maintenance_matches_simulated_cluster(tmp_path: Path, seed: int) -> None:
    """The report is compared with the simulated cluster's true state, which the engine does not see."""
    harness = make_recording_harness(tmp_path, seed)
    before = {p.name: (p.uid, p.node) for p in harness.world.list_members()}
    quorum_samples: list[tuple[float, bool]] = []
    advance = harness.world.advance

    def advance_and_sample(to: float) -> None:
        while harness.world.now + 0.25 <= to:
            advance(harness.world.now + 0.25)
            quorum_samples.append((harness.world.now, harness.world.has_quorum()))

    harness.world.advance = advance_and_sample  # type: ignore[method-assign]
    engine = await start_run(harness, ALL_NODES, note="new kernel")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    report = make_report(engine)

    assert (report.status, report.cordoned, report.notes) == ("done", (), ("new kernel",))
    assert report.user.startswith("ann@laptop")
    assert report.run_id == engine.run.id
    assert {(m.pod, m.uid, m.node) for m in report.member_moves} == {
        (name, *original) for name, original in before.items()
    }
    after = {p.name: p for p in harness.world.list_members()}
    for move in report.member_moves:
        assert move.deleted_at is not None and move.rejoined_at is not None
        assert move.evicted_at < move.deleted_at < move.rejoined_at
        assert move.replies == tuple(
            e.text for e in find_events(engine.journal.events, "reply", pod=move.pod, outcome="granted")
        )
        assert len(move.replies) == 1
        assert move.new_node == after[move.pod].node
    assert len(report.elections) == harness.world.elections == 1
    assert report.elections[0].leader == next(p.name for p in after.values() if p.uid == harness.world.leader)
    downtime = 0.25 * sum(not serving for _, serving in quorum_samples)
    min_outage, max_outage = report.sum_outage_seconds(LEADERLESS)
    assert max_outage is not None
    assert min_outage - 0.25 <= downtime <= max_outage + 0.25, "the true downtime is outside the reported bounds"
    assert report.sum_outage_seconds(BELOW_MAJORITY)[1] is not None
    assert report.poll_count > 10 and 0 < report.max_poll_interval < 5
    assert {node.name for node in report.nodes} == set(ALL_NODES)
    for node in report.nodes:
        times = [node.cordoned_at, node.drained_at, node.held_at, node.uncordoned_at, node.verified_at]
        assert None not in times
    assert {point.allowed for point in report.budget_points} == {0, 1}


@pytest.mark.smoke
async def test_report_is_written_next_to_journal_and_read_back(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    engine = await start_run(harness, ("node-1",))
    await wait_for_run_end(harness)
    (past_run,) = list_runs(tmp_path)
    assert (past_run.id, past_run.status, past_run.problem) == (engine.run.id, "done", "")
    assert past_run.report == make_report(engine)
    assert past_run.markdown_path.read_text() == to_markdown(make_report(engine))
    assert oct(past_run.markdown_path.stat().st_mode & 0o777) == "0o600"
    lines = [json.loads(line) for line in (tmp_path / "runs" / f"{past_run.id}.report.jsonl").read_text().splitlines()]
    assert lines == [json.loads(line) for line in to_jsonl(make_report(engine)).splitlines()]
    assert (lines[0]["kind"], lines[0]["status"], lines[0]["membersMoved"]) == ("Report", "done", 1)
    assert json.loads(json.dumps(encode_report(make_report(engine))))["run"] == past_run.id
    assert find_runs(tmp_path, "last") == find_runs(tmp_path, past_run.id[:10]) == (past_run,)
    assert find_runs(tmp_path, "nothing") == ()


async def test_aborted_run_reports_cordoned_nodes(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold()))
    await harness.clock.advance_until(lambda: engine.run.cordoned == ("node-4",))
    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)
    (past_run,) = list_runs(tmp_path)
    assert past_run.report is not None
    assert (past_run.status, past_run.report.cordoned) == ("aborted", ("node-4",))
    assert "kubectl --context CONTEXT uncordon node-4" in past_run.markdown_path.read_text()
    assert ("Node", "node-4", "ZktuiStopped") in harness.event_recorder.summaries
    assert [n.warning for n in harness.event_recorder.events if n.reason == "ZktuiStopped"] == [True]


async def test_unattended_run_has_report(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold()))
    await harness.clock.advance_until(lambda: engine.run.cordoned == ("node-4",))
    assert harness.service.task is not None
    harness.service.task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await wait_for_run_end(harness)
    (past_run,) = list_runs(tmp_path)
    assert past_run.report is not None
    assert (past_run.status, past_run.report.cordoned) == (STATUS_UNATTENDED, ("node-4",))
    assert past_run.markdown_path.exists()
    assert harness.probes[0].stop_count == 1


async def test_report_of_killed_run_lists_cordoned_nodes_at_every_journal_length(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold()))
    # Truncate the journal at each length, as SIGKILL would. Every node that is cordoned by then must be reported.
    samples: list[tuple[int, bool]] = []

    def sample_until_cordoned() -> bool:
        samples.append((len(engine.journal.events), harness.world.nodes["node-4"].unschedulable))
        return engine.run.cordoned == ("node-4",)

    await harness.clock.advance_until(sample_until_cordoned)
    for event_count, was_cordoned in samples:
        if event_count:
            report = build_report(engine.journal.events[:event_count])
            assert report.status == STATUS_UNATTENDED
            assert not was_cordoned or report.cordoned == ("node-4",)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)


async def test_resumed_run_has_one_report_for_all_parts(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    follower = next(p for p in harness.world.list_members() if p.uid != harness.world.leader)
    engine = await start_run(harness, (follower.node,))
    await harness.clock.advance_until(lambda: follower.uid in harness.world.disruption_targets)
    assert harness.service.task is not None
    harness.service.task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await wait_for_run_end(harness)
    harness.service = harness.make_service()
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    assert unfinished.run_id == engine.run.id
    await harness.run_until_complete(harness.service.resume(unfinished, unfinished.confirmation))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    (past_run,) = list_runs(tmp_path)
    assert len(past_run.paths) == 2
    assert past_run.report is not None
    assert (past_run.status, past_run.report.parts, past_run.report.cordoned) == ("done", 2, ())
    assert [(m.pod, m.uid) for m in past_run.report.member_moves] == [(follower.name, follower.uid)]
    assert "resumed" in past_run.markdown_path.read_text().lower()


async def test_probe_receives_current_pods_and_stops_with_run(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    follower = next(p for p in harness.world.list_members() if p.uid != harness.world.leader)
    engine = await start_run(harness, (follower.node,), replace(FAST_OPTIONS, probe_writes=True))
    (probe,) = harness.probes
    assert probe.writes
    session = ProbeSession("default", "zk-0", "zk-1", 90, 2, 1.25, 0, writes=5)
    gap = ProbeGap(1_800_000_003.0, 1.25, "zk-0", "zk-0", "zk-1", "the connection was lost")
    probe.summary = ProbeSummary(90, 2, 1.25, {"zk-0": 1.25}, (session,), (gap,))
    assert engine.probe == probe.summary
    await wait_for_run_end(harness)
    assert probe.stop_count == 1
    names = {name for pods in probe.start_calls for name in pods}
    successor = next(p for p in harness.world.list_members() if p.name == follower.name)
    assert {f"{follower.name} {follower.uid}", f"{successor.name} {successor.uid}"} <= names
    assert make_report(engine).probe == probe.summary
    text = to_markdown(make_report(engine))
    assert re.search(r"\b1\.2 ?s", text)
    assert re.search(r"\b0( of |/)5\b", text)
    (line,) = [event for event in engine.journal.events if event.kind == "proof"]
    assert re.findall(r"[\d.]+", line.text) == ["2", "90", "1", "1.2"]


async def test_no_probe_is_started_when_disabled(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, probe=False))
    await wait_for_run_end(harness)
    assert harness.probes == []
    assert engine.probe is None
    assert make_report(engine).probe is None


async def test_events_are_recorded_on_node_and_statefulset(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    follower = next(p for p in harness.world.list_members() if p.uid != harness.world.leader)
    node = follower.node
    engine = await start_run(harness, (node,))
    await wait_for_run_end(harness)
    assert harness.event_recorder.summaries == [
        ("Node", node, "ZktuiCordoned"),
        ("Node", node, "ZktuiDrained"),
        ("StatefulSet", "zk", "ZktuiDrained"),
        ("Node", node, "ZktuiUncordoned"),
        ("Node", node, "ZktuiVerified"),
        ("StatefulSet", "zk", "ZktuiVerified"),
    ]
    for event in harness.event_recorder.events:
        assert engine.run.id in event.message
        expected = harness.world.nodes[node].uid if event.kind == "Node" else "sts-zk"
        assert (event.uid, event.warning) == (expected, False)
        assert (event.namespace, event.api_version) == (("", "v1") if event.kind == "Node" else ("default", "apps/v1"))
    assert follower.name in next(n.message for n in harness.event_recorder.events if n.reason == "ZktuiDrained")


async def test_external_cordon_records_no_cordon_event(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    harness.world.nodes["node-4"].unschedulable = True
    await start_run(harness, ("node-4",))
    await wait_for_run_end(harness)
    assert {reason for _, _, reason in harness.event_recorder.summaries} == {"ZktuiDrained", "ZktuiVerified"}


FORBIDDEN_REPLY = Rejection(403, "Forbidden", 'events is forbidden: User "ann" cannot create resource "events"', 0.0)


@pytest.mark.parametrize("failure", [FORBIDDEN_REPLY, RuntimeError("the pool is closed")])
async def test_event_write_failure_is_noted_once_and_run_continues(
    tmp_path: Path, failure: Reply[str] | Exception
) -> None:
    harness = make_recording_harness(tmp_path)
    harness.event_recorder.failure = failure
    engine = await start_run(harness, ("node-1",))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    notes = [e.text for e in find_events(engine.journal.events, "note", "event-failed")]
    assert len(notes) == 1
    assert "ZktuiCordoned" in notes[0] and "node-1" in notes[0]


async def test_report_write_failure_is_noted_and_run_succeeds(tmp_path: Path) -> None:
    harness = make_recording_harness(tmp_path)
    engine = await start_run(harness, ("node-4",))
    (tmp_path / "runs" / f"{engine.run.id}.md").mkdir()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert find_events(engine.journal.events, "note", "report-failed")
    assert list_runs(tmp_path)[0].status == "done"
