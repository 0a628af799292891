"""Tests of `zktui demo --break` as the command of a run that was started inside `zktui demo`."""

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from zktui.cli import bootstrap, main
from zktui.cli.demo_launcher import DemoFaultInjector
from zktui.clients.kube.kubeconfig.loader import load_context
from zktui.demo.fault_client import call_fault_api
from zktui.util import terminal


def run_detached(command: str) -> str:
    result = subprocess.run(
        ["/bin/sh", "-c", command],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        start_new_session=True,
        timeout=DEADLINE,
        check=False,
    )
    assert result.returncode == 0, result
    return result.stdout


@pytest.mark.slow
def test_commands_reach_the_demo_whatever_the_users_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    def run_interactive(settings: Any, injector: DemoFaultInjector) -> int:
        command = injector.build_node_command("reboot-node")
        assert command == "zktui demo --break reboot-node={node}"
        assert run_detached(command.replace("{node}", "node-1")).startswith("node-1 is rebooting")
        # A wrapper that is not executable stands for a temporary directory that is mounted noexec.
        Path(os.get_exec_path()[0], "zktui").chmod(0o600)
        run_detached(injector.build_node_command("replace-node").replace("{node}", "node-2"))
        assert "node-2" not in call_fault_api(Path(settings.kubeconfig))["nodes"]
        flags = load_context(settings.kubeconfig, None, None).connection_flags
        assert flags.kubeconfig == settings.kubeconfig, "a copied command must reach the demo from any shell"
        return 7

    path = os.pathsep.join(entry for entry in os.get_exec_path() if not Path(entry, "zktui").exists())
    monkeypatch.setenv("PATH", path)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "production"))
    monkeypatch.setattr(terminal, "find_terminal_error", str)
    monkeypatch.setattr(bootstrap, "run_interactive", run_interactive)
    assert main.main(["demo", "--nodes", "2", "--members", "0"]) == 7
    assert (os.environ["PATH"], os.environ["KUBECONFIG"]) == (path, str(tmp_path / "production"))
