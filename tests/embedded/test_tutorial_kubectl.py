"""The Kubernetes ZooKeeper tutorial, run command by command with the real kubectl against `zktui demo --serve`.

The tests check the output. They use the tutorial's manifest and order, and each continues from the previous one.
"""

import json
import re
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.embedded.helpers import start_empty_cluster
from tests.scenarios.cluster import ScenarioCluster, find_kubectl, wait_for

MANIFEST = Path(__file__).with_name("tutorial.yaml")
CPU_REQUEST_PATH = "/spec/template/spec/containers/0/resources/requests/cpu"
MEMBERS = ("zk-0", "zk-1", "zk-2")
NODES = tuple(f"node-{number}" for number in range(1, 5))


class TutorialKubectl:
    """Runs the tutorial's kubectl commands. `test_node_failure` fills `initial_nodes` for the maintenance tests."""

    def __init__(self, cluster: ScenarioCluster, program: str) -> None:
        self.cluster = cluster
        self._program = program
        self.initial_nodes: dict[str, str] = {}

    def __call__(self, *args: str, code: int = 0, timeout: float = CLUSTER_DEADLINE) -> str:
        """Run kubectl, check its exit code, and return its stdout and stderr."""
        result = self.cluster.kubectl(*args, timeout=timeout)
        assert result.code == code, result
        return result.out + result.err

    def get_rows(self, *args: str) -> list[list[str]]:
        """Return the rows of a table, split into columns and without the header."""
        return [re.split(r" {2,}", line.strip()) for line in self(*args).splitlines()[1:]]

    def run_zk_cli(self, pod: str, *args: str) -> list[str]:
        """Run zkCli.sh in the pod, and return its output lines.

        The command is retried until the member is serving, because the readiness probe (`ruok`) only shows that it is
        alive.
        """

        def try_command() -> str | None:
            result = self.cluster.kubectl("exec", pod, "--", "zkCli.sh", *args)
            return result.out + result.err if result.code == 0 else None

        return wait_for(f"zkCli.sh {args} to succeed in {pod}", try_command).splitlines()

    @contextmanager
    def watch_pods(self, expected: list[tuple[str, str, str]]) -> Generator[None]:
        """Run `get pods -w` around the block, and check that it prints the expected states in order."""
        output, log = self.cluster.folder / "watch.out", self.cluster.folder / "watch.log"
        with output.open("wb") as stdout, log.open("wb") as stderr:
            watch = subprocess.Popen(
                [self._program, "get", "pods", "-w", "-l", "app=zk", "-v=6"],  # This level logs each response.
                env=dict(self.cluster.build_env()),
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
            )
        try:
            wait_for("the watch to start", lambda: "watch=true" in log.read_text(), DEADLINE)
            yield
            wait_for(
                f"{expected} in {output}",
                lambda: is_subsequence(expected, parse_pod_states(output.read_text())),
                DEADLINE,
            )
        finally:
            watch.terminate()
            watch.wait(DEADLINE)

    def are_ready(self, *members: str) -> bool:
        states = {row[0]: row[1:3] for row in self.get_rows("get", "pods", "-l", "app=zk")}
        return all(states.get(name) == ["1/1", "Running"] for name in members or MEMBERS)


@pytest.fixture(scope="module")
def kubectl(tmp_path_factory: pytest.TempPathFactory) -> Generator[TutorialKubectl]:
    with start_empty_cluster(tmp_path_factory.mktemp("tutorial"), nodes=4) as cluster:
        program = find_kubectl()
        assert program is not None
        yield TutorialKubectl(cluster, program)


def parse_pod_states(output: str) -> list[tuple[str, str, str]]:
    """Return (pod, READY, STATUS) for each complete line of `get pods -w`, without consecutive duplicates."""
    states: list[tuple[str, str, str]] = []
    for line in output.split("\n")[:-1]:
        pod, ready, status, *_ = line.split()
        if pod != "NAME" and states[-1:] != [(pod, ready, status)]:
            states.append((pod, ready, status))
    return states


def is_subsequence(expected: list[tuple[str, str, str]], states: list[tuple[str, str, str]]) -> bool:
    remaining = iter(states)
    return all(state in remaining for state in expected)


# -- Creating an ensemble --


@pytest.mark.sample
def test_create_ensemble(kubectl: TutorialKubectl) -> None:
    startup_states = [("0/1", "Pending"), ("0/1", "ContainerCreating"), ("0/1", "Running"), ("1/1", "Running")]
    with kubectl.watch_pods([(pod, *state) for pod in MEMBERS for state in startup_states]):
        assert kubectl("apply", "-f", str(MANIFEST)).splitlines() == [
            "service/zk-hs created",
            "service/zk-cs created",
            "poddisruptionbudget.policy/zk-pdb created",
            "statefulset.apps/zk created",
        ]
        wait_for("three ready members", kubectl.are_ready)
    assert [row[:3] for row in kubectl.get_rows("get", "pods", "-l", "app=zk")] == [
        [pod, "1/1", "Running"] for pod in MEMBERS
    ]
    # Apply again. kubectl patches values that the server normalized (0.5 to 500m), but nothing changes.
    assert kubectl("apply", "-f", str(MANIFEST)).splitlines() == [
        "service/zk-hs unchanged",
        "service/zk-cs unchanged",
        "poddisruptionbudget.policy/zk-pdb configured",
        "statefulset.apps/zk configured",
    ]
    assert kubectl("get", "sts,pdb", "-o", "jsonpath={.items[*].metadata.generation}") == "1 1"


# -- Identity, consensus, sanity --


@pytest.mark.sample
def test_identity(kubectl: TutorialKubectl) -> None:
    for number, pod in enumerate(MEMBERS):
        assert kubectl("exec", pod, "--", "hostname") == f"{pod}\n"
        assert kubectl("exec", pod, "--", "cat", "/var/lib/zookeeper/data/myid") == f"{number + 1}\n"
        assert kubectl("exec", pod, "--", "hostname", "-f") == f"{pod}.zk-hs.default.svc.cluster.local\n"


def test_consensus(kubectl: TutorialKubectl) -> None:
    settings = dict(
        line.split("=", 1) for line in kubectl("exec", "zk-0", "--", "cat", "/opt/zookeeper/conf/zoo.cfg").splitlines()
    )
    # ZooKeeper 3.5 and later need the whitelist. The tutorial's image allows every four-letter word without it.
    assert settings.pop("4lw.commands.whitelist") == "*"
    assert settings == {
        "clientPort": "2181",
        "dataDir": "/var/lib/zookeeper/data",
        "dataLogDir": "/var/lib/zookeeper/data/log",
        "tickTime": "2000",
        "initLimit": "10",
        "syncLimit": "5",
        "maxClientCnxns": "60",
        "minSessionTimeout": "4000",
        "maxSessionTimeout": "40000",
        "autopurge.snapRetainCount": "3",
        "autopurge.purgeInterval": "12",
        **{f"server.{n}": f"zk-{n - 1}.zk-hs.default.svc.cluster.local:2888:3888" for n in (1, 2, 3)},
    }


def test_sanity(kubectl: TutorialKubectl) -> None:
    created = kubectl.run_zk_cli("zk-0", "create", "/hello", "world")
    assert created[-1] == "Created /hello"
    assert "WatchedEvent state:SyncConnected type:None path:null" in "\n".join(created)
    assert kubectl.run_zk_cli("zk-1", "get", "/hello")[-1] == "world"
    stat = kubectl.run_zk_cli("zk-1", "get", "-s", "/hello")
    assert [line.split(" = ")[0] for line in stat[stat.index("world") + 1 :]] == [
        *("cZxid", "ctime", "mZxid", "mtime", "pZxid", "cversion", "dataVersion", "aclVersion", "ephemeralOwner"),
        *("dataLength", "numChildren"),
    ]
    # The tutorial omits `--`, which an older kubectl still accepts with a warning.
    result = kubectl.cluster.kubectl("exec", "zk-1", "zkCli.sh", "get", "/hello")
    if result.code == 0:
        assert "world" in result.out.splitlines() and "exec [POD] [COMMAND] is DEPRECATED" in result.err
    else:
        assert "exec [POD] [COMMAND] is not supported" in result.err


# -- Storage --


def test_storage(kubectl: TutorialKubectl) -> None:
    # Newer kubectl versions append "from default namespace".
    assert kubectl("delete", "statefulset", "zk").startswith('statefulset.apps "zk" deleted')
    wait_for("the pods to be deleted", lambda: kubectl("get", "pods").startswith("No resources found"))
    applied = kubectl("apply", "-f", str(MANIFEST)).splitlines()
    assert applied == [
        "service/zk-hs unchanged",
        "service/zk-cs unchanged",
        "poddisruptionbudget.policy/zk-pdb configured",
        "statefulset.apps/zk created",
    ]
    wait_for("three ready members", kubectl.are_ready)
    assert kubectl.run_zk_cli("zk-2", "get", "/hello")[-1] == "world"
    claims = kubectl.get_rows("get", "pvc", "-l", "app=zk")
    assert [[row[0], row[1], *row[3:5]] for row in claims] == [
        [f"datadir-{pod}", "Bound", "10Gi", "RWO"] for pod in MEMBERS
    ]


# -- Configuration, logging, non-root --


def test_configuration(kubectl: TutorialKubectl) -> None:
    text = kubectl("get", "sts", "zk", "-o", "yaml")
    flags = dict(pair for pair in re.findall(r"--(\w+)=(\S+)", text.partition("\nspec:")[2]))
    assert flags == {
        "servers": "3",
        "data_dir": "/var/lib/zookeeper/data",
        "data_log_dir": "/var/lib/zookeeper/data/log",
        "conf_dir": "/opt/zookeeper/conf",
        "client_port": "2181",
        "election_port": "3888",
        "server_port": "2888",
        "tick_time": "2000",
        "init_limit": "10",
        "sync_limit": "5",
        "heap": "512M",
        "max_client_cnxns": "60",
        "snap_retain_count": "3",
        "purge_interval": "12",
        "max_session_timeout": "40000",
        "min_session_timeout": "4000",
        "log_level": "INFO",
    }


def test_logging(kubectl: TutorialKubectl) -> None:
    assert kubectl("exec", "zk-0", "--", "cat", "/usr/etc/zookeeper/log4j.properties").splitlines() == [
        "zookeeper.root.logger=CONSOLE",
        "zookeeper.console.threshold=INFO",
        "log4j.rootLogger=${zookeeper.root.logger}",
        "log4j.appender.CONSOLE=org.apache.log4j.ConsoleAppender",
        "log4j.appender.CONSOLE.Threshold=${zookeeper.console.threshold}",
        "log4j.appender.CONSOLE.layout=org.apache.log4j.PatternLayout",
        "log4j.appender.CONSOLE.layout.ConversionPattern=%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n",
    ]
    lines = kubectl("logs", "zk-0", "--tail", "20").splitlines()
    assert len(lines) == 20
    assert all(re.match(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} \[myid:.*\] - (INFO|WARN)", line) for line in lines)


def test_non_root(kubectl: TutorialKubectl) -> None:
    header, shell, server, *_ = kubectl("exec", "zk-0", "--", "ps", "-elf").splitlines()
    columns = ["F", "S", "UID", "PID", "PPID", "C", "PRI", "NI", "ADDR", "SZ", "WCHAN", "STIME", "TTY", "TIME", "CMD"]
    assert header.split() == columns
    assert shell.split()[1:5] == ["S", "zookeep+", "1", "0"]
    assert shell.split()[14:17] == ["sh", "-c", "start-zookeeper"]
    assert (server.split()[2], server.split()[14]) == ("zookeep+", "java")
    listing = kubectl("exec", "zk-0", "--", "ls", "-ld", "/var/lib/zookeeper/data")
    assert re.fullmatch(
        r"drwx\S+ +\d+ zookeeper zookeeper +\d+ \w{3} +\d+ \d\d:\d\d /var/lib/zookeeper/data\n", listing
    )


# -- Update, history, undo --


def test_rolling_update(kubectl: TutorialKubectl) -> None:
    patch = json.dumps([{"op": "replace", "path": CPU_REQUEST_PATH, "value": "0.3"}])
    assert kubectl("patch", "sts", "zk", "--type=json", f"-p={patch}") == "statefulset.apps/zk patched\n"
    output = kubectl("rollout", "status", "sts/zk", "--timeout=200s").splitlines()
    assert re.fullmatch(r"statefulset rolling update complete 3 pods at revision zk-\w+\.\.\.", output[-1])
    assert {re.sub(r"\d|zk-\w+", "_", line) for line in output[:-1]} == {
        "Waiting for _ pods to be ready...",
        "waiting for statefulset rolling update to complete _ pods at revision _...",
    }
    pods = json.loads(kubectl("get", "pods", "-l", "app=zk", "-o", "json"))["items"]
    assert {pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] for pod in pods} == {"300m"}
    by_age = sorted(pods, key=lambda pod: pod["metadata"]["creationTimestamp"])
    assert [pod["metadata"]["name"] for pod in by_age] == ["zk-2", "zk-1", "zk-0"]
    history = ["statefulset.apps/zk", "REVISION  CHANGE-CAUSE", "1         <none>", "2         <none>"]
    assert [line.strip() for line in kubectl("rollout", "history", "sts/zk").splitlines() if line] == history


def test_rollout_undo(kubectl: TutorialKubectl) -> None:
    assert kubectl("rollout", "undo", "sts/zk").startswith("statefulset.apps/zk rolled back\n")
    kubectl("rollout", "status", "sts/zk", "--timeout=200s")
    pods = json.loads(kubectl("get", "pods", "-l", "app=zk", "-o", "json"))["items"]
    assert {pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] for pod in pods} == {"500m"}
    assert kubectl("rollout", "history", "sts/zk").split()[-4:] == ["2", "<none>", "3", "<none>"]
    assert kubectl.run_zk_cli("zk-0", "get", "/hello")[-1] == "world"


# -- Failure --


def test_process_failure(kubectl: TutorialKubectl) -> None:
    processes = kubectl("exec", "zk-0", "--", "ps", "-ef").splitlines()
    assert processes[0].split() == ["UID", "PID", "PPID", "C", "STIME", "TTY", "TIME", "CMD"]
    assert [line.split()[2] for line in processes[1:3]] == ["0", "1"]
    assert processes[1].split()[1] == "1"
    with kubectl.watch_pods([("zk-0", "0/1", "Error"), ("zk-0", "0/1", "Running"), ("zk-0", "1/1", "Running")]):
        assert kubectl("exec", "zk-0", "--", "pkill", "java") == ""
        wait_for("zk-0 to have restarted", lambda: "1 (" in kubectl("get", "pod", "zk-0") and kubectl.are_ready())
    restarts = {row[0]: row[3].split()[0] for row in kubectl.get_rows("get", "pods", "-l", "app=zk")}
    assert restarts == {"zk-0": "1", "zk-1": "0", "zk-2": "0"}


def test_probe_failure(kubectl: TutorialKubectl) -> None:
    assert kubectl("exec", "zk-0", "--", "rm", "/usr/bin/zookeeper-ready") == ""
    wait_for("zk-0 not to be ready", lambda: kubectl.get_rows("get", "pod", "zk-0")[0][1] == "0/1")
    wait_for("zk-0 to be restarted", lambda: "2 (" in kubectl("get", "pod", "zk-0"))
    wait_for("zk-0 to be ready again", kubectl.are_ready)
    output = kubectl("get", "events", "--field-selector", "involvedObject.name=zk-0,reason=Unhealthy")
    assert "Readiness probe failed: sh: 1: zookeeper-ready: not found" in output
    assert "Liveness probe failed: sh: 1: zookeeper-ready: not found" in output
    kill_message = "Container kubernetes-zookeeper failed liveness probe, will be restarted"
    assert kill_message in kubectl("get", "events", "--field-selector", "involvedObject.name=zk-0,reason=Killing")


def test_node_failure(kubectl: TutorialKubectl) -> None:
    nodes = {pod: kubectl("get", "pod", pod, "--template", "{{.spec.nodeName}}") for pod in MEMBERS}
    assert len(set(nodes.values())) == 3
    anti_affinity = kubectl("get", "sts", "zk", "-o", "jsonpath={.spec.template.spec.affinity.podAntiAffinity}")
    terms = json.loads(anti_affinity)["requiredDuringSchedulingIgnoredDuringExecution"]
    assert [term["topologyKey"] for term in terms] == ["kubernetes.io/hostname"]
    kubectl.initial_nodes = nodes


# -- Maintenance --


def test_nodes_and_pdb_before_maintenance(kubectl: TutorialKubectl) -> None:
    assert [row[:2] for row in kubectl.get_rows("get", "nodes")] == [[name, "Ready"] for name in NODES]
    budget = kubectl("get", "pdb", "zk-pdb").splitlines()
    assert re.split(r" {2,}", budget[0]) == ["NAME", "MIN AVAILABLE", "MAX UNAVAILABLE", "ALLOWED DISRUPTIONS", "AGE"]
    assert budget[1].split()[:4] == ["zk-pdb", "N/A", "1", "1"]


def drain(kubectl: TutorialKubectl, node: str, code: int = 0, timeout: str = "60s") -> str:
    options = ("--ignore-daemonsets", "--force", "--delete-emptydir-data", f"--timeout={timeout}")
    return kubectl("drain", node, *options, code=code)


def get_node_name(kubectl: TutorialKubectl, pod: str) -> str:
    return kubectl("get", "pod", pod, "--template", "{{.spec.nodeName}}")


def test_first_drain_moves_member_to_spare_node(kubectl: TutorialKubectl) -> None:
    first = kubectl.initial_nodes["zk-0"]
    assert drain(kubectl, first).splitlines() == [
        f"node/{first} cordoned",
        "evicting pod default/zk-0",
        "pod/zk-0 evicted",
        f"node/{first} drained",
    ]
    wait_for("zk-0 on the spare node", kubectl.are_ready)
    (spare,) = set(NODES) - set(kubectl.initial_nodes.values())
    assert get_node_name(kubectl, "zk-0") == spare


def test_second_drain_leaves_member_pending(kubectl: TutorialKubectl) -> None:
    second = kubectl.initial_nodes["zk-1"]
    assert f"node/{second} drained" in drain(kubectl, second)
    wait_for("zk-1 to be Pending", lambda: kubectl.get_rows("get", "pod", "zk-1")[0][:3] == ["zk-1", "0/1", "Pending"])
    output = kubectl("describe", "pod", "zk-1")
    assert "0/4 nodes are available: 2 node(s) didn't match pod anti-affinity rules, 2 node(s) were unsched" in output
    assert "FailedScheduling" in output


def test_third_drain_is_blocked_by_pdb(kubectl: TutorialKubectl) -> None:
    third = kubectl.initial_nodes["zk-2"]
    output = drain(kubectl, third, code=1, timeout="7s")
    assert f"node/{third} cordoned\n" in output
    assert "Cannot evict pod as it would violate the pod's disruption budget." in output
    assert kubectl.get_rows("get", "node", third)[0][1] == "Ready,SchedulingDisabled"
    assert kubectl.get_rows("get", "pdb", "zk-pdb")[0][3] == "0"
    assert kubectl.run_zk_cli("zk-0", "get", "/hello")[-1] == "world"


def test_uncordon_lets_third_drain_complete(kubectl: TutorialKubectl) -> None:
    first, third = kubectl.initial_nodes["zk-0"], kubectl.initial_nodes["zk-2"]
    assert kubectl("uncordon", first) == f"node/{first} uncordoned\n"
    wait_for("zk-1 to be ready again", kubectl.are_ready)
    assert get_node_name(kubectl, "zk-1") == first
    wait_for("the PDB to allow a disruption", lambda: kubectl.get_rows("get", "pdb", "zk-pdb")[0][3] == "1", DEADLINE)
    assert f"pod/zk-2 evicted\nnode/{third} drained\n" in drain(kubectl, third)
    second = kubectl.initial_nodes["zk-1"]
    assert kubectl("uncordon", second, third) == f"node/{second} uncordoned\nnode/{third} uncordoned\n"
    wait_for("all three members to be ready again", kubectl.are_ready)
    assert [row[:2] for row in kubectl.get_rows("get", "nodes")] == [[name, "Ready"] for name in NODES]
    assert kubectl.run_zk_cli("zk-2", "get", "/hello")[-1] == "world"
