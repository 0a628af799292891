"""`zktui maintain --exec --until rebooted` on real nodes, judged by the quorum monitor, clients and the API server."""

import shlex
import signal
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.drain_methods import NODES, DrainHarness
from tests.e2e.measure import measure_once, monitor_ensemble
from tests.e2e.process_registry import ProcessRegistry
from tests.e2e.reboot_runs import SPARE_NODE, assert_no_write_lost, list_cordoned_nodes, start_zktui, watch_reboots
from tests.e2e.shapes import PROJECT_SHAPE
from tests.scenarios.cluster import wait_for
from tests.scenarios.runs import start_maintenance
from tests.scenarios.waits import SHORT_DWELL


def read_lease_holder(harness: DrainHarness) -> str:
    return harness.kubectl("get", "lease", "zktui-maintenance", "-o", "jsonpath={.spec.holderIdentity}")


@pytest.mark.weekly
def test_one_command_reboots_every_node_with_three_evictions_and_one_election(
    harness: DrainHarness, short_tmp_path: Path
) -> None:
    with watch_reboots(harness, short_tmp_path / "nodes.log") as rebooted:
        run = measure_once(harness, PROJECT_SHAPE, "reboot", short_tmp_path / "run", settle_seconds=0.0)

    assert sorted(rebooted) == [*NODES]
    assert (run.evictions, run.elections) == (3, 1)
    # The election is the only outage, and all members were serving just before it.
    assert [outage[:2] for outage in run.trouble] == [[3, 1]]
    assert run.acknowledged > 100
    assert (run.lost, run.unchecked) == (0, 0)
    assert {c.library: c.expired for c in run.clients if c.settings == "tuned"} == {"kazoo": 0, "Java": 0}
    assert list_cordoned_nodes(harness) == []


def test_run_killed_during_command_resumes_and_reboots_each_node_once(
    harness: DrainHarness, short_tmp_path: Path
) -> None:
    cluster, leader = harness.cluster, harness.find_leader()
    paused_node = next(member.node for member in harness.list_members().values() if member.name != leader)
    calls, pause = short_tmp_path / "calls", short_tmp_path / f"pause-{paused_node}"
    calls.touch()
    pause.touch()
    folder = shlex.quote(str(short_tmp_path))
    # The pause also ends if the cluster is stopped, so that the command cannot outlive a test run that was killed.
    is_paused = f"[ -e {folder}/pause-{{node}} ] && [ -e {shlex.quote(str(cluster.kubeconfig))} ]"
    command = f"echo {{node}} >> {folder}/calls; while {is_paused}; do sleep 0.1; done; {cluster.get_reboot_command()}"

    with (
        watch_reboots(harness, short_tmp_path / "nodes.log") as rebooted,
        monitor_ensemble(harness, short_tmp_path / "client.log") as result,
    ):
        try:
            with start_maintenance(cluster, "--ensemble-nodes", "--exec", command, "--until", "rebooted") as process:
                wait_for("the command to pause", lambda: paused_node in calls.read_text() or process.poll() is not None)
                process.kill()
                assert process.wait(DEADLINE) == -signal.SIGKILL
            killed_holder = read_lease_holder(harness)
            assert paused_node in list_cordoned_nodes(harness)

            with start_zktui(cluster, short_tmp_path / "resume.log", "resume", "--yes", "--exec", command) as resume:
                wait_for(
                    "resume to take the Lease",
                    lambda: read_lease_holder(harness) != killed_holder or resume.poll() is not None,
                )
                pause.unlink()
                assert resume.wait(3 * CLUSTER_DEADLINE) == 0, (short_tmp_path / "resume.log").read_text()[-4000:]
        finally:
            pause.unlink(missing_ok=True)

    assert sorted(calls.read_text().split()) == sorted(rebooted) == [*NODES]
    assert (sorted(result.stats.evictions), result.stats.elections) == (["zk-0", "zk-1", "zk-2"], 1)
    assert [(outage.serving_before, outage.epochs) for outage in result.stats.episodes] == [(3, 1)]
    assert_no_write_lost(result.stats)
    assert list_cordoned_nodes(harness) == []


@pytest.mark.weekly
def test_node_that_never_returns_stops_run_with_quorum_intact(harness: DrainHarness, short_tmp_path: Path) -> None:
    cluster, before = harness.cluster, harness.list_members()
    # The spare node is first and returns. The next one, which had a member, stays off.
    reboot, power_off = cluster.get_reboot_command(), cluster.get_power_off_command()
    command = f"if [ {{node}} = {SPARE_NODE} ]; then {reboot}; else {power_off}; fi"
    options = ("--exec", command, "--until", "rebooted", "--hold-timeout", f"{2 * DEADLINE:.0f}s", *SHORT_DWELL)

    with (
        watch_reboots(harness, short_tmp_path / "nodes.log") as rebooted,
        monitor_ensemble(harness, short_tmp_path / "client.log") as result,
    ):
        outcome = cluster.zktui("maintain", "--ensemble-nodes", "--yes", *options)

    assert outcome.code == 3, outcome
    assert rebooted == [SPARE_NODE]
    (evicted,) = result.stats.evictions
    dead_node = before[evicted].node
    assert dead_node not in [process.name for process in ProcessRegistry(cluster.backend.folder).processes]
    assert dead_node in list_cordoned_nodes(harness)
    assert (result.stats.elections, result.stats.episodes) == (0, ())
    assert result.stats.whole_since is not None, "a member is not serving"
    assert_no_write_lost(result.stats)
