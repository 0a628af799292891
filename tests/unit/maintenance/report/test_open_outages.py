"""Reports count an open outage to the last poll, and never present unknown or late answers as an outage."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.report.test_report import line, seen
from tests.unit.maintenance.sim.fakes import Bench, bench
from zktui.core.interfaces import NoResponse, ProbeGap, ProbeSession, ProbeSummary, Rejection, Reply
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode
from zktui.maintenance.engine.quorum_tracker import describe_quorum
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.eviction_result import classify_reply
from zktui.maintenance.model.run import (
    CommandKind,
    Hold,
    HoldKind,
    JournalEvent,
    JsonValue,
    NodeStep,
    Options,
    RunCommand,
)
from zktui.maintenance.report.archive import PastRun
from zktui.maintenance.report.as_json import to_document
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import RunReport, build_report
from zktui.maintenance.report.outages import BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN
from zktui.tui.reports.screen import build_run_row

HEALTHY = seen(1, 3, "zk-0", (0.0, 0.1), None)
LOST = seen(2, 1, "", (5.0, 5.1), (4.5, 4.6))


def with_data(event: JournalEvent, **data: JsonValue) -> JournalEvent:
    return replace(event, data={**event.data, **data})


def format_list_row(result: RunReport) -> str:
    return repr(build_run_row(PastRun("run", (), result.status, result)))


async def start_hold(table: Bench) -> Engine:
    options = Options(ignore_daemonsets=True, hold=Hold(HoldKind.SECONDS, 600.0))
    engine = table.desk.start(await table.finish(table.desk.review(("node-4",), options)))
    await table.clock.until(lambda: engine.run.node is not None and engine.run.node.step is NodeStep.HOLD)
    return engine


async def advance(table: Bench, seconds: float) -> None:
    await table.finish(table.clock.sleep(seconds))


@pytest.mark.parametrize("ending", ["abort", "quit", "kill"])
async def test_a_steady_outage_counts_to_the_last_poll(tmp_path: Path, ending: str) -> None:
    table = bench(tmp_path)
    engine = await start_hold(table)
    for pod in table.world.members()[1:]:
        table.world.crash(pod, 1000.0)
    await table.clock.until(lambda: engine.run.spare is not None and engine.run.spare < 0)
    await advance(table, 40.0)
    at_kill = engine.journal.events
    task = table.desk.task
    assert task is not None
    if ending == "quit":
        task.cancel()
    else:
        engine.send_command(RunCommand(CommandKind.ABORT))
    await table.finish(asyncio.wait({task}))
    result = build_report(at_kill if ending == "kill" else engine.journal.events)
    (outage,) = result.list_outages(BELOW_MAJORITY)
    assert 34.0 <= outage.min_seconds <= 44.0
    assert (outage.max_seconds, outage.has_ended) == (None, False)
    assert f"{outage.min_seconds:.1f} s at least, not over" in to_markdown(result)
    assert f"{outage.min_seconds:.1f} s, open" in format_list_row(result)


async def test_unknown_counts_to_the_last_poll_and_is_not_zero_of_three(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    table = bench(tmp_path)
    engine = await start_hold(table)

    async def fail_to_list(namespace: str, selector: str = "", *, allow_cached: bool = False) -> Reply[tuple[Pod, ...]]:
        await table.clock.sleep(0.01)
        return NoResponse("connection refused", table.clock.now())

    monkeypatch.setattr(table.cluster, "list_pods", fail_to_list)
    await advance(table, 40.0)
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert table.desk.task is not None
    await table.finish(table.desk.task)
    result = build_report(engine.journal.events)
    assert result.sum_outage_seconds(QUORUM_UNKNOWN)[0] >= 34.0
    assert not result.list_outages(BELOW_MAJORITY)
    assert "0 of 3" not in to_markdown(result)
    assert "never seen" not in to_markdown(result) + format_list_row(result)
    assert result.quorums[-1].serving == 0, "the released JSON key stays a number"


async def test_a_leader_that_answers_late_is_not_an_outage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    table = bench(tmp_path)
    engine = await start_hold(table)
    poll, late_until = table.members.poll, table.clock.now() + 6.0

    async def poll_late(ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        sent_at = table.clock.now()
        if pod.uid != table.world.leader or sent_at > late_until:
            return await poll(ensemble, pod, timeout, detail=detail)
        await table.clock.sleep(timeout)
        return MemberReport(pod.key, sent_at, ServerMode.UNREACHABLE, error="no answer", duration=timeout)

    monkeypatch.setattr(table.members, "poll", poll_late)
    await advance(table, 15.0)
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert table.desk.task is not None
    await table.finish(table.desk.task)
    assert [outage.kind for outage in build_report(engine.journal.events).outages] == [QUORUM_UNKNOWN]
    messages = " ".join(event.text for event in engine.journal.events)
    assert "no answer in time" in messages
    assert "no quorum" not in messages


@pytest.mark.parametrize(
    "later",
    [
        pytest.param([seen(3, 3, "zk-1", (8.0, 8.1), (7.5, 7.6), epoch=2)], id="election"),
        pytest.param([seen(3, 1, "", (8.0, 8.1), (7.5, 7.6))], id="confirmed"),
        pytest.param([line(3, "poll", polled=[45.0, 46.2])], id="persistent"),
    ],
)
def test_timeouts_count_once_the_outage_is_proven(later: list[JournalEvent]) -> None:
    result = build_report([HEALTHY, with_data(LOST, late=True), *later])
    assert result.sum_outage_seconds(LEADERLESS)[0] > 2.0
    assert not result.list_outages(QUORUM_UNKNOWN)


def test_a_leader_that_a_follower_vouches_for_is_not_an_outage() -> None:
    vouched = with_data(seen(2, 2, "", (5.0, 5.1), (4.5, 4.6)), health="quorum")
    assert build_report([HEALTHY, vouched, seen(3, 3, "zk-0", (20.0, 20.1), (19.5, 19.6))]).outages == ()
    assert (
        describe_quorum(QuorumStatus(QuorumHealth.QUORUM, 3, 2))
        == "2 of 3 voters serve, and a leader that answers late"
    )


def test_an_unknown_voter_count_is_not_zero_of_zero() -> None:
    assert "0 of 0" not in describe_quorum(QuorumStatus(QuorumHealth.NO_QUORUM, 0, 0, reason="no member leads"))
    assert "0 of 0" not in to_markdown(build_report([with_data(replace(LOST, seq=1), serving=0, voters=0)]))


def test_unknown_time_inside_an_outage_is_not_in_its_lower_bound() -> None:
    unknown = with_data(seen(3, 0, "", (10.0, 10.1), (9.1, 9.2)), health="unknown")
    again = seen(4, 1, "", (100.0, 100.1), (99.5, 99.6))
    result = build_report([HEALTHY, LOST, unknown, again, line(5, "proof", polled=[103.1, 103.2])])
    assert round(result.sum_outage_seconds(BELOW_MAJORITY)[0], 3) == 4.0 + 3.0


def test_an_old_journal_counts_to_its_last_lease_renewal() -> None:
    result = build_report([HEALTHY, LOST, line(3, "renew", wall=25.1), line(4, "renew", wall=45.1)])
    assert to_document(result)["belowMajority"] == {"atLeast": 38.0, "atMost": None}


def test_each_part_of_a_resumed_run_counts_to_its_own_last_poll() -> None:
    first = [HEALTHY, LOST, line(3, "poll", polled=[25.1, 25.2])]
    second = [seen(1, 1, "", (900.0, 900.1), None), line(2, "proof", polled=[910.1, 910.2])]
    outages = build_report([*first, *second]).list_outages(BELOW_MAJORITY)
    assert sorted((round(outage.min_seconds, 3), outage.has_ended) for outage in outages) == [
        (10.0, False),
        (20.0, False),
    ]


def test_a_client_gap_that_is_still_open_is_marked() -> None:
    session = ProbeSession("default", "zk-0", "", 50, 20, 20.0, 0)
    probe = ProbeSummary(50, 20, 20.0, {}, (session,), (ProbeGap(0.0, 20.0, "zk-0", "zk-0", "", "refused"),))
    result = build_report([HEALTHY], probe)
    assert "20.0 s at least (a gap was still open)" in to_markdown(result)
    assert "still open when the probe stopped" in to_markdown(result)
    assert ", open" in format_list_row(result)


@pytest.mark.parametrize(("message", "cause"), [("HTTP 401", ""), ("Unauthorized", ""), ("no plugin", ": no plugin")])
def test_an_eviction_rejected_with_401_explains_itself_and_is_retried_soon(message: str, cause: str) -> None:
    verdict = classify_reply(Rejection(401, "Unauthorized", message, 0.0), attempts=1)
    assert verdict.message.startswith(f"401, the API server rejected the credentials{cause}. The pod was not evicted.")
    assert verdict.retry_delay == 1.0
