"""Tests of the harness: the cluster has real nodes, pods and DNS, and leaves nothing behind when it stops."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.deadline import DEADLINE
from tests.e2e import cluster, gobuild, nodes, reservations
from tests.e2e.cluster import Cluster
from tests.e2e.controlplane import ControlPlane
from tests.e2e.network import ClusterNetwork
from tests.e2e.process_registry import ProcessRecord, ProcessRegistry
from tests.e2e.scenario_cluster import MANIFEST_PATH, RealCluster
from tests.scenarios.cluster import wait_for


def exec_in_pod(live_cluster: RealCluster, pod: str, *command: str) -> str:
    result = live_cluster.kubectl("exec", pod, "--", *command)
    assert result.code == 0, result
    return result.out.strip()


def kubectl_get(live_cluster: RealCluster, *args: str) -> Any:
    result = live_cluster.kubectl("get", *args, "-o", "json")
    assert result.code == 0, result
    return result.json()


def test_cluster_has_four_ready_containerd_nodes(live_cluster: RealCluster) -> None:
    node_objects = kubectl_get(live_cluster, "nodes")["items"]
    assert [node["metadata"]["name"] for node in node_objects] == ["node-1", "node-2", "node-3", "node-4"]
    for node in node_objects:
        assert node["status"]["nodeInfo"]["kubeletVersion"] == "v1.37.2"
        assert node["status"]["nodeInfo"]["containerRuntimeVersion"].startswith("containerd://")
        assert cluster.has_condition(node, "Ready")
    assert live_cluster.kubectl("version", "-o", "json").json()["serverVersion"]["gitVersion"] == "v1.37.2"


def test_member_has_stable_hostname_and_resolves_peers(live_cluster: RealCluster) -> None:
    assert exec_in_pod(live_cluster, "zk-1", "hostname") == "zk-1"
    assert exec_in_pod(live_cluster, "zk-1", "hostname", "-f") == "zk-1.zk-hs.default.svc.cluster.local"
    assert exec_in_pod(live_cluster, "zk-1", "cat", "/var/lib/zookeeper/data/myid") == "2"
    address = exec_in_pod(live_cluster, "zk-1", "getent", "hosts", "zk-0.zk-hs.default.svc.cluster.local").split()[0]
    assert address == kubectl_get(live_cluster, "pod", "zk-0")["status"]["podIP"]


def test_member_runs_as_zookeeper_user_on_bound_volume(live_cluster: RealCluster) -> None:
    # ls prints the user and group names from the image.
    listing = exec_in_pod(live_cluster, "zk-0", "ls", "-ld", "/var/lib/zookeeper/data")
    assert listing.split()[2:4] == ["zookeeper", "zookeeper"]
    assert exec_in_pod(live_cluster, "zk-0", "ps", "-o", "user=", "-C", "java") == "zookeeper"
    pvcs = kubectl_get(live_cluster, "pvc", "-l", "app=zk")["items"]
    assert {pvc["status"]["phase"] for pvc in pvcs} == {"Bound"}


def test_write_through_one_member_is_readable_through_another(live_cluster: RealCluster) -> None:
    path = f"/e2e-{time.time_ns()}"
    exec_in_pod(live_cluster, "zk-0", "zkCli.sh", "create", path, "world")
    assert "world" in exec_in_pod(live_cluster, "zk-1", "zkCli.sh", "get", path)


def test_tutorial_client_service_reaches_every_member_from_a_pod(live_cluster: RealCluster, tmp_path: Path) -> None:
    tutorial = yaml.safe_load_all(MANIFEST_PATH.with_name("tutorial-3.4.yaml").read_text())
    (service,) = (o for o in tutorial if o and o["metadata"]["name"] == "zk-cs")
    (tmp_path / "zk-cs.json").write_text(json.dumps(service))
    assert live_cluster.kubectl("apply", "-f", str(tmp_path / "zk-cs.json")).code == 0
    script = "for i in $(seq 20); do exec 3<> /dev/tcp/zk-cs/2181; printf conf >&3; grep serverId= <&3; done"
    reached: set[str] = set()

    def has_reached_all() -> bool:  # One of them is the pod itself.
        reached.update(exec_in_pod(live_cluster, "zk-0", "timeout", str(DEADLINE), "bash", "-ec", script).split())
        return reached == {"serverId=1", "serverId=2", "serverId=3"}

    wait_for("a connection to each member", has_reached_all, DEADLINE)
    host_rules = subprocess.run(["nft", "list", "tables"], capture_output=True, text=True, check=True).stdout
    assert "kube-proxy" not in host_rules


def test_pod_logs_come_from_zookeeper_server(live_cluster: RealCluster) -> None:
    result = live_cluster.kubectl("logs", "zk-0", "--tail", "5")
    assert len(result.out.splitlines()) == 5
    assert "[myid:" in result.out


def test_kwok_cluster_enforces_pdb_on_eviction(kwok_plane: ControlPlane) -> None:
    kwok_plane.kubectl("apply", "-f", str(MANIFEST_PATH))

    def allows_one_disruption() -> bool:
        budget = json.loads(kwok_plane.kubectl("get", "pdb", "zk-pdb", "-o", "json"))
        return budget.get("status", {}).get("disruptionsAllowed") == 1

    wait_for("the PDB to allow one disruption", allows_one_disruption)
    pods = {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in cluster.list_objects(kwok_plane, "pods")}
    assert len(set(pods.values())) == 3, "anti-affinity did not spread the members"
    for node in set(pods.values()):
        kwok_plane.kubectl("cordon", node)
    kwok_plane.kubectl("cordon", *(set(cluster.list_names(kwok_plane, "nodes")) - set(pods.values())))
    assert evict(kwok_plane, "zk-0").returncode == 0
    wait_for("zk-0 to be recreated without a node", lambda: is_unscheduled(kwok_plane, "zk-0"), DEADLINE)
    wait_for("the PDB to allow no disruptions", lambda: not allows_one_disruption(), DEADLINE)
    rejected = evict(kwok_plane, "zk-1")
    assert rejected.returncode == 1
    assert "Cannot evict pod as it would violate the pod's disruption budget." in rejected.stderr
    kwok_plane.kubectl("uncordon", *cluster.list_names(kwok_plane, "nodes"))
    wait_for("the PDB to allow one disruption again", allows_one_disruption)


def is_unscheduled(plane: ControlPlane, pod: str) -> bool:
    """Return whether the pod is waiting for a node. This is False between its deletion and its recreation."""
    return any(
        p["metadata"]["name"] == pod and not p["spec"].get("nodeName") for p in cluster.list_objects(plane, "pods")
    )


def evict(plane: ControlPlane, pod: str) -> subprocess.CompletedProcess[str]:
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod, "namespace": "default"}}
    url = f"/api/v1/namespaces/default/pods/{pod}/eviction"
    program = gobuild.get_bin_dir("kubernetes") / "kubectl"
    return subprocess.run(
        [program, "--kubeconfig", plane.kubeconfig, "create", "--raw", url, "-f", "-"],
        input=json.dumps(body),
        capture_output=True,
        text=True,
        check=False,
        env={"HOME": str(plane.registry.folder), "PATH": "/usr/bin:/bin"},
    )


CREATE_CLUSTER_SCRIPT = (
    "import sys; from pathlib import Path; from tests.e2e import cluster; c = cluster.Cluster(Path(sys.argv[1]))"
)
TEST_RUN_SCRIPT = f"{CREATE_CLUSTER_SCRIPT}; c.up(cluster.REAL, 1, lambda text: None); sys.stdin.read()"
"""A minimal test run. It starts a cluster that it is responsible for stopping."""


def start_and_kill_run(cluster_dir: Path, *, kill_guard: bool) -> tuple[list[ProcessRecord], ClusterNetwork]:
    """Kill a test run while its cluster is starting, and return the processes and network that it had created."""
    with subprocess.Popen(
        [sys.executable, "-c", TEST_RUN_SCRIPT, str(cluster_dir)], stdin=subprocess.PIPE, cwd=cluster.REPO_ROOT
    ) as run:
        wait_for(
            "node-1 to start", lambda: any(p.name == "node-1-init" for p in ProcessRegistry(cluster_dir).processes)
        )
        registry = ProcessRegistry(cluster_dir)
        (guard,) = (pid for pid in list_child_pids(run.pid) if b"read -r _" in read_cmdline(pid))
        if kill_guard:
            os.kill(guard, signal.SIGKILL)
        run.kill()
    return list(registry.processes), ClusterNetwork(int(registry.metadata["net"]))


def list_child_pids(pid: int) -> list[int]:
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def read_cmdline(pid: int) -> bytes:
    """Return the process's command line, or an empty value if it has exited."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes()
    except FileNotFoundError, ProcessLookupError:
        return b""


def assert_nothing_left(cluster_dir: Path, processes: list[ProcessRecord], net: ClusterNetwork) -> None:
    # Their parent is dead, so they may remain zombies until the host's init reaps them.
    assert not [process.name for process in processes if process.is_alive()]
    assert not cluster_dir.exists()
    assert net.bridge not in subprocess.run(["ip", "-br", "link"], capture_output=True, text=True, check=True).stdout
    assert str(cluster_dir) not in Path("/proc/self/mountinfo").read_text()
    assert not list(nodes.CGROUP_ROOT.glob(f"*/{nodes.get_parent_cgroup(net)}"))
    assert net not in [reservation.net for reservation in reservations.list_reservations()]


@pytest.mark.weekly
def test_killed_run_leaves_nothing_behind(short_tmp_path: Path, live_cluster: RealCluster) -> None:
    cluster_dir = short_tmp_path / "run"
    processes, net = start_and_kill_run(cluster_dir, kill_guard=False)
    wait_for("the last cleanup step, which deletes the directory", lambda: not cluster_dir.exists())
    assert_nothing_left(cluster_dir, processes, net)
    assert live_cluster.backend.describe_dead_process() is None, "the cleanup affected another cluster"


@pytest.mark.weekly
def test_next_run_cleans_up_after_run_killed_with_its_guard(short_tmp_path: Path, live_cluster: RealCluster) -> None:
    """This happens when all processes of a CI job are killed at once."""
    cluster_dir = short_tmp_path / "run"
    processes, net = start_and_kill_run(cluster_dir, kill_guard=True)
    assert [r.is_abandoned for r in reservations.list_reservations() if r.net == net] == [True]
    cluster.clean_up_abandoned(lambda text: None)
    assert_nothing_left(cluster_dir, processes, net)
    assert live_cluster.backend.describe_dead_process() is None, "the cleanup affected another cluster"


def test_container_cgroups_are_listed_and_removable(short_tmp_path: Path, live_cluster: RealCluster) -> None:
    cgroups = nodes.list_container_cgroups(live_cluster.backend.folder)
    running_ids = {
        c["containerID"]
        for pod in kubectl_get(live_cluster, "pods")["items"]
        for c in pod["status"]["containerStatuses"]
    }
    assert {f"k8s.io/{container_id.removeprefix('containerd://')}" for container_id in running_ids} <= set(cgroups)
    paths = [path for name in cgroups for path in (nodes.CGROUP_ROOT / name, *nodes.CGROUP_ROOT.glob(f"*/{name}"))]
    assert any(path.is_dir() for path in paths)

    exited_id = f"zktui-{os.getpid()}"
    (short_tmp_path / "node-1/containerd/io.containerd.grpc.v1.cri/containers" / exited_id).mkdir(parents=True)
    nodes.create_cgroups(f"k8s.io/{exited_id}")
    (name,) = nodes.list_container_cgroups(short_tmp_path)
    nodes.remove_cgroups([name])
    assert not [*nodes.CGROUP_ROOT.glob(name), *nodes.CGROUP_ROOT.glob(f"*/{name}")]


def test_releasing_last_reservation_restores_kernel_settings(
    short_tmp_path: Path, live_cluster: RealCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The test uses its own reservations directory and setting files, so the real ones are untouched."""
    assert live_cluster.backend.is_running
    setting = short_tmp_path / "overcommit"
    setting.write_text("0\n")
    monkeypatch.setattr(reservations, "RESERVATIONS_DIR", short_tmp_path / "reservations")
    monkeypatch.setattr(reservations, "KERNEL_SETTINGS", (str(setting),))
    instances = short_tmp_path / "instances"
    instances.write_text("128\n")
    monkeypatch.setattr(reservations, "INOTIFY_SETTING", str(instances))
    first = reservations.reserve(short_tmp_path / "first", persistent=False)
    setting.write_text("1\n")  # as the cluster's kubelets would
    second = reservations.reserve(short_tmp_path / "second", persistent=True)
    assert first != second
    assert instances.read_text() == "1024"
    reservations.release(first)
    assert setting.read_text().strip() == "1", "the setting was restored while a cluster still needs it"
    reservations.release(second)
    assert setting.read_text().strip() == "0"
    assert instances.read_text().strip() == "128"
    assert reservations.list_reservations() == []


def test_cleanup_guard_runs_on_kill_unless_dismissed(short_tmp_path: Path) -> None:
    program = (
        "import sys; from tests.scenarios.cleanup import CleanupGuard; "
        "armed, dismissed = (CleanupGuard('touch', path) for path in sys.argv[1:]); "
        "dismissed.dismiss(); print('ready', flush=True); sys.stdin.read()"
    )
    killed, dismissed = short_tmp_path / "killed", short_tmp_path / "dismissed"
    command = [sys.executable, "-c", program, str(killed), str(dismissed)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=cluster.REPO_ROOT) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"ready\n"
        assert not killed.exists()
        process.kill()
    wait_for("the guard to run its command", killed.exists, DEADLINE)
    assert not dismissed.exists()


@pytest.mark.weekly
def test_down_cleans_up_after_killed_up(short_tmp_path: Path, live_cluster: RealCluster) -> None:
    cluster_dir = short_tmp_path / "crashed"
    command = [sys.executable, "-m", "tests.e2e", "up", "--count", "2", "--folder", str(cluster_dir)]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL, cwd=cluster.REPO_ROOT) as process:
        wait_for("node-1 to start", lambda: any(p.name == "node-1" for p in ProcessRegistry(cluster_dir).processes))
        process.send_signal(signal.SIGKILL)
    crashed = Cluster(cluster_dir)
    processes = list(crashed.registry.processes)
    net = ClusterNetwork(int(crashed.registry.metadata["net"]))
    assert crashed.is_running

    crashed.down()

    assert_nothing_left(cluster_dir, processes, net)
    assert live_cluster.backend.describe_dead_process() is None, "the cleanup affected another cluster"


@pytest.mark.weekly
def test_down_stops_node_that_another_process_rebooted(short_tmp_path: Path, live_cluster: RealCluster) -> None:
    small = Cluster(short_tmp_path / "small")
    plane = small.up(cluster.REAL, 1, lambda text: None)

    def read_identity() -> tuple[str, str] | None:
        found = cluster.list_objects(plane, "nodes")
        return (found[0]["metadata"]["uid"], found[0]["status"]["nodeInfo"]["bootID"]) if found else None

    def run_node_command(action: str) -> int:
        command = [sys.executable, "-m", "tests.e2e", action, "node-1", "--folder", str(small.folder)]
        environment = {"PATH": os.environ["PATH"], "HOME": str(short_tmp_path)}
        with subprocess.Popen(command, cwd=cluster.REPO_ROOT, env=environment, start_new_session=True) as process:
            code = process.wait(DEADLINE)
        with pytest.raises(ProcessLookupError):  # nothing is left in the command's process group
            os.killpg(process.pid, 0)
        return code

    try:
        uid, boot_id = read_identity()
        assert run_node_command("reboot") == 0
        wait_for("a new boot id", lambda: read_identity()[1] != boot_id)
        assert read_identity()[0] == uid
        assert run_node_command("replace") == 0
        assert wait_for("the node to register", read_identity)[0] != uid
        registry = ProcessRegistry(small.folder)
    finally:
        small.down()

    assert run_node_command("reboot") == 1
    assert_nothing_left(small.folder, registry.processes, ClusterNetwork(int(registry.metadata["net"])))
    assert live_cluster.backend.describe_dead_process() is None, "the cleanup affected another cluster"
