"""`python -m tests.golden.record`: run this version on the demo cluster, and save what it stores in stored/VERSION."""

import json
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from contextlib import closing, contextmanager
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE
from tests.golden import workloads
from tests.golden.samples import STORED, STORED_CLUSTER, V0_3, is_own_node_event
from tests.release import CHECKOUT
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import FAST_HEARTBEAT, ScenarioCluster, wait_for
from tests.scenarios.node_work import is_cordoned, read_state, uncordon
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import LEASE_PATH, STATEFUL_SET_PATH, read_nodes, wait_for_healthy, wait_for_serving
from tests.tour.driver import answer_prompt, press_and_wait, run_palette_command, start_tour
from zktui import __version__

ZKTUI = (sys.executable, "-m", "zktui")
WORK = ("--exec", "./patch-node.sh {node}", "--until", "rebooted")
REPLACEMENT = ("--exec", "./replace-node.sh {node}", "--until", "replaced")
KARPENTER_LABEL = "karpenter.sh/nodepool"
SCRIPT = """#!/bin/sh
echo "upgrading $1"; echo "warning: 2 packages were kept back" >&2
[ -e full ] && { echo "error: no space left on device" >&2; exit 7; }
touch started; while [ -e wait ]; do sleep 0.1; done
echo "rebooting $1"; LAST_COMMAND >/dev/null
"""


class Recorder:
    def __init__(self, cluster, target):
        self.cluster = cluster
        self.target = target
        self.home = cluster.folder
        self.api = RawApiClient(cluster.kubeconfig)
        self.env = {**cluster.build_env(), "LOGNAME": "operator", "LANG": "C.UTF-8"}

    def run(self, *arguments, code=0, stdin=b""):
        result = subprocess.run(
            [*ZKTUI, *arguments], env=self.env, cwd=self.home, input=stdin, stdout=subprocess.PIPE, check=False
        )
        assert result.returncode == code, result
        return result.stdout.decode()

    @contextmanager
    def start(self, *arguments):
        """Run zktui during the block, and kill it at the end if it still runs."""
        options = {"env": self.env, "cwd": self.home, "stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}
        with subprocess.Popen([*ZKTUI, *arguments, "--yes"], **options) as process:
            try:
                yield process
            finally:
                process.kill()

    def save(self, name, text):
        (self.target / name).parent.mkdir(parents=True, exist_ok=True)
        (self.target / name).write_text(text)

    def save_object(self, name, *arguments):
        flags = ["--show-managed-fields"] if arguments[0] in ("node", "statefulset") else []
        self.save(f"cluster/{name}.json", self.cluster.kubectl("get", *arguments, *flags, "-o", "json").out)

    def save_lease(self, name):
        self.save_object(f"lease-{name}", "lease", "zktui-maintenance")

    def save_run(self, name, node_file=""):
        """Save the latest run as it is now, and its first node if that is cordoned."""
        state = read_state(self.api)
        self.save_lease(name)
        if node_file:
            self.save_object(node_file, "node", state["nodes"][0]["node"])
        (folder := self.target / f"state-{name}/zktui/runs").mkdir(parents=True)
        for file in self.home.glob(f"state/zktui/runs/{state['run']}.*"):
            shutil.copy(file, folder)
        self.save(f"printed/{name}.md", self.run("runs", state["run"], "--verbose"))
        self.save(f"printed/{name}.report.jsonl", self.run("runs", state["run"], "-o", "jsonl"))
        if name != "unfinished":
            self.save(f"printed/{name}.where.json", self.run("where", "-o", "json", code=3 if node_file else 0))

    def list_follower_nodes(self):
        return [member["node"] for member in wait_for_healthy(self.cluster)["members"] if member["role"] == "follower"]

    def record_runs(self):
        self.run("maintain", self.cluster.find_member("leader")["node"], "--yes")
        self.run("maintain", self.list_follower_nodes()[0], "--yes")
        self.save_lease("finished")
        with self.start("maintain", self.list_follower_nodes()[0], "--hold", "600", "--keep-node"):
            wait_for("the hold", lambda: read_state(self.api)["nodes"][0]["step"] == "hold")
        self.save_run("unfinished", "node-cordoned")
        self.run("resume", "--yes", "--hold", "0")

    def record_killed_command(self, name, *arguments):
        (self.home / "started").unlink(missing_ok=True)
        (self.home / "wait").touch()
        with self.start("maintain", *arguments, "--hold-timeout", "20m"):
            wait_for("the command", (self.home / "started").exists)
        self.save_run(name, f"node-{name}")
        (self.home / "wait").unlink()
        self.run("resume", "--yes")

    def write_script(self, name, last_command):
        script = self.home / name
        script.write_text(SCRIPT.replace("LAST_COMMAND", last_command.replace("{node}", "$1")))
        script.chmod(0o755)

    def record_commands(self):
        self.write_script("patch-node.sh", self.cluster.get_reboot_command())
        self.record_killed_command("exec-killed", self.list_follower_nodes()[0], *WORK)
        self.save_lease("exec-finished")

        (self.home / "full").touch()
        self.run("maintain", node := self.list_follower_nodes()[0], *WORK, "--yes", code=1)
        (self.home / "full").unlink()
        self.save_run("exec-failed", "node-exec-failed")
        self.run("abort", "--yes")
        self.save_lease("exec-aborted")
        uncordon(self.api, node)

        with self.start("maintain", *self.list_follower_nodes(), *WORK, "-o", "jsonl") as process:
            next(line for line in process.stdout if b'"kind": "verified"' in line)
            process.send_signal(signal.SIGTERM)
            process.communicate(timeout=CLUSTER_DEADLINE)
        self.save_run("exec-stopped")

    def record_other_pods(self):
        self.cluster.kubectl("create", "namespace", workloads.NAMESPACE)
        node = self.list_follower_nodes()[0]
        with workloads.run_replica_set(self.cluster, self.api, node):
            self.record_killed_command("checks-killed", node, *WORK)

        node = self.list_follower_nodes()[0]
        with workloads.run_daemon_set(self.api, node):
            self.record_killed_command("agents-killed", node, *WORK, "--ignore-daemonsets")

    def record_killed_batch(self):
        """Kill a run that has evicted two of four pods, while their PDB holds back the other two."""
        node = self.list_follower_nodes()[0]
        with (
            workloads.run_replica_set(self.cluster, self.api, node, replicas=4, container=workloads.SLOW_CONTAINER),
            workloads.keep_budget(self.api, max_unavailable=2),
        ):
            on_node = f"{workloads.PODS_PATH}?fieldSelector=spec.nodeName={node}"
            with self.start("maintain", node):
                wait_for("two evictions", lambda: len(self.api.get(on_node)["items"]) == 2)
            self.save_run("batch-killed", "node-batch-killed")
            self.save_object("pods-batch-killed", "pods", "--all-namespaces", f"--field-selector=spec.nodeName={node}")
            self.run("resume", "--yes")

    def record_wait_for_new_node(self):
        """Kill a run while its member waits for a new node. None joins, so the resumed run gives the node back."""
        node = self.list_follower_nodes()[0]
        member_nodes = {member["node"] for member in self.cluster.read_ensemble()["members"]}
        (empty_node,) = read_nodes(self.cluster).keys() - member_nodes
        self.cluster.kubectl("cordon", empty_node)
        self.cluster.kubectl("label", "node", node, f"{KARPENTER_LABEL}=default")
        with self.start("maintain", node, *REPLACEMENT):
            wait_for("the Pending member", lambda: " is Pending" in read_state(self.api).get("message", ""))
        self.save_run("new-node-killed", "node-new-node-killed")
        self.run("resume", "--yes", "--timeout", "10s", code=3)
        self.save_lease("new-node-given-back")
        self.cluster.kubectl("label", "node", node, f"{KARPENTER_LABEL}-")
        wait_for_serving(self.cluster)
        self.cluster.kubectl("uncordon", empty_node)

    def record_replacement(self):
        """Kill a run that replaces two nodes, during the command for the first."""
        self.write_script("replace-node.sh", self.cluster.get_replace_command())
        self.record_killed_command("replace-killed", *self.list_follower_nodes(), *REPLACEMENT)
        self.save_lease("replace-finished")

    def record_restart(self):
        with self.start("restart", self.cluster.find_member("follower")["pod"]) as process:
            wait_for("the restart", lambda: "(restart " in self.api.get(LEASE_PATH)["spec"].get("holderIdentity", ""))
            self.save_lease("restart")
            assert process.wait(CLUSTER_DEADLINE) == 0

    def record_drills_and_rollout(self):
        self.run("drill", "process", self.cluster.find_member("follower")["pod"], "--yes")
        with self.start("drill", "storage", "--cascade", "background", "--accept-outage", "-o", "jsonl") as process:
            next(line for line in process.stdout if b'"kind": "gone"' in line)
        self.save_lease("drill")
        (drill,) = self.home.glob("state/zktui/drills/*-storage")
        shutil.copytree(drill, self.target / "state-unfinished/zktui/drills" / drill.name)
        self.run("drill", "storage", "--finish", "--yes")
        wait_for_healthy(self.cluster)
        with self.start("rollout", "restart", "zk", "-o", "json") as process:
            wait_for("the rollout", lambda: "zktui/partition" in str(self.api.get(STATEFUL_SET_PATH)["metadata"]))
            assert "(rollout " in self.api.get(LEASE_PATH)["spec"]["holderIdentity"]
            self.save_lease("rollout")
            self.save_object("statefulset-in-rollout", "statefulset", "zk")
            self.save("printed/rollout-result.json", process.communicate(timeout=3 * CLUSTER_DEADLINE)[0].decode())
        self.save_lease("rollout-finished")
        self.save_node_events()

    def save_node_events(self):
        """Save zktui's own Events on nodes. No test reads the others, which are most of the file."""
        events = self.cluster.kubectl("get", "events", "-o", "json").json()
        events["items"] = [event for event in events["items"] if is_own_node_event(event)]
        self.save("cluster/events.json", json.dumps(events, indent=4) + "\n")

    def record_znodes(self):
        self.run("znode", "create", "-p", "/app/größe", "größe")
        self.run("znode", "create", "/app/blob", "--file", "-", stdin=bytes(range(250, 256)))
        self.run("znode", "acl", "/app/größe", "--set", "world:anyone:rwa")
        self.run("znode", "set", "/app/größe", "5")
        self.run("znode", "rm", "-r", "/app/blob", "--yes")
        self.run("znode", "undo", "--yes")
        self.save("exports/app.jsonl", self.run("znode", "export", "/app"))

    def record_ui(self):
        """Bookmark /app, choose a theme, and cordon and uncordon a node."""
        shutil.copytree(V0_3 / "config", self.target / "config")
        env = {**self.env, "XDG_CONFIG_HOME": str(self.target / "config")}
        with closing(Terminal(ZKTUI, env, self.home)) as terminal:
            terminal.wait_for_text("quorum 3/3")
            press_and_wait(terminal, "3", "app")
            press_and_wait(terminal, "g /app Enter", "Znodes  /app")
            terminal.press("*")
            wait_for("the bookmark", (self.home / "state/zktui/bookmarks.json").exists)
            run_palette_command(terminal, "theme", "Change the color theme")
            terminal.wait_for_text("Search for themes")
            press_and_wait(terminal, "nord")
            terminal.wait_for_prompt("nord", without="zktui-dark")
            terminal.press("Enter")
            wait_for("the theme", (self.home / "state/zktui/theme").exists)
            press_and_wait(terminal, "1 n Enter", "Conditions")
            for expected in (True, False):
                terminal.press("c")
                answer_prompt(terminal, "cancel", "y")
                wait_for("the change", lambda expected=expected: is_cordoned(self.api, "node-1") == expected)
                terminal.wait_for_prompt("c uncordon" if expected else "c cordon", without="cancel")


def record_lesson(state):
    with closing(start_tour(state)) as terminal:
        terminal.wait_for_text("quorum 3/3", deadline=CLUSTER_DEADLINE)
        terminal.press(">")
        wait_for("the lesson", (state / "zktui/lesson").exists)


def anonymize(target, home):
    for file in (path for path in target.rglob("*") if path.is_file()):
        text = file.read_text().replace(f"operator@{socket.gethostname()}", "operator@workstation")
        text = text.replace(f"{home}/kubeconfig", "/home/operator/.kube/config")
        text = text.replace(f"{home}/state", "/home/operator/.local/state").replace(str(home), "/home/operator")
        file.write_text(re.sub(r"https://127\.0\.0\.1:\d+", STORED_CLUSTER.server, text))


def main():
    target = STORED / __version__
    target.mkdir()
    with tempfile.TemporaryDirectory(prefix="zktui-record-") as folder:
        cluster = ScenarioCluster(Path(folder), 4, 3, *FAST_HEARTBEAT)
        try:
            recorder = Recorder(cluster.wait_for_quorum(), target)
            recorder.record_runs()
            recorder.record_commands()
            recorder.record_other_pods()
            recorder.record_killed_batch()
            recorder.record_drills_and_rollout()
            recorder.record_restart()
            recorder.record_znodes()
            recorder.record_ui()
            recorder.record_wait_for_new_node()
            recorder.record_replacement()
        finally:
            cluster.stop()
        record_lesson(Path(folder, "state"))
        shutil.copytree(Path(folder, "state/zktui"), target / "state/zktui")
        recorder.save("manifests/zookeeper.yaml", (CHECKOUT / "manifests/zookeeper.yaml").read_text())
        anonymize(target, folder)


if __name__ == "__main__":
    main()
