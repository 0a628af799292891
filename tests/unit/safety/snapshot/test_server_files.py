"""Tests that read JAAS files and probe scripts with a real shell."""

import os
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.local_shell import LocalExecutor
from tests.unit.maintenance.cases import NOW, THREE, TIMESTAMP
from zktui.core.interfaces import NoResponse
from zktui.core.kube.objects import Container, PodSpec
from zktui.readers.containers.exec_batch import BatchingExecutor
from zktui.safety.snapshot.liveness import check_liveness
from zktui.safety.snapshot.server_files import FileKind, read_server_files


async def read(reader, folder, *arguments, **container):
    (folder / "proc/7").mkdir(parents=True)
    (folder / "proc/7/cmdline").write_text("\0".join(("java", "-Dpassword=hunter2", *arguments, "")))
    spec = PodSpec((Container("exporter"), Container("zookeeper", **container)))
    pod, shell = replace(THREE.pods[0], spec=spec, start_times=(("zookeeper", TIMESTAMP),)), LocalExecutor(folder)
    result = await reader(BatchingExecutor(shell), THREE.ensemble, [pod])
    assert len(shell.commands) <= 2 and "hunter2" not in str(result)
    return result


@pytest.mark.parametrize("source", ["=", "==", "environment"])
@pytest.mark.parametrize(("delay", "is_newer"), [(30, False), (31, True)])
async def test_jaas_file_is_compared_with_the_servers_start(tmp_path, source, delay, is_newer):
    jaas = tmp_path / "jaas.conf"
    jaas.write_text('password="hunter2"')
    os.utime(jaas, (TIMESTAMP + delay, TIMESTAMP + delay))
    option = f"-Djava.security.auth.login.config{source if source[0] == '=' else '='}{jaas}"
    env = (("JAVA_TOOL_OPTIONS", f"-Xmx1g {option} -Da=b"),) * (source == "environment")
    files = await read(read_server_files, tmp_path, *[option] * (not env), env=env)
    assert [(file.kind, file.name, file.is_newer) for file in files["uid-zk-0"]] == [
        (FileKind.JAAS, str(jaas), is_newer)
    ]


@pytest.mark.parametrize(
    ("command", "script", "warns"),
    [
        ("echo mntr | nc localhost 2181 | grep zk_synced_followers.2", "", True),
        ("{script} 2181", "test $(mntr zk_followers) -eq 2", True),
        ("{script}", "# zk_synced_followers would be wrong here\necho ruok", False),
        ("'{script}'; exit $?", "grep zk_learners", True),
        ("/usr/bin/timeout 5 /usr/bin/env bash ./live.sh", "grep zk_learners", True),
        ("zk-live 2181", "grep zk_learners", True),
        ("sh live.sh", "grep zk_learners", True),
        ("cd . && bin/zk-live", "grep zk_learners", True),
        ("echo zk-live", "grep zk_learners", False),
        ("zk-live 2181", "echo ruok", False),
        ("{script}.missing", "", False),
        ("printf mntr | nc localhost 2181 > {script} && grep -q zk_version {script}", "zk_synced_followers 2", False),
        ("printf ruok | nc localhost 2181 | tee ./pipe", "", False),
        ("printf mntr | nc localhost 2181 | grep -E 'leader|follower'", "", False),
    ],
)
async def test_liveness_probe_that_counts_followers_warns(tmp_path, monkeypatch, command, script, warns):
    (tmp_path / "live.sh").write_text(script)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/zk-live").write_text(script)
    (tmp_path / "bin/zk-live").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    os.mkfifo(tmp_path / "pipe")
    findings = await read(
        check_liveness, tmp_path, liveness_command=("sh", "-c", command.format(script=tmp_path / "live.sh"))
    )
    assert [finding.code for finding in findings] == ["liveness-counts-followers"] * warns


async def test_one_counting_probe_warns_even_if_exec_fails():
    case = THREE.pod("zk-1", spec=PodSpec((Container("zookeeper", liveness_command=("grep", "zk_followers")),)))
    executor = AsyncMock(run=AsyncMock(return_value=NoResponse("timed out", NOW)))
    findings = await check_liveness(executor, case.ensemble, case.pods)
    assert [finding.code for finding in findings] == ["liveness-counts-followers"]


async def test_only_the_servers_config_maps_that_are_newer_than_it_have_changed(tmp_path):
    delays = {"old": -5, "new": 600, "of-exporter": 600, "projected": 600}
    for name, delay in delays.items():
        version = tmp_path / name / "..2027_01_01"
        version.mkdir(parents=True)
        os.utime(version, (TIMESTAMP + delay, TIMESTAMP + delay))
        (tmp_path / name / "..data").symlink_to(version.name)
    (tmp_path / "sub-path").write_text("")

    mounts = tuple((name, str(tmp_path / name)) for name in ("old", "new", "projected", "sub-path"))
    exporter = Container("exporter", mounts=(("of-exporter", str(tmp_path / "of-exporter")),))
    volumes = tuple((name, f"{name}-map") for name in ("old", "new", "of-exporter", "sub-path"))
    spec = PodSpec((exporter, Container("zookeeper", mounts=mounts)), config_map_volumes=volumes)
    pod = replace(THREE.pods[0], spec=spec, start_times=(("zookeeper", TIMESTAMP),))
    files = await read_server_files(LocalExecutor(tmp_path), THREE.ensemble, [pod])
    assert {file.name: file.is_newer for file in files[pod.uid]} == {"old-map": False, "new-map": True}
