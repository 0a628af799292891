"""Run the tutorial's commands, chapter by chapter, and compare their output with zktui's checks."""

import re
import shlex
import subprocess
from pathlib import PurePosixPath
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.check_reports import list_messages, run_chapter
from tests.scenarios.cluster import ScenarioCluster, find_kubectl, wait_for
from tests.scenarios.nodes import one_zone_per_node
from tests.scenarios.waits import PDB_PATH, kubectl, require_kubectl, wait_for_healthy

pytestmark = pytest.mark.real

MEMBERS = ("zk-0", "zk-1", "zk-2")
SKIPPED_COMMANDS = (" -w ", "drain", "delete statefulset", "zkCli.sh create", "zkCli.sh delete", "zkCli.sh get")
"""Fragments of commands that watch or change something. The tests of their own chapters run those."""


@pytest.fixture(scope="module")
def checks(cluster: ScenarioCluster) -> dict[str, Any]:
    """The results of every check on a healthy ensemble, by code."""
    require_kubectl()
    wait_for_healthy(cluster)
    (ensemble,) = cluster.zktui("check", "-o", "json").json()["ensembles"]
    return {check["code"]: check for check in ensemble["checks"]}


def get_evidence(checks: dict[str, Any], code: str) -> dict[str, str]:
    """Return the check's evidence messages by member."""
    return {evidence["member"]: evidence["message"] for evidence in checks[code]["evidence"] if evidence["member"]}


def exec_in_pod(cluster: ScenarioCluster, pod: str, *args: str) -> str:
    return kubectl(cluster, "exec", pod, "--", *args).strip()


def assert_passed(checks: dict[str, Any], *codes: str) -> None:
    assert {code: checks[code]["result"] for code in codes} == dict.fromkeys(codes, "pass")


def test_identity_checks_match_tutorial_commands(cluster: ScenarioCluster, checks: dict[str, Any]) -> None:
    assert_passed(checks, "identity.hostname", "identity.myid")
    for ordinal, pod in enumerate(MEMBERS):
        hostname = exec_in_pod(cluster, pod, "hostname")
        assert get_evidence(checks, "identity.hostname")[pod] == f"hostname {hostname} (ordinal {ordinal})"
        assert get_evidence(checks, "identity.fqdn")[pod] == exec_in_pod(cluster, pod, "hostname", "-f")
        myid = exec_in_pod(cluster, pod, "cat", "/var/lib/zookeeper/data/myid")
        assert get_evidence(checks, "identity.myid")[pod].split()[:2] == ["myid", myid]


def test_discovery_checks_match_tutorial_commands(cluster: ScenarioCluster, checks: dict[str, Any]) -> None:
    assert_passed(checks, "discovery.server-lines", "discovery.resolves", "discovery.endpoints")
    zoo_cfg = exec_in_pod(cluster, "zk-0", "cat", "/opt/zookeeper/conf/zoo.cfg")
    hosts = re.findall(r"^server\.\d+=(\S+?):", zoo_cfg, re.MULTILINE)
    assert get_evidence(checks, "discovery.server-lines")["zk-0"].startswith(f"{len(hosts)} server lines")
    assert get_evidence(checks, "discovery.resolves")["zk-0"].startswith(f"{len(hosts)} names")
    endpoint_slices = kubectl(cluster, "get", "endpointslices", "-l", "kubernetes.io/service-name=zk-hs", "-o", "json")
    for host in hosts:
        pod = host.partition(".")[0]
        address = exec_in_pod(cluster, "zk-0", "getent", "hosts", host).split()[0]
        assert address == kubectl(cluster, "get", "pod", pod, "-o", "jsonpath={.status.podIP}")
        assert address in endpoint_slices
        assert get_evidence(checks, "discovery.endpoints")[pod].split()[0] == address


def test_storage_checks_match_tutorial_commands(cluster: ScenarioCluster, checks: dict[str, Any]) -> None:
    columns = "{.metadata.name}: {.status.phase} {.status.capacity.storage} {.spec.accessModes[0]}"
    rows = f'{{range .items[*]}}{columns}{{"\\n"}}{{end}}'
    claims = kubectl(cluster, "get", "pvc", "-l", "app=zk", "-o", f"jsonpath={rows}").splitlines()
    for pod, row in zip(MEMBERS, sorted(claims), strict=True):
        assert get_evidence(checks, "storage.claims")[pod].startswith(f"PVC {row}")
        total = exec_in_pod(cluster, pod, "df", "-Pk", "/var/lib/zookeeper").splitlines()[-1].split()[1]
        gibibytes = f"{int(total) / 1048576:,.1f}".removesuffix(".0")
        assert f" of {gibibytes} GiB used (" in get_evidence(checks, "storage.room")[pod]
        assert get_evidence(checks, "storage.room")[pod].endswith(" free")
        listing = exec_in_pod(cluster, pod, "ls", "-l", "/var/lib/zookeeper/data/version-2")
        snapshots = len(re.findall(r"snapshot\.[0-9a-f]+$", listing, re.MULTILINE))
        assert get_evidence(checks, "storage.files")[pod].startswith(f"{snapshots} snapshot")


def test_configuration_checks_match_tutorial_commands(cluster: ScenarioCluster, checks: dict[str, Any]) -> None:
    assert_passed(checks, "configuration.zoo-cfg", "storage.autopurge")
    flags = re.findall(
        r"--(\w+)=\S+",
        kubectl(cluster, "get", "sts", "zk", "-o", "jsonpath={.spec.template.spec.containers[0].command}"),
    )
    for pod in MEMBERS:
        keys = [
            line for line in exec_in_pod(cluster, pod, "cat", "/opt/zookeeper/conf/zoo.cfg").splitlines() if "=" in line
        ]
        assert get_evidence(checks, "configuration.zoo-cfg")[pod].startswith(f"{len(keys)} keys")
        running_config = exec_in_pod(cluster, pod, "sh", "-c", "printf conf | nc 127.0.0.1 2181")
        assert "tickTime=2000" in running_config
    assert "purge_interval" in flags
    hours = re.search(
        r"autopurge\.purgeInterval=(\d+)", exec_in_pod(cluster, "zk-0", "cat", "/opt/zookeeper/conf/zoo.cfg")
    )
    assert hours is not None
    assert re.findall(r"\d+h?", get_evidence(checks, "storage.autopurge")["zk-0"]) == [f"{hours[1]}h", "3"]


def test_logging_checks_match_tutorial_commands(cluster: ScenarioCluster, checks: dict[str, Any]) -> None:
    assert_passed(checks, "logging.destination")
    level = re.search(r'<root level="(\w+)">', exec_in_pod(cluster, "zk-0", "cat", "/opt/zookeeper/conf/logback.xml"))
    assert level is not None
    assert get_evidence(checks, "logging.level")["zk-0"] == f"logback: root {level[1]}"
    lines = kubectl(cluster, "logs", "zk-0", "--tail", "20").splitlines()
    assert 0 < len(lines) <= 20
    assert "stdout" in get_evidence(checks, "logging.destination")["zk-0"]


def test_process_checks_match_tutorial_commands(cluster: ScenarioCluster, checks: dict[str, Any]) -> None:
    assert_passed(checks, "process.user", "process-failure.tree")
    for pod in MEMBERS:
        match = re.match(r"uid=(\S+) gid=(\S+)", exec_in_pod(cluster, pod, "id"))
        assert match is not None
        user, group = (identity.replace("(", " (") for identity in match.groups())
        assert get_evidence(checks, "process.user")[pod].endswith(f"user {user}, group {group}")
        assert "java" in exec_in_pod(cluster, pod, "ps", "-elf")
        rows = [line.split() for line in exec_in_pod(cluster, pod, "ps", "-ef").splitlines()[1:]]
        chain = " > ".join(f"{row[1]} {PurePosixPath(row[7]).name}" for row in rows if "1" in row[1:3])
        assert get_evidence(checks, "process-failure.tree")[pod].startswith(f"{chain}, user {rows[0][0]}")
        policy = kubectl(cluster, "get", "pod", pod, "-o", "jsonpath={.spec.restartPolicy}")
        assert get_evidence(checks, "process-failure.restart-policy")[pod] == f"restartPolicy {policy}"
        node = kubectl(cluster, "get", "pod", pod, "--template", "{{.spec.nodeName}}")
        assert get_evidence(checks, "nodes.placement")[pod].partition(",")[0] == node
    history = kubectl(cluster, "rollout", "history", "sts/zk").splitlines()
    numbers = [int(line.split()[0]) for line in history if line[:1].isdigit()]
    reported = cluster.zktui("rollout", "history", "zk", "-o", "json").json()["revisions"]
    assert [revision["revision"] for revision in reported] == numbers


def test_maintenance_check_matches_pdb_status(cluster: ScenarioCluster, api: RawApiClient) -> None:
    require_kubectl()
    wait_for_healthy(cluster)
    allowed = kubectl(cluster, "get", "pdb", "zk-pdb", "-o", "jsonpath={.status.disruptionsAllowed}")
    with one_zone_per_node(api):
        (message,) = list_messages(run_chapter(cluster, "maintenance")["start"])
    assert f"PDB allows {allowed} disruption" in message


def test_manual_commands_run_as_printed(cluster: ScenarioCluster, checks: dict[str, Any]) -> None:
    """Each command runs unchanged in a shell. Only the dynamic configuration file does not exist."""
    program = find_kubectl()
    assert program is not None
    lines = {check["byHand"]: code for code, check in checks.items() if check["byHand"]}
    failed: list[str] = []
    for line, code in lines.items():
        if any(fragment in f"{line} " for fragment in SKIPPED_COMMANDS):
            continue
        script = f'kubectl() {{ {shlex.quote(program)} "$@"; }}\n{line}'
        completed = subprocess.run(
            ["bash", "-c", script],
            env=dict(cluster.build_env()),
            capture_output=True,
            text=True,
            timeout=CLUSTER_DEADLINE,
            check=False,
        )
        if completed.returncode != 0 or not completed.stdout:
            failed.append(f"{code}: {line}: {completed.stderr}")
    expected_failures = [
        failure for failure in failed if failure.startswith("configuration.dynamic: ") and "No such file" in failure
    ]
    assert failed == expected_failures


def test_suggested_patch_recreates_missing_pdb(cluster: ScenarioCluster, api: RawApiClient) -> None:
    require_kubectl()
    wait_for_healthy(cluster)
    before = api.get(PDB_PATH)
    api.delete(PDB_PATH)
    try:
        api.wait_for_deletion(PDB_PATH)
        result = cluster.zktui("check", "deploy", "-o", "json")
        assert result.code == 1, result
        (ensemble,) = result.json()["ensembles"]
        budget_check = next(check for check in ensemble["checks"] if check["code"] == "deploy.budget")
        assert budget_check["result"] == "fail"
        assert "no PDB" in budget_check["evidence"][0]["message"]
        (line,) = budget_check["patch"]
        command, *args = shlex.split(line)
        assert command == "kubectl"
        assert kubectl(cluster, *args) == "poddisruptionbudget.policy/zk-pdb created\n"
        wait_for(
            "the new PDB's status", lambda: api.get(PDB_PATH).get("status", {}).get("disruptionsAllowed") == 1, DEADLINE
        )
        assert cluster.zktui("check", "deploy").code == 0
    finally:
        api.delete(PDB_PATH)
        api.wait_for_deletion(PDB_PATH)
        metadata = {key: value for key, value in before["metadata"].items() if key in ("name", "labels", "annotations")}
        api.create(PDB_PATH.rpartition("/")[0], {**before, "metadata": metadata, "status": {}})
        wait_for(
            "the restored PDB's status",
            lambda: api.get(PDB_PATH).get("status", {}).get("disruptionsAllowed") == 1,
            DEADLINE,
        )
