"""The guide for platform drains: the fixes that `check` prints must let the PDB alone protect the quorum."""

import json
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.drain_methods import NODES
from tests.e2e.measure import monitor_ensemble
from tests.e2e.reboot_runs import assert_no_write_lost
from tests.e2e.shapes import load_project_manifest, make_tutorial_manifest
from tests.scenarios.cluster import run_command
from tests.scenarios.waits import wait_for_member_names

MAX_CHECK_RUNS = 3
MAX_ELECTION_SECONDS = 3.0


def redeploy(harness, objects, path):
    harness.kubectl("delete", "statefulset/zk", "service/zk-hs", "--cascade=foreground")
    path.write_text(yaml.safe_dump_all(objects))
    harness.kubectl("apply", "-f", str(path))
    harness.cluster.wait_for_quorum()


@pytest.fixture
def tutorial(harness, short_tmp_path):
    redeploy(harness, make_tutorial_manifest(), short_tmp_path / "tutorial.yaml")
    yield harness
    redeploy(harness, load_project_manifest(), short_tmp_path / "project.yaml")
    wait_for_member_names(harness.cluster)
    harness.kubectl("delete", "configmap/zk-dns", "--ignore-not-found")


def run_printed_fixes(cluster, folder):
    """Run each command that `check` prints, in order, until it prints none. `--yes` stands in for the prompt."""
    env = cluster.build_env()
    env = {**env, "PATH": f"{Path(sys.executable).parent}:{env['PATH']}"}
    for _ in range(MAX_CHECK_RUNS):
        commands = re.findall(r"(?m)^ +\$ (.*)", cluster.zktui("check").out)
        if not commands:
            return
        for command in commands:
            line = f"cd {folder} && {command}{' --yes' if ' rollout resume ' in command else ''}"
            result = run_command(["bash", "-c", line], env, timeout=3 * CLUSTER_DEADLINE)
            assert result.code == 0, (command, result)
    raise AssertionError(f"check still prints {commands}")


def drain_in_two_loops(harness):
    def drain_each(nodes):
        for node in nodes:
            harness.drain(node)
            harness.uncordon(node)

    with ThreadPoolExecutor() as pool:
        list(pool.map(drain_each, (NODES[0::2], NODES[1::2])))


def assert_only_elections(stats):
    """Each outage starts with every member up, so that it is the leader's own eviction, and ends with its election."""
    for outage in stats.episodes:
        assert outage.serving_before == 3 and outage.epochs and outage.seconds < MAX_ELECTION_SECONDS, outage
    assert_no_write_lost(stats)


@pytest.mark.weekly
def test_printed_fixes_make_parallel_drains_cost_only_elections(tutorial, short_tmp_path):
    with monitor_ensemble(tutorial, short_tmp_path / "fixes.log") as fixes:
        run_printed_fixes(tutorial.cluster, short_tmp_path)
    assert_only_elections(fixes.stats)
    (report,) = json.loads(tutorial.cluster.zktui("check", "-o", "json").out)["ensembles"]
    results = {check["code"]: check["result"] for check in report["checks"]}
    assert results["process-failure.readiness"] == results["deploy.budget"] == "pass"

    with monitor_ensemble(tutorial, short_tmp_path / "drains.log") as drains:
        drain_in_two_loops(tutorial)
    assert len(drains.stats.evictions) >= 3
    assert_only_elections(drains.stats)
