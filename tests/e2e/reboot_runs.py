"""What the tests of reboot runs share: zktui in the background, and witnesses that do not depend on it."""

import subprocess
import sys
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from tests.deadline import DEADLINE
from tests.e2e.drain_methods import NODES, DrainHarness
from tests.e2e.quorum_stats import QuorumStats
from tests.scenarios.cluster import ScenarioCluster, wait_for

SPARE_NODE = NODES[-1]


@contextmanager
def start_zktui(
    cluster: ScenarioCluster, log: Path, *arguments: str, **environment: str
) -> Generator[subprocess.Popen[bytes]]:
    """Run zktui without a terminal, with all of its output in `log`. It is killed when the block ends."""
    command, env = [sys.executable, "-m", "zktui", *arguments], {**cluster.build_env(), **environment}
    with (
        log.open("wb") as output,
        subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def read_nodes(harness: DrainHarness) -> dict:
    items = harness.cluster.kubectl("get", "nodes", "-o", "json").json()["items"]
    return {node["metadata"]["name"]: node for node in items}


def list_cordoned_nodes(harness: DrainHarness) -> list[str]:
    return [name for name, node in read_nodes(harness).items() if node["spec"].get("unschedulable")]


@contextmanager
def watch_reboots(harness: DrainHarness, log: Path) -> Generator[list[str]]:
    """Watch the nodes during the block. The list then has a node's name for each new boot id that it reported.

    Fail if a node was not cordoned when it reported a new boot id.
    """
    template = r'jsonpath={.metadata.name},{.status.nodeInfo.bootID},{.spec.unschedulable}{"\n"}'
    command = [harness.kubectl_path, "get", "nodes", "--watch", "-o", template]

    def read_events() -> list[list[str]]:
        return [line.split(",") for line in log.read_text().split("\n")[:-1]]

    def is_current() -> bool:
        current = {name: node["status"]["nodeInfo"]["bootID"] for name, node in read_nodes(harness).items()}
        return {name: boot_id for name, boot_id, _ in read_events()} == current

    rebooted: list[str] = []
    with log.open("wb") as output, subprocess.Popen(command, env=harness.cluster.build_env(), stdout=output) as watch:
        try:
            wait_for("the watch to list the nodes", is_current, DEADLINE)
            yield rebooted
            wait_for("the watch to catch up", is_current, DEADLINE)
        finally:
            watch.kill()
    boot_ids: dict[str, str] = {}
    for name, boot_id, unschedulable in read_events():
        if boot_ids.setdefault(name, boot_id) != boot_id:
            assert unschedulable == "true", f"{name} was not cordoned when it reported a new boot id"
            boot_ids[name] = boot_id
            rebooted.append(name)


def assert_no_write_lost(stats: QuorumStats) -> None:
    assert stats.writes.acknowledged > 100
    assert stats.writes.is_durable, stats.writes
