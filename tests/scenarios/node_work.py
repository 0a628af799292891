"""What the scenarios of --exec and --until share: a node to work on, as the API server shows it, and a terminal."""

import json
import subprocess
import sys
from collections.abc import Generator
from contextlib import closing, contextmanager
from typing import Any

import pytest

from tests.gated_command import GatedCommand
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, ScenarioCluster, has_tool, wait_for
from tests.scenarios.runs import start_maintenance
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import LEASE_PATH, PODS_PATH, wait_for_healthy

NODES_PATH = "/api/v1/nodes"
CHOICE_PROMPT = "Type your choice"


class EmptyNode:
    """The node without a member, whose drain takes no time."""

    def __init__(self, cluster: ScenarioCluster, api: RawApiClient) -> None:
        self._cluster = cluster
        self._api = api
        used = {member["node"] for member in wait_for_healthy(cluster)["members"]}
        self.name: str = min(read_boot_ids(api).keys() - used)

    @property
    def is_cordoned(self) -> bool:
        return is_cordoned(self._api, self.name)

    @property
    def boot_id(self) -> str:
        return read_boot_ids(self._api)[self.name]

    def maintain(self, *arguments: str) -> CommandResult:
        return self._cluster.zktui("maintain", self.name, "--yes", *arguments)

    @contextmanager
    def start_command(
        self, gated: GatedCommand, *arguments: str, then: str = "true"
    ) -> Generator[subprocess.Popen[bytes]]:
        """Start a run with the gated command in the background, and yield it once the command is running."""
        with start_maintenance(self._cluster, self.name, "--exec", gated.build(then), *arguments) as process:
            wait_for("the command to start", lambda: gated.started or process.poll() is not None, interval=0.05)
            assert process.poll() is None
            yield process


@contextmanager
def open_terminal(cluster: ScenarioCluster, *arguments: str) -> Generator[Terminal]:
    """Run zktui in a terminal that is large enough for all of its output."""
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    command = [sys.executable, "-m", "zktui", *arguments]
    with closing(Terminal(command, cluster.build_env(), cluster.folder, columns=250, rows=250)) as terminal:
        yield terminal


@contextmanager
def run_pinned_workload(api: RawApiClient, node: str) -> Generator[None]:
    """Keep a ReplicaSet whose one pod is Ready on this node, because only this node has the label `pinned`."""
    path, labels = "/apis/apps/v1/namespaces/default/replicasets", {"pinned": "yes"}
    container = {"name": "sleep", "image": "zookeeper:3.9", "command": ["sleep", "infinity"]}
    pod = {"terminationGracePeriodSeconds": 1, "nodeSelector": labels, "containers": [container]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    api.patch(f"{NODES_PATH}/{node}", {"metadata": {"labels": labels}})
    api.create(path, {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": "pinned"}, "spec": spec})
    try:
        wait_for("the pod to be Ready", lambda: api.get(f"{path}/pinned").get("status", {}).get("readyReplicas"))
        yield
    finally:
        api.delete(f"{path}/pinned")
        api.patch(f"{NODES_PATH}/{node}", {"metadata": {"labels": {"pinned": None}}})
        wait_for("its pods to be deleted", lambda: not api.get(f"{PODS_PATH}?labelSelector=pinned")["items"])


def answer(terminal: Terminal, text: str, prompt_number: int = 1) -> None:
    wait_for(f"prompt {prompt_number}", lambda: terminal.read_screen().count(CHOICE_PROMPT) == prompt_number)
    terminal.press(text, "Enter")


def read_boot_ids(api: RawApiClient) -> dict[str, str]:
    return {node["metadata"]["name"]: node["status"]["nodeInfo"]["bootID"] for node in api.get(NODES_PATH)["items"]}


def is_cordoned(api: RawApiClient, name: str) -> bool:
    return api.get(f"{NODES_PATH}/{name}")["spec"].get("unschedulable", False)


def uncordon(api: RawApiClient, name: str) -> None:
    api.patch(f"{NODES_PATH}/{name}", {"spec": {"unschedulable": None}})


def decode_state(lease: Any) -> Any:
    return json.loads(lease["metadata"]["annotations"]["zktui/state"])


def read_state(api: RawApiClient) -> Any:
    """Return the run's state as the Lease stores it."""
    return decode_state(api.get(LEASE_PATH))
