"""A run that is stopped or loses its API server continues safely, on real nodes and a real API server."""

import json
import re
import shlex
import subprocess
import time
from collections.abc import Callable, Generator
from contextlib import closing, contextmanager
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.drain_methods import NODES, DrainHarness
from tests.e2e.images import PAUSE_IMAGE
from tests.e2e.measure import monitor_ensemble
from tests.e2e.reboot_runs import (
    SPARE_NODE,
    assert_no_write_lost,
    list_cordoned_nodes,
    read_nodes,
    start_zktui,
    watch_reboots,
)
from tests.e2e.scenario_cluster import RealCluster
from tests.gated_command import GatedCommand
from tests.scenarios.cluster import wait_for
from tests.scenarios.faults import ON_CALL_ROLES, RbacFaultInjector
from tests.scenarios.runs import find_newest_run, read_journal
from zktui.safety.model.object_names import RUN_ANNOTATION

OUTAGE_SECONDS = 60.0
"""After such an outage, the controller manager marks healthy nodes NotReady for about a minute."""
CHANGE_KINDS = ("cordon", "evict", "uncordon", "exec")


@pytest.fixture
def gated(short_tmp_path: Path) -> Generator[GatedCommand]:
    command = GatedCommand(short_tmp_path)
    yield command
    command.release()


def build_reboot_arguments(harness: DrainHarness, gated: GatedCommand) -> tuple[str, ...]:
    """Return the README's reboot command. The spare node is first, and the second node waits for `gated.release`."""
    reboot = harness.cluster.get_reboot_command()
    command = f"if [ {{node}} = {SPARE_NODE} ]; then {gated.build(reboot, gated=False)}; else {gated.build(reboot)}; fi"
    return ("maintain", "--ensemble-nodes", "--ignore-daemonsets", "--exec", command, "--until", "rebooted", "--yes")


def wait_during_run(process: subprocess.Popen[bytes], log: Path, description: str, probe: Callable[[], object]) -> None:
    """Wait for a state that the run must reach, and fail with its output if it exits first."""
    wait_for(description, lambda: probe() or process.poll() is not None)
    assert process.poll() is None, log.read_text()


def read_events(harness: DrainHarness) -> list[dict[str, Any]]:
    return read_journal(harness.cluster.folder, find_newest_run(harness.cluster.folder))


def list_nodes_with_event(harness: DrainHarness, kind: str) -> list[str]:
    return [event["node"] for event in read_events(harness) if event["kind"] == kind]


def list_annotated_nodes(harness: DrainHarness) -> list[str]:
    return [name for name, node in read_nodes(harness).items() if RUN_ANNOTATION in node["metadata"]["annotations"]]


def read_boot_ids(harness: DrainHarness) -> set[str]:
    return {node["status"]["nodeInfo"]["bootID"] for node in read_nodes(harness).values()}


@contextmanager
def forbid_evictions(harness: DrainHarness) -> Generator[None]:
    """Let the PDB allow no disruption during the block. A run then waits before it cordons a member's node."""
    patch = ("patch", "pdb", "zk-pdb", "--type=merge", "--patch")
    allowed = json.loads(harness.kubectl("get", "pdb", "zk-pdb", "-o", "json"))["spec"]["maxUnavailable"]
    harness.kubectl(*patch, json.dumps({"spec": {"maxUnavailable": 0}}))
    try:
        yield
    finally:
        harness.kubectl(*patch, json.dumps({"spec": {"maxUnavailable": allowed}}))
        harness.kubectl("wait", "pdb/zk-pdb", f"--for=jsonpath={{.status.disruptionsAllowed}}={allowed}")


@pytest.mark.weekly
def test_run_terminated_between_nodes_resumes_and_reboots_each_node_once(
    harness: DrainHarness, gated: GatedCommand, short_tmp_path: Path
) -> None:
    cluster, log = harness.cluster, short_tmp_path / "maintain.log"

    with (
        watch_reboots(harness, short_tmp_path / "nodes.log") as rebooted,
        monitor_ensemble(harness, short_tmp_path / "client.log") as result,
    ):
        with start_zktui(cluster, log, *build_reboot_arguments(harness, gated)) as process:
            wait_during_run(process, log, "the second node's command", lambda: len(gated.started) == 2)
            with forbid_evictions(harness):
                gated.release()
                wait_during_run(
                    process,
                    log,
                    "the PDB to block the third node",
                    lambda: set(list_nodes_with_event(harness, "gate")) - set(gated.started),
                )
                process.terminate()
                assert process.wait(DEADLINE) == 130, log.read_text()
        assert list_nodes_with_event(harness, "cordon") == list_nodes_with_event(harness, "verified") == gated.started
        assert list_cordoned_nodes(harness) == []
        where = cluster.zktui("where", "-o", "json")
        assert where.code == 0, where
        assert [where.json()[key] for key in ("runs", "remembered", "cordoned")] == [[], [], []]

        (advice,) = re.findall(r"\bzktui (resume .*)", log.read_text())
        assert find_newest_run(cluster.folder) in shlex.split(advice)
        resumed = cluster.zktui(*shlex.split(advice), "--yes")
        assert resumed.code == 0, resumed

    assert sorted(gated.started) == sorted(rebooted) == [*NODES]
    assert (sorted(result.stats.evictions), result.stats.elections) == (["zk-0", "zk-1", "zk-2"], 1)
    assert_no_write_lost(result.stats)
    assert list_cordoned_nodes(harness) == list_annotated_nodes(harness) == []


def list_events_without_lease(events: list[dict[str, Any]], stopped_at: float) -> list[dict[str, Any]]:
    """Return the events from the first Lease renewal after `stopped_at` that failed, until one that succeeded.

    The journal has no replies to renewals. After a success, the next Lease write carries a new resourceVersion.
    """
    writes = [event for event in events if event["kind"] in ("renew", "release") and event["time"] >= stopped_at]
    succeeded = {a["seq"]: a["data"]["resourceVersion"] != b["data"]["resourceVersion"] for a, b in pairwise(writes)}
    failures = [seq for seq, is_success in succeeded.items() if not is_success]
    assert failures, "no renewal failed"
    success = min(seq for seq, is_success in succeeded.items() if is_success and seq > failures[0])
    return [event for event in events if failures[0] <= event["seq"] < success]


def test_run_continues_across_api_server_restart(
    live_cluster: RealCluster, harness: DrainHarness, gated: GatedCommand, short_tmp_path: Path
) -> None:
    log, boot_ids = short_tmp_path / "maintain.log", read_boot_ids(harness)
    arguments = build_reboot_arguments(harness, gated)

    # A starting API server answers 403 until it has loaded the roles, but never to a member of system:masters.
    with (
        closing(RbacFaultInjector(live_cluster, *ON_CALL_ROLES)) as user,
        start_zktui(live_cluster, log, *arguments, KUBECONFIG=str(user.kubeconfig)) as process,
    ):
        wait_during_run(process, log, "the second node's command", lambda: len(gated.started) == 2)
        stopped_at = time.time()
        with live_cluster.stop_api_server():
            gated.release()
            time.sleep(OUTAGE_SECONDS)
            started_at = time.time()
        assert process.wait(2 * CLUSTER_DEADLINE) == 0, log.read_text()

    assert sorted(gated.started) == [*NODES]
    assert not boot_ids & read_boot_ids(harness)
    events = read_events(harness)
    without_lease = list_events_without_lease(events, stopped_at)
    assert without_lease[0]["time"] < started_at < events[without_lease[-1]["seq"]]["time"]
    assert [event for event in without_lease if event["kind"] in CHANGE_KINDS] == []
    assert list_cordoned_nodes(harness) == list_annotated_nodes(harness) == []


def test_api_server_restart_is_no_gap_of_the_probe(live_cluster: RealCluster, short_tmp_path: Path) -> None:
    log = short_tmp_path / "probe.log"

    def read_lines(kind: str) -> list[Any]:
        lines = (json.loads(line) for line in log.read_text().splitlines() if line.endswith("}"))
        return [line for line in lines if line["kind"] == kind]

    with start_zktui(live_cluster, log, "probe", "-o", "jsonl") as process:
        wait_during_run(process, log, "the first totals", lambda: bool(read_lines("felt")))
        with live_cluster.stop_api_server():
            time.sleep(20)  # longer than the probe's session timeout
        before = read_lines("felt")[-1]["operations"]
        wait_during_run(process, log, "more reads", lambda: read_lines("felt")[-1]["operations"] > before + 100)
        process.terminate()
        process.wait(DEADLINE)

    (result,) = read_lines("result")
    assert result["longestGap"] < 20 <= result["unmeasuredSeconds"], log.read_text()
    assert [session["expired"] for session in result["sessions"]] == [0, 0, 0], log.read_text()


@contextmanager
def run_pod_on(harness: DrainHarness, node: str, folder: Path) -> Generator[str]:
    """Run a Deployment whose only pod fits only on this node, and yield that pod as `pod/NAME` once it is Ready."""
    labels, path, timeout = {"app": "latecomer"}, folder / "latecomer.json", f"--timeout={CLUSTER_DEADLINE:.0f}s"
    pod_spec = {
        "nodeSelector": {"kubernetes.io/hostname": node},
        "terminationGracePeriodSeconds": 1,
        "containers": [{"name": "pause", "image": PAUSE_IMAGE, "imagePullPolicy": "Never"}],
    }
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod_spec}}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "latecomer"}, "spec": spec}
    path.write_text(json.dumps(deployment))
    harness.kubectl("apply", "-f", str(path))
    try:
        harness.kubectl("rollout", "status", "deployment/latecomer", timeout)
        yield harness.kubectl("get", "pods", "--selector=app=latecomer", "-o", "name").strip()
    finally:
        harness.kubectl("delete", "-f", str(path), "--cascade=foreground", timeout)


def test_resume_respects_foreign_cordon_and_drains_again_once_it_is_lifted(
    harness: DrainHarness, gated: GatedCommand, short_tmp_path: Path
) -> None:
    cluster, repaired, pods_seen = harness.cluster, short_tmp_path / "repaired", short_tmp_path / "pods"
    list_pods = ("get", "pods", "--all-namespaces", f"--field-selector=spec.nodeName={SPARE_NODE}", "-o", "name")
    then = f"[ -e {shlex.quote(str(repaired))} ] && kubectl {shlex.join(list_pods)} >{shlex.quote(str(pods_seen))}"

    failed = cluster.zktui("maintain", SPARE_NODE, "--yes", "--exec", gated.build(then, gated=False))
    assert failed.code == 1, failed
    assert list_cordoned_nodes(harness) == gated.started == [SPARE_NODE]
    run_id = find_newest_run(cluster.folder)
    repaired.touch()

    harness.uncordon(SPARE_NODE)
    with run_pod_on(harness, SPARE_NODE, short_tmp_path) as pod:
        harness.kubectl("cordon", SPARE_NODE)
        # Only managedFields now shows that the cordon is not the run's.
        assert read_nodes(harness)[SPARE_NODE]["metadata"]["annotations"][RUN_ANNOTATION] == run_id

        blocked = cluster.zktui("resume", run_id, "--yes", "--hold-timeout", "10s")
        assert blocked.code == 3, blocked
        assert list_cordoned_nodes(harness) == gated.started == [SPARE_NODE]
        assert harness.kubectl(*list_pods).split() == [pod]

        harness.uncordon(SPARE_NODE)
        resumed = cluster.zktui("resume", run_id, "--yes")
        assert resumed.code == 0, resumed

    assert gated.started == [SPARE_NODE, SPARE_NODE]
    assert pods_seen.read_text() == ""
    events = read_journal(cluster.folder, run_id, part=3)
    assert tuple(e["kind"] for e in events if e["kind"] in CHANGE_KINDS) == ("cordon", "evict", "exec", "uncordon")
    assert list_cordoned_nodes(harness) == list_annotated_nodes(harness) == []
