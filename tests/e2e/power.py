"""Powers a real node off and on, from any process and with any environment.

Each function raises RuntimeError if the directory has no cluster with such a node.
"""

import json
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from tests.deadline import DEADLINE
from tests.e2e import nodes
from tests.e2e.process_registry import ProcessRegistry


def power_off(folder: Path, node: str) -> None:
    """Stop the node and its pods at once. The Node object stays, and its heartbeat stops."""
    with _lock_node(folder, node) as (registry, machine):
        nodes.halt(registry, machine)


def power_on(folder: Path, node: str) -> None:
    """Start the node with a new boot id, unless it is running."""
    with _lock_node(folder, node) as (registry, machine):
        if not any(process.name == node and process.is_alive() for process in registry.processes):
            nodes.halt(registry, machine)  # a node that crashed is still in the registry
            nodes.boot(registry, machine)


def reboot(folder: Path, node: str) -> None:
    """Restart the node with a new boot id. As with `ssh NODE reboot`, the kubelet is not up yet when this returns."""
    with _lock_node(folder, node) as (registry, machine):
        nodes.halt(registry, machine)
        nodes.boot(registry, machine)


def replace(folder: Path, node: str) -> None:
    """Stop the node, delete its Node object, and start it again, so that it registers with a new UID."""
    with _lock_node(folder, node) as (registry, machine):
        nodes.halt(registry, machine)
        kubectl = [f"{machine.kubernetes_dir}/kubectl", "--kubeconfig", str(registry.folder / "kubeconfig")]
        subprocess.run(
            [*kubectl, "delete", "node", node, "--ignore-not-found", f"--request-timeout={DEADLINE:.0f}s"],
            env={"HOME": str(registry.folder)},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=True,
        )
        nodes.boot(registry, machine)


@contextmanager
def _lock_node(folder: Path, node: str) -> Generator[tuple[ProcessRegistry, nodes.Machine]]:
    registry = ProcessRegistry(folder.resolve())
    with registry.lock():
        machines = {path.parent.name: path for path in registry.folder.glob(f"*/{nodes.MACHINE_FILE}")}
        if not machines:
            raise RuntimeError(f"no cluster with real nodes is running in {folder}")
        if node not in machines:
            raise RuntimeError(f"unknown node {node!r}; the cluster has {', '.join(sorted(machines))}")
        yield registry, nodes.Machine(**json.loads(machines[node].read_text()))
