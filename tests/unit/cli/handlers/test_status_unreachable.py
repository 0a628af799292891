"""`zktui status` on standalone servers, on members that are unknown, and on a slow first contact over TLS."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.ui.fakes import FakeWorld
from tests.unit.cli.handlers.status_helpers import capture_status
from zktui.cli.handlers.status import TLS_ATTEMPTS, run_status
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult, SourceKind
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.monitoring.run_activity import RunActivity
from zktui.tui.ensemble.alerts import iter_alerts

Capture = pytest.CaptureFixture[str]


def get_worst_alert_message(world: FakeWorld) -> str:
    view = world.store.get_view()
    return next(iter_alerts(view, view.ensembles[0], RunActivity(), diagnose_all(view))).message


async def test_split_brain_produces_warning(tmp_path: Path, capsys: Capture) -> None:
    world = FakeWorld()
    world.set_ensemble()
    assert (await capture_status(world, tmp_path, capsys))[3]["ensembles"][0]["warnings"] == []
    world.poll(ServerMode.STANDALONE, ServerMode.LEADER, ServerMode.FOLLOWER)
    _, out, _, document = await capture_status(world, tmp_path, capsys)
    (warning,) = document["ensembles"][0]["warnings"]
    assert warning.startswith("zk-0 runs in standalone mode and holds separate data")
    assert f"✗ {warning}" in out and "2/3" in out
    assert get_worst_alert_message(world) == warning.removesuffix(".")


async def test_three_standalone_servers_are_reported_as_separate(tmp_path: Path, capsys: Capture) -> None:
    world = FakeWorld()
    world.set_ensemble()
    world.store._configs.clear()  # pyright: ignore[reportPrivateUsage]  # The store keeps the last configuration.
    world.store.apply((ConfigUpdate(world.key, None, "a standalone server has no membership", world.clock.now()),))
    world.poll(ServerMode.STANDALONE, ServerMode.STANDALONE, ServerMode.STANDALONE)
    code, out, _, document = await capture_status(world, tmp_path, capsys)
    assert code == 3
    for text in (out, document["ensembles"][0]["quorum"]["message"], get_worst_alert_message(world)):
        assert "zk-0, zk-1 and zk-2 run in standalone mode" in text
        assert "voter list" not in text


@pytest.mark.parametrize(
    ("modes", "headline"),
    [
        ((ServerMode.UNKNOWN, ServerMode.UNKNOWN, ServerMode.UNKNOWN), "; 3 voters\n"),
        ((ServerMode.UNKNOWN, ServerMode.UNREACHABLE, ServerMode.UNREACHABLE), "; 3 voters (1 unknown)"),
        ((ServerMode.UNKNOWN, ServerMode.LEADER, ServerMode.FOLLOWER), "2/3 up (1 unknown)"),
    ],
)
async def test_unknown_is_not_counted_as_down(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch, modes: tuple[ServerMode, ...], headline: str
) -> None:
    monkeypatch.setattr("zktui.readers.waits.REFRESH_TIMEOUT", 0.01)
    world = FakeWorld()
    world.set_ensemble()
    now, members = world.clock.now(), world.store.get_view().ensembles[0].members
    reports = (MemberReport(m.pod.key, now, mode, error="refused") for m, mode in zip(members, modes, strict=True))
    world.store.apply((PollResult(world.key, tuple(reports), now),))
    _, out, _, document = await capture_status(world, tmp_path, capsys)
    assert headline in out and "0/3" not in out
    assert isinstance(document["ensembles"][0]["quorum"]["serving"], int)


@pytest.mark.parametrize("tls_known", [False, True])
@pytest.mark.parametrize(("timeouts", "code"), [(TLS_ATTEMPTS - 1, 0), (TLS_ATTEMPTS, 3)])
async def test_slow_first_tls_contact_is_retried(tmp_path: Path, tls_known: bool, timeouts: int, code: int) -> None:
    world = FakeWorld()
    world.set_ensemble()
    pods = [member.pod.key for member in world.store.get_view().ensembles[0].members]

    def time_out() -> None:
        world.clock.advance(0.1)
        report = MemberReport(
            pods[0], world.clock.now(), ServerMode.UNREACHABLE, error="no answer", duration=1.5, tls_only=tls_known
        )
        world.store.apply((PollResult(world.key, tuple(replace(report, pod=pod) for pod in pods), report.at),))

    task = asyncio.ensure_future(run_status(world.make_session(tmp_path)))
    for _ in range(timeouts):
        time_out()
        await asyncio.sleep(0.02)
    if code == 0:
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert await task == code


async def test_unreached_leader_is_waited_for_until_a_follower_confirms_it(tmp_path, monkeypatch):
    monkeypatch.setattr("zktui.cli.handlers.status.LEADER_TIMEOUT", DEADLINE)
    world = FakeWorld()
    world.set_ensemble()
    now = world.clock.now()
    first, leader, last = (member.report for member in world.store.get_view().ensembles[0].members)
    unreached = MemberReport(leader.pod, now, error="connecting timed out", duration=1.5)
    world.store.apply((PollResult(world.key, (unreached,), now),))

    task = asyncio.ensure_future(run_status(world.make_session(tmp_path)))
    await asyncio.sleep(0.05)
    confirmed = tuple(replace(report, leader_synced_at=now) for report in (first, last))
    world.store.apply((PollResult(world.key, confirmed, now),))
    assert await task == 0


class TimedOutWorld(FakeWorld):
    """A healthy ensemble in which one kind of read has never been answered."""

    slow_kind = None

    def _reset(self, kind, items):
        if kind is self.slow_kind:
            self.fail_source(kind, "timed out")
        else:
            super()._reset(kind, items)


@pytest.mark.parametrize(
    "read", [SourceKind.PODS, SourceKind.NODES, SourceKind.BUDGETS, "config", "0", "1", "01", "02", "012"]
)
async def test_read_that_times_out_is_unknown(tmp_path, capsys, monkeypatch, read):
    for limit in ("REFRESH_TIMEOUT", "FIRST_POLL_TIMEOUT"):
        monkeypatch.setattr(f"zktui.readers.waits.{limit}", 0.01)
    for limit in ("FIRST_POLL_TIMEOUT", "LEADER_TIMEOUT"):
        monkeypatch.setattr(f"zktui.cli.handlers.status.{limit}", 0.01)
    monkeypatch.setattr("zktui.readers.failures.lookups.LOOKUP_TIMEOUT", 0.01)
    world = TimedOutWorld()
    world.slow_kind = read
    world.set_ensemble()
    now, members = world.clock.now(), world.store.get_view().ensembles[0].members
    if read == "config":
        world.store._configs.clear()
        world.store.apply((ConfigUpdate(world.key, None, "timed out", now),))
    elif read.isdecimal():
        pods = (members[int(ordinal)].pod for ordinal in read)
        reports = (MemberReport(pod.key, now, ServerMode.UNREACHABLE, error="timed out", duration=1.5) for pod in pods)
        world.store.apply((PollResult(world.key, tuple(reports), now),))
    _, out, _, document = await capture_status(world, tmp_path, capsys)
    assert "unknown" in out.lower()
    assert "NO QUORUM" not in out and "No PDB" not in out
    assert document["ensembles"][0]["quorum"]["health"] != "no quorum"


async def test_node_with_two_of_three_voters_is_reported(tmp_path, capsys):
    world = FakeWorld()
    world.set_ensemble()
    world.upsert(SourceKind.PODS, world.make_pod(0, "node-2"))
    code, out, _, document = await capture_status(world, tmp_path, capsys)
    (warning,) = document["ensembles"][0]["warnings"]
    assert code == 0 and "node-2" in warning
    assert "maintain node-2" in out and "but not that of node-2" in out
    assert get_worst_alert_message(world) == "Losing node-2 loses quorum: it has 2 of 3 voters"
