"""Tests for finding the cause of a member's absence in Events, its node and its logs."""

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FakeClock, FakeLogs
from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.diagnosis.diagnose import explain_members
from zktui.core.diagnosis.exits import MAX_MESSAGE_LENGTH
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.suspects import Suspect, find_suspects
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import Node, OwnerReference, Pod
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import Member, MemberReport, ServerMode
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.service import MaintenanceService
from zktui.readers.failures import lookups
from zktui.readers.failures.lookups import LookupMonitor, LookupReader
from zktui.safety.lease.run_header import RunStatus

ENSEMBLE = make_ensemble()
PENDING_POD = make_pod("zk-1", phase="Pending")
QUOTA_MESSAGE = 'create Pod zk-1 in StatefulSet zk failed error: pods "zk-1" is forbidden: exceeded quota'


class FakeEvents:
    def __init__(self, *events: tuple[str, int, str, str]) -> None:
        """Take each event as a tuple of its object's UID, the second of its timestamp, its reason and its message."""
        self.events = events
        self.requests = 0
        self.is_forbidden = self.is_hung = False

    async def read(self, resource, namespace: str, name: str):
        return Rejection(404, "NotFound", "not found", 0.0)

    async def list(self, resource, namespace: str, *, fields: str):
        self.requests += 1
        if self.is_hung:
            await asyncio.Event().wait()
        if self.is_forbidden:
            return Rejection(403, "Forbidden", "events is forbidden", 0.0)
        documents = [
            {"lastTimestamp": f"2026-01-01T00:00:{second:02}Z", "reason": reason, "message": message}
            for uid, second, reason, message in self.events
            if fields == f"involvedObject.uid={uid}"
        ]
        return Success(tuple(documents), 0.0)


async def explain(pod: Pod | None, events: FakeEvents | None = None, logs: FakeLogs | None = None, ready=True) -> str:
    async def get_node(name: str):
        return Success(Node(name, name, ready=ready), 0.0)

    reader = LookupReader(logs or FakeLogs(), FakeClock(), events or FakeEvents(), SimpleNamespace(get_node=get_node))
    suspect = suspect_pod(pod) if pod else Suspect(ENSEMBLE, "zk-1")
    facts = make_facts(ENSEMBLE, [suspect.member] if pod else [])
    problems = explain_members(replace(facts, lookups=[await reader.read(suspect)]))
    return problems[0].explanation if problems else ""


def suspect_pod(pod):
    return Suspect(ENSEMBLE, pod.name, Member(pod, MemberReport(pod.key, 0.0, ServerMode.UNREACHABLE)))


def make_facts(ensemble, members):
    ensemble = replace(ensemble, statefulset=replace(ensemble.statefulset, replicas=3))
    return Facts.from_members(ensemble, tuple(members), None, now=0.0, timestamp=FakeClock().timestamp())


@pytest.mark.parametrize(
    ("other_event", "is_quoted"),
    [
        ((4, "SuccessfulCreate", "create Pod zk-1 in StatefulSet zk successful"), True),
        ((6, "SuccessfulCreate", "Create Pod zk-1 in StatefulSet zk successful"), False),
        ((6, "SuccessfulCreate", "create Pod zk-10 in StatefulSet zk successful"), True),
        ((5, "SuccessfulCreate", "create Claim data-zk-1 Pod zk-1 in StatefulSet zk success"), True),
        ((6, "FailedCreate", "create Pod zk-2 in StatefulSet zk failed error: other"), True),
    ],
)
async def test_failed_create_is_quoted_until_pod_is_created(other_event, is_quoted: bool) -> None:
    events = FakeEvents(("uid-zk", 5, "FailedCreate", QUOTA_MESSAGE), ("uid-zk", *other_event))
    assert await explain(None, events) == (f"FailedCreate: {QUOTA_MESSAGE}" if is_quoted else "")


async def test_failed_mount_is_quoted_only_for_same_pod_until_mount_succeeds() -> None:
    failed = ("FailedMount", 'secret "tls" not found')
    timeout_message = "Unable to attach or mount volumes: timed out waiting for the condition"
    summary = (PENDING_POD.uid, 8, "FailedMount", timeout_message)
    assert await explain(PENDING_POD, FakeEvents((PENDING_POD.uid, 5, *failed), summary)) == ": ".join(failed)
    assert await explain(PENDING_POD, FakeEvents(("earlier-pod", 5, *failed))) == ""
    pulling = (PENDING_POD.uid, 6, "Pulling", "")
    assert await explain(PENDING_POD, FakeEvents((PENDING_POD.uid, 5, *failed), pulling)) == ""


async def test_scheduling_and_node_causes_need_no_events() -> None:
    unschedulable = replace(PENDING_POD, node="", reason="Unschedulable", message="0/4 nodes are available.")
    assert await explain(unschedulable) == "FailedScheduling: 0/4 nodes are available"
    assert await explain(PENDING_POD, ready=None) == "node-1 is NotReady"
    assert await explain(replace(make_pod("zk-1"), deleting_since=1.0), ready=False) == "node-1 is NotReady"


async def test_cause_is_one_short_printable_line() -> None:
    cause = await explain(PENDING_POD, FakeEvents((PENDING_POD.uid, 5, "FailedMount", "a\n\x1b[2J" + "b" * 5000)))
    assert cause.isprintable() and len(cause) == MAX_MESSAGE_LENGTH


async def test_monitor_keeps_a_quote_while_only_its_numbers_change() -> None:
    clock = FakeClock()
    logs = FakeLogs()
    pod = make_pod("zk-1", started=None)
    monitor = LookupMonitor(LookupReader(logs, clock), clock)
    quotes = []
    for text in ("no answer from port 4001", "no answer from port 4002", "disk is gone"):
        logs.history[pod.uid] = [LogLine(pod.name, pod.uid, "", text)]
        for _ in range(20):
            clock.advance(lookups.LOOKUP_INTERVAL)
            causes = monitor.update([suspect_pod(pod)])
            await asyncio.sleep(0)
        quotes += causes[0].quote.lines
    await monitor.close()
    assert quotes == ["no answer from port 4001", "no answer from port 4001", "disk is gone"]


async def test_monitor_gives_a_quote_its_age_as_soon_as_the_pod_is_not_ready() -> None:
    clock = FakeClock()
    logs = FakeLogs()
    now = clock.timestamp()
    ready = replace(make_pod("zk-1"), ready=True, start_times=((ENSEMBLE.container, now - 900),))
    logs.history[ready.uid] = [
        LogLine(ready.name, ready.uid, format_log_stamp(now - 200), "08:00:00 ERROR Lost a peer")
    ]
    reader = LookupReader(logs, clock)
    monitor = LookupMonitor(reader, clock)
    (first,) = await monitor.read_now([suspect_pod(ready)])
    assert first.quote.failed_at is None

    unready = suspect_pod(replace(ready, ready=False, unready_since=now - 1))
    (watched,) = await monitor.read_now([unready])
    await monitor.close()
    assert watched.quote.failed_at == now - 1
    assert watched.quote.label == (await reader.read(unready)).quote.label


async def test_forbidden_events_are_requested_once_and_hung_ones_time_out(monkeypatch: pytest.MonkeyPatch) -> None:
    events, missing = FakeEvents(), Suspect(ENSEMBLE, "zk-1")
    events.is_forbidden = True
    reader = LookupReader(FakeLogs(), FakeClock(), events)
    for _ in range(2):
        assert (await reader.read(missing)).events == ()
    assert events.requests == 1
    monkeypatch.setattr(lookups, "LOOKUP_TIMEOUT", 0.01)
    events.is_hung = True
    assert await explain(None, events) == ""


def test_down_members_and_missing_pods_are_suspects() -> None:
    ensemble = replace(ENSEMBLE, statefulset=replace(ENSEMBLE.statefulset, replicas=3, first_ordinal=1))
    modes = {"zk-1": ServerMode.LEADER, "zk-2": ServerMode.LOOKING}
    members = [Member(pod := make_pod(name), MemberReport(pod.key, 0.0, mode)) for name, mode in modes.items()]
    assert [(a.name, a.member is None) for a in find_suspects(make_facts(ensemble, members))] == [
        ("zk-2", False),
        ("zk-3", True),
    ]
    deployment = replace(ensemble, controller=OwnerReference("Deployment", "zk", "uid-zk"))
    assert [suspect.name for suspect in find_suspects(make_facts(deployment, members))] == ["zk-2", "deployment/zk"]


async def test_monitor_is_rate_limited_and_drops_resolved_cause() -> None:
    clock, events = SimpleNamespace(now=lambda: now), FakeEvents(("uid-zk", 5, "FailedCreate", QUOTA_MESSAGE))
    monitor, missing = LookupMonitor(LookupReader(FakeLogs(), FakeClock(), events), clock), [Suspect(ENSEMBLE, "zk-1")]
    for tenth in range(200):
        now = tenth / 10
        causes = monitor.update(missing)
        await asyncio.sleep(0)
    assert len(causes) == 1 and events.requests == 4
    assert monitor.update([suspect_pod(PENDING_POD)]) == ()
    await monitor.close()


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("is_hung", [False, True])
async def test_run_quotes_why_pod_is_not_recreated(tmp_path: Path, is_hung: bool) -> None:
    harness, events = make_harness(tmp_path, ordered=False), FakeEvents(("sts-zk", 5, "FailedCreate", QUOTA_MESSAGE))
    events.is_hung = is_hung
    harness.world.sync_statefulset = lambda: None
    clients = (harness.cluster, harness.members, harness.clock, harness.build_view)
    service = MaintenanceService(
        *clients, state_folder=tmp_path, holder="ann", read_only=False, logs=FakeLogs(), objects=events
    )
    options = Options(ignore_daemonsets=True, timeout=30.0, hold=Hold(HoldKind.SECONDS, 0.0))
    tasks_before = asyncio.all_tasks()
    engine = service.start(await harness.run_until_complete(service.review(["node-2"], options)))
    if not is_hung:
        await harness.clock.advance_until(lambda: "FailedCreate" in engine.run.message)
        assert engine.run.status is RunStatus.RUNNING
    run = await harness.run_until_complete(service.task)
    assert run.status is RunStatus.FAILED and "--timeout" in run.message
    assert run.message.count(QUOTA_MESSAGE) == (0 if is_hung else 1)
    notes = [event.text for event in engine.journal.events if event.kind == "note" and QUOTA_MESSAGE in event.text]
    assert notes == ([] if is_hung else [f"zk-1 cannot be created: FailedCreate: {QUOTA_MESSAGE}"])
    assert events.requests and not [task for task in asyncio.all_tasks() - tasks_before if "_look_up" in repr(task)]
