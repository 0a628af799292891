"""Each command loads what it shows, and nothing else: half of the time of a short command went into imports."""

from __future__ import annotations

import pytest

from tests.scenarios.cluster import Stage

pytestmark = pytest.mark.no_nodes

SCREEN = ("textual", "rich")
CHECKS = ("zktui.operations.checks",)
DRILLS = (
    "zktui.operations.drills.service",
    "zktui.operations.drills.kill_process",
    "zktui.operations.drills.recreate_statefulset",
)
DESK = ("zktui.maintenance.service", "zktui.maintenance.engine.runner", "zktui.maintenance.planner.build_plan")
NETWORK = ("zktui.clients.kube", "zktui.clients.zookeeper", "kubernetes", "urllib3", "yaml")
PARSER_ONLY = ("asyncio", "msgspec", "zktui.cli.bootstrap", "zktui.core", "zktui.maintenance", *NETWORK)
UNUSED_CLIENT_PARTS = ("kubernetes.config", "kubernetes.client.api", "kubernetes.client.models", "pydantic", "requests")
DEMO = ("aiohttp", "cryptography", "jsonpatch", "zktui.demo")
NEVER = ("zktui.operations.rollout", *DEMO, *UNUSED_CLIENT_PARTS, *SCREEN)

COMMANDS = {
    "--version": ("zktui.cli.parser", PARSER_ONLY),
    "--help": ("zktui.cli.parser", PARSER_ONLY),
    "runs": ("zktui.cli.handlers.runs", (*NETWORK, "kazoo", *CHECKS, *DRILLS, *DESK)),
    "status": ("zktui.cli.handlers.status", ("zktui.maintenance.model.run", *CHECKS, "zktui.operations.drills", *DESK)),
    "where": ("zktui.cli.handlers.where", (*CHECKS, *DRILLS)),
    "maintain --plan node-4": ("zktui.maintenance.planner.build_plan", (*CHECKS, "zktui.operations.drills")),
    "resume": ("zktui.cli.handlers.resume", (*CHECKS, *DRILLS)),
    "check 1": ("zktui.operations.checks.service", ("zktui.operations.drills",)),
}


@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_loads_what_it_shows(stage: Stage, line: str) -> None:
    needed, useless = COMMANDS[line]
    # Python reads this variable when it starts: the command has an interpreter of its own.
    ended = stage.zktui(*line.split(), PYTHONPROFILEIMPORTTIME="1")
    loaded = {row.rpartition("|")[2].strip() for row in ended.err.splitlines() if row.startswith("import time:")}
    assert needed in loaded
    assert {name for name in loaded if f"{name}.".startswith(tuple(f"{each}." for each in useless + NEVER))} == set()
