"""No command, screen, file or object of zktui shows a secret that the cluster or the user gave it.

A new command must be added to one of the lists of command lines.
"""

import json
import shlex
import subprocess
import time
from contextlib import closing

import pytest
import yaml

from tests.deadline import CLUSTER_DEADLINE
from tests.embedded import planted_secrets
from tests.embedded.planted_secrets import SECRET_PATTERN, make_secret
from tests.embedded.web_server import ZKTUI_COMMAND
from tests.embedded.write_cases import COMMANDS
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import FAST_HEARTBEAT, ScenarioCluster, has_tool, wait_for
from tests.scenarios.terminal import Terminal, open_review, start_reviewed_plan
from tests.scenarios.waits import LEASES_PATH, PODS_PATH
from zktui.util.redact import REDACTED

requires_tmux = pytest.mark.skipif(not has_tool("tmux"), reason="tmux is not on the PATH")

EXEC = shlex.quote(f"echo password={make_secret('ExecOutput')}; true --token {make_secret('ExecOption')} {{node}}")
LOGIN = "--auth digest:ann"
READS = (
    *("status", "status --explain", "where", "logs", "incident --verbose --lines 50", "check --verbose"),
    *("rollout status --timeout 1s", "rollout history", "rollout history --revision 1", "restart zk-0 --plan"),
    f"maintain node-1 --plan --explain --exec {EXEC}",
    # Without --yes, these only show what they would do.
    *("rollout restart", "rollout undo", "rollout resume", "set-resources --container zookeeper --requests cpu=123m"),
    *("deploy --diff --force", "drill process zk-0", "drill storage"),
)
PLANS = (
    *("rollout restart --plan", "rollout undo --plan", "rollout resume --plan", "rollout pause --plan"),
    *("set-resources --container zookeeper --requests cpu=123m --plan", "deploy --force --plan"),
    *("drill process zk-0 --plan", "drill storage --plan", "drill storage --cascade background --plan"),
)
READS_OF_A_CRASH = ("logs zk-2 --previous", "rollout history --revision 2")
ZNODE_COMMANDS = (
    *("znode create /app value", "znode set /app other", "znode acl /app", "znode whoami"),
    *("znode ls /", "znode tree /", "znode get /app", "znode stat /app", "znode find /", "znode du /"),
    *("znode grep value /", "znode cp /app /copy", "znode mv /copy /moved", "znode diff /app /moved"),
    *("znode export /app --file {folder}/app.jsonl", "znode import /moved {folder}/app.jsonl --yes"),
    *("znode rm /moved --yes", "znode undo --yes", "znode watch /app"),
)
MISTAKES = (
    f"znode whoami --auth digest:ann:{make_secret('AuthOption')}",
    f"znode whoami --auth ann:{make_secret('AuthWithoutScheme')}",
    f"znode whoami --password={make_secret('UnknownOption')}",
    f"znode whoami --connect ann:{make_secret('ConnectString')}@",
    *("status --context revoked", "status --context plugin"),
)
OTHERS = (
    *("probe --for 1s", "resume --yes", "abort --yes", "runs", "runs last --verbose", "logs --run last"),
    *("rollout pause", "report-fault"),
)
INDEPENDENT_OF_THE_CLUSTER = {"completion", "demo", "man", "rbac"}
SCREENS = {"", "serve"}
"""`serve` shows the same screens in a browser."""
UNREDACTED_SUFFIXES = (".command", ".1.log")
"""The --exec command, which a resume needs, and the file that the command itself writes. See SECURITY.md."""


def find_command(command_line):
    return max((name for name in COMMANDS if f"{command_line} ".startswith(f"{name} ")), key=len)


def list_output_flags(command_line):
    actions = COMMANDS[find_command(command_line)]._actions
    formats = next((action.choices for action in actions if "--output" in action.option_strings), ())
    return ["", *(f"-o {name}" for name in formats if name != "text")]


class Sweep:
    """Collects everything that zktui shows on the planted cluster."""

    def __init__(self, cluster, api):
        self.cluster = cluster
        self.api = api
        self.outputs = {}
        self.folder = cluster.folder / "files"
        self.folder.mkdir()

        kubeconfig = yaml.safe_load(cluster.kubeconfig.read_text())
        self._token = kubeconfig["users"][0]["user"]["token"]
        (cluster.folder / "planted-kubeconfig").write_text(yaml.safe_dump(_add_failing_contexts(kubeconfig)))
        self.environment = {
            "KUBECONFIG": str(cluster.folder / "planted-kubeconfig"),
            "ZKTUI_PASSWORD": make_secret("Login"),
        }

    def run(self, command_line):
        arguments = shlex.split(command_line.replace("{folder}", str(self.folder)))
        debug_flags = ("--debug-log", str(self.folder / "debug.log"))
        result = self.cluster.zktui(*debug_flags, *arguments, timeout=CLUSTER_DEADLINE, **self.environment)
        self.outputs[command_line] = result.out + result.err
        return result

    def run_in_each_format(self, *command_lines):
        for command_line in command_lines:
            for flag in list_output_flags(command_line):
                result = self.run(f"{command_line} {flag}".strip())
                assert "--help" not in result.err and "internal error" not in result.err, (command_line, result)

    def open_ui(self, *flags):
        command = [*ZKTUI_COMMAND, "--debug-log", str(self.folder / "debug.log"), *flags]
        return closing(Terminal(command, self.cluster.build_env() | self.environment, self.cluster.folder, 250, 300))

    def look(self, terminal, keys, *texts):
        """Press the keys, and keep the screen once it shows the texts."""
        terminal.press(*keys)
        screen = terminal.wait_for_text(*texts, without="… loading")
        self.outputs[f"screen {len(self.outputs)} with {texts}"] = screen

    def assert_no_secret(self):
        paths = [*self.folder.iterdir(), *(self.cluster.folder / "state").rglob("*")]
        files = (path for path in paths if path.is_file() and not path.name.endswith(UNREDACTED_SUFFIXES))
        texts = self.outputs | {str(path): path.read_text(errors="replace") for path in files}

        events = self.api.get("/api/v1/events")["items"]
        texts["Events"] = json.dumps([event for event in events if event["reason"] != "Unhealthy"])
        texts["Leases"] = json.dumps(self.api.get(LEASES_PATH))
        (self.cluster.folder / "outputs.txt").write_text("".join(f"=== {key}\n{text}\n" for key, text in texts.items()))

        leaks = [
            f"{source}: {sorted({*SECRET_PATTERN.findall(text)})}"
            for source, text in texts.items()
            if SECRET_PATTERN.search(text) or self._token in text
        ]
        assert not leaks, "\n".join(leaks)


def _add_failing_contexts(kubeconfig):
    plugin = {
        "apiVersion": "client.authentication.k8s.io/v1",
        "interactiveMode": "Never",
        "command": "sh",
        "args": ["-c", 'echo "login failed: $0 client_secret=$SECRET" >&2; exit 1', f"--token={make_secret('Plugin')}"],
        "env": [{"name": "SECRET", "value": make_secret("PluginEnv")}],
    }
    users = {"revoked": {"token": make_secret("Kubeconfig")}, "plugin": {"exec": plugin}}
    context = kubeconfig["contexts"][0]["context"]
    for name, user in users.items():
        kubeconfig["users"].append({"name": name, "user": user})
        kubeconfig["contexts"].append({"name": name, "context": {**context, "user": name}})
    return kubeconfig


@pytest.fixture
def sweep(tmp_path):
    cluster = ScenarioCluster(tmp_path, 4, 0, *FAST_HEARTBEAT)
    try:
        wait_for("the kubeconfig", cluster.kubeconfig.exists)
        with closing(RawApiClient(cluster.kubeconfig)) as api:
            wait_for("the nodes", lambda: len(api.get("/api/v1/nodes")["items"]) == 4)
            planted_secrets.deploy_ensemble(api)
            wait_for("the pods", lambda: len(api.get(PODS_PATH)["items"]) == 3)
            cluster.members = 3
            cluster.wait_for_quorum()
            planted_secrets.record_events(api, time.time())
            yield Sweep(cluster, api)
    finally:
        cluster.stop()


def crash_last_member(sweep):
    def has_restarted():
        pods = sweep.api.get(PODS_PATH)["items"]
        return any(status["restartCount"] for pod in pods for status in pod["status"].get("containerStatuses", ()))

    planted_secrets.break_last_member(sweep.api)
    wait_for("zk-2 to restart", has_restarted)
    planted_secrets.record_events(sweep.api, time.time())


@pytest.mark.smoke
def test_every_command_is_swept():
    swept = set(map(find_command, (*READS, *ZNODE_COMMANDS, *OTHERS)))
    assert swept | INDEPENDENT_OF_THE_CLUSTER | SCREENS == set(COMMANDS)


def test_commands_on_a_healthy_ensemble(sweep):
    sweep.run_in_each_format(*READS, *PLANS)
    sweep.assert_no_secret()
    assert f"password={REDACTED}" in sweep.outputs["logs"]


def test_commands_on_a_rollout_that_crashes(sweep):
    crash_last_member(sweep)
    sweep.run_in_each_format(*READS, *PLANS, *READS_OF_A_CRASH)
    sweep.assert_no_secret()
    assert f"password={REDACTED}" in sweep.outputs["status"]


def test_commands_that_get_a_secret_from_the_user(sweep):
    sweep.run_in_each_format(*(f"{line} {LOGIN}" for line in ZNODE_COMMANDS if not line.startswith("znode watch")))
    with pytest.raises(subprocess.TimeoutExpired) as watch:
        command = [*ZKTUI_COMMAND, "znode", "watch", "/app", *LOGIN.split()]
        environment = sweep.cluster.build_env() | sweep.environment
        subprocess.run(command, env=environment, capture_output=True, timeout=5, check=False)
    sweep.outputs["znode watch"] = repr((watch.value.stdout, watch.value.stderr))

    for command_line in MISTAKES:
        assert sweep.run(command_line).code != 0, command_line

    for flag in ("--verbose", "-o jsonl"):
        result = sweep.run(f"maintain node-1 --yes --dwell 1s --exec {EXEC} {flag}")
        assert result.code == 0 and f"password={REDACTED}" in result.out + result.err, result
    sweep.run_in_each_format(*OTHERS)
    sweep.assert_no_secret()


@requires_tmux
def test_screens_of_a_run(sweep):
    with sweep.open_ui() as terminal:
        sweep.look(terminal, [], "quorum 3/3")
        open_review(terminal, "node-1")
        sweep.look(terminal, [], "READY")
        sweep.look(terminal, ["v"], "READY")
        start_reviewed_plan(terminal)
        terminal.wait_for_text("DRAINED", deadline=CLUSTER_DEADLINE)
        sweep.look(terminal, [], "DRAINED")
        sweep.look(terminal, ["l"], "lines")
    sweep.run_in_each_format("abort --yes", "runs last --verbose")
    sweep.assert_no_secret()


@requires_tmux
def test_screens_of_a_rollout_that_crashes(sweep):
    crash_last_member(sweep)
    with sweep.open_ui() as terminal:

        def visit(keys, *texts):
            terminal.press(*keys)
            terminal.wait_for_text(without="1 Ensemble")
            sweep.look(terminal, [], *texts)
            terminal.press("Escape")
            terminal.wait_for_prompt("1 Ensemble")

        sweep.look(terminal, [], "> ", "Unrecognised peertype")
        visit(["V"], "Unrecognised peertype")
        visit(["i"], "Timeline", "exited with code 2")
        visit(["H"], "Busiest clients")
        visit(["B"], "unready pods")
        visit(["R"], "Restart zk-0")

        sweep.look(terminal, ["Enter"], "Container exporter", "Readiness probe failed")
        sweep.look(terminal, ["w"], "zk_version")
        sweep.look(terminal, ["2"], "tickTime")
        sweep.look(terminal, ["3"], "user.name")
        sweep.look(terminal, ["Escape"], "Container exporter")
        visit(["x"], "initContainers")
        sweep.look(terminal, ["End", "Enter"], "Container exporter")
        visit(["p"], "previous log", "Unrecognised peertype")
        sweep.look(terminal, ["n", "Enter"], "allocatable", "Readiness probe failed")
        visit(["x"], "bmc/password")

        for title in ("Rollout status and history", "Undo the last rollout", "Restart all members", "Drill: delete"):
            terminal.press(":")
            terminal.wait_for_prompt("Search")
            terminal.type(title)
            terminal.wait_for_prompt(title, without="Show the incident timeline")
            visit(["Enter"], "esc back")

        sweep.look(terminal, ["2", "z", "x", "o", "W"], "Unrecognised peertype")
        sweep.look(terminal, ["w"], ".log")
        sweep.look(terminal, ["C-u", str(sweep.folder / "saved.log"), "Enter"], "Saved")
        sweep.look(terminal, ["/", "password", "Enter"], "/password", "user.name=password=")

    with sweep.open_ui("--plain") as terminal:
        sweep.look(terminal, [], "Unrecognised peertype")
    sweep.assert_no_secret()
