"""Tests that a pod's command yields zoo.cfg and myid, and that the manifest's script writes the same files."""

import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from zktui.demo.cluster import load_manifest, with_members
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.kubelet.zk_start_script import (
    InvalidCommandError,
    StartScriptLauncher,
    get_container_argv,
    is_start_command,
    keeps_shell,
    parse_start_command,
    unwrap_shell,
)
from zktui.demo.storage.store import ObjectStore

TUTORIAL_ZOO_CFG = """clientPort=2181
dataDir=/var/lib/zookeeper/data
dataLogDir=/var/lib/zookeeper/data/log
tickTime=2000
initLimit=10
syncLimit=5
maxClientCnxns=60
minSessionTimeout=4000
maxSessionTimeout=40000
autopurge.snapRetainCount=3
autopurge.purgeInterval=12
4lw.commands.whitelist=srvr,mntr,ruok,conf
server.1=zk-0.zk-hs.default.svc.cluster.local:2888:3888
server.2=zk-1.zk-hs.default.svc.cluster.local:2888:3888
server.3=zk-2.zk-hs.default.svc.cluster.local:2888:3888
"""


def find_manifest_object(kind: str) -> dict[str, Any]:
    return next(entry for entry in load_manifest() if entry["kind"] == kind)


def make_pod(ordinal: int = 1) -> dict[str, Any]:
    spec = find_manifest_object("StatefulSet")["spec"]["template"]["spec"]
    name = f"zk-{ordinal}"
    volumes: list[Any] = [*spec["volumes"], {"name": "datadir", "emptyDir": {}}]
    metadata = {"name": name, "namespace": "default", "uid": f"uid-{ordinal}", "labels": {"app": "zk"}}
    return {"metadata": metadata, "spec": {**spec, "hostname": name, "subdomain": "zk-hs", "volumes": volumes}}


def test_manifest_command_renders_tutorial_zoo_cfg():
    member = make_pod(1)
    config = parse_start_command(member, get_container_argv(member["spec"]["containers"][0]))
    assert config.render_zoo_cfg() == TUTORIAL_ZOO_CFG
    assert config.myid == 2
    assert config.client_port == 2181


def test_manifest_script_writes_same_files_as_demo(tmp_path: Path):
    """The script is meant for a real cluster, so `hostname` and `zkServer.sh` are stubbed."""
    tools = tmp_path / "bin"
    tools.mkdir()
    hostname = 'case "$1" in -s) echo zk-1 ;; -d) echo zk-hs.default.svc.cluster.local ;; esac'
    for name, body in (("hostname", hostname), ("zkServer.sh", f'echo "$@ $ZK_SERVER_HEAP" > {tmp_path}/started')):
        (tools / name).write_text(f"#!/bin/sh\n{body}\n")
        (tools / name).chmod(0o755)
    for name, text in find_manifest_object("ConfigMap")["data"].items():
        (tmp_path / name).write_text(text)
    script = tmp_path / "start-zookeeper"
    args = get_container_argv(make_pod()["spec"]["containers"][0])[1:]
    directories = {"data_dir": tmp_path / "data", "data_log_dir": tmp_path / "data/log", "conf_dir": tmp_path / "conf"}
    flags = [arg for arg in args if arg.split("=")[0].removeprefix("--") not in directories]
    flags += [f"--{name}={path}" for name, path in directories.items()]
    subprocess.run(["bash", str(script), *flags], check=True, env={"PATH": f"{tools}:/usr/bin:/bin"}, timeout=DEADLINE)
    written = (tmp_path / "conf/zoo.cfg").read_text()
    assert written.replace(str(tmp_path / "data"), "/var/lib/zookeeper/data") == TUTORIAL_ZOO_CFG
    assert (tmp_path / "data/myid").read_text() == "2\n"
    assert (tmp_path / "started").read_text() == f"--config {tmp_path}/conf start-foreground 512\n"
    assert '<root level="INFO">' in (tmp_path / "conf/logback.xml").read_text()


def test_script_and_demo_reject_unknown_flag_alike(tmp_path: Path):
    script = tmp_path / "start-zookeeper"
    script.write_text(find_manifest_object("ConfigMap")["data"]["start-zookeeper"])
    result = subprocess.run(
        ["bash", str(script), "--nonsense=1"], capture_output=True, text=True, timeout=DEADLINE, check=False
    )
    assert result.returncode == 2
    with pytest.raises(InvalidCommandError) as caught:
        parse_start_command(make_pod(), ["start-zookeeper", "--nonsense=1"])
    assert result.stderr.strip() == str(caught.value)


def test_launcher_binds_to_pod_ip_and_stores_data_in_volume(tmp_path: Path):
    member = make_pod(0)
    store = ObjectStore()
    store.create("namespaces", {"metadata": {"name": "default"}})
    store.create("configmaps", find_manifest_object("ConfigMap"))
    files = PodFileSystem(tmp_path, member)
    files.mount_volumes(store)
    container = member["spec"]["containers"][0]
    config = parse_start_command(member, get_container_argv(container))
    launcher = StartScriptLauncher(config, member, container, files, "127.5.1.2", tmp_path / "hosts")
    launcher.write_files()
    command = launcher.build_command(ZooKeeperDistribution(Path("/bin/java"), "/jars/*", "3.9.4"))
    effective_config = Path(command[-1]).read_text().splitlines()
    assert "clientPortAddress=127.5.1.2" in effective_config
    assert "admin.serverAddress=127.5.1.2" in effective_config
    data = files.to_host_path(container, "/var/lib/zookeeper/data")
    assert f"dataDir={data}" in effective_config
    assert (data / "myid").read_text() == "1\n"
    assert files.to_host_path(container, "/opt/zookeeper/conf/zoo.cfg").read_text() == TUTORIAL_ZOO_CFG
    assert "-Dsun.net.inetaddr.ttl=1" in command
    security = next(arg for arg in command if arg.startswith("-Djava.security.properties="))
    assert Path(security.partition("=")[2]).read_text() == "networkaddress.cache.negative.ttl=0\n"
    assert f"-Djdk.net.hosts.file={tmp_path / 'hosts'}" in command


def test_container_paths_cannot_escape_pod_directory(tmp_path: Path):
    member = make_pod()
    files = PodFileSystem(tmp_path, member)
    container = member["spec"]["containers"][0]
    for container_path in ("/etc/passwd", "/../../etc/passwd", "/opt/../../../etc/passwd", "../etc/passwd"):
        host_path = files.to_host_path(container, container_path).resolve()
        assert host_path.is_relative_to(tmp_path.resolve()), host_path


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (["sh", "-c", "start-zookeeper --servers=3"], ["start-zookeeper", "--servers=3"]),
        (["/bin/bash", "-c", "exec start-zookeeper"], ["start-zookeeper"]),
        (["sh", "-c", "echo 'a b'"], ["echo", "a b"]),
        (["hostname", "-f"], ["hostname", "-f"]),
    ],
)
def test_shell_around_single_command_is_unwrapped(argv: list[str], expected: list[str]):
    assert unwrap_shell(argv) == expected


@pytest.mark.parametrize("script", ["a; b", "a && b", "a > f", "echo $HOME", "a | b", "`a`", "echo $(a)", "'"])
def test_compound_shell_script_is_rejected(script: str):
    with pytest.raises(InvalidCommandError):
        unwrap_shell(["sh", "-c", script])


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        (["sh", "-c", "start-zookeeper --servers=3"], True),
        (["sh", "-c", "exec start-zookeeper --servers=3"], False),
        (["bash", "-c", "start-zookeeper"], False),
        (["start-zookeeper", "--servers=3"], False),
    ],
)
def test_keeps_shell_only_for_sh_without_exec(command: list[str], expected: bool):
    assert keeps_shell({"command": command}) is expected
    assert keeps_shell({"command": command[:1], "args": command[1:]}) is expected


def test_is_start_command_matches_only_start_zookeeper():
    assert is_start_command(["/opt/scripts/start-zookeeper"])
    assert not is_start_command(["sleep", "1"])
    assert not is_start_command([])


def test_pod_without_ordinal_is_rejected():
    member = make_pod()
    member["spec"]["hostname"] = "lonely"
    with pytest.raises(InvalidCommandError, match="Failed to parse name and ordinal of Pod lonely"):
        parse_start_command(member, ["start-zookeeper"])


def test_with_members_changes_replicas_and_server_list():
    sts = next(entry for entry in with_members(load_manifest(), 5) if entry["kind"] == "StatefulSet")
    member = make_pod()
    member["spec"]["containers"] = sts["spec"]["template"]["spec"]["containers"]
    config = parse_start_command(member, get_container_argv(member["spec"]["containers"][0]))
    assert sts["spec"]["replicas"] == 5
    assert config.render_zoo_cfg().count("\nserver.") == 5
