"""Helpers for the tests that apply their own manifest to a demo cluster with kubectl."""

from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import require_kubectl


@contextmanager
def start_empty_cluster(directory: Path, nodes: int) -> Generator[ScenarioCluster]:
    """Run a cluster without members. Skip the test if kubectl is missing."""
    require_kubectl()
    cluster = ScenarioCluster(directory, nodes, 0)
    try:
        wait_for("the kubeconfig", cluster.kubeconfig.exists)
        yield cluster
    finally:
        cluster.stop()


def run_kubectl(cluster: ScenarioCluster, *args: str) -> str:
    """Run kubectl, assert that it succeeds, and return its stdout without its stderr."""
    result = cluster.kubectl(*args)
    assert result.code == 0, result
    return result.out
