"""Tests for the load on the main screen, on a member's details and on the dashboard."""

import re
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest
from textual.geometry import Size

from tests.ui.fake_load import LoadedMembers
from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from tests.ui.pane_app import make_log_line
from zktui.core.interfaces import Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Pod
from zktui.core.load.model import EnsembleLoad, MemberLoad
from zktui.core.zookeeper import own_sessions
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp
from zktui.tui.dashboard.charts import ChartJob, Metric
from zktui.tui.dashboard.plot import ChartData
from zktui.tui.ensemble.load_format import build_latency_span, compute_peaks, render_sparkline
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.builtin_editor import EditorScreen

SMALL = (80, 23)
LARGE = (200, 50)


class Harness:
    def __init__(self, world, session):
        self.members = LoadedMembers(world)
        self.server = self.members.servers["zk-0"]
        vars(self.server).update(read_rate=500, write_rate=2, write_time=419)
        self.looked_up = []
        self.pod_prefix = "cart"
        self._session = replace(session, members=self.members)
        session.cluster.list_pods_by_ip = self._list_pods_by_ip

    async def _list_pods_by_ip(self, address):
        self.looked_up.append(address)
        live = Pod("shop", f"{self.pod_prefix}-{address.rpartition('.')[2]}", "live", phase="Running")
        return Success((Pod("shop", "old-job", "old", phase="Succeeded"), live), 0.0)

    @asynccontextmanager
    async def open(self, size):
        async with ZktuiApp(self._session).run_test(size=size) as self.pilot:
            await self.run(5)
            yield self.pilot

    async def run(self, seconds):
        for _ in range(seconds):
            self.members.advance()
            await wait_for_paint(self.pilot)

    async def see(self, *patterns):
        await wait_until(self.pilot, lambda: all(re.search(pattern, read_screen(self.pilot)) for pattern in patterns))


@pytest.fixture
def harness(world, session):
    return Harness(world, session)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [SMALL, (120, 36)])
async def test_members_pane_shows_current_load(harness, size):
    async with harness.open(size):
        await harness.see(r"zk-0 .* 502 +419 ", r"zk-2 .* 0 +– ", "latency 419 ms +█", "writes/s 2 +▂", "Tolerates 1")
        vars(harness.server).update(read_rate=0, write_rate=0, outstanding=3)
        await harness.run(8)
        await harness.see("zk-0 .* stalled", "latency stalled")
        harness.server.mode = ServerMode.UNREACHABLE
        await harness.run(1)
        await harness.see(r"zk-0 .* – +– +– ", "latency –")
    assert not harness.members.requests["cons"]


@pytest.mark.slow
async def test_servers_without_counters_mark_their_average_and_say_what_to_enable(harness):
    for server in harness.members.servers.values():
        server.has_sources = False
    async with harness.open(SMALL) as pilot:
        await harness.see(r"zk-0 .* 2\.0\*", r"\* lifetime average", "latency –")
        await pilot.press("H")
        await harness.run(3)
        await harness.see(r"Add mntr to 4lw.commands.whitelist\.", r"Add cons to 4lw.commands.whitelist\.")
    assert harness.members.requests["mntr"] == 3


async def test_details_begin_with_the_servers_facts(harness):
    async with harness.open(SMALL) as pilot:
        await pilot.press("enter")
        await harness.see("role +● follower", "40 in the ensemble", "1,200", "5 MiB in 127", "4.0 ms", "95 of 1,024")
        assert "ZooKeeper 3.9.4" in read_screen(pilot).splitlines()[2]


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("key", ["enter", "H", None])
async def test_top_line_stays_current_on_other_screens(harness, key):
    async with harness.open(SMALL) as pilot:
        await (pilot.press(key) if key else pilot.app.push_screen(EditorScreen("text", "/a")))
        harness.server.mode = ServerMode.UNREACHABLE
        await harness.run(1)
        await harness.see(r"\A.*prod-eu1.*quorum 2/3.*allows 1")


async def test_dashboard_lists_clients_paths_and_elections(world, harness, monkeypatch):
    monkeypatch.setattr(own_sessions, "_SESSIONS", {3: 0})
    harness.server.client_rates = {1: 2, 2: 500, 3: 9000}
    line = "2026-09-21 14:00:07,000 [myid:2] - INFO  [main:Leader@1] - LEADING - LEADER ELECTION TOOK - 9 MS"
    world.logs.history["uid-zk-1"] = [make_log_line(7, "zk-1", line)]
    async with harness.open(LARGE) as pilot:
        await pilot.press("H")
        await harness.run(3)
        await harness.see(r"500 +1  shop/cart-2  zk-0.*\n.* 2 +1  shop/cart-1", r"500 +0  /solr\[b\]", "0 +2  /kafka")
        await harness.see("14:00:07  zk-1: Elected leader", "Write latency ms  419  –  –", "600┤", "Connections  2")
        await harness.see("Znodes  127", "Watches  1200", "omits failed reads")
        assert "9000" not in read_screen(pilot)

        harness.members.elect()
        await harness.run(1)
        await harness.see("┤.*★")

        await pilot.press("escape")
        harness.members.requests.clear()
        await harness.run(7)
        assert not harness.members.requests["cons"]


async def test_brackets_chart_one_member_at_a_time(harness):
    async with harness.open(SMALL) as pilot:
        await pilot.press("H")
        await harness.see("━ zk-0.*━ zk-2.*↻ restart", "Write latency ms  419  –  –", "600┤")
        await pilot.press("right_square_bracket")
        await harness.see("Only ━ zk-0 follower", "Write latency ms  419 ─", "600┤")
        await pilot.press("right_square_bracket")
        await harness.see("Only ━ zk-1 leader", "Write latency ms  – ─")
        assert "600┤" not in read_screen(pilot)
        await pilot.press("left_square_bracket", "left_square_bracket")
        await harness.see("\n ━ zk-0.*━ zk-2", "Write latency ms  419  –  –")


def test_chart_is_drawn_again_only_if_it_would_look_different():
    def draw(counts, previous):
        samples = [EnsembleLoad(2.0 * at, {"a": MemberLoad(znodes=count)}, None) for at, count in enumerate(counts)]
        data = ChartData(samples=samples, marks=(), colors={"a": "#010203"})
        return ChartJob(Metric("Znodes", lambda load: load.znodes), data, Size(16, 6), None, previous).run()

    level = [7] * 2000
    first = draw(level, None)
    (line,) = [segment for strip in first.lines for segment in strip if segment.style.color is not None]
    assert (len(line.text), line.style.color.triplet) == (11, (1, 2, 3))
    assert draw([*level, 7], first) is first
    assert draw([*level, 9], first).lines != first.lines


@pytest.mark.slow
async def test_many_clients_are_read_on_request_and_only_visible_ones_are_looked_up(harness):
    harness.server.client_rates = {session: session for session in range(10_001, 15_001)}
    async with harness.open(SMALL) as pilot:
        await pilot.press("H")
        await harness.run(3)
        await harness.see("Press r to measure 5,000 connections")
        assert not harness.members.requests["cons"]

        await pilot.press("r")
        await harness.run(9)
        await harness.see("15000 +1  shop/cart-0 ", "As of 14:13")
        assert harness.members.requests["cons"] == 2 * 3
        assert len(harness.looked_up) == read_screen(pilot).count("shop/cart")


@pytest.mark.slow
async def test_client_that_leaks_idle_connections_is_kept_and_can_be_sorted_first(harness):
    busy = dict.fromkeys(range(1, 151), 5)
    leaked = dict.fromkeys(range(1000, 1060), 0)
    harness.server.client_rates = busy | leaked
    harness.server.addresses = {session: f"10.8.0.222:{session}" for session in leaked}
    harness.pod_prefix = "inventory-reconciler-652mbv2twk"
    async with harness.open(SMALL) as pilot:
        await pilot.press("H")
        await harness.run(3)
        await harness.see(r"▼REQ/S.*\n.* 5 +1 +shop/inventory.*….*twk-1 ")
        await pilot.press("G")
        await harness.see(r" 0 +60 +shop/.*twk-222")
        await pilot.press("s")
        await harness.see(r"▼CONNS.*\n.* 0 +60 +shop/.*twk-222")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tls_clients", "patterns"),
    [(0, [r"502 +– +\(short sessions\)"]), (2, [r"502 +– +\(TLS or short sessions\)", "cons omits 2 connections"])],
)
async def test_requests_that_no_listed_client_explains_get_a_row(harness, tls_clients, patterns):
    harness.server.tls_clients = tls_clients
    async with harness.open(SMALL) as pilot:
        await pilot.press("H")
        await harness.run(3)
        await harness.see(*patterns)


async def test_incident_opens_from_the_members_pane(harness):
    async with harness.open(SMALL) as pilot:
        members_grid = pilot.app.focused
        await pilot.press("i")
        await harness.see("Incident summary")
        await pilot.press("escape")
        await wait_until(pilot, lambda: pilot.app.focused is members_grid)


@pytest.mark.slow
async def test_small_screen_pages_through_the_charts(harness):
    async with harness.open(SMALL) as pilot:
        await harness.see("H dashboard")
        pages = ("Requests.*Write", "Read latency.*Fsync", "Outstanding.*Conn", "Znodes.*Watches", "Requests.*Write")
        for key, titles in zip(("H", "right", "l", "l", "l"), pages, strict=True):
            await pilot.press(key)
            await harness.see(titles, r"now\W+-30s.*now")
            assert read_screen(pilot).count("-30s") == 2


@pytest.mark.slow
async def test_dashboard_closes_when_its_ensemble_is_deleted(world, harness):
    async with harness.open(SMALL) as pilot:
        await pilot.press("H")
        world.remove(SourceKind.STATEFULSETS, world.key.uid)
        for name in harness.members.servers:
            world.remove(SourceKind.PODS, f"uid-{name}")
        await wait_until(pilot, lambda: len(pilot.app.screen_stack) == 1)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("word", "screen"),
    [("drain", "SelectNodes"), ("top", "Dashboard"), ("incident", "Incident"), ("cordon", "Details")],
)
async def test_palette_words(harness, word, screen):
    async with harness.open(SMALL) as pilot:
        await pilot.press("colon", *word, "enter")
        await wait_until(pilot, lambda: type(pilot.app.screen).__name__ == f"{screen}Screen")


def test_sparkline_keeps_spikes_and_gaps():
    rates = {25: 70, 40: None, 45: None, 50: None, 55: None}
    samples = [EnsembleLoad(at, {}, rates.get(at, 0)) for at in range(0, 80, 5)]
    assert render_sparkline(compute_peaks(samples, lambda sample: sample.write_rate, count=5, step=20)) == " ▁█ ▁"


@pytest.mark.parametrize(
    ("mean", "span"),
    [
        (None, ("–", Tone.PLAIN)),
        (0, ("<1", Tone.PLAIN)),
        (99.4, ("99", Tone.PLAIN)),
        (99.6, ("100", Tone.WAITING)),
        (1500, ("1500", Tone.BLOCKED)),
    ],
)
def test_latency_is_colored_from_100_ms(mean, span):
    assert build_latency_span(mean) == span
