"""Tests that reports count an open outage up to the last poll, and never show unknown or late replies as an outage."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.report.helpers import make_event, make_quorum_event
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.core.interfaces import NoResponse, ProbeGap, ProbeSession, ProbeSummary, Rejection, Reply
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode
from zktui.maintenance.engine.ensembles.quorum_tracker import describe_quorum
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.report.archive import PastRun
from zktui.maintenance.report.as_json import encode_report
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import RunReport, build_report
from zktui.maintenance.report.outage_text import describe_outages
from zktui.maintenance.state.migrate import upgrade_journal
from zktui.safety.journal.event import JournalEvent, JsonValue
from zktui.safety.model.eviction_result import classify_reply
from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN
from zktui.tui.reports.screen import build_run_row

HEALTHY_EVENT = make_quorum_event(1, 3, "zk-0", (0.0, 0.1), None)
QUORUM_LOST_EVENT = make_quorum_event(2, 1, "", (5.0, 5.1), (4.5, 4.6))


def with_data(event: JournalEvent, **data: JsonValue) -> JournalEvent:
    return replace(event, data={**event.data, **data})


def format_list_row(report: RunReport) -> str:
    return repr(build_run_row(PastRun("run", (), report.status, report)))


async def start_hold(harness: Harness) -> Engine:
    options = Options(ignore_daemonsets=True, hold=Hold(HoldKind.SECONDS, 600.0))
    engine = harness.service.start(await harness.run_until_complete(harness.service.review(("node-4",), options)))
    await harness.clock.advance_until(lambda: engine.run.node is not None and engine.run.node.step is NodeStep.HOLD)
    return engine


async def advance(harness: Harness, seconds: float) -> None:
    await harness.run_until_complete(harness.clock.sleep(seconds))


@pytest.mark.parametrize("ending", ["abort", "quit", "kill"])
async def test_ongoing_outage_counts_to_last_poll(tmp_path: Path, ending: str) -> None:
    harness = make_harness(tmp_path)
    engine = await start_hold(harness)
    for pod in harness.world.list_members()[1:]:
        harness.world.crash(pod, 1000.0)
    await harness.clock.advance_until(lambda: engine.run.spare is not None and engine.run.spare < 0)
    await advance(harness, 40.0)
    events_at_kill = engine.journal.events
    task = harness.service.task
    assert task is not None
    if ending == "quit":
        task.cancel()
    else:
        engine.send_command(RunCommand(CommandKind.ABORT))
    await harness.run_until_complete(asyncio.wait({task}))
    report = build_report(events_at_kill if ending == "kill" else engine.journal.events)
    (outage,) = report.list_outages(BELOW_MAJORITY)
    assert 34.0 <= outage.min_seconds <= 44.0
    assert (outage.max_seconds, outage.has_ended) == (None, False)
    assert f"at least {int(outage.min_seconds)}s (ongoing" in to_markdown(report)
    assert f"{int(outage.min_seconds)}s, ongoing" in format_list_row(report)


async def test_unknown_quorum_counts_to_last_poll_and_is_not_zero_of_three(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    harness = make_harness(tmp_path)
    engine = await start_hold(harness)

    async def fail_to_list(namespace: str, selector: str = "", *, allow_cached: bool = False) -> Reply[tuple[Pod, ...]]:
        await harness.clock.sleep(0.01)
        return NoResponse("connection refused", harness.clock.now())

    monkeypatch.setattr(harness.cluster, "list_pods", fail_to_list)
    await advance(harness, 40.0)
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert harness.service.task is not None
    await harness.run_until_complete(harness.service.task)
    report = build_report(engine.journal.events)
    assert report.sum_outage_seconds(QUORUM_UNKNOWN)[0] >= 34.0
    assert not report.list_outages(BELOW_MAJORITY)
    assert "0/3" not in to_markdown(report)
    assert describe_outages(()) not in to_markdown(report) and "unknown" in format_list_row(report)
    assert report.quorums[-1].serving == 0, "the published JSON value must remain a number"


async def test_late_leader_reply_is_not_outage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = make_harness(tmp_path)
    engine = await start_hold(harness)
    poll, late_until = harness.members.poll, harness.clock.now() + 6.0

    async def poll_late(ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        sent_at = harness.clock.now()
        if pod.uid != harness.world.leader or sent_at > late_until:
            return await poll(ensemble, pod, timeout, detail=detail)
        await harness.clock.sleep(timeout)
        return MemberReport(pod.key, sent_at, ServerMode.UNREACHABLE, error="no answer", duration=timeout)

    monkeypatch.setattr(harness.members, "poll", poll_late)
    await advance(harness, 15.0)
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert harness.service.task is not None
    await harness.run_until_complete(harness.service.task)
    assert [outage.kind for outage in build_report(engine.journal.events).outages] == [QUORUM_UNKNOWN]
    messages = " ".join(event.text for event in engine.journal.events)
    assert "timed out" in messages
    assert "no quorum" not in messages.lower()


@pytest.mark.parametrize(
    "later_events",
    [
        pytest.param([make_quorum_event(3, 3, "zk-1", (8.0, 8.1), (7.5, 7.6), epoch=2)], id="election"),
        pytest.param([make_quorum_event(3, 1, "", (8.0, 8.1), (7.5, 7.6))], id="confirmed"),
        pytest.param([make_event(3, "poll", polled=[45.0, 46.2])], id="persistent"),
    ],
)
def test_timeouts_count_once_outage_is_proven(later_events: list[JournalEvent]) -> None:
    report = build_report([HEALTHY_EVENT, with_data(QUORUM_LOST_EVENT, late=True), *later_events])
    assert report.sum_outage_seconds(LEADERLESS)[0] > 2.0
    assert not report.list_outages(QUORUM_UNKNOWN)


def test_leader_confirmed_by_follower_is_not_outage() -> None:
    confirmed = with_data(make_quorum_event(2, 2, "", (5.0, 5.1), (4.5, 4.6)), health="quorum")
    recovered = make_quorum_event(3, 3, "zk-0", (20.0, 20.1), (19.5, 19.6))
    assert build_report([HEALTHY_EVENT, confirmed, recovered]).outages == ()
    assert describe_quorum(QuorumStatus(QuorumHealth.QUORUM, 3, 2)).startswith("2/3 up, leader ")


def test_unknown_voter_count_is_not_zero_of_zero() -> None:
    assert "0/0" not in describe_quorum(
        QuorumStatus(QuorumHealth.NO_QUORUM, 0, 0, problem=QuorumReason(QuorumCause.NO_LEADER))
    )
    report = build_report([with_data(replace(QUORUM_LOST_EVENT, seq=1), serving=0, voters=0)])
    assert "0/0" not in to_markdown(report)


def test_unknown_time_inside_outage_is_excluded_from_lower_bound() -> None:
    unknown = with_data(make_quorum_event(3, 0, "", (10.0, 10.1), (9.1, 9.2)), health="unknown")
    still_lost = make_quorum_event(4, 1, "", (100.0, 100.1), (99.5, 99.6))
    report = build_report(
        [HEALTHY_EVENT, QUORUM_LOST_EVENT, unknown, still_lost, make_event(5, "proof", polled=[103.1, 103.2])]
    )
    assert round(report.sum_outage_seconds(BELOW_MAJORITY)[0], 3) == 4.0 + 3.0


def test_old_journal_counts_to_last_lease_renewal() -> None:
    renewals = (make_event(3, "renew", offset=25.1), make_event(4, "renew", offset=45.1))
    report = build_report(upgrade_journal([HEALTHY_EVENT, QUORUM_LOST_EVENT, *renewals]))
    assert encode_report(report)["belowMajority"] == {"atLeast": 38.0, "atMost": None}


def test_each_part_of_resumed_run_counts_to_its_own_last_poll() -> None:
    first = [HEALTHY_EVENT, QUORUM_LOST_EVENT, make_event(3, "poll", polled=[25.1, 25.2])]
    second = [make_quorum_event(1, 1, "", (900.0, 900.1), None), make_event(2, "proof", polled=[910.1, 910.2])]
    outages = build_report([*first, *second]).list_outages(BELOW_MAJORITY)
    assert sorted((round(outage.min_seconds, 3), outage.has_ended) for outage in outages) == [
        (10.0, False),
        (20.0, False),
    ]


def test_open_client_gap_is_marked() -> None:
    session = ProbeSession("default", "zk-0", "", 50, 20, 20.0, 0)
    probe = ProbeSummary(50, 20, 20.0, {}, (session,), (ProbeGap(0.0, 20.0, "zk-0", "zk-0", "", "refused"),))
    report = replace(build_report([HEALTHY_EVENT]), probe=probe)
    assert to_markdown(report).count("at least 20s") == 2, "in the summary and in the list of gaps"
    assert "ongoing" in format_list_row(report)


@pytest.mark.parametrize(("message", "cause"), [("HTTP 401", ""), ("Unauthorized", ""), ("no plugin", ": no plugin")])
def test_eviction_rejected_with_401_is_explained_and_retried_soon(message: str, cause: str) -> None:
    verdict = classify_reply(Rejection(401, "Unauthorized", message, 0.0), attempts=1)
    assert f"(HTTP 401){cause}." in verdict.message and "log in" in verdict.message
    assert verdict.retry_delay == 1.0
