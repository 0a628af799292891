"""Each command imports only what it needs, because imports can take half of a short command's time."""

import pytest

from tests.scenarios.cluster import ScenarioCluster

pytestmark = pytest.mark.no_nodes

TUI_LIBRARIES = ("textual", "rich")
CHECKS = ("zktui.operations.checks",)
DRILLS = (
    "zktui.operations.drills.service",
    "zktui.operations.drills.kill_process",
    "zktui.operations.drills.recreate_statefulset",
)
MAINTENANCE = ("zktui.maintenance.service", "zktui.maintenance.engine.runner", "zktui.maintenance.planner.build_plan")
NETWORK = ("zktui.clients.kube", "zktui.clients.zookeeper", "kubernetes", "urllib3", "yaml")
FEATURES = ("zktui.core", "zktui.maintenance", "zktui.safety")
FORBIDDEN_FOR_PARSER = ("asyncio", "msgspec", "zktui.cli.bootstrap", *FEATURES, *NETWORK)
UNUSED_CLIENT_PARTS = ("kubernetes.config", "kubernetes.client.api", "kubernetes.client.models", "pydantic", "requests")
DEMO = ("aiohttp", "cryptography", "jsonpatch", "zktui.demo")
ALWAYS_FORBIDDEN = ("zktui.operations.rollout", *DEMO, *UNUSED_CLIENT_PARTS, *TUI_LIBRARIES)

COMMANDS = {
    "--version": ("zktui.cli.parser", FORBIDDEN_FOR_PARSER),
    "--help": ("zktui.cli.parser", FORBIDDEN_FOR_PARSER),
    "runs": ("zktui.cli.handlers.runs", (*NETWORK, "kazoo", *CHECKS, *DRILLS, *MAINTENANCE)),
    "status": (
        "zktui.cli.handlers.status",
        ("zktui.maintenance.model.run", *CHECKS, "zktui.operations.drills", *MAINTENANCE),
    ),
    "where": ("zktui.cli.handlers.where", (*CHECKS, *DRILLS)),
    "maintain --plan node-4": ("zktui.maintenance.planner.build_plan", (*CHECKS, "zktui.operations.drills")),
    "resume": ("zktui.cli.handlers.resume", (*CHECKS, *DRILLS)),
    "check 1": ("zktui.operations.checks.service", ("zktui.operations.drills",)),
}


@pytest.fixture(scope="module")
def new_cluster(tmp_path_factory):
    """A cluster without a past. After other tests' elections, `status` would need the code that scans logs."""
    cluster = ScenarioCluster(tmp_path_factory.mktemp("imports"))
    try:
        yield cluster.wait_for_quorum()
    finally:
        cluster.stop()


@pytest.mark.parametrize("line", COMMANDS)
def test_command_imports_only_needed_modules(new_cluster: ScenarioCluster, line: str) -> None:
    needed, forbidden = COMMANDS[line]
    # Python reads this variable at startup, so the command gets its own interpreter.
    result = new_cluster.zktui(*line.split(), PYTHONPROFILEIMPORTTIME="1")
    loaded = {row.rpartition("|")[2].strip() for row in result.err.splitlines() if row.startswith("import time:")}
    assert needed in loaded
    prefixes = tuple(f"{package}." for package in forbidden + ALWAYS_FORBIDDEN)
    assert {name for name in loaded if f"{name}.".startswith(prefixes)} == set()
