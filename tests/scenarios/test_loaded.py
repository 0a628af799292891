"""Each command loads what it shows, and nothing else: half of the time of a short command went into imports."""

from __future__ import annotations

import pytest

from tests.scenarios.stage import Stage

pytestmark = pytest.mark.no_nodes

SCREEN = ("textual", "rich")
CHECKS = ("zktui.checks",)
DRILLS = ("zktui.drills.desk", "zktui.drills.process", "zktui.drills.swapping")
DESK = ("zktui.maintenance.desk", "zktui.maintenance.run.engine", "zktui.maintenance.planning.planner")
NETWORK = ("zktui.cluster", "zktui.ensemble", "kubernetes", "urllib3", "yaml")
PARSER_ONLY = ("asyncio", "msgspec", "zktui.wiring", "zktui.core", "zktui.maintenance", *NETWORK)
UNUSED_CLIENT_PARTS = ("kubernetes.config", "kubernetes.client.api", "kubernetes.client.models", "pydantic", "requests")
DEMO = ("aiohttp", "cryptography", "jsonpatch", "zktui.demo")
NEVER = ("zktui.workload", *DEMO, *UNUSED_CLIENT_PARTS, *SCREEN)

COMMANDS = {
    "--version": ("zktui.flags", PARSER_ONLY),
    "--help": ("zktui.flags", PARSER_ONLY),
    "runs": ("zktui.headless.runs", (*NETWORK, "kazoo", *CHECKS, *DRILLS, *DESK)),
    "status": ("zktui.headless.status", ("zktui.maintenance.model.run", *CHECKS, "zktui.drills", *DESK)),
    "where": ("zktui.headless.where", (*CHECKS, *DRILLS)),
    "maintain --plan node-4": ("zktui.maintenance.planning.planner", (*CHECKS, "zktui.drills")),
    "resume": ("zktui.headless.resume", (*CHECKS, *DRILLS)),
    "check 1": ("zktui.checks.inspector", ("zktui.drills",)),
}


@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_loads_what_it_shows(stage: Stage, line: str) -> None:
    needed, useless = COMMANDS[line]
    # Python reads this variable when it starts: the command has an interpreter of its own.
    ended = stage.zktui(*line.split(), PYTHONPROFILEIMPORTTIME="1")
    loaded = {row.rpartition("|")[2].strip() for row in ended.err.splitlines() if row.startswith("import time:")}
    assert needed in loaded
    assert {name for name in loaded if f"{name}.".startswith(tuple(f"{each}." for each in useless + NEVER))} == set()
