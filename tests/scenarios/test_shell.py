"""The shell in a member's container, in a real terminal. A script stands in for kubectl, and runs the shell locally."""

import os
import signal
import sys
from collections.abc import Generator
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, has_tool, wait_for
from tests.scenarios.terminal import Terminal, open_review, start_reviewed_plan
from tests.scenarios.waits import LEASE_PATH, wait_for_healthy

KUBECTL = f"""#!{sys.executable}
import os, pty, signal, sys
signal.signal(signal.SIGINT, signal.SIG_DFL)
print("Press Enter to log in", file=sys.stderr)
input()
os.environ["PS1"] = "container> "
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[sys.argv.index("--") + 1 :])))
"""
"""Like kubectl, it leaves the terminal in its normal mode during a login, and then makes it raw."""


@pytest.fixture
def terminal(cluster: ScenarioCluster, folder: Path) -> Generator[Terminal]:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    wait_for_healthy(cluster)
    kubectl = folder / "bin" / "kubectl"
    kubectl.parent.mkdir()
    kubectl.write_text(KUBECTL)
    kubectl.chmod(0o755)
    (folder / ".bashrc").write_text("PS1='container> '\n")
    kubeconfig = folder / "renamed-kubeconfig"  # the demo's own context gets no shell
    kubeconfig.write_text(cluster.kubeconfig.read_text().replace("zktui-demo", "staging"))

    environment = dict(cluster.build_env())
    environment["PATH"] = f"{kubectl.parent}:{environment['PATH']}"
    environment["HOME"] = str(folder)
    environment["KUBECONFIG"] = str(kubeconfig)
    terminal = Terminal([sys.executable, "-m", "zktui"], environment, folder)
    try:
        terminal.wait_for_text("quorum 3/3")
        yield terminal
    finally:
        terminal.close()


def enter_shell(terminal: Terminal) -> None:
    terminal.press("t")
    terminal.wait_for_text("Shell in default/zk-0", "Press Enter to log in")
    terminal.press("C-z", "Enter")
    terminal.wait_for_text("container>")


def test_run_goes_on_while_the_shell_is_open(cluster: ScenarioCluster, api: RawApiClient, terminal: Terminal) -> None:
    node = next(member["node"] for member in cluster.read_ensemble()["members"] if member["pod"] == "zk-2")
    open_review(terminal, node)
    terminal.wait_for_text("READY", "zk-2")
    start_reviewed_plan(terminal, "Context: ")
    terminal.wait_for_prompt("DRAINED", "3/3 up", deadline=CLUSTER_DEADLINE)
    terminal.press("d")
    terminal.wait_for_text("Znodes")

    enter_shell(terminal)
    terminal.press("echo $((6 * 7)); sleep 600", "Enter")
    terminal.wait_for_text("\n42\n")
    terminal.press("C-c")
    renewed_at = api.get(LEASE_PATH)["spec"]["renewTime"]
    wait_for("a renewal of the Lease", lambda: api.get(LEASE_PATH)["spec"]["renewTime"] != renewed_at)
    terminal.press("exit 3", "Enter")
    terminal.wait_for_text("Znodes", "quorum 3/3")

    terminal.press("m")
    terminal.wait_for_prompt("DRAINED", without="kubectl exec")
    terminal.press("u")
    terminal.wait_for_text("DONE", "all uncordoned")


def test_ctrl_c_during_the_login_returns_to_the_same_screen(terminal: Terminal) -> None:
    terminal.press("Enter")
    terminal.wait_for_text("t shell")
    terminal.press("t")
    terminal.wait_for_text("Press Enter to log in")
    terminal.press("C-c")
    terminal.wait_for_text("t shell", "uptime")
    terminal.press("q")
    assert terminal.wait_for_exit() == 0


def test_zktui_can_be_terminated_while_the_shell_is_open(terminal: Terminal) -> None:
    enter_shell(terminal)
    os.kill(terminal.pid, signal.SIGTERM)
    assert terminal.wait_for_exit() == 130
