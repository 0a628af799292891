"""Tests for what the command palette lists, in which order, and what it copies."""

import dataclasses
import shlex
from contextlib import asynccontextmanager
from typing import Any, cast

from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from zktui.core.advice.command_hints import ConnectionFlags, use_cluster
from zktui.operations.checks.model import Chapter
from zktui.tui.app import ZktuiApp
from zktui.tui.widgets.command_palette import ViewCommand, rank_commands

KUBECONFIG = "/home/ann/clusters/[prod] eu.yaml"
FIRST_MATCHES = {
    "": "Problems",
    "events": "Incident",
    "even": "Incident",
    "clients": "Dashboard",
    "CLI": "Dashboard",
    "edit": "Znodes",
    "delete": "Znodes",
    "restart": "Restart zk-1",
    "restart all": "Restart all members",
    "shell": "Shell in zk-1",
    "checks: 1 deploy": "Run checks: 1 Deploy",
    "dshbrd": "Dashboard",
}


class IdleDrills:
    def list_unfinished(self):
        return ()


@asynccontextmanager
async def open_app(session, *keys):
    """Open the app with every operation on offer, press the keys, and also yield the palette's commands."""
    session = dataclasses.replace(session, objects=cast(Any, object()), make_drills=cast(Any, IdleDrills))
    with use_cluster(ConnectionFlags(kubeconfig=KUBECONFIG)):
        async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
            await wait_for_paint(pilot)
            await pilot.press(*keys)
            yield pilot, list(pilot.app.get_system_commands(pilot.app.screen))


def list_titles(commands, query=""):
    return [command.title for command in rank_commands(commands, query)]


async def test_tasks_lead_and_words_find_their_command(session):
    async with open_app(session, "down", "n") as (_, commands):
        assert {query: list_titles(commands, query)[0] for query in FIRST_MATCHES} == FIRST_MATCHES

        titles = list_titles(commands)
        order = ("Incident", "Maintain", "Restart zk-1", "Restart all members", "Run checks: 1 Deploy", "Next pane")
        assert tuple(title for title in titles if title in order) == order
        for query in ("", "run", "checks"):
            chapters = [int(title.split()[2]) for title in list_titles(commands, query) if "checks: " in title]
            assert chapters == sorted(Chapter)

        for scattered in ("edit", "eit", "dlt", "rstrt", "exit"):
            assert all(isinstance(command, ViewCommand) for command in rank_commands(commands, scattered))
        assert not any(isinstance(command, ViewCommand) for command in commands if "Restart" in command.title)


async def test_rows_have_no_kubeconfig_and_the_full_command_is_copied(session):
    async with open_app(session) as (pilot, commands):
        await pilot.press("colon")
        await wait_until(pilot, lambda: "Run checks: 2 " in read_screen(pilot))
        assert "kubeconfig" not in read_screen(pilot)

        await pilot.press(*"checks", "space", "2")
        await wait_until(pilot, lambda: "--ensemble zk 2" in read_screen(pilot))
        await pilot.press("ctrl+y")
        assert shlex.split(pilot.app.clipboard) == [
            "zktui",
            "--kubeconfig",
            KUBECONFIG,
            "check",
            "--ensemble",
            "zk",
            "2",
        ]

        outage = next(command for command in commands if "with outage" in command.title)
        assert outage.command_line.endswith("drill storage zk --cascade background --accept-outage")
