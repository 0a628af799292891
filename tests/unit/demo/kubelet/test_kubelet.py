"""Tests of the kubelet with real processes but no Java: pods that sleep, and fake ZooKeeper servers."""

import asyncio
import os
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from tests.demo_processes import get_main_pid
from tests.unit.demo.kubelet.helpers import run_command
from tests.unit.demo.kubelet.node_harness import NodeHarness, container_status
from zktui.demo.cluster import load_manifest
from zktui.demo.kubelet import prober
from zktui.demo.kubelet.container import RunningContainer
from zktui.demo.kubelet.container_log import ContainerLog
from zktui.demo.kubelet.container_runner import ContainerRunner
from zktui.demo.kubelet.exec_commands import start_command
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.kubelet.pod_status import compute_pod_phase
from zktui.demo.kubelet.runtime import ExecStartError, PodLogOptions
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_start_script import parse_start_command
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, find_condition, is_ready

SERVING_REPLY = "Zookeeper version: 3.9.4\nMode: follower\n"
NOT_SERVING_REPLY = "This ZooKeeper instance is not currently serving requests\n"


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[NodeHarness]:
    node = NodeHarness(tmp_path)
    yield node
    await node.stop()


async def test_pod_runs_and_is_cleaned_up_after_deletion(node: NodeHarness, tmp_path: Path):
    node.create_pod(terminationGracePeriodSeconds=1)
    running = await node.wait_for_pod(is_ready)
    assert running["status"]["phase"] == "Running"
    assert running["status"]["podIP"].startswith("127.") and running["status"]["hostIP"].startswith("127.")
    assert {entry["type"] for entry in running["status"]["conditions"]} >= {"Initialized", "ContainersReady", "Ready"}
    pid = get_main_pid(node.kubelet, "p")
    node.store.delete("pods", "default", "p")
    await node.wait_for_deletion()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)
    reasons = [reason for reason in node.event_reasons() if reason != "Scheduled"]
    assert reasons == ["Pulled", "Created", "Started", "Killing"]
    assert not list((tmp_path / "pods").iterdir())


async def test_container_that_ignores_sigterm_is_killed_after_grace_period(
    node: NodeHarness, monkeypatch: pytest.MonkeyPatch
):
    script = ["sh", "-c", "trap '' TERM; echo ready; while :; do sleep 0.05; done"]

    def resolve_command(_runner: ContainerRunner) -> tuple[list[str], None]:
        return script, None

    monkeypatch.setattr(ContainerRunner, "_resolve_command", resolve_command)
    node.create_pod(terminationGracePeriodSeconds=60)
    await node.wait_for_pod(is_ready)
    chunks = node.kubelet.stream_logs("default", "p", PodLogOptions(follow=True))
    assert await anext(chunks) == b"ready\n"
    node.store.delete("pods", "default", "p")
    terminating = node.store.get("pods", "default", "p")
    assert terminating["metadata"]["deletionGracePeriodSeconds"] == 60
    node.store.delete("pods", "default", "p", grace_seconds=1)
    await node.wait_for_deletion()
    assert [chunk async for chunk in chunks] == []


async def test_exited_container_restarts_immediately_then_with_backoff(node: NodeHarness):
    node.create_pod()
    await node.wait_for_pod(is_ready)
    os.kill(get_main_pid(node.kubelet, "p"), signal.SIGKILL)
    restarted = await node.wait_for_pod(lambda pod: container_status(pod)["restartCount"] == 1 and is_ready(pod))
    assert container_status(restarted)["lastState"]["terminated"]["exitCode"] == 137
    assert container_status(restarted)["lastState"]["terminated"]["reason"] == "Error"
    os.kill(get_main_pid(node.kubelet, "p"), signal.SIGKILL)
    waiting = await node.wait_for_pod(lambda pod: "waiting" in container_status(pod)["state"])
    assert container_status(waiting)["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    assert "back-off 10s restarting failed container=c" in container_status(waiting)["state"]["waiting"]["message"]
    assert waiting["status"]["phase"] == "Running" and not is_ready(waiting)
    node.store.delete("pods", "default", "p")
    await node.wait_for_deletion()


async def test_restart_policy_never_completes_and_keeps_log(node: NodeHarness):
    node.create_pod(command=["sleep", "0"], restartPolicy="Never")
    finished = await node.wait_for_pod(lambda pod: pod["status"]["phase"] == "Succeeded")
    assert container_status(finished)["state"]["terminated"]["reason"] == "Completed"
    assert container_status(finished)["restartCount"] == 0 and not is_ready(finished)
    assert [chunk async for chunk in node.kubelet.stream_logs("default", "p", PodLogOptions(follow=True))] == []
    node.store.delete("pods", "default", "p")
    await node.wait_for_deletion()
    started = node.store.list("events", field_selector="reason=Started")[0]
    assert [event["count"] for event in started] == [1]


async def test_restart_policy_never_marks_failed_pod_as_failed(node: NodeHarness):
    node.create_pod(command=["sleep", "never"], restartPolicy="Never")
    finished = await node.wait_for_pod(lambda pod: pod["status"]["phase"] == "Failed")
    assert container_status(finished)["state"]["terminated"]["exitCode"] == 1


async def test_pod_with_same_name_starts_after_old_pod_is_cleaned_up(
    node: NodeHarness, monkeypatch: pytest.MonkeyPatch
):
    steps: list[str] = []
    real_allocate, real_delete = ClusterNetwork.allocate_pod_ip, PodFileSystem.delete

    def allocate_pod_ip(network: ClusterNetwork, number: int) -> str:
        steps.append("start")
        return real_allocate(network, number)

    def delete_files(files: PodFileSystem) -> None:
        steps.append("clean up")
        real_delete(files)

    monkeypatch.setattr(ClusterNetwork, "allocate_pod_ip", allocate_pod_ip)
    monkeypatch.setattr(PodFileSystem, "delete", delete_files)
    node.create_pod()
    await node.wait_for_pod(is_ready)
    old_pid = get_main_pid(node.kubelet, "p")
    node.store.delete("pods", "default", "p", grace_seconds=0)
    uid = node.create_pod()["metadata"]["uid"]
    pod = await node.wait_for_pod(is_ready)
    assert pod["metadata"]["uid"] == uid
    assert steps == ["start", "clean up", "start"]
    with pytest.raises(ProcessLookupError):
        os.kill(old_pid, 0)


async def test_pod_with_unknown_image_reports_pull_error_and_can_be_deleted(node: NodeHarness):
    node.create_pod(command=["nginx"])
    waiting = await node.wait_for_pod(lambda pod: "ErrImagePull" in str(pod["status"].get("containerStatuses")))
    assert waiting["status"]["phase"] == "Pending"
    assert "zktui.demo/zoo.cfg" in container_status(waiting)["state"]["waiting"]["message"]
    with pytest.raises(ApiError, match="container not found"):
        await node.kubelet.exec("default", "p", "c", ["hostname"])
    node.store.delete("pods", "default", "p")
    await node.wait_for_deletion()


async def test_pod_stays_pending_until_missing_volume_exists(node: NodeHarness):
    node.create_pod(volumes=[{"name": "v", "configMap": {"name": "late"}}])
    await node.wait_for_event("FailedMount")
    assert node.store.get("pods", "default", "p")["status"]["phase"] == "Pending"
    node.store.create("configmaps", {"metadata": {"name": "late"}, "data": {"a": "b"}})
    await node.wait_for_pod(is_ready)


@pytest.mark.parametrize(("blocked", "reason"), [("pods", "FailedMount"), ("logs", "Failed")])
async def test_pod_starts_once_disk_is_no_longer_full(
    node: NodeHarness, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, blocked: str, reason: str
):
    """A file in place of a needed directory raises OSError, as a full disk does."""
    monkeypatch.setattr("zktui.demo.kubelet.container_runner.INITIAL_BACKOFF", 0.05)
    (tmp_path / blocked).touch()
    node.create_pod(terminationGracePeriodSeconds=0)
    await node.wait_for_event(reason)
    (tmp_path / blocked).unlink()
    assert container_status(await node.wait_for_pod(is_ready))["restartCount"] == 0


async def test_failed_hosts_file_write_is_retried(node: NodeHarness, monkeypatch: pytest.MonkeyPatch):
    written, failures = asyncio.Event(), iter([OSError(28, "No space left on device")])

    def write_hosts_files(_store: ObjectStore) -> None:
        for failure in failures:
            raise failure
        written.set()

    monkeypatch.setattr("zktui.demo.kubelet.kubelet.HOSTS_RETRY_SECONDS", 0.01)
    monkeypatch.setattr(node.network, "write_hosts_files", write_hosts_files)
    node.store.create("endpointslices.discovery.k8s.io", {"metadata": {"name": "s"}, "addressType": "IPv4"})
    await asyncio.wait_for(written.wait(), DEADLINE)


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="/dev/full does not exist")
def test_log_on_full_disk_drops_lines_without_raising():
    log = ContainerLog(Path("/dev/full"))
    log.append(b"lost")
    log.close()


async def test_invalid_command_fails_container_and_logs_error(node: NodeHarness):
    node.create_pod("zk-0", command=["start-zookeeper", "--nonsense=1"])
    failed = await node.wait_for_pod(lambda pod: container_status(pod)["restartCount"] == 1, "zk-0")
    assert container_status(failed)["lastState"]["terminated"]["exitCode"] == 2
    lines = [chunk async for chunk in node.kubelet.stream_logs("default", "zk-0", PodLogOptions(previous=True))]
    assert lines == [b"start-zookeeper: unknown flag --nonsense=1\n"]


async def test_readiness_follows_probe(node: NodeHarness, monkeypatch: pytest.MonkeyPatch):
    serving, real_run_probe = True, prober.run_probe

    async def run_probe(spec: JsonObject, running_container: RunningContainer) -> tuple[bool, str]:
        return (await real_run_probe(spec, running_container)) if serving else (False, "not today")

    monkeypatch.setattr(prober, "run_probe", run_probe)
    probe = {"exec": {"command": ["true"]}, "periodSeconds": 0.05, "failureThreshold": 1}
    node.create_pod(container={"readinessProbe": probe})
    await node.wait_for_pod(is_ready)
    serving = False
    unready = await node.wait_for_pod(lambda pod: not is_ready(pod))
    condition = find_condition(unready, "Ready")
    assert condition is not None and condition["reason"] == "ContainersNotReady"
    assert condition["message"] == "containers with unready status: [c]"
    assert container_status(unready)["restartCount"] == 0
    serving = True
    await node.wait_for_pod(is_ready)
    assert "Unhealthy" in node.event_reasons()


async def test_failed_liveness_probe_restarts_container(node: NodeHarness):
    probe = {"exec": {"command": ["false"]}, "periodSeconds": 0.05, "failureThreshold": 2}
    node.create_pod(container={"livenessProbe": probe}, terminationGracePeriodSeconds=1)
    await node.wait_for_pod(lambda pod: container_status(pod)["restartCount"] == 1)
    messages = [event["message"] for event in node.store.list("events", field_selector="reason=Killing")[0]]
    assert "Container c failed liveness probe, will be restarted" in messages


async def test_startup_probe_delays_readiness(node: NodeHarness):
    failing_probe = {"exec": {"command": ["false"]}, "periodSeconds": 0.05, "failureThreshold": 1000}
    node.create_pod(container={"startupProbe": failing_probe})
    started = await node.wait_for_pod(lambda pod: "running" in str(pod["status"].get("containerStatuses")))
    await node.wait_for_event("Unhealthy")
    assert container_status(node.store.get("pods", "default", "p"))["started"] is False
    assert not is_ready(started)


async def test_closed_port_refuses_dial_and_stop_kills_containers(node: NodeHarness):
    node.create_pod()
    await node.wait_for_pod(is_ready)
    with pytest.raises(OSError):
        await node.kubelet.dial("default", "p", 2181)
    pid = get_main_pid(node.kubelet, "p")
    await node.kubelet.stop()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)
    assert node.store.find("pods", "default", "p") is not None


@pytest.mark.parametrize(
    ("restart_policy", "codes", "phase"),
    [
        ("Always", [0], "Running"),
        ("Never", [0], "Succeeded"),
        ("Never", [1], "Failed"),
        ("OnFailure", [1], "Running"),
        ("OnFailure", [0], "Succeeded"),
    ],
)
def test_compute_pod_phase(restart_policy: str, codes: list[int], phase: str):
    statuses = [{"state": {"terminated": {"exitCode": code}}, "lastState": {}} for code in codes]
    assert compute_pod_phase(restart_policy, statuses) == phase
    assert compute_pod_phase(restart_policy, [{"state": {"waiting": {}}, "lastState": {}}]) == "Pending"


# -- names and addresses --


def test_networks_allocate_distinct_addresses_and_wrap_around(tmp_path: Path):
    networks = [ClusterNetwork(tmp_path / str(number)) for number in range(2)]
    try:
        addresses = [network.allocate_pod_ip(node) for network in networks for node in (1, 1, 2)]
        assert len(set(addresses)) == 6
        more_addresses = [networks[0].allocate_pod_ip(1) for _ in range(600)]
        assert addresses[0] in more_addresses and len(set(more_addresses)) == 253
        assert all(2 <= int(address.rpartition(".")[2]) <= 254 for address in more_addresses)
    finally:
        for network in networks:
            network.close()


def test_hosts_file_has_own_name_and_ready_endpoints(node: NodeHarness):
    path = node.network.register_hosts_file("u", "zk-0.zk-hs.default.svc.cluster.local", "127.9.1.2")
    endpoints = [
        {"addresses": ["127.9.1.2"], "hostname": "zk-0", "conditions": {"ready": True}},
        {"addresses": ["127.9.2.2"], "hostname": "zk-1", "conditions": {"ready": True}},
        {"addresses": ["127.9.3.2"], "hostname": "zk-2", "conditions": {"ready": False}},
    ]
    metadata = {"name": "zk-hs-x", "labels": {"kubernetes.io/service-name": "zk-hs"}}
    body = {"metadata": metadata, "addressType": "IPv4", "endpoints": endpoints}
    node.store.create("endpointslices.discovery.k8s.io", body)
    node.network.write_hosts_files(node.store)
    names = {name: line.split()[0] for line in path.read_text().splitlines() for name in line.split()[1:]}
    assert names["zk-0"] == names["zk-0.zk-hs.default.svc.cluster.local"] == "127.9.1.2"
    assert names["zk-1.zk-hs.default.svc.cluster.local"] == names["zk-1.zk-hs"] == "127.9.2.2"
    assert "zk-1" not in names and "zk-2.zk-hs" not in names


def test_short_name_resolves_only_in_own_namespace(node: NodeHarness):
    """Otherwise getent would print both addresses when two namespaces have an ensemble of the same name."""
    path = node.network.register_hosts_file("u", "zk-0.zk-hs.here.svc.cluster.local", "127.9.1.2", "here")
    for namespace, address in (("here", "127.9.2.2"), ("there", "127.9.3.2")):
        node.store.create("namespaces", {"metadata": {"name": namespace}})
        endpoints = [{"addresses": [address], "hostname": "zk-1", "conditions": {"ready": True}}]
        metadata = {"name": "zk-hs-x", "namespace": namespace, "labels": {"kubernetes.io/service-name": "zk-hs"}}
        body = {"metadata": metadata, "addressType": "IPv4", "endpoints": endpoints}
        node.store.create("endpointslices.discovery.k8s.io", body)
    node.network.write_hosts_files(node.store)
    lines = [line.split() for line in path.read_text().splitlines()]
    addresses = {
        name: [line[0] for line in lines if name in line[1:]] for name in ("zk-1.zk-hs", "zk-1.zk-hs.there.svc")
    }
    assert addresses == {"zk-1.zk-hs": ["127.9.2.2"], "zk-1.zk-hs.there.svc": ["127.9.3.2"]}


# -- commands --


@pytest.fixture
async def member(node: NodeHarness, tmp_path: Path) -> RunningContainer:
    """Provide the container of a pod zk-0 whose process only sleeps. Each test supplies its own server."""
    spec: JsonObject = {"name": "c", "image": "zookeeper:3.9"}
    pod = {
        "metadata": {"name": "zk-0", "namespace": "default", "uid": "u"},
        "spec": {"hostname": "zk-0", "subdomain": "zk-hs", "containers": [spec]},
    }
    files = PodFileSystem(tmp_path, pod)
    files.reset_rootfs(spec)
    files.to_host_path(spec, "/etc").mkdir()
    files.to_host_path(spec, "/etc/motd").write_text("hello\n")
    for directory in ("/usr/bin", "/opt/scripts"):
        files.to_host_path(spec, directory).mkdir(parents=True)
        files.to_host_path(spec, f"{directory}/zookeeper-ready").touch()
    return RunningContainer(
        pod=pod,
        spec=spec,
        files=files,
        ip=node.network.get_node_ip(9),
        hosts_file=node.network.register_hosts_file("u", "zk-0.zk-hs.default.svc.cluster.local", "127.9.1.2"),
        server=parse_start_command(pod, ["start-zookeeper"]),
        main_process=await node.supervisor.spawn(["sleep", "600"]),
        started_at=0.0,
        distribution=node.deps.distribution,
        supervisor=node.supervisor,
    )


@pytest.mark.parametrize(
    ("argv", "out", "code"),
    [
        (["hostname"], "zk-0\n", 0),
        (["hostname", "-f"], "zk-0.zk-hs.default.svc.cluster.local\n", 0),
        (["hostname", "-d"], "zk-hs.default.svc.cluster.local\n", 0),
        (["cat", "/etc/motd"], "hello\n", 0),
        (["sh", "-c", "cat /etc/motd"], "hello\n", 0),
        (["ls", "/etc"], "motd\n", 0),
        (["echo", "a", "b"], "a b\n", 0),
    ],
)
async def test_commands_print_container_output(member: RunningContainer, argv: list[str], out: str, code: int):
    assert await run_command(member, *argv) == (out, "", code)


async def test_missing_executable_raises_exec_start_error(member: RunningContainer):
    with pytest.raises(ExecStartError, match='exec: "vim": executable file not found in'):
        await start_command(member, ["vim"])


async def test_touch_and_rm_stay_inside_container(member: RunningContainer):
    assert await run_command(member, "touch", "/etc/new", "/etc/../../../etc/motd") == ("", "", 0)
    assert await run_command(member, "ls", "/etc") == ("motd\nnew\n", "", 0)
    assert await run_command(member, "cat", "/etc/motd") == ("hello\n", "", 0)
    assert await run_command(member, "rm", "/etc/new") == ("", "", 0)
    assert await run_command(member, "rm", "-f", "/etc/new") == ("", "", 0)
    assert await run_command(member, "ls", "/etc") == ("motd\n", "", 0)


@pytest.mark.parametrize(
    ("argv", "message", "code"),
    [
        (["cat", "/etc/shadow"], "cat: /etc/shadow: No such file or directory\n", 1),
        (["cat", "/etc"], "cat: /etc: Is a directory\n", 1),
        (["sh"], "only runs sh -c COMMAND", 2),
        (["sh", "-c", "vim"], "sh: 1: vim: not found\n", 127),
        (["rm", "-rf", "/"], "rm: cannot remove '/': Is a directory\n", 1),
        (["rm", "/no"], "rm: cannot remove '/no': No such file or directory\n", 1),
        (["touch", "/no/where"], "touch: cannot touch '/no/where': No such file or directory\n", 1),
        (["sh", "-c", "cat $(id)"], "does not support variables", 2),
    ],
)
async def test_failing_commands_report_error_and_exit_code(
    member: RunningContainer, argv: list[str], message: str, code: int
):
    out, err, exit_code = await run_command(member, *argv)
    assert out == "" and message in err and exit_code == code


@pytest.mark.parametrize(
    ("pipeline", "out", "code"),
    [
        ("echo srvr | nc localhost {port}", SERVING_REPLY, 0),
        ("echo -n srvr | nc localhost {port}", SERVING_REPLY, 0),
        ("printf srvr | nc -w 2 127.0.0.1 {port} | grep -qE '^Mode: (leader|follower)'", "", 0),
        ("echo srvr | nc localhost {port} | grep Mode", "Mode: follower\n", 0),
        ("echo srvr | nc localhost {port} | grep -q '^Mode: (leader|follower)'", "", 1),
        ("echo srvr | nc localhost 1 | grep -q Mode", "", 1),
    ],
)
async def test_four_letter_word_through_nc_pipeline(member: RunningContainer, pipeline: str, out: str, code: int):
    """Users query a member this way, and so does the readiness probe that a check suggests."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        assert await reader.read(4) == b"srvr"
        writer.write(SERVING_REPLY.encode())
        writer.close()

    listener = await asyncio.start_server(serve, member.ip, 0)
    async with listener:
        script = pipeline.format(port=listener.sockets[0].getsockname()[1])
        assert await run_command(member, "sh", "-c", script) == (out, "", code)
    assert (await run_command(member, "sh", "-c", f"{script} > /etc/motd"))[2] == 2


async def test_pkill_signals_only_container_process(member: RunningContainer, node: NodeHarness):
    other = await node.supervisor.spawn(["sleep", "600"])
    assert await run_command(member, "pkill", "python") == ("", "", 1)
    assert member.main_process.is_running
    assert await run_command(member, "pkill", "-9", "java") == ("", "", 0)
    assert member.main_process.is_running, "PID 1 cannot be killed from inside its container"
    assert await run_command(member, "pkill", "java") == ("", "", 0)
    assert await member.main_process.wait() == 143
    assert other.is_running


async def test_kill_accepts_pid_shown_by_ps(member: RunningContainer, node: NodeHarness):
    other = await node.supervisor.spawn(["sleep", "600"])
    listing, _, _ = await run_command(member, "ps", "-ef")
    (pid,) = [line.split()[1] for line in listing.splitlines() if "QuorumPeerMain" in line]
    assert await run_command(member, "kill", "4711") == ("", "kill: (4711): No such process\n", 1)
    assert (await run_command(member, "kill", "-9", pid))[2] == 1
    assert member.main_process.is_running
    assert await run_command(member, "kill", pid) == ("", "", 0)
    assert await member.main_process.wait() != 0
    assert other.is_running


@pytest.mark.parametrize(
    ("reply", "liveness_code", "readiness_code"),
    [
        (SERVING_REPLY, 0, 0),
        (SERVING_REPLY.replace("follower", "leader"), 0, 0),
        (NOT_SERVING_REPLY, 0, 1),
        ("Mode: read-only\n", 0, 1),
    ],
)
async def test_zookeeper_ready_queries_server(
    member: RunningContainer, reply: str, liveness_code: int, readiness_code: int
):
    requests: list[bytes] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        requests.append(await reader.read(4))
        writer.write(reply.encode())
        await writer.drain()
        writer.close()

    async with await asyncio.start_server(serve, member.ip, 0) as listener:
        port = str(listener.sockets[0].getsockname()[1])
        assert (await run_command(member, "/opt/scripts/zookeeper-ready", port))[2] == liveness_code
        assert (await run_command(member, "sh", "-c", f"zookeeper-ready {port} serving"))[2] == readiness_code
    assert requests == [b"ruok", b"srvr"]
    refused = await run_command(member, "zookeeper-ready", port, "serving")
    assert refused[2] == 1 and "Connection refused" in refused[1]


@pytest.mark.parametrize("reply", [SERVING_REPLY, NOT_SERVING_REPLY, "Mode: read-only\n", ""])
@pytest.mark.parametrize("mode", [[], ["serving"]])
async def test_manifest_probe_script_matches_emulation(
    member: RunningContainer, tmp_path: Path, reply: str, mode: list[str]
):
    """The script is meant for a real cluster and connects to 127.0.0.1 in its pod, so a fake server listens there."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(4)
        writer.write(reply.encode())
        await writer.drain()
        writer.close()

    script = tmp_path / "zookeeper-ready"
    config_map = next(entry for entry in load_manifest() if entry["kind"] == "ConfigMap")
    script.write_text(config_map["data"]["zookeeper-ready"])
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as listener:
        port = str(listener.sockets[0].getsockname()[1])
        process = await member.supervisor.spawn(["bash", str(script), port, *mode])
        script_code = await process.wait()
    async with await asyncio.start_server(serve, member.ip, 0) as listener:
        port = str(listener.sockets[0].getsockname()[1])
        assert (await run_command(member, "zookeeper-ready", port, *mode))[2] == script_code
    closed_port_process = await member.supervisor.spawn(["bash", str(script), port, *mode])
    assert await closed_port_process.wait() == (await run_command(member, "zookeeper-ready", port, *mode))[2] == 1


async def test_removed_script_is_not_found(member: RunningContainer):
    assert (await run_command(member, "rm", "/usr/bin/zookeeper-ready"))[2] == 0
    message = "sh: 1: zookeeper-ready: not found\n"
    assert await run_command(member, "sh", "-c", "zookeeper-ready 2181") == ("", message, 127)
    with pytest.raises(ExecStartError, match="executable file not found"):
        await run_command(member, "zookeeper-ready", "2181")


async def test_exec_probe_times_out_and_tcp_probe_checks_port(member: RunningContainer):
    async def never_reply(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()
        writer.close()

    async with await asyncio.start_server(never_reply, member.ip, 0) as listener:
        port = listener.sockets[0].getsockname()[1]
        spec = {"exec": {"command": ["zookeeper-ready", str(port)]}, "timeoutSeconds": 0.1}
        ok, message = await prober.run_probe(spec, member)
        assert not ok and "timed out" in message
        assert await prober.run_probe({"tcpSocket": {"port": port}}, member) == (True, "")
    ok, message = await prober.run_probe({"tcpSocket": {"port": port}}, member)
    assert not ok


async def test_grep_reports_an_invalid_pattern(member: RunningContainer):
    _, error, code = await run_command(member, "sh", "-c", "echo srvr | nc localhost 1 | grep -E '('")
    assert error.startswith("grep: ") and code == 2
