"""The cluster that scenarios run against: the embedded one, in its own process and reached over real HTTP."""

import contextlib
import json
import os
import pty
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e import gobuild
from tests.scenarios import fork_server
from tests.scenarios.cleanup import CleanupGuard

CLUSTER_KIND = os.environ.get("ZKTUI_CLUSTER", "embedded")
"""The cluster that the scenarios run against: embedded, real or kwok."""
FAST_HEARTBEAT = ("--heartbeat", "1")
"""The options of a `ScenarioCluster` whose nodes renew their Leases every second instead of every ten."""


@dataclass(frozen=True)
class CommandResult:
    """The exit code and output of a finished command."""

    code: int
    out: str
    err: str

    def json(self) -> Any:
        assert self.out, self
        return json.loads(self.out)

    def json_lines(self) -> list[Any]:
        """Parse each line of the output as JSON."""
        assert self.out, self
        return [json.loads(line) for line in self.out.splitlines()]


def wait_for[T](
    description: str, probe: Callable[[], T | None], deadline: float = CLUSTER_DEADLINE, interval: float = 0.2
) -> T:
    """Poll `probe` and return its first truthy value. Fail with the description after `deadline` seconds."""
    end = time.monotonic() + deadline
    while True:
        if result := probe():
            return result
        if time.monotonic() > end:
            raise AssertionError(f"timed out after {deadline:.0f} s waiting for {description}")
        time.sleep(interval)


class ScenarioCluster:
    """A running demo cluster, with methods that run zktui and kubectl against it. Call `stop` when done."""

    def __init__(
        self, folder: Path, nodes: int = 4, members: int = 3, *options: str, python: str = sys.executable
    ) -> None:
        self.folder = folder
        self.kubeconfig = folder / "kubeconfig"
        self.log_path = folder / "demo.log"
        self._log = self.log_path.open("wb")
        command = [python, "-m", "zktui.demo", "--serve", "--nodes", str(nodes), "--members", str(members)]
        self.process = subprocess.Popen(
            [*command, "--write-kubeconfig", str(self.kubeconfig), *options],
            stdin=subprocess.DEVNULL,
            stdout=self._log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        self._guard = CleanupGuard("kill", "-INT", str(self.process.pid))
        self.members = members

    def wait_for_quorum(self) -> ScenarioCluster:
        """Wait until every member is serving in one quorum."""
        wait_for("all members to serve in one quorum", self._is_serving, interval=0.5)
        return self

    def _is_serving(self) -> bool:
        if self.process.poll() is not None:
            raise AssertionError(f"the demo exited with code {self.process.returncode}:\n{self.log_path.read_text()}")
        if not self.kubeconfig.exists():
            return False
        result = self.zktui("status", "-o", "json")
        if result.code != 0:
            return False
        (ensemble,) = result.json()["ensembles"]
        return ensemble["quorum"]["serving"] == self.members and all(m["ready"] for m in ensemble["members"])

    def build_env(self) -> Mapping[str, str]:
        """Return an environment isolated from the user's, with this cluster's kubeconfig, state and home."""
        inherited = {
            k: v for k, v in os.environ.items() if k in ("PATH", "LANG", "LC_ALL", "JAVA_HOME", "TERM", "PYTHONPATH")
        }
        # Fall back to the kubectl that `make e2e` has built.
        inherited["PATH"] = f"{inherited.get('PATH', os.defpath)}:{gobuild.get_bin_dir('kubernetes')}"
        return inherited | {
            "HOME": str(self.folder),
            "KUBECONFIG": str(self.kubeconfig),
            "XDG_STATE_HOME": str(self.folder / "state"),
            "XDG_CACHE_HOME": str(self.folder / "cache"),
        }

    def zktui(self, *arguments: str, timeout: float = 3 * CLUSTER_DEADLINE, **environment: str) -> CommandResult:
        """Run zktui as a user would. Where the environment allows it, fork instead of starting a new Python."""
        env = {**self.build_env(), **environment}
        if fork_server.can_fork(env):
            return CommandResult(*fork_server.run_forked(arguments, env, timeout))
        return run_command([sys.executable, "-m", "zktui", *arguments], env, timeout=timeout)

    def kubectl(self, *arguments: str, timeout: float = 2 * CLUSTER_DEADLINE) -> CommandResult:
        return run_command(["kubectl", *arguments], self.build_env(), timeout=timeout)

    def get_reboot_command(self) -> str:
        """Return a command for `--exec` that reboots `{node}`. It returns before the node is back."""
        return self._build_break_command("reboot-node")

    def get_replace_command(self) -> str:
        """Return a command for `--exec` that deletes `{node}`. A node with a new name joins a few seconds later.

        Other scenarios expect the original names, so use this on a cluster that is not shared.
        """
        return self._build_break_command("replace-node")

    def _build_break_command(self, fault: str) -> str:
        command = [sys.executable, "-m", "zktui", "demo", "--write-kubeconfig", str(self.kubeconfig), "--break"]
        return f"{shlex.join(command)} {fault}={{node}}"

    def read_ensemble(self) -> Any:
        """Return the only ensemble in `zktui status -o json`."""
        (ensemble,) = self.zktui("status", "-o", "json").json()["ensembles"]
        return ensemble

    def find_member(self, role: str) -> Any:
        """Return a member that currently has this role."""
        return next(m for m in self.read_ensemble()["members"] if m["role"] == role)

    def stop(self) -> None:
        """Stop the cluster as Ctrl-C would, and fail if it does not exit."""
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGINT)
        try:
            self.process.wait(DEADLINE)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait(DEADLINE)
            raise AssertionError(f"the demo did not exit after Ctrl-C:\n{self.log_path.read_text()}") from None
        finally:
            self._guard.dismiss()
            self._log.close()


def run_command(command: list[str], environment: Mapping[str, str], timeout: float = CLUSTER_DEADLINE) -> CommandResult:
    completed = subprocess.run(
        command,
        env=dict(environment),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    return CommandResult(completed.returncode, completed.stdout, completed.stderr)


def run_in_pty(command: list[str], environment: Mapping[str, str]) -> CommandResult:
    """Run the command on a pseudo-terminal. All of its output is returned as `err`."""
    master, slave = pty.openpty()
    with subprocess.Popen(command, env=environment, stdin=slave, stdout=slave, stderr=slave) as process:
        os.close(slave)
        output = b""
        with contextlib.suppress(OSError), os.fdopen(master, "rb", buffering=0) as terminal:  # EIO after exit
            while chunk := terminal.read(4096):
                output += chunk
    return CommandResult(process.returncode, "", output.decode().replace("\r\n", "\n"))


def find_kubectl() -> str | None:
    """Return the kubectl on the PATH, else the one that `make e2e` has built, else None."""
    built = gobuild.get_bin_dir("kubernetes") / "kubectl"
    return shutil.which("kubectl") or (str(built) if built.exists() else None)


def has_tool(tool: str) -> bool:
    return shutil.which(tool) is not None
