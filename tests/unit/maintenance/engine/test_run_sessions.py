"""Tests, in virtual time, of the expired sessions in a run's state, ending, journal and report."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.recording import RecordingHarness
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.interfaces import LogBatch, ProbeSession, ProbeSummary
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.own_sessions import AbandonedSession, register_session
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.report.archive import find_runs
from zktui.maintenance.report.as_json import encode_report
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import build_report
from zktui.safety.monitor import session_counter
from zktui.util.text import format_rfc3339

pytestmark = pytest.mark.slow

LONG_HOLD = replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 30.0))


async def expire_during_hold(harness: Harness, engine, count: int) -> str:
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    harness.members.expire_sessions(count)
    await harness.run_until_complete(harness.clock.sleep(8))
    return engine.run.node.name


def read_count(harness: Harness) -> dict:
    (count,) = encode_report(find_runs(harness.state_dir, "last")[0].report)["clientSessions"]
    return count


@pytest.mark.smoke
async def test_expiries_under_both_leaders_are_counted_beside_their_steps(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.members.expired.update({pod.uid: 40 for pod in harness.world.list_members()})
    engine = await start_run(harness, ALL_NODES, LONG_HOLD)
    first = await expire_during_hold(harness, engine, 3)
    assert engine.run.sessions[0].expired == 3
    await harness.clock.advance_until(lambda: engine.run.is_on_last_node)
    last = await expire_during_hold(harness, engine, 2)
    run = await wait_for_run_end(harness)

    count = read_count(harness)
    steps = [(step["step"], step["subject"], step["expired"]) for step in count["steps"]]
    assert steps == [("hold", first, 3), ("hold", last, 2)]
    assert (count["expired"], count["atLeast"], count["ephemeralsBefore"], count["ephemeralsAfter"]) == (
        5,
        False,
        12,
        7,
    )
    assert run.outcome.to_json()["clientSessions"] == [count]
    assert run.sessions[0].describe() in run.outcome.lines
    assert f"during the hold of {first}" in to_markdown(find_runs(tmp_path, "last")[0].report)
    assert get_exit_code(run) == 0


async def test_leader_is_read_right_before_its_eviction_and_with_the_last_uncordon(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ALL_NODES, LONG_HOLD)

    def expire_when_a_change_is_announced() -> None:
        intent = engine._state.intent
        if intent is not None and intent[0] in ("evict", "uncordon") and engine.run.is_on_last_node:
            harness.members.expire_sessions(1)

    harness.cluster.on_lease_write = expire_when_a_change_is_announced
    await wait_for_run_end(harness)
    assert read_count(harness)["expired"] == harness.members.expired.total() >= 2


async def test_run_that_ends_soon_after_an_eviction_does_not_wait_and_gives_a_lower_bound(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    await start_run(harness, ALL_NODES)
    run = await wait_for_run_end(harness)
    count = read_count(harness)
    assert (count["expired"], count["atLeast"], count["pending"], count["partial"]) == (0, True, True, False)
    assert "none so far" in run.message


async def test_count_without_a_source_is_unknown(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.members.has_counter = False
    await start_run(harness, ALL_NODES)
    run = await wait_for_run_end(harness)
    count = read_count(harness)
    assert (count["expired"], count["atLeast"], count["ephemeralsBefore"]) == (None, False, None)
    assert "Sessions expired: unknown" in run.message


async def test_znodes_of_the_probe_are_left_out(tmp_path: Path) -> None:
    harness = RecordingHarness(make_harness(tmp_path).world, tmp_path)
    engine = await start_run(harness, ALL_NODES, LONG_HOLD)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    namespace = harness.world.get_ensemble().namespace
    sessions = tuple(ProbeSession(namespace, f"zk-{n}", f"zk-{n}", 9, 0, 0.0, 0, writes=n) for n in range(3))
    harness.probes[0].summary = ProbeSummary(sessions=sessions)
    harness.members.ephemerals += 2
    await wait_for_run_end(harness)
    assert (read_count(harness)["ephemeralsBefore"], read_count(harness)["ephemeralsAfter"]) == (12, 12)


async def test_killed_and_resumed_runs_keep_their_count_as_a_lower_bound(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ALL_NODES, LONG_HOLD)
    await expire_during_hold(harness, engine, 3)
    (killed,) = build_report(engine.journal.tail(0)).outcome.sessions
    assert (killed.expired, killed.is_partial, killed.ephemerals_before, killed.ephemerals_after) == (3, True, 12, None)

    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    resumed = await harness.run_until_complete(harness.service.resume(unfinished))
    await harness.clock.advance_until(lambda: resumed.run.is_on_last_node)
    await expire_during_hold(harness, resumed, 2)
    run = await wait_for_run_end(harness)
    count = read_count(harness)
    assert (count["expired"], count["partial"], count["ephemeralsBefore"]) == (5, True, 12)
    assert run.outcome.sessions[0].expired == 5


async def test_ensemble_that_expires_sessions_all_day_does_not_flood_the_journal(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 120.0)))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    harness.members.ephemerals = 1000
    for _ in range(100):
        harness.members.expire_sessions(1)
        await harness.run_until_complete(harness.clock.sleep(1))
    await wait_for_run_end(harness)
    assert read_count(harness)["expired"] == 100
    assert sum(event.kind == "sessions" for event in engine.journal.tail(0)) <= 100 / 5 + 2


class FakeLogs:
    """Every member's log has these old lines, and then stays open. Only the leader's has the new ones."""

    def __init__(self, harness: Harness, old: list[str], new: list[str]) -> None:
        self._harness, self._old, self._new = harness, old, new

    async def follow(self, pod, container, *, cursor=None, tail=500):
        clock, view = self._harness.clock, self._harness.build_view().ensembles[0]
        for texts, offset in ((self._old, -3600), (self._new if pod.name == view.quorum.leader else [], 5)):
            stamp = format_rfc3339(clock.timestamp() + offset)
            yield LogBatch(tuple(LogLine(pod.name, pod.uid, stamp, text) for text in texts), None)
        await asyncio.Event().wait()


EXPIRY = "[myid:3] - INFO  [SessionTracker:ZooKeeperServer@730] - Expiring session 0x{:x}, timeout of 4000ms exceeded"
OWN_SESSION = 0x3000_0000_0000_0AAA


@pytest.mark.parametrize(
    ("old", "new", "expired"),
    [
        ([EXPIRY.format(1)], [EXPIRY.format(2), EXPIRY.format(OWN_SESSION), EXPIRY.format(3)], 2),
        ([], ["INFO Processing srvr command from /127.0.0.1:4 (org.apache.zookeeper.server.NIOServerCnxn)"], 0),
        (["zookeeper 10:00:00.00 INFO  ==> ** Starting ZooKeeper **"], ["[myid:3] - ERROR [main:Foo@1] - x"], None),
        ([], [], None),
    ],
    ids=["expiries", "quiet at INFO", "Bitnami", "empty"],
)
async def test_log_is_the_source_only_if_the_server_logs_at_info(tmp_path: Path, old, new, expired) -> None:
    register_session(OWN_SESSION)
    harness = make_harness(tmp_path)
    harness.members.has_counter = False
    harness.service._logs = FakeLogs(harness, old, new)
    await start_run(harness, ("node-4",), LONG_HOLD)
    await wait_for_run_end(harness)
    assert (read_count(harness)["expired"], read_count(harness)["atLeast"]) == (expired, False)


@pytest.mark.parametrize("source", ["counter", "log"])
async def test_count_is_a_lower_bound_with_local_sessions(tmp_path: Path, source: str) -> None:
    harness = make_harness(tmp_path)
    harness.members.has_counter, harness.members.local_sessions = source == "counter", 1
    harness.service._logs = FakeLogs(harness, ["[myid:1] - INFO  [main:QuorumPeer@1] - Local sessions enabled"], [])
    await start_run(harness, ("node-4",), LONG_HOLD)
    run = await wait_for_run_end(harness)
    count = read_count(harness)
    assert (count["expired"], count["atLeast"], count["localSessions"]) == (0, True, True)
    assert "local sessions are not counted" in run.message


async def test_expiry_that_may_be_zktuis_says_so(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)
    request = AbandonedSession(harness.world.leader, harness.clock.now() - 10)
    monkeypatch.setattr(session_counter, "list_unconfirmed_sessions", lambda: [request])
    engine = await start_run(harness, ("node-4",), LONG_HOLD)
    await expire_during_hold(harness, engine, 1)
    await wait_for_run_end(harness)
    assert (read_count(harness)["expired"], read_count(harness)["maybeOwn"]) == (1, 1)
    assert all(
        "may be zktui's own" in e.text for e in engine.journal.events if "expired during" in e.text or e.kind == "done"
    )
