"""A running container, as seen by the commands that are executed in it."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from zktui.demo.kubelet.process import ChildProcess, ProcessSupervisor
from zktui.demo.kubelet.runtime import ExecStartError
from zktui.demo.kubelet.sandbox import NamespaceSandbox
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.kubelet.zk_start_script import ServerConfig
from zktui.demo.storage.unstructured import JsonObject, get_map

CONTAINER_STOPPED_MESSAGE = (
    "failed to exec in container: OCI runtime exec failed: exec failed: cannot exec in a stopped container"
)
"""The error message of runc."""


@dataclass(frozen=True)
class RunningContainer:
    """A running container. `server` is None if it runs no ZooKeeper.

    Without `sandbox`, its processes are ordinary host processes that only the demo cluster tells apart.
    """

    pod: JsonObject
    spec: JsonObject
    files: PodFileSystem
    ip: str
    hosts_file: Path
    server: ServerConfig | None
    main_process: ChildProcess
    started_at: float
    distribution: ZooKeeperDistribution
    supervisor: ProcessSupervisor
    sandbox: NamespaceSandbox | None = None

    async def spawn(
        self, command: Sequence[str], *, stdin: bool = False, env: dict[str, str] | None = None
    ) -> ChildProcess:
        """Start a host program next to the container's PID 1, with a separate stderr.

        Raise `OSError` if it cannot be started. Raise `ExecStartError` if PID 1 has exited: the program would then run
        on the host instead of in the container, where `pkill java` would hit every JVM.
        """
        if self.sandbox is not None:
            init_pid = self.main_process.init_pid
            if init_pid is None:
                raise ExecStartError(CONTAINER_STOPPED_MESSAGE)
            command = self.sandbox.wrap_exec(init_pid, command)
        return await self.supervisor.spawn(command, stdin=stdin, merge_stderr=False, env=env)

    @property
    def uid(self) -> int:
        return get_run_as_ids(self.pod, self.spec)[0]

    @property
    def gid(self) -> int:
        return get_run_as_ids(self.pod, self.spec)[1]

    @property
    def client_port(self) -> int:
        return self.server.client_port if self.server else 2181


def get_run_as_ids(pod: JsonObject, spec: JsonObject) -> tuple[int, int]:
    """Return the container's UID and GID: from its security context, else from the pod's, else those of root."""
    security_context = {**get_map(pod, "spec", "securityContext"), **get_map(spec, "securityContext")}
    return int(security_context.get("runAsUser", 0)), int(security_context.get("runAsGroup", 0))


@dataclass(frozen=True)
class CommandResult:
    """The output and exit code of a command."""

    stdout: str = ""
    stderr: str = ""
    exit_code: int = 0
