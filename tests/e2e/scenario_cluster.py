"""Runs the scenarios on the real cluster, through the same interface as the embedded cluster."""

import os
import shlex
import sys
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e import gobuild, requirements
from tests.e2e.__main__ import build, log_progress, start_cluster
from tests.e2e.cluster import KWOK, REAL, REPO_ROOT, Cluster
from tests.e2e.requirements import RequirementCheck
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, ScenarioCluster, run_command, wait_for
from tests.scenarios.waits import count_ready_pods
from zktui.demo.cluster import with_members

MANIFEST_PATH = Path(__file__).parents[2] / "manifests" / "zookeeper.yaml"

ATTACH_ENV = "ZKTUI_E2E_FOLDER"
"""The environment variable with the directory of a cluster from `python -m tests.e2e up`, to use and leave running."""

NODES_ENV = "ZKTUI_NODES"
"""The environment variable that, when set to `kwok`, skips the tests that need a kubelet and reports them by name."""


class BuiltCluster(ScenarioCluster):
    """A cluster of locally built binaries. Its own kubectl comes first on the PATH."""

    backend: Cluster

    def build_env(self) -> Mapping[str, str]:
        environment = dict(super().build_env())
        environment["PATH"] = f"{gobuild.get_bin_dir('kubernetes')}:{environment.get('PATH', os.defpath)}"
        return environment

    def kubectl(self, *arguments: str, timeout: float = 2 * CLUSTER_DEADLINE) -> CommandResult:
        program = gobuild.get_bin_dir("kubernetes") / "kubectl"
        return run_command([str(program), *arguments], self.build_env(), timeout=timeout)

    @contextmanager
    def stop_api_server(self) -> Generator[None]:
        """Keep the API server stopped during the block. Then start it with the same flags, and wait for /readyz.

        The scheduler is restarted too, as it would be after losing its leader election Lease. Otherwise its watch can
        miss the replacement of a pod, and it exits with "Scheduler cache is corrupted".
        """
        with self._stop_process("kube-scheduler"):
            try:
                with self._stop_process("kube-apiserver"):
                    yield
            finally:
                wait_for("the API server to be ready", lambda: self.kubectl("get", "--raw", "/readyz").out == "ok")

    @contextmanager
    def _stop_process(self, name: str) -> Generator[None]:
        """Keep a process of the control plane stopped during the block, and then start it with the same flags."""
        registry = self.backend.registry
        with registry.lock():
            (record,) = (process for process in registry.processes if process.name == name)
            command = Path(f"/proc/{record.pid}/cmdline").read_text().split("\0")[:-1]
            registry.stop(record)
        try:
            yield
        finally:
            with registry.lock():
                registry.start(name, command)

    def stop(self) -> None:
        """Stop the cluster."""
        self.backend.down()


class KwokCluster(BuiltCluster):
    """A real control plane with four kwok nodes. Nodes and pods have a status, but no container runs."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.backend = Cluster(folder / "cluster")
        self.kubeconfig = self.backend.kubeconfig
        build(KWOK)
        start_cluster(self.backend, KWOK, 4, affinity=False)

    def wait_for_quorum(self) -> ScenarioCluster:
        """Return immediately, because there are no members to wait for."""
        return self


class RealCluster(BuiltCluster):
    """A running cluster of real nodes with the project's manifest applied. The caller must tear it down.

    Components that are not cached are built first, which takes many minutes. A RuntimeError names the component that
    failed to start.
    """

    def __init__(self, folder: Path, nodes: int = 4, members: int = 3, *, affinity: bool = False) -> None:
        self.folder = folder
        self.members = members
        attach_dir = os.environ.get(ATTACH_ENV)
        self.backend = Cluster(Path(attach_dir) if attach_dir else folder / "cluster")
        self.attached = bool(attach_dir)
        self.kubeconfig = self.backend.kubeconfig
        if attach_dir and not self.backend.is_running:
            raise RuntimeError(f"{ATTACH_ENV}={attach_dir}: no cluster is running there (python -m tests.e2e up)")
        if not attach_dir:
            build(REAL)
            start_cluster(self.backend, REAL, nodes, affinity)
        try:
            self.deploy()
        except BaseException:
            self.stop()
            raise

    def deploy(self) -> None:
        """Apply the manifest. It is written for three members, and is adapted for any other count."""
        if self.members == 3:
            result = self.kubectl("apply", "-f", str(MANIFEST_PATH))
        else:
            objects = with_members([o for o in yaml.safe_load_all(MANIFEST_PATH.read_text()) if o], self.members)
            path = self.folder / "manifest.yaml"
            path.write_text(yaml.safe_dump_all(objects))
            result = self.kubectl("apply", "-f", str(path))
        if result.code != 0:
            raise RuntimeError(f"kubectl apply: {result.err}")

    def wait_for_quorum(self) -> ScenarioCluster:
        """Wait until all members are serving in one quorum. A failure includes the pod descriptions and logs."""
        api = RawApiClient(self.kubeconfig)
        try:
            # Poll the pods first, because each zktui check starts a process.
            wait_for("real members to be Ready", lambda: self._assert_alive() and count_ready_pods(api) == self.members)
            wait_for("a quorum of real members", self._is_serving, interval=1.0)
        except AssertionError as error:
            pods = self.kubectl("describe", "pods").out[-6000:]
            logs = self.kubectl("logs", "--selector", "app=zk", "--prefix", "--tail", "20").out
            raise AssertionError(f"{error}\n{self.zktui('status')}\n{pods}\n{logs}") from error
        finally:
            api.close()
        return self

    def get_reboot_command(self) -> str:
        """Return a shell command for `--exec` that restarts `{node}` with a new boot id."""
        return self._format_node_command("reboot")

    def get_replace_command(self) -> str:
        """Return a shell command for `--exec` after which `{node}` registers again with a new UID."""
        return self._format_node_command("replace")

    def get_power_off_command(self) -> str:
        """Return a shell command for `--exec` that stops `{node}` until `power.power_on` is called."""
        return self._format_node_command("poweroff")

    def _format_node_command(self, action: str) -> str:
        python = ["env", f"PYTHONPATH={REPO_ROOT}", sys.executable, "-P"]
        return shlex.join([*python, "-m", "tests.e2e", action, "--folder", str(self.backend.folder)]) + " {node}"

    def _assert_alive(self) -> bool:
        """Fail if a process of the cluster has exited. Otherwise return True, for use in a wait condition."""
        if failure := self.backend.describe_dead_process():
            raise AssertionError(f"a process exited unexpectedly: {failure}")
        return True

    def _is_serving(self) -> bool:
        self._assert_alive()
        result = self.zktui("status", "-o", "json")
        if result.code != 0:
            return False
        (ensemble,) = result.json()["ensembles"]
        return ensemble["quorum"]["serving"] == self.members and all(m["ready"] for m in ensemble["members"])

    def stop(self) -> None:
        """Stop the cluster, unless it is an attached one."""
        if not self.attached:
            super().stop()


def require_real_nodes() -> None:
    """Skip the test, with the missing requirements, if real nodes cannot run here. May install small packages."""
    if os.environ.get(NODES_ENV) == KWOK:
        pytest.skip("NODES=kwok: real nodes are disabled")
    skip_if_unmet(requirements.check_real_nodes(log_progress))


def skip_if_unmet(requirement: RequirementCheck) -> None:
    """Skip the test if a requirement is missing. In CI, a skip counts as a failure."""
    if requirement.missing:
        pytest.skip(f"{requirement.name}: this machine lacks {'; '.join(requirement.missing)}")
