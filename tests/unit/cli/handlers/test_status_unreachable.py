"""`zktui status` on standalone servers, on members that are unknown, and on a slow first contact over TLS."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.ui.fakes import World
from tests.unit.cli.handlers.test_status import told
from zktui.cli.handlers.status import TLS_ATTEMPTS, run_status
from zktui.core.deltas import ConfigUpdate, PollResult
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.tui.ensemble.alerts import RunActivity, find_worst_alert
from zktui.tui.support.member_problems import OnsetTracker

Capture = pytest.CaptureFixture[str]


def read_alarm(world: World) -> str:
    view, onsets = world.store.get_view(), OnsetTracker()
    onsets.update(view)
    alarm = find_worst_alert(view, view.ensembles[0], RunActivity(), onsets)
    return alarm[0].message if alarm is not None else ""


async def test_split_brain_is_a_warning(tmp_path: Path, capsys: Capture) -> None:
    world = World()
    world.ensemble()
    assert (await told(world, tmp_path, capsys))[3]["ensembles"][0]["warnings"] == []
    world.poll(ServerMode.STANDALONE, ServerMode.LEADER, ServerMode.FOLLOWER)
    _, out, _, document = await told(world, tmp_path, capsys)
    (warning,) = document["ensembles"][0]["warnings"]
    assert warning.startswith("zk-0 runs in standalone mode and holds separate data")
    assert f"! {warning}" in out and "2/3 voters serve" in out
    assert read_alarm(world) == warning


async def test_three_standalone_servers_are_separate_servers(tmp_path: Path, capsys: Capture) -> None:
    world = World()
    world.ensemble()
    world.store._configs.clear()  # pyright: ignore[reportPrivateUsage]  # The store keeps the last configuration.
    world.store.apply((ConfigUpdate(world.key, None, "a standalone server has no membership", world.clock.now()),))
    world.poll(ServerMode.STANDALONE, ServerMode.STANDALONE, ServerMode.STANDALONE)
    code, out, _, document = await told(world, tmp_path, capsys)
    assert code == 3
    for text in (out, document["ensembles"][0]["quorum"]["message"], read_alarm(world)):
        assert "zk-0, zk-1 and zk-2 run in standalone mode: they are separate servers with separate data" in text
        assert "configuration" not in text


@pytest.mark.parametrize(
    ("modes", "headline"),
    [
        ((ServerMode.UNKNOWN, ServerMode.UNKNOWN, ServerMode.UNKNOWN), "unknown, 3 voters,"),
        ((ServerMode.UNKNOWN, ServerMode.UNREACHABLE, ServerMode.UNREACHABLE), "no quorum, 3 voters (1 unknown),"),
        ((ServerMode.UNKNOWN, ServerMode.LEADER, ServerMode.FOLLOWER), "quorum, 2/3 voters serve (1 unknown),"),
    ],
)
async def test_unknown_is_not_counted_as_down(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch, modes: tuple[ServerMode, ...], headline: str
) -> None:
    monkeypatch.setattr("zktui.cli.handlers.status.REFRESH_TIMEOUT", 0.01)
    world = World()
    world.ensemble()
    now, members = world.clock.now(), world.store.get_view().ensembles[0].members
    reports = (MemberReport(m.pod.key, now, mode, error="refused") for m, mode in zip(members, modes, strict=True))
    world.store.apply((PollResult(world.key, tuple(reports), now),))
    _, out, _, document = await told(world, tmp_path, capsys)
    assert headline in out and "0/3" not in out
    assert isinstance(document["ensembles"][0]["quorum"]["serving"], int)


@pytest.mark.parametrize("tls_known", [False, True])
@pytest.mark.parametrize(("timeouts", "code"), [(TLS_ATTEMPTS - 1, 0), (TLS_ATTEMPTS, 3)])
async def test_a_slow_first_contact_is_repeated(tmp_path: Path, tls_known: bool, timeouts: int, code: int) -> None:
    world = World()
    world.ensemble()
    pods = [member.pod.key for member in world.store.get_view().ensembles[0].members]

    def time_out() -> None:
        world.clock.advance(0.1)
        report = MemberReport(
            pods[0], world.clock.now(), ServerMode.UNREACHABLE, error="no answer", duration=1.5, tls_only=tls_known
        )
        world.store.apply((PollResult(world.key, tuple(replace(report, pod=pod) for pod in pods), report.at),))

    running = asyncio.ensure_future(run_status(world.session(tmp_path)))
    for _ in range(timeouts):
        time_out()
        await asyncio.sleep(0.02)
    if code == 0:
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert await running == code
