"""The first screen finds out by itself why a member is looking or slow, and leaves a healthy ensemble alone."""

import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, closing, contextmanager, suppress

import pytest
from kazoo.client import KazooClient

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.own_namespace import own_namespace
from tests.e2e.writer import KAZOO_ERRORS
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.faults import find_server_pid
from tests.scenarios.terminal import Terminal
from zktui.core.diagnosis.open_questions import PATIENCE_SECONDS
from zktui.core.health.heap import WINDOW_SECONDS

NAMESPACE = "unasked"
MEMBERS = ("zk-0", "zk-1", "zk-2")
PEER_TRAFFIC = "tcp dport { 2888, 3888 } drop; tcp sport { 2888, 3888 } drop;"
DNS_TRAFFIC = "udp dport 53 reject; tcp dport 53 reject;"


class OwnEnsemble:
    def __init__(self, cluster, folder):
        self._cluster = cluster
        self._folder = folder
        self._log = folder / "debug.log"

    def kubectl(self, *arguments):
        return run_kubectl(self._cluster, "-n", NAMESPACE, *arguments)

    def zktui(self, *arguments):
        return self._cluster.zktui("-n", NAMESPACE, *arguments)

    def get_pod(self, name):
        return json.loads(self.kubectl("get", "pod", name, "-o", "json"))

    def open(self, *arguments):
        command = [sys.executable, "-m", "zktui", "-n", NAMESPACE, *arguments, "--debug-log", str(self._log)]
        return closing(Terminal(command, self._cluster.build_env(), self._folder, columns=200))

    def run_status_on_a_terminal(self):
        with self.open("status") as terminal:
            return terminal.wait_for_text("EXIT-CODE")

    def has_read_a_cgroup(self):
        """Every round begins with that. The log has no commands, but grep fails for the other version's files."""
        return re.search(r"exec in \S+ -> exit code 2 ", self._log.read_text()) is not None

    def restart_with(self, *change):
        """Change the template, and replace all pods at once."""
        self.kubectl(*change)
        self.kubectl("delete", "pods", "--all", "--grace-period=1")
        wait_for("the members to serve", lambda: "3/3 up" in self.zktui("status").out, interval=3.0)

    @contextmanager
    def drop_packets(self, name, rules):
        """Drop them in the pod's own network namespace, which outlives its container."""
        with open(f"/proc/{find_server_pid(self.get_pod(name))}/ns/net") as namespace:  # noqa: PTH123
            nft = ["nsenter", f"--net=/proc/{os.getpid()}/fd/{namespace.fileno()}", "nft"]
            chain = f"chain output {{ type filter hook output priority 0; {rules} }};"
            subprocess.run([*nft, f"table inet cut {{ {chain} }}"], check=True)
            try:
                yield
            finally:
                subprocess.run([*nft, "delete table inet cut"], check=True)

    def fill(self, megabytes):
        with closing(KazooClient(self.get_pod("zk-0")["status"]["podIP"], timeout=DEADLINE)) as client:
            client.start(DEADLINE)
            for _ in range(50 * megabytes):
                client.create("/item-", b"x" * 20_000, sequence=True)
            client.stop()

    @contextmanager
    def keep_pausing(self, name):
        """Stop the server as the collections of a heap of many gigabytes would."""
        pid = find_server_pid(self.get_pod(name))
        stopped = threading.Event()

        def pause():
            while not stopped.wait(0.5):
                os.kill(pid, signal.SIGSTOP)
                time.sleep(0.9)
                os.kill(pid, signal.SIGCONT)

        thread = threading.Thread(target=pause)
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()

    @contextmanager
    def keep_busy(self):
        stopped = threading.Event()
        hosts = ",".join(self.get_pod(name)["status"]["podIP"] for name in MEMBERS)

        def write():
            client = KazooClient(hosts, timeout=DEADLINE)
            client.start(DEADLINE)
            while not stopped.wait(0.02):
                with suppress(*KAZOO_ERRORS):
                    for result in [client.set_async("/", b"x" * 2000) for _ in range(20)]:
                        result.get(timeout=DEADLINE)
            client.stop()
            client.close()

        writers = [threading.Thread(target=write, daemon=True) for _ in MEMBERS]
        for writer in writers:
            writer.start()
        try:
            yield
        finally:
            stopped.set()
            for writer in writers:
                writer.join(DEADLINE)


@pytest.fixture
def ensemble(live_cluster, short_tmp_path):
    with own_namespace(live_cluster, NAMESPACE, short_tmp_path) as deploy:
        deploy(3, "--cpu", "50m")
        yield OwnEnsemble(live_cluster, short_tmp_path)


def test_cut_path_of_one_member_and_then_of_all(ensemble):
    (status,) = ensemble.zktui("status", "-o", "json").json()["ensembles"]
    follower = next(member["pod"] for member in status["members"] if member["role"] == "follower")
    cut = re.compile(f"the path from {follower} to zk-. and zk-. is cut")

    with ensemble.open() as ui:
        with ExitStack() as faults:
            faults.enter_context(ensemble.drop_packets(follower, PEER_TRAFFIC))
            ui.wait_for_text(cut, deadline=CLUSTER_DEADLINE)
            assert cut.search(ensemble.zktui("check").out)
            assert not cut.search(ensemble.zktui("status").out), "without a terminal, status runs no test"

            for name in set(MEMBERS) - {follower}:
                faults.enter_context(ensemble.drop_packets(name, PEER_TRAFFIC))
            ui.wait_for_text("the path between zk-0, zk-1 and zk-2 is cut", deadline=CLUSTER_DEADLINE)
        ui.wait_for_text("quorum 3/3", without="is cut", deadline=CLUSTER_DEADLINE)


def test_status_on_a_terminal_names_a_cut_path(ensemble):
    """`status` abandons its tests after 5 s, which six execs can exceed on two cores. An open UI makes that likely."""
    with ExitStack() as faults:
        for name in MEMBERS:
            faults.enter_context(ensemble.drop_packets(name, PEER_TRAFFIC))
        ensemble.kubectl("wait", "--for=condition=Ready=false", "--timeout=90s", "pod", *MEMBERS)
        time.sleep(PATIENCE_SECONDS)

        cut = "the path between zk-0, zk-1 and zk-2 is cut"
        wait_for("status to name the cut path", lambda: cut in ensemble.run_status_on_a_terminal())


@pytest.mark.weekly
def test_name_that_does_not_resolve(ensemble):
    with ensemble.open("--plain") as plain, ensemble.drop_packets("zk-0", DNS_TRAFFIC):
        os.kill(find_server_pid(ensemble.get_pod("zk-0")), signal.SIGKILL)  # A JVM keeps the addresses that it has.
        plain.wait_for_text("DNS does not answer", without="is cut", deadline=CLUSTER_DEADLINE)
        assert ensemble.has_read_a_cgroup()


@pytest.mark.weekly
def test_cpu_limit_that_throttles(ensemble):
    ensemble.restart_with("set", "resources", "sts/zk", "--limits", "cpu=50m")
    with ensemble.keep_busy(), ensemble.open() as ui:
        ui.wait_for_text("the CPU limit (50m) throttles", deadline=CLUSTER_DEADLINE)


@pytest.mark.weekly
def test_pauses_name_the_heap_only_once_it_stays_full(live_cluster, short_tmp_path):
    with own_namespace(live_cluster, NAMESPACE, short_tmp_path) as deploy:
        deploy(3, "--cpu", "50m", "--heap", "96M")
        ensemble = OwnEnsemble(live_cluster, short_tmp_path)
        with ensemble.keep_busy(), ensemble.keep_pausing("zk-1"), ensemble.open("--plain") as plain:
            plain.wait_for_text("zk-1 keeps pausing")
            wait_for("the first round of tests", ensemble.has_read_a_cgroup)
            time.sleep(WINDOW_SECONDS + 5)
            assert "stays full" not in plain.read_screen()

        ensemble.fill(megabytes=64)
        with ensemble.keep_busy(), ensemble.keep_pausing("zk-1"), ensemble.open("--plain") as plain:
            plain.wait_for_text(re.compile("the heap of .*zk-1.* stays full"), deadline=DEADLINE + 2 * WINDOW_SECONDS)


@pytest.mark.weekly
def test_rolling_restart_under_a_harmless_limit_gets_no_test(ensemble):
    with ensemble.open("--plain") as plain:
        plain.wait_for_text("3/3")
        ensemble.kubectl("set", "resources", "sts/zk", "--limits", "cpu=1")
        ensemble.kubectl("rollout", "status", "sts/zk")
        with ensemble.keep_busy():
            time.sleep(2 * PATIENCE_SECONDS)
        assert not re.search("throttles|is cut|resolve|heap", plain.read_screen())
        assert not ensemble.has_read_a_cgroup()
