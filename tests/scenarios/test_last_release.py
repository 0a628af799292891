"""A run that the last release began is resumed by this version."""

from pathlib import Path

import pytest

from tests.gated_command import GatedCommand
from tests.release import RELEASE, build_import_env, extract_release
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.node_work import is_cordoned, read_state
from tests.scenarios.runs import kill_during_hold, start_maintenance
from tests.scenarios.waits import wait_for_healthy

pytestmark = pytest.mark.no_nodes


def test_resumes_run_of_last_release(
    tmp_path: Path, cluster: ScenarioCluster, api: RawApiClient, gated: GatedCommand
) -> None:
    node = wait_for_healthy(cluster)["members"][0]["node"]
    release_env = build_import_env(extract_release(tmp_path, RELEASE))
    options = ("--exec", gated.build("true", gated=False), "--hold", "600")
    with start_maintenance(cluster, node, *options, **release_env) as process:
        kill_during_hold(cluster, api, process, "")
    assert is_cordoned(api, node)

    result = cluster.zktui("resume", "--yes", "--hold", "0")
    assert (result.code, is_cordoned(api, node), gated.started) == (0, False, [node]), result
    listed = {run["run"]: run for run in cluster.zktui("runs", "-o", "json").json()["runs"]}
    run = listed[read_state(api)["run"]]
    assert (run["status"], run["problem"], len(run["journals"]), run["membersMoved"]) == ("done", None, 2, 1)
    wait_for_healthy(cluster)
