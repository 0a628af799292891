"""A read-only command waits for a busy API server, whichever of its requests is throttled."""

from pathlib import Path

import pytest

from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.fault_proxy import THROTTLED, FaultProxy

pytestmark = pytest.mark.no_nodes

COMMANDS = ("status", "deploy --diff", "maintain -l kubernetes.io/hostname=node-4 --plan", "check deploy")
KINDS = ("nodes", "pods", "statefulsets", "poddisruptionbudgets")
REQUESTS = {
    "version": ["/version"],
    "lists": [rf"/{kind}\?.*limit=" for kind in KINDS],
    "watches": [rf"/{kind}\?.*watch=true" for kind in KINDS],
}


@pytest.mark.parametrize("request_kind", REQUESTS)
@pytest.mark.parametrize("command", COMMANDS)
def test_read_only_command_survives_429(
    cluster: ScenarioCluster, folder: Path, command: str, request_kind: str
) -> None:
    cluster.wait_for_quorum()
    with FaultProxy(
        cluster.kubeconfig, folder / "proxy", [(pattern, THROTTLED) for pattern in REQUESTS[request_kind]]
    ) as proxy:
        result = cluster.zktui(*command.split(), KUBECONFIG=str(proxy.kubeconfig))
    assert proxy.find_requests(r"\[throttled\]")
    assert result.code == 0, result
    assert "429" not in result.err
