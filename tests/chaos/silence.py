"""Watch a healthy ensemble under changing load, and list every problem that zktui names."""

import json
import os
import random
import re
import sys
import time
from collections import Counter
from contextlib import ExitStack, closing, contextmanager
from unittest import mock

from kazoo.client import KazooClient

from tests.chaos.healthy_ensemble import build_manifest
from tests.churning_client import ChurningClient
from tests.deadline import DEADLINE
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.latency_proxy import LatencyProxy
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import wait_for_healthy
from tests.steady_client import SteadyClient
from zktui.operations.checks.rules.health import SIGNAL_CHECKS

SLOW_ROUND_TRIP = 0.3
SLOW_BITS_PER_SECOND = 1e6
LARGER_HEAP = {"_JAVA_OPTIONS": "-Xms512m -Xmx512m"}
"""The manifest's heap. A server keeps its last 500 transactions in memory, and large multis fill the demo's heap."""
PHASE_SECONDS = (20, 60)
CHECK_CODES = {"sanity.data", *(check.code for check in SIGNAL_CHECKS)}
PROBLEM_PATTERN = re.compile(
    "different data|digest mismatch|slow disk|Requests are|keeps pausing|refuses conn|expired many|file descriptors"
)
PLANNED_ABSENCE_PATTERN = re.compile(
    r"zk-\d is (terminating|starting|Pending|looking|unreachable|down for|down \(|a voter without)|zk-\d cannot be"
    r"|Maintenance of|wait for the election"
)
"""What `--plain` may say while a member is taken down on purpose."""
LOADS = {
    "idle": None,
    "single writes": {"rate": 200, "batch_sizes": [1]},
    "large multis": {"rate": 2, "batch_sizes": [1, 500, 2000]},
    "mixed multis": {"rate": 30, "batch_sizes": [1, 1, 1, 20, 200]},
}


class SilenceTest:
    def __init__(self, cluster, seed):
        self.cluster = cluster
        self.rng = random.Random(seed)
        self.alarms = []
        self.done = Counter()
        self.kubeconfigs = []

    def list_hosts(self):
        pods = json.loads(run_kubectl(self.cluster, "get", "pods", "-l", "app=zk", "-o", "json"))["items"]
        return {pod["metadata"]["name"]: pod["status"]["podIP"] for pod in pods}

    @contextmanager
    def load(self, name, host):
        with ExitStack() as stack:
            if LOADS[name] is not None:
                path = f"/load-{self.done.total()}"
                stack.enter_context(ChurningClient(host, path, seed=self.done.total(), **LOADS[name]))
                stack.enter_context(SteadyClient(host, f"{path}-read", self.rng.choice((10, 300))))
            self.done[f"phases of {name}"] += 1
            yield

    def run_phase(self):
        hosts = list(self.list_hosts().values())
        name = self.rng.choice(list(LOADS))
        end = time.monotonic() + self.rng.uniform(*PHASE_SECONDS)
        with self.load(name, self.rng.choice(hosts)):
            self.run_commands()
            while time.monotonic() < end:
                if name != "idle":
                    self.come_and_go(self.rng.choice(hosts))
                time.sleep(self.rng.random())

    def come_and_go(self, host):
        with closing(KazooClient(host)) as client:
            client.start(DEADLINE)
            client.create("/visitor-", ephemeral=True, sequence=True)
            client.stop()
        self.done["short sessions"] += 1

    def run_commands(self):
        kubeconfig = str(self.rng.choice(self.kubeconfigs))
        (ensemble,) = self.cluster.zktui("status", "-o", "json", KUBECONFIG=kubeconfig).json()["ensembles"]
        incident = self.cluster.zktui("incident", "--since", "5s", "-o", "json", KUBECONFIG=kubeconfig).json()
        for command, document in (("status", ensemble), ("incident", incident)):
            for problem in document["problems"]:
                self.alarms.append(f"{time.strftime('%X')} {command}: {problem['message']}")

        for event in incident["events"]:
            if event["kind"] in ("repeated", "digest", "oversized", "auth", "quota"):
                self.alarms.append(f"{time.strftime('%X')} incident: {event['message']}")

        (report,) = self.cluster.zktui("check", "5", "8", "-o", "json", KUBECONFIG=kubeconfig).json()["ensembles"]
        for check in report["checks"]:
            if check["code"] in CHECK_CODES and check["result"] != "pass":
                self.alarms.append(f"{time.strftime('%X')} check: {check['evidence']}")
        self.done["runs of status, incident and check"] += 1

    def sync_by_snapshot(self):
        name = self.cluster.find_member("follower")["pod"]
        with self.load("single writes", self.list_hosts()[self.cluster.find_member("leader")["pod"]]):
            run_kubectl(self.cluster, "delete", "pvc", f"datadir-{name}", "--wait=false")
            run_kubectl(self.cluster, "delete", "pod", name)
            wait_for_healthy(self.cluster)
            self.run_commands()
        assert "Getting a snapshot from leader" in run_kubectl(self.cluster, "logs", name)
        self.done["SNAP syncs"] += 1

    def restart_by_kubectl(self):
        with self.load("single writes", ",".join(self.list_hosts().values())):
            run_kubectl(self.cluster, "rollout", "restart", "statefulset/zk")
            wait_for("the rolling restart", self.is_restarted, deadline=300, interval=1.0)
            wait_for_healthy(self.cluster)
        self.done["rolling restarts"] += 1

    def is_restarted(self):
        statefulset = json.loads(run_kubectl(self.cluster, "get", "statefulset", "zk", "-o", "json"))
        status = statefulset["status"]
        is_seen = status["observedGeneration"] == statefulset["metadata"]["generation"]
        return is_seen and status["currentRevision"] == status["updateRevision"]

    def maintain_all_nodes(self):
        with self.load("mixed multis", ",".join(self.list_hosts().values())):
            result = self.cluster.zktui("maintain", "--ensemble-nodes", "--yes", timeout=900)
        if result.code != 0 or PROBLEM_PATTERN.search(result.out):
            self.alarms.append(f"the maintenance exited with {result.code}:\n{result.out}{result.err}")
        self.done["maintenances"] += 1

    @contextmanager
    def watch(self, kubeconfig):
        """Keep `zktui --plain` open."""
        self.kubeconfigs.append(kubeconfig)
        env = {**self.cluster.build_env(), "KUBECONFIG": str(kubeconfig)}
        command = [sys.executable, "-m", "zktui", "--plain"]
        with closing(Terminal(command, env, self.cluster.folder, columns=300, rows=2000)) as terminal:
            terminal.wait_for_text("3/3 up")
            yield
            output = terminal.read_screen()
        assert "3/3 up" in output, output
        assert "EXIT-CODE" not in output, output
        for line in output.splitlines():
            if "Next:" in line and not PLANNED_ABSENCE_PATTERN.search(line):
                self.alarms.append(f"{kubeconfig.name}: {line}")


def deploy_ensemble(cluster):
    manifest = cluster.folder / "ensemble.yaml"
    manifest.write_text(build_manifest())
    wait_for("the demo cluster", cluster.kubeconfig.exists)
    run_kubectl(cluster, "apply", "-f", str(manifest))
    cluster.members = 3
    cluster.wait_for_quorum()


def run_silence(folder, seconds, seed):
    """Return what was done, and the alarms."""
    with mock.patch.dict(os.environ, LARGER_HEAP):
        cluster = ScenarioCluster(folder, 4, 0)
    test = SilenceTest(cluster, seed)
    with ExitStack() as stack:
        stack.callback(cluster.stop)
        deploy_ensemble(cluster)
        proxy = LatencyProxy(cluster.kubeconfig, folder / "slow-link", SLOW_ROUND_TRIP, None, SLOW_BITS_PER_SECOND)
        stack.enter_context(proxy)
        stack.enter_context(test.watch(cluster.kubeconfig))
        stack.enter_context(test.watch(proxy.kubeconfig))

        started_at = time.monotonic()
        events = (test.sync_by_snapshot, test.restart_by_kubectl, test.maintain_all_nodes, None)
        for part, event in enumerate(events, 1):
            while time.monotonic() < started_at + part * seconds / len(events):
                test.run_phase()
            if event is not None:
                event()
    return test.done, test.alarms
