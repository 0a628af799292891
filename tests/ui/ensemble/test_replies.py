"""The screen with a server's replies."""

import asyncio

import pytest

from tests.ui.helpers import read_screen, wait_for_paint
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.server_reply import ServerReply
from zktui.tui.app import ZktuiApp
from zktui.tui.widgets.text_lines import TextLines

SIZE = (80, 23)
CONNECTIONS = tuple(f"/10.2.0.7:{port}[1](queued=0,{'x' * 80},sid=0x{port:x})" for port in range(10_000))


class FakeServer:
    def __init__(self):
        self.words = []
        self.gate = asyncio.Event()
        self.gate.set()
        self.replies = {
            "mntr": Success(ServerReply(("zk_version [red]3.9[/red]\x1b[2J",)), 0.0),
            "conf": Rejection(403, "Forbidden", "Add conf to 4lw.commands.whitelist.", 0.0),
            "envi": NoResponse("no response in 4s", 0.0),
            "cons": Success(ServerReply(CONNECTIONS, "connections"), 0.0),
        }

    async def read_reply(self, _ensemble, _pod, word):
        self.words.append(word)
        await self.gate.wait()
        return self.replies[word]


@pytest.fixture
def server(session):
    server = FakeServer()
    session.members.read_reply = server.read_reply
    return server


async def test_each_word_is_sent_once_and_shown_literally(session, server):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter", "w")
        for key, text in {"2": "Add conf to", "3": "no response in 4s", "4": "AdminServer", "1": "[/red]␛[2J"}.items():
            await pilot.press(key)
            assert text in read_screen(pilot)
        await pilot.press("escape")
        assert "w replies" in read_screen(pilot)
    assert server.words == ["mntr", "conf", "envi", "cons"]


async def test_long_reply_is_filtered_and_painted_only_where_visible(session, server, monkeypatch):
    painted = set()
    paint_row = TextLines.paint_row
    monkeypatch.setattr(TextLines, "paint_row", lambda view, row: painted.add(row) or paint_row(view, row))
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter", "w", "4")
        assert 0 < len(painted) < SIZE[1]

        await pilot.press("slash", *":4321 QUEUED", "enter")
        assert "1 of 10000 lines" in read_screen(pilot)
        assert "/10.2.0.7:4321" in read_screen(pilot)
        await pilot.press("right", "right", "right")
        assert "sid=0x10e1" in read_screen(pilot)

        await pilot.press("slash", "escape")
        assert " of 10000" not in read_screen(pilot)
        assert "10000 lines" in read_screen(pilot)
    assert server.words == ["mntr", "cons"]


async def test_held_refresh_key_sends_one_word_at_a_time(world, session, server):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter", "w", "r", "r")
        assert len(server.words) == 1

        server.gate.clear()
        for _ in range(3):
            world.clock.advance(2)
            await pilot.press("r")
        assert len(server.words) == 2
        assert "Loading" in read_screen(pilot)


async def test_deleted_pod_is_not_asked(world, session, server):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter")
        world.remove(SourceKind.PODS, "uid-zk-0")
        await wait_for_paint(pilot)
        await pilot.press("w")
        assert "deleted" in read_screen(pilot)
    assert server.words == []
