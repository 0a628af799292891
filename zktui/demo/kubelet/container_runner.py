"""The lifecycle of one container: start, probes, restarts with back-off, stop, and its containerStatus."""

import asyncio
import contextlib
import logging
import shutil
import signal
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path, PurePosixPath

from zktui.demo.certificates import CertificateAuthority
from zktui.demo.kubelet.container import RunningContainer, get_run_as_ids
from zktui.demo.kubelet.container_log import ContainerLog
from zktui.demo.kubelet.linger import build_parent_script, get_idle_linger, get_script_linger
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.kubelet.prober import run_probe_loop
from zktui.demo.kubelet.process import ChildProcess, ProcessSupervisor
from zktui.demo.kubelet.sandbox import NamespaceSandbox
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_custom_config import (
    ZOO_CFG_ANNOTATION,
    CustomLauncher,
    has_custom_config,
    is_server_container,
)
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.kubelet.zk_start_script import (
    InvalidCommandError,
    ServerConfig,
    StartScriptLauncher,
    get_container_argv,
    is_start_command,
    keeps_shell,
    parse_start_command,
)
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import JsonObject, get_map, get_meta, get_name, get_namespace

log = logging.getLogger(__name__)
INITIAL_BACKOFF = 10.0
MAX_BACKOFF = 300.0
BACKOFF_RESET_AFTER = 600.0
"""The kubelet's first and longest restart delay, and the run time that resets the back-off, in seconds."""


@dataclass(frozen=True)
class KubeletDeps:
    """The dependencies that all pods of the cluster share. `root` is the state directory."""

    store: ObjectStore
    events: EventRecorder
    network: ClusterNetwork
    supervisor: ProcessSupervisor
    distribution: ZooKeeperDistribution
    root: Path
    sandbox: NamespaceSandbox | None = None

    @cached_property
    def certificate_authority(self) -> CertificateAuthority:
        """The CA that issues the certificates of all servers."""
        return CertificateAuthority()


SLEEP_SCRIPT = """trap '' TERM; exec "$0" "$1\""""
PAUSE_SCRIPT = """trap 'kill $!; exit 0' TERM; "$0" "$1" & wait $!"""
"""A container's PID 1 has no default signal handlers, so `sleep` ends only on SIGKILL. `pause` handles SIGTERM."""


def _build_idle_command(script: str, seconds: str = str(2**31 - 1)) -> list[str]:
    """Build a command that does nothing for `seconds`."""
    return ["sh", "-c", script, shutil.which("sleep") or "/bin/sleep", seconds]


class ImagePullError(Exception):
    """The container needs a program that the demo cluster does not have."""


class ContainerRunner:
    """Runs one container until `stop`. `on_status_change` is called whenever the container's status changes."""

    def __init__(
        self,
        deps: KubeletDeps,
        pod: JsonObject,
        spec: JsonObject,
        files: PodFileSystem,
        ip: str,
        hosts_file: Path,
        on_status_change: Callable[[], None],
    ) -> None:
        self._deps = deps
        self._pod = pod
        self.spec = spec
        self._files = files
        self._ip = ip
        self._hosts_file = hosts_file
        self._on_status_change = on_status_change
        self._state: JsonObject = {"waiting": {"reason": "ContainerCreating"}}
        self._last_state: JsonObject = {}
        self._restart_count = 0
        self._started = self._ready = False
        self._container_id = ""
        self._stopping = asyncio.Event()
        self._powered = asyncio.Event()
        self._powered.set()
        self._kill_deadline = float("inf")
        self._killed_by_probe = False
        self.log: ContainerLog | None = None
        self.previous_log: ContainerLog | None = None
        """The log of the container in `lastState`. During CrashLoopBackOff, this is the same as `log`."""
        self.container: RunningContainer | None = None

    @property
    def name(self) -> str:
        return self.spec["name"]

    def build_status(self) -> JsonObject:
        """Build the `v1.ContainerStatus`."""
        return {
            "name": self.name,
            "state": self._state,
            "lastState": self._last_state,
            "ready": self._ready,
            "started": self._started,
            "restartCount": self._restart_count,
            "image": self.spec.get("image", ""),
            "imageID": f"rehearsal://{self.spec.get('image', '')}" if self._container_id else "",
            **({"containerID": self._container_id} if self._container_id else {}),
        }

    def _record_event(self, reason: str, message: str, event_type: str = "Normal") -> None:
        node = get_map(self._pod, "spec")["nodeName"]
        field_path = f"spec.containers{{{self.name}}}"
        self._deps.events.record(
            self._pod, event_type, reason, message, component="kubelet", host=node, field_path=field_path
        )

    # -- lifecycle -------------------------------------------------------------------------------------

    async def run(self) -> None:
        """Run and restart the container until it is stopped, or exits and the pod's restartPolicy forbids a restart."""
        backoff = 0.0
        restart_policy = get_map(self._pod, "spec").get("restartPolicy", "Always")
        while not self._stopping.is_set():
            if backoff:
                await self._back_off(backoff)
                if self._stopping.is_set():
                    break
            if not self._powered.is_set() and not await self._wait_for_power():
                break

            started_at = time.monotonic()
            exit_code = await self._run_once()
            if not self._powered.is_set():
                backoff = 0.0
                continue
            if exit_code is None or self._stopping.is_set():
                break
            if restart_policy == "Never" or (restart_policy == "OnFailure" and exit_code == 0):
                break

            # The first restart is immediate, and a long run resets the back-off.
            long_run = time.monotonic() - started_at > BACKOFF_RESET_AFTER
            if self._restart_count == 0 or long_run:
                backoff = 0.0
            else:
                backoff = min(max(backoff * 2, INITIAL_BACKOFF), MAX_BACKOFF)

        self._on_status_change()

    async def _wait_for_power(self) -> bool:
        """Wait until the node is powered on. Return False if the container is stopped in the meantime."""
        waiters = {asyncio.ensure_future(self._powered.wait()), asyncio.ensure_future(self._stopping.wait())}
        await asyncio.wait(waiters, return_when=asyncio.FIRST_COMPLETED)
        for waiter in waiters:
            waiter.cancel()
        return not self._stopping.is_set()

    def set_power(self, *, on: bool) -> None:
        """Power the container on or off. Off kills the process at once and prevents restarts."""
        if on:
            self._powered.set()
            return
        self._powered.clear()
        if self.container is not None:
            self.container.main_process.send_signal(signal.SIGKILL)

    async def _back_off(self, backoff: float) -> None:
        pod_desc = f"{get_name(self._pod)}_{get_namespace(self._pod)}({get_meta(self._pod)['uid']})"
        message = f"back-off {backoff:.0f}s restarting failed container={self.name} pod={pod_desc}"
        self._move_to_last_state()
        self._state = {"waiting": {"reason": "CrashLoopBackOff", "message": message}}
        self._record_event("BackOff", f"Back-off restarting failed container {self.name} in pod {pod_desc}", "Warning")
        self._on_status_change()
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._stopping.wait(), backoff)

    async def _run_once(self) -> int | None:
        """Run the container once and return its exit code, or None if it was stopped before it could start."""
        self._move_to_last_state()
        if self._last_state:
            self._restart_count += 1
        process = await self._start_with_retry()
        if process is None:
            return None

        started_at = format_now()
        self._killed_by_probe = False
        self._state = {"running": {"startedAt": started_at}}
        self._started = not self.spec.get("startupProbe")
        self._ready = self._started and not self.spec.get("readinessProbe")
        self._record_event("Started", "Container started")
        self._on_status_change()

        exit_code = await self._supervise(process)
        self._ready = self._started = False
        reason = "Completed" if exit_code == 0 else "Error"
        terminated = {
            "exitCode": exit_code,
            "reason": reason,
            "startedAt": started_at,
            "finishedAt": format_now(),
            "containerID": self._container_id,
        }
        self._state = {"terminated": terminated}
        if self.previous_log is not None:
            self.previous_log.delete()  # The kubelet keeps only one dead container.
        self._on_status_change()
        return exit_code

    def _move_to_last_state(self) -> None:
        """Make a terminated container the previous one."""
        if "terminated" in self._state:
            self._last_state = self._state
            self.previous_log = self.log

    async def _start_with_retry(self) -> ChildProcess | None:
        """Start the process, retrying on failure. Return None if the container is stopped first."""
        while not self._stopping.is_set():
            try:
                return await self._start()
            except ImagePullError as exc:
                self._set_waiting("ErrImagePull", f'Failed to pull image "{self.spec.get("image")}": {exc}', str(exc))
                retry_after = None
            except OSError as exc:
                self._set_waiting("CreateContainerError", f"Error: {exc.strerror}", str(exc.strerror))
                retry_after = INITIAL_BACKOFF
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._stopping.wait(), retry_after)
        return None

    def _set_waiting(self, reason: str, event_message: str, status_message: str) -> None:
        self._state = {"waiting": {"reason": reason, "message": status_message}}
        self._record_event("Failed", event_message, "Warning")
        self._on_status_change()

    async def _supervise(self, process: ChildProcess) -> int:
        """Copy the output and run the probes until the process exits. Return its exit code."""
        assert self.log is not None and self.container is not None
        copy_task = asyncio.ensure_future(self._copy_output(process, self.log))
        probe_task = asyncio.ensure_future(self._run_probes(self.container))
        try:
            return await self._wait_for_exit(process)
        finally:
            self.container = None
            probe_task.cancel()
            for result in await asyncio.gather(copy_task, probe_task, return_exceptions=True):
                if isinstance(result, Exception):
                    log.error("container %s of %s", self.name, get_name(self._pod), exc_info=result)
            self.log.close()

    async def _wait_for_exit(self, process: ChildProcess) -> int:
        exited = asyncio.ensure_future(process.wait())
        stopping = asyncio.ensure_future(self._stopping.wait())
        await asyncio.wait({exited, stopping}, return_when=asyncio.FIRST_COMPLETED)
        stopping.cancel()
        if exited.done():
            return exited.result()
        # A later stop() may shorten the grace period during this wait.
        return await process.stop_by(lambda: self._kill_deadline)

    async def _copy_output(self, process: ChildProcess, log: ContainerLog) -> None:
        async for line in process.iter_lines():
            log.append(line)

    def stop(self, grace: float) -> None:
        """Ask the container to exit within `grace` seconds. A later call can only shorten the grace period."""
        self._kill_deadline = min(self._kill_deadline, time.monotonic() + grace)
        if self.container is not None and not self._stopping.is_set():
            self._record_event("Killing", f"Stopping container {self.name}")
        self._stopping.set()

    # -- starting ----------------------------------------------------------------------------------------

    async def _start(self) -> ChildProcess:
        """Start the process. A rejected command becomes a process that prints the reason and fails."""
        self._files.reset_rootfs(self.spec)
        server: ServerConfig | None = None
        try:
            command, server = self._resolve_command()
        except InvalidCommandError as exc:
            command = ["sh", "-c", 'echo "$0" >&2; exit 2', str(exc)]

        self._record_event("Pulled", f'Container image "{self.spec.get("image")}" already present on machine')
        self._open_new_log()
        process = await self._start_process(command, server)
        self._container_id = f"rehearsal://{uuid.uuid4().hex}"
        self._record_event("Created", "Container created")
        self.container = RunningContainer(
            pod=self._pod,
            spec=self.spec,
            files=self._files,
            ip=self._ip,
            hosts_file=self._hosts_file,
            server=server,
            main_process=process,
            started_at=time.time(),
            distribution=self._deps.distribution,
            supervisor=self._deps.supervisor,
            sandbox=self._deps.sandbox,
        )
        return process

    async def _start_process(self, command: list[str], server: ServerConfig | None) -> ChildProcess:
        """Start the process, in its own namespaces if available. There, a wrapping shell is kept as PID 1."""
        shell = server.get_shell_command(self.spec) if server is not None else []
        linger = server.linger if server is not None else 0
        sandbox = self._deps.sandbox
        cwd = self._files.pod_dir
        if sandbox is None:
            return await self._deps.supervisor.spawn(
                command, cwd=cwd, ignores_sigterm=bool(shell) and not linger, linger=linger
            )

        uid, gid = get_run_as_ids(self._pod, self.spec)
        if server is None:
            wrapped = sandbox.wrap_command(command, uid, gid)
        else:
            private_dir = self._files.get_private_dir(self.spec)
            title = server.format_command_line(self.spec)
            wrapped = sandbox.wrap_server(
                command, title=title, shell=shell, private_dir=private_dir, uid=uid, gid=gid, linger=linger
            )
        return await self._deps.supervisor.spawn(wrapped, cwd=cwd, sandboxed=True)

    def _resolve_command(self) -> tuple[list[str], ServerConfig | None]:
        if linger := get_idle_linger(self.spec):
            return _build_idle_command(build_parent_script('"$0" "$1"', linger)), None
        if has_custom_config(self._pod):
            if not is_server_container(self._pod, self.spec):
                return _build_idle_command(PAUSE_SCRIPT), None
            custom_launcher = CustomLauncher(
                pod=self._pod,
                container=self.spec,
                files=self._files,
                ip=self._ip,
                hosts_file=self._hosts_file,
                authority=self._deps.certificate_authority,
            )
            return custom_launcher.prepare(self._deps.distribution)

        argv = get_container_argv(self.spec)
        program = PurePosixPath(argv[0]).name if argv else ""
        image = PurePosixPath(str(self.spec.get("image", ""))).name
        if is_start_command(argv):
            return self._prepare_start_script(argv)
        if program == "sleep" and len(argv) == 2:
            return _build_idle_command(SLEEP_SCRIPT, argv[1]), None
        if not argv and image.startswith("pause"):
            return _build_idle_command(PAUSE_SCRIPT), None
        raise ImagePullError(
            "the demo cluster runs only start-zookeeper, sleep and pause. "
            f"To run a ZooKeeper server with any other image, set the annotation {ZOO_CFG_ANNOTATION}"
        )

    def _prepare_start_script(self, argv: list[str]) -> tuple[list[str], ServerConfig]:
        """Write the files of a `start-zookeeper` server, and return its JVM command and its configuration."""
        config = parse_start_command(self._pod, argv)
        if not keeps_shell(self.spec):
            config = replace(config, linger=get_script_linger(self.spec, self._files, argv[0]))
        launcher = StartScriptLauncher(
            config, pod=self._pod, container=self.spec, files=self._files, ip=self._ip, hosts_file=self._hosts_file
        )
        launcher.write_files()
        return launcher.build_command(self._deps.distribution), config

    def _open_new_log(self) -> None:
        """Start a new log, and delete the log of an attempt that failed to start."""
        if self.log is not None and self.log is not self.previous_log:
            self.log.delete()
        log_dir = self._deps.root / "logs" / get_meta(self._pod)["uid"] / self.name
        self.log = ContainerLog(log_dir / f"{self._restart_count}.log")

    # -- probes ------------------------------------------------------------------------------------------

    async def _run_probes(self, container: RunningContainer) -> None:
        """Run the startup probe until it passes, then the readiness and liveness probes concurrently."""
        startup = self.spec.get("startupProbe")
        if startup:
            passed = asyncio.Event()
            on_result = self._make_startup_callback(passed)
            startup_task = asyncio.ensure_future(run_probe_loop(startup, container, on_result))
            try:
                await passed.wait()
            finally:
                startup_task.cancel()
            self._started = True
            self._ready = not self.spec.get("readinessProbe")
            self._on_status_change()

        async with asyncio.TaskGroup() as group:
            if self.spec.get("readinessProbe"):
                group.create_task(run_probe_loop(self.spec["readinessProbe"], container, self._on_readiness_result))
            if self.spec.get("livenessProbe"):
                group.create_task(run_probe_loop(self.spec["livenessProbe"], container, self._on_liveness_result))

    def _make_startup_callback(self, passed: asyncio.Event) -> Callable[[bool, bool, str], None]:
        def on_result(ok: bool, threshold_reached: bool, output: str) -> None:
            if ok and threshold_reached:
                passed.set()
            elif not ok:
                self._on_probe_failure("Startup", threshold_reached, output)

        return on_result

    def _on_readiness_result(self, ok: bool, threshold_reached: bool, output: str) -> None:
        if not ok:
            self._record_event("Unhealthy", f"Readiness probe failed: {output}", "Warning")
        if threshold_reached and ok != self._ready:
            self._ready = ok
            self._on_status_change()

    def _on_liveness_result(self, ok: bool, threshold_reached: bool, output: str) -> None:
        if not ok:
            self._on_probe_failure("Liveness", threshold_reached, output)

    def _on_probe_failure(self, probe_type: str, threshold_reached: bool, output: str) -> None:
        """Record a failed startup or liveness probe. At the failure threshold, kill the container to restart it."""
        self._record_event("Unhealthy", f"{probe_type} probe failed: {output}", "Warning")
        if threshold_reached and not self._killed_by_probe and self.container is not None:
            self._killed_by_probe = True
            message = f"Container {self.name} failed {probe_type.lower()} probe, will be restarted"
            self._record_event("Killing", message)
            grace = float(get_map(self._pod, "spec").get("terminationGracePeriodSeconds") or 30)
            self._kill_task = asyncio.ensure_future(self.container.main_process.stop(grace))
