"""Repairs an ensemble that a bad template has left without a quorum, with the commands that zktui prints."""

import json
import re
from pathlib import Path

import pytest

from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import EXIT_NO_GO, list_pods, run_kubectl
from tests.scenarios.small_ensembles import (
    QUICK_FLAGS,
    deploy_any_size,
    list_uids,
    make_shape,
    run_zktui,
    wait_for_serving,
)


@pytest.mark.parametrize(
    ("command", "broken"),
    [
        pytest.param(("rollout", "undo"), ["zk-1", "zk-2"], id="undo"),
        pytest.param(("set-resources", "--requests", "cpu=10m"), ["zk-0", "zk-1", "zk-2"], id="set-resources"),
    ],
)
def test_repair_without_quorum(
    empty_cluster: ScenarioCluster, folder: Path, command: tuple[str, ...], broken: list[str]
) -> None:
    shape = make_shape(f"repair-{len(broken)}")
    shape.objects[-1]["spec"]["podManagementPolicy"] = "Parallel"
    with deploy_any_size(empty_cluster, shape, folder):
        before = list_uids(empty_cluster, shape)
        container = {"name": "zookeeper", "resources": {"requests": {"cpu": "1000"}}}
        patch = json.dumps({"spec": {"template": {"spec": {"containers": [container]}}}})
        run_kubectl(empty_cluster, "-n", shape.name, "patch", "statefulset", "zk", "-p", patch)
        run_kubectl(empty_cluster, "-n", shape.name, "delete", "pod", *broken)

        def count_pending() -> int:
            return sum(pod["status"]["phase"] == "Pending" for pod in list_pods(empty_cluster, shape))

        wait_for("the new pods to find no node", lambda: count_pending() == len(broken))

        refused = run_zktui(empty_cluster, shape, *command, *QUICK_FLAGS)
        assert refused.code == EXIT_NO_GO, refused
        assert re.findall(r"--acknowledge (\S+)", refused.err) == ["no-quorum"], refused
        repaired = run_zktui(empty_cluster, shape, *command, *QUICK_FLAGS, "--acknowledge", "no-quorum")
        assert repaired.code == 0, repaired

        after = wait_for_serving(empty_cluster, shape, 3)
        assert [name for name in sorted(after) if after[name]["uid"] != before[name]] == broken
