"""A command that only reads waits for a busy API server, whichever of its requests is told to come back later."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scenarios.cluster import Stage
from tests.scenarios.fault_proxy import THROTTLED, Between

pytestmark = pytest.mark.no_nodes

COMMANDS = ("status", "deploy --diff", "maintain -l kubernetes.io/hostname=node-4 --plan", "check deploy")
KINDS = ("nodes", "pods", "statefulsets", "poddisruptionbudgets")
REQUESTS = {
    "the version": ["/version"],
    "lists": [rf"/{kind}\?.*limit=" for kind in KINDS],
    "watches": [rf"/{kind}\?.*watch=true" for kind in KINDS],
}


@pytest.mark.parametrize("what", REQUESTS)
@pytest.mark.parametrize("command", COMMANDS)
def test_a_429_ends_no_command(stage: Stage, folder: Path, command: str, what: str) -> None:
    stage.ready()
    with Between(stage.kubeconfig, folder / "between", [(each, THROTTLED) for each in REQUESTS[what]]) as between:
        ended = stage.zktui(*command.split(), KUBECONFIG=str(between.kubeconfig))
    assert between.came(r"\[throttled\]")
    assert ended.code == 0, ended
    assert "429" not in ended.err
