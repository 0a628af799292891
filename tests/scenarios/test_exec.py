"""Commands in a member's container, run with kubectl and with the official Python client."""

import re
import uuid

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.waits import index_members, kubectl, wait_for_healthy

pytestmark = pytest.mark.real

IDENTITY_COMMANDS = [
    (("hostname",), "zk-{n}\n"),
    (("hostname", "-f"), "zk-{n}.zk-hs.default.svc.cluster.local\n"),
    (("cat", "/var/lib/zookeeper/data/myid"), "{myid}\n"),
    (("sh", "-c", "hostname -s"), "zk-{n}\n"),
]


@pytest.mark.parametrize("ordinal", [0, 1, 2])
def test_hostname_and_myid_match_ordinal(cluster: ScenarioCluster, api: RawApiClient, ordinal: int) -> None:
    wait_for_healthy(cluster)
    for command, expected in IDENTITY_COMMANDS:
        result = api.exec("default", f"zk-{ordinal}", *command)
        assert (result.code, result.out, result.err) == (0, expected.format(n=ordinal, myid=ordinal + 1), ""), command


@pytest.mark.e2e_smoke
def test_roles_match_zkserver_status(cluster: ScenarioCluster, api: RawApiClient) -> None:
    for name, member in index_members(wait_for_healthy(cluster)).items():
        result = api.exec("default", name, "zkServer.sh", "--config", "/opt/zookeeper/conf", "status")
        match = re.search(r"Mode: (\S+)", result.out)
        assert match is not None, result
        assert match[1] == member["role"]


def test_zoo_cfg_has_tutorial_settings(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    lines = api.exec("default", "zk-0", "cat", "/opt/zookeeper/conf/zoo.cfg").out.splitlines()
    for line in (
        "clientPort=2181",
        "dataDir=/var/lib/zookeeper/data",
        "dataLogDir=/var/lib/zookeeper/data/log",
        "tickTime=2000",
        "initLimit=10",
        "syncLimit=5",
        "maxClientCnxns=60",
        "minSessionTimeout=4000",
        "maxSessionTimeout=40000",
        "autopurge.snapRetainCount=3",
        "autopurge.purgeInterval=12",
        "4lw.commands.whitelist=srvr,mntr,ruok,conf",
        "server.1=zk-0.zk-hs.default.svc.cluster.local:2888:3888",
        "server.2=zk-1.zk-hs.default.svc.cluster.local:2888:3888",
        "server.3=zk-2.zk-hs.default.svc.cluster.local:2888:3888",
    ):
        assert line in lines


def test_server_runs_below_start_script_as_zookeeper_user(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    header, *rows = [line.split(maxsplit=7) for line in api.exec("default", "zk-0", "ps", "-ef").out.splitlines()]
    assert header == ["UID", "PID", "PPID", "C", "STIME", "TTY", "TIME", "CMD"]
    (server,) = [row for row in rows if "QuorumPeerMain" in row[7]]
    assert (server[0], server[2]) == ("zookeep+", "1")
    assert rows[0][:3] == ["zookeep+", "1", "0"] and rows[0][7].startswith("bash /opt/scripts/start-zookeeper ")
    listing = api.exec("default", "zk-0", "ls", "-ld", "/var/lib/zookeeper/data").out.split()
    assert listing[0].startswith("drwx")
    assert listing[2:4] == ["zookeeper", "zookeeper"]


@pytest.mark.e2e_smoke
def test_exit_codes_and_streams(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    assert api.exec("default", "zk-0", "true").code == 0
    assert api.exec("default", "zk-0", "false").code == 1
    missing = api.exec("default", "zk-0", "cat", "/nowhere")
    assert (missing.code, missing.out, missing.err) == (1, "", "cat: /nowhere: No such file or directory\n")
    unknown = api.exec("default", "zk-0", "sh", "-c", "no-such-program")
    assert (unknown.code, unknown.out, unknown.err) == (127, "", "sh: 1: no-such-program: not found\n")
    read_only = api.exec("default", "zk-0", "rm", "/opt/scripts/zookeeper-ready")
    assert (read_only.code, read_only.out) == (1, "")
    assert read_only.err == "rm: cannot remove '/opt/scripts/zookeeper-ready': Read-only file system\n"


def test_kubectl_exec_reports_output_and_errors(cluster: ScenarioCluster) -> None:
    wait_for_healthy(cluster)
    assert kubectl(cluster, "exec", "zk-1", "--", "hostname") == "zk-1\n"
    output = kubectl(cluster, "exec", "zk-0", "--", "cat", "/nowhere", code=1)
    assert output.splitlines() == ["cat: /nowhere: No such file or directory", "command terminated with exit code 1"]
    assert "NotFound" in kubectl(cluster, "exec", "zk-7", "--", "hostname", code=1)
    output = kubectl(cluster, "exec", "zk-0", "-c", "nobody", "--", "hostname", code=1)
    assert "container nobody is not valid for pod zk-0" in output or "container not found" in output


def test_exec_reports_missing_executable(cluster: ScenarioCluster) -> None:
    output = kubectl(cluster, "exec", "zk-0", "--", "no-such-program", code=1)
    assert 'exec: "no-such-program": executable file not found in $PATH' in output


def test_zkcli_writes_and_reads_through_different_members(cluster: ScenarioCluster) -> None:
    """This is the tutorial's sanity check."""
    wait_for_healthy(cluster)
    path = f"/cli-{uuid.uuid4().hex[:8]}"
    assert f"Created {path}" in kubectl(cluster, "exec", "zk-0", "--", "zkCli.sh", "create", path, "world")
    assert "world" in kubectl(cluster, "exec", "zk-1", "--", "zkCli.sh", "get", path).splitlines()
    kubectl(cluster, "exec", "zk-2", "--", "zkCli.sh", "delete", path)
    output = kubectl(cluster, "exec", "zk-0", "--", "zkCli.sh", "get", path, code=1)
    assert f"Node does not exist: {path}" in output
