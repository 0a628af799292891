"""Tests that read JAAS files and probe scripts with a real shell, and FailedMount Events."""

import os

import pytest
from msgspec.structs import replace

from tests.local_shell import LocalExecutor
from tests.unit.maintenance.cases import DENIED, NOW, THREE, TIMESTAMP
from zktui.core.exec_batch import BatchingExecutor
from zktui.core.interfaces import Success
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.kube.required_objects import RequiredObject
from zktui.maintenance.snapshot.cluster_snapshot import Observation
from zktui.maintenance.snapshot.dependencies import find_failed_mounts
from zktui.maintenance.snapshot.server_files import check_server_files
from zktui.util.text import format_rfc3339


async def check(folder, *arguments, **container):
    (folder / "proc/7").mkdir(parents=True)
    (folder / "proc/7/cmdline").write_text("\0".join(("java", "-Dpassword=hunter2", *arguments, "")))
    spec = PodSpec((Container("zookeeper", **container),))
    pod, shell = replace(THREE.pods[0], spec=spec, start_times=(("zookeeper", TIMESTAMP),)), LocalExecutor(folder)
    findings = await check_server_files(BatchingExecutor(shell), THREE.ensemble, [pod])
    assert len(shell.commands) <= 2 and "hunter2" not in str(findings)
    return findings


@pytest.mark.parametrize("source", ["=", "==", "environment"])
@pytest.mark.parametrize(("delay", "warns"), [(30, False), (31, True)])
async def test_jaas_file_that_is_newer_than_the_server_warns(tmp_path, source, delay, warns):
    jaas = tmp_path / "jaas.conf"
    jaas.write_text('password="hunter2"')
    os.utime(jaas, (TIMESTAMP + delay, TIMESTAMP + delay))
    option = f"-Djava.security.auth.login.config{source if source[0] == '=' else '='}{jaas}"
    env = (("JAVA_TOOL_OPTIONS", f"-Xmx1g {option} -Da=b"),) * (source == "environment")
    findings = await check(tmp_path, *[option] * (not env), env=env)
    assert [(finding.code, f"{jaas} (zk-0)" in finding.text) for finding in findings] == [
        ("jaas-changed", True)
    ] * warns


@pytest.mark.parametrize(
    ("command", "script", "warns"),
    [
        ("echo mntr | nc localhost 2181 | grep zk_synced_followers.2", "", True),
        ("{script} 2181", "test $(mntr zk_followers) -eq 2", True),
        ("{script}", "# zk_synced_followers would be wrong here\necho ruok", False),
        ("'{script}'; exit $?", "grep zk_learners", True),
        ("/usr/bin/timeout 5 /usr/bin/env bash ./live.sh", "grep zk_learners", True),
        ("zk-live 2181", "grep zk_learners", True),
        ("zk-live 2181", "echo ruok", False),
        ("{script}.missing", "", False),
        ("echo mntr | nc localhost 2181 > {script} && grep -q zk_version {script}", "zk_synced_followers 2", False),
        ("echo ruok | nc localhost 2181 | tee ./pipe", "", False),
        ("echo mntr | nc localhost 2181 | grep -E 'leader|follower'", "", False),
    ],
)
async def test_liveness_probe_that_counts_followers_warns(tmp_path, monkeypatch, command, script, warns):
    (tmp_path / "live.sh").write_text(script)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/zk-live").write_text(script)
    (tmp_path / "bin/zk-live").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    os.mkfifo(tmp_path / "pipe")
    findings = await check(tmp_path, liveness_command=("sh", "-c", command.format(script=tmp_path / "live.sh")))
    assert [finding.code for finding in findings] == ["liveness-counts-followers"] * warns


@pytest.mark.parametrize(
    ("uid", "age", "name", "counts"),
    [("uid-zk-0", 600, "a", True), ("uid-zk-0", 601, "a", False), ("old", 0, "a", False), ("uid-zk-0", 0, "ab", False)],
)
async def test_only_a_recent_failed_mount_of_a_current_member_counts(uid, age, name, counts):
    class Events:
        async def list(self, _resource, namespace, *, fields):
            assert (namespace, fields) == ("default", "reason=FailedMount")
            message = f'MountVolume.SetUp failed for volume "v" : configmap "{name}" not found'
            timestamp = format_rfc3339(TIMESTAMP - age)
            return Success(({"involvedObject": {"uid": uid}, "message": message, "lastTimestamp": timestamp},), NOW)

    dependency = "default", RequiredObject("ConfigMap", "a")
    snapshot = THREE.also_read(dependencies={dependency: Observation(NOW, **DENIED)}).snapshot
    assert (dependency in await find_failed_mounts(Events(), snapshot, THREE.ensemble)) is counts
