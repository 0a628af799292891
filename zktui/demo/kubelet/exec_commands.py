"""The commands that `kubectl exec` can run in a demo container.

A container has only a few directories instead of its own file system, so most commands are emulated from those. With
Linux namespaces (`sandbox.py`), the commands that list and signal processes are real and see only the container's
processes. Without namespaces, they are emulated too. `zkCli.sh` is ZooKeeper's real client. Any other command fails as
in a container that lacks the program. User input is never run by the host's shell.
"""

import asyncio
import os
import posixpath
import shutil
import signal
import stat
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from pathlib import Path, PurePosixPath

from zktui.demo.kubelet import exec_coreutils, exec_file_filters, exec_netcat, exec_shell, four_letter
from zktui.demo.kubelet.container import CommandResult, RunningContainer
from zktui.demo.kubelet.exec_file_filters import BYTE_ENCODING
from zktui.demo.kubelet.network import get_pod_fqdn
from zktui.demo.kubelet.process import ChildProcess
from zktui.demo.kubelet.runtime import ExecProcess, ExecStartError
from zktui.demo.kubelet.sandbox import CONTAINER_ENV, REAL_PROGRAMS
from zktui.demo.kubelet.zk_start_script import InvalidCommandError, is_shell_script, unwrap_shell

CLI_JVM_FLAGS = ("-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-XX:-UsePerfData")
CLI_LOGBACK_CONFIG = (
    '<configuration><appender name="E" class="ch.qos.logback.core.ConsoleAppender"><target>System.err</target>'
    "<encoder><pattern>%d{ISO8601} - %-5p [%t:%C{1}@%L] - %m%n</pattern></encoder></appender>"
    '<root level="WARN"><appender-ref ref="E"/></root></configuration>\n'
)
FILE_OWNER = "zookeeper"
OPTIONAL_SCRIPTS = ("zookeeper-ready",)


async def start_command(
    container: RunningContainer, argv: list[str], stdin: AsyncIterator[bytes] | None = None
) -> ExecProcess:
    """Start `argv` in the container. Raise `ExecStartError` for an unknown program."""
    if pipeline := exec_netcat.parse_pipeline(argv):
        return FinishedProcess(await exec_netcat.run_pipeline(container, pipeline))
    if (result := await _run_script(container, argv)) is not None:
        return FinishedProcess(_decode(result))

    try:
        unwrapped = unwrap_shell(argv)
    except InvalidCommandError as exc:
        return FinishedProcess(CommandResult(stderr=f"{exc}\n", exit_code=2))
    return await _start_program(container, unwrapped, stdin, through_shell=unwrapped != argv)


async def _start_program(
    container: RunningContainer, argv: list[str], stdin: AsyncIterator[bytes] | None, *, through_shell: bool
) -> ExecProcess:
    """Start one real or emulated program. A missing one raises `ExecStartError`, unless a shell reports it."""
    program = argv[0] if argv else ""
    args = argv[1:]
    name = PurePosixPath(program).name
    if (result := exec_file_filters.run_filter(container, [name, *args], stdin="")) is not None:
        return FinishedProcess(_decode(result))

    if name == "zkCli.sh":
        return await _start_zk_cli(container, args, stdin)
    if container.sandbox is not None and name in REAL_PROGRAMS and shutil.which(name):
        process = await container.spawn([name, *args], stdin=stdin is not None, env=CONTAINER_ENV)
        return SpawnedProcess(process, stdin)

    if name in ("sh", "bash"):
        message = f"{name}: the demo cluster's shell only runs {name} -c COMMAND\n"
        return FinishedProcess(CommandResult(stderr=message, exit_code=2))
    if name in EMULATED_COMMANDS and _is_installed(container, argv):
        return FinishedProcess(await EMULATED_COMMANDS[name](container, args))

    if through_shell:
        return FinishedProcess(CommandResult(stderr=f"sh: 1: {program}: not found\n", exit_code=127))
    raise ExecStartError(_describe_missing_program(program))


async def _run_script(container: RunningContainer, argv: list[str]) -> CommandResult | None:
    """Run `sh -c SCRIPT`. Return None for anything else, for unsupported syntax, and for a single program."""
    if not is_shell_script(argv):
        return None
    shell = exec_shell.Shell(partial(_run_program, container), partial(exec_file_filters.expand_glob, container))
    try:
        script = exec_shell.parse_script(argv[2])
        if exec_shell.is_single_command(script):
            return None
        return await shell.run(script, parameters=argv[3:] or argv[:1])
    except exec_shell.UnsupportedScriptError:
        return None


async def _run_program(container: RunningContainer, argv: list[str], stdin: str) -> CommandResult:
    """Run one command of a script to its end. Input and output have one character for each byte."""
    if (result := exec_file_filters.run_filter(container, argv, stdin)) is not None:
        return result
    try:
        process = await start_command(container, argv)
    except ExecStartError:
        return CommandResult(stderr=f"sh: 1: {argv[0]}: not found\n", exit_code=127)

    async def read(stream: AsyncIterator[bytes]) -> str:
        return b"".join([chunk async for chunk in stream]).decode(BYTE_ENCODING)

    try:
        stdout, stderr = await asyncio.gather(read(process.stdout), read(process.stderr))
    except asyncio.CancelledError:
        process.kill()
        raise
    return CommandResult(stdout, stderr, await process.wait())


def _decode(result: CommandResult) -> CommandResult:
    """Convert output with one character for each byte to text."""

    def to_text(output: str) -> str:
        return output.encode(BYTE_ENCODING, "replace").decode(errors="replace")

    return CommandResult(to_text(result.stdout), to_text(result.stderr), result.exit_code)


def _is_installed(container: RunningContainer, argv: list[str]) -> bool:
    """Return whether the program exists. System programs always do, but a script must be in the container's files."""
    name = argv[0] if argv else ""
    if PurePosixPath(name).name not in OPTIONAL_SCRIPTS:
        return True
    return container.files.to_host_path(container.spec, name if "/" in name else f"/usr/bin/{name}").is_file()


def _describe_missing_program(name: str) -> str:
    """Return the error that containerd and runc report for a missing executable."""
    return (
        f'failed to exec in container: failed to start exec "{uuid.uuid4().hex}{uuid.uuid4().hex}": OCI runtime exec '
        f'failed: exec failed: unable to start container process: exec: "{name}": executable file not found in $PATH'
    )


class FinishedProcess:
    """An `ExecProcess` whose output and exit code are already known."""

    def __init__(self, result: CommandResult) -> None:
        self._result = result

    @property
    def stdout(self) -> AsyncIterator[bytes]:
        return _yield_once(self._result.stdout)

    @property
    def stderr(self) -> AsyncIterator[bytes]:
        return _yield_once(self._result.stderr)

    async def wait(self) -> int:
        return self._result.exit_code

    def kill(self) -> None:
        """Do nothing, because the command has already finished."""


async def _yield_once(text: str) -> AsyncIterator[bytes]:
    if text:
        yield text.encode()


class SpawnedProcess:
    """An `ExecProcess` that is backed by a real process."""

    def __init__(self, process: ChildProcess, stdin: AsyncIterator[bytes] | None) -> None:
        self._process = process
        self._stdin_task = asyncio.ensure_future(process.feed_stdin(stdin)) if stdin is not None else None

    @property
    def stdout(self) -> AsyncIterator[bytes]:
        return self._process.iter_chunks()

    @property
    def stderr(self) -> AsyncIterator[bytes]:
        return self._process.iter_chunks(stderr=True)

    async def wait(self) -> int:
        code = await self._process.wait()
        if self._stdin_task is not None:
            self._stdin_task.cancel()
        return code

    def kill(self) -> None:
        self._process.send_signal(signal.SIGKILL)


async def _start_zk_cli(
    container: RunningContainer, args: list[str], stdin: AsyncIterator[bytes] | None
) -> ExecProcess:
    """Start ZooKeeper's own CLI, connected to this pod's server unless `-server` names another."""
    logback = container.files.pod_dir / "zkcli-logback.xml"
    if not logback.exists():
        logback.write_text(CLI_LOGBACK_CONFIG)

    server = f"{container.ip}:{container.client_port}"
    if "-server" in args[:-1]:
        index = args.index("-server") + 1
        address = args[index].replace("localhost:", f"{container.ip}:").replace("127.0.0.1:", f"{container.ip}:")
        args = [*args[:index], address, *args[index + 1 :]]
    else:
        args = ["-server", server, *args]

    process = await container.spawn(
        [
            str(container.distribution.java),
            *CLI_JVM_FLAGS,
            *container.distribution.cds_flags,
            f"-Djdk.net.hosts.file={container.hosts_file}",
            f"-Dlogback.configurationFile={logback}",
            "-cp",
            container.distribution.classpath,
            "org.apache.zookeeper.ZooKeeperMain",
            *args,
        ],
        stdin=stdin is not None,
    )
    return SpawnedProcess(process, stdin)


# -- emulated programs ---------------------------------------------------------------------------------


async def _run_hostname(container: RunningContainer, args: list[str]) -> CommandResult:
    host, _, domain = get_pod_fqdn(container.pod).partition(".")
    match args:
        case [] | ["-s"]:
            return CommandResult(f"{host}\n")
        case ["-f"] | ["--fqdn"]:
            return CommandResult(f"{host}.{domain}\n" if domain else f"{host}\n")
        case ["-d"]:
            return CommandResult(f"{domain}\n")
        case ["-i"] | ["-I"]:
            return CommandResult(f"{container.ip}\n")
        case _:
            return CommandResult(stderr=f"hostname: invalid option -- '{args[0].lstrip('-')}'\n", exit_code=1)


async def _run_readlink(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `readlink -f PATH`. A demo container has no symbolic links."""
    if len(args) != 2 or args[0] != "-f":
        return CommandResult(stderr="readlink: the demo cluster supports only readlink -f PATH\n", exit_code=1)
    exists = container.files.to_host_path(container.spec, args[1]).exists()
    return CommandResult(f"{posixpath.normpath(args[1])}\n") if exists else CommandResult(exit_code=1)


async def _run_test(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `test -d PATH`, `test -f PATH` and `test -w PATH`."""
    if len(args) != 2 or args[0] not in ("-d", "-f", "-w"):
        return CommandResult(stderr="test: the demo cluster supports only -d, -f and -w with a path\n", exit_code=2)
    path = container.files.to_host_path(container.spec, args[1])
    is_true = {"-d": path.is_dir(), "-f": path.is_file(), "-w": os.access(path, os.W_OK)}[args[0]]
    return CommandResult(exit_code=0 if is_true else 1)


async def _run_stat(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `stat -L -c %Y FILE...`, which prints each file's modification time."""
    if args[:3] != ["-L", "-c", "%Y"]:
        return CommandResult(stderr="stat: the demo cluster supports only stat -L -c %Y FILE\n", exit_code=1)
    out = ""
    err = ""
    for name in args[3:]:
        path = container.files.to_host_path(container.spec, name)
        if path.exists():
            out += f"{int(path.stat().st_mtime)}\n"
        else:
            err += f"stat: cannot statx '{name}': No such file or directory\n"
    return CommandResult(out, err, exit_code=1 if err else 0)


async def _run_ls(container: RunningContainer, args: list[str]) -> CommandResult:
    options = "".join(arg[1:] for arg in args if arg.startswith("-"))
    names = [arg for arg in args if not arg.startswith("-")] or ["/"]
    if "t" in options:
        names.sort(key=lambda name: -_get_mtime(container.files.to_host_path(container.spec, name)))

    out = ""
    err = ""
    for name in names:
        path = container.files.to_host_path(container.spec, name)
        if not path.exists():
            err += f"ls: cannot access '{name}': No such file or directory\n"
        elif "d" in options or path.is_file():
            out += _format_ls_line(path, name, options)
        else:
            if len(names) > 1:
                out += f"{name}:\n"
            for entry in sorted(path.iterdir()):
                if "a" in options or not entry.name.startswith("."):
                    out += _format_ls_line(entry, entry.name, options)
    return CommandResult(out, err, exit_code=2 if err else 0)


def _format_ls_line(path: Path, label: str, options: str) -> str:
    size = f"{path.stat().st_blocks // 2} " if "s" in options else ""
    text = _format_long_entry(path, label) if "l" in options else label
    return f"{size}{text}\n"


def _get_mtime(path: Path) -> float:
    return path.stat().st_mtime if path.exists() else 0.0


def _format_long_entry(path: Path, label: str) -> str:
    """Format a line of `ls -l`. Because of fsGroup, the files belong to the pod's user."""
    file_stat = path.stat()
    mtime = time.strftime("%b %e %H:%M", time.gmtime(file_stat.st_mtime))
    mode = stat.filemode(file_stat.st_mode)
    return f"{mode} {file_stat.st_nlink} {FILE_OWNER} {FILE_OWNER} {file_stat.st_size:>6} {mtime} {label}"


async def _run_touch(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `touch FILE...`."""
    err = ""
    for name in args:
        path = container.files.to_host_path(container.spec, name)
        if container.files.is_read_only(container.spec, name):
            err += f"touch: cannot touch '{name}': Read-only file system\n"
        elif not path.parent.is_dir():
            err += f"touch: cannot touch '{name}': No such file or directory\n"
        else:
            path.touch()
    return CommandResult(stderr=err, exit_code=1 if err else 0)


async def _run_cp(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `cp SOURCE TARGET` for one file."""
    if len(args) != 2:
        return CommandResult(stderr="cp: the demo cluster supports only cp SOURCE DEST\n", exit_code=1)
    source, target = (container.files.to_host_path(container.spec, name) for name in args)
    if not source.is_file():
        return CommandResult(stderr=f"cp: cannot stat '{args[0]}': No such file or directory\n", exit_code=1)
    if container.files.is_read_only(container.spec, args[1]):
        return CommandResult(stderr=f"cp: cannot create regular file '{args[1]}': Read-only file system\n", exit_code=1)
    if not target.parent.is_dir():
        return CommandResult(
            stderr=f"cp: cannot create regular file '{args[1]}': No such file or directory\n", exit_code=1
        )
    target.write_bytes(source.read_bytes())
    return CommandResult()


async def _run_rm(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `rm [-f] FILE...`, without support for directories."""
    forced = "-f" in args
    err = ""
    names = [arg for arg in args if not arg.startswith("-")]
    for name in names:
        path = container.files.to_host_path(container.spec, name)
        if not path.exists():
            if not forced:
                err += f"rm: cannot remove '{name}': No such file or directory\n"
        elif container.files.is_read_only(container.spec, name):
            err += f"rm: cannot remove '{name}': Read-only file system\n"
        elif path.is_dir():
            err += f"rm: cannot remove '{name}': Is a directory\n"
        else:
            path.unlink()
    return CommandResult(stderr=err, exit_code=1 if err else 0)


async def _run_echo(_container: RunningContainer, args: list[str]) -> CommandResult:
    return CommandResult(" ".join(args) + "\n")


async def _run_pkill(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `pkill [-SIGNAL] java`, which signals only the container's own process."""
    signum = signal.SIGTERM
    if args and args[0].startswith("-"):
        name = args[0].lstrip("-").removeprefix("SIG")
        matches = [sig for sig in signal.Signals if name in (sig.name.removeprefix("SIG"), str(sig.value))]
        if not matches:
            return CommandResult(stderr=f"pkill: invalid option -- '{name}'\n", exit_code=2)
        signum = matches[0]
        args = args[1:]

    if args != ["java"] or container.server is None or not container.main_process.is_running:
        return CommandResult(exit_code=1)
    if signum in (signal.SIGKILL, signal.SIGSTOP) and exec_coreutils.list_processes(container)[1] == "java":
        return CommandResult()  # the kernel shields PID 1 from these signals when they come from its own namespace
    container.main_process.send_signal(signum)
    return CommandResult()


async def _run_kill(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `kill PID` for a process that `ps` shows."""
    if len(args) != 1 or not args[0].isdigit():
        return CommandResult(stderr="kill: the demo cluster supports only one PID\n", exit_code=1)

    pid = int(args[0])
    processes = exec_coreutils.list_processes(container)
    if pid not in processes:
        return CommandResult(stderr=f"kill: ({args[0]}): No such process\n", exit_code=1)
    # PID 1 has no default signal handlers, so a shell there survives SIGTERM unless it has a trap for it.
    if container.main_process.is_running and processes[pid] == "java":
        container.main_process.send_signal(signal.SIGTERM)
    elif pid == 1 and container.server is not None and container.server.linger:
        container.main_process.terminate()
    return CommandResult()


async def _run_zookeeper_ready(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `zookeeper-ready PORT [serving]`.

    The one-argument form comes from the Kubernetes tutorial, and succeeds on any reply to `ruok`. That includes the
    rejection from a server that does not whitelist `ruok`. With `serving`, the reply to `srvr` must have a Mode.
    """
    if not args or not args[0].isdigit() or len(args) > 2:
        return CommandResult(stderr="zookeeper-ready: usage: zookeeper-ready PORT [serving]\n", exit_code=2)

    serving = args[1:] == ["serving"]
    command = "srvr" if serving else "ruok"
    try:
        reply = await four_letter.send_command(container.ip, int(args[0]), command)
    except OSError:
        return CommandResult(stderr=f"zookeeper-ready: port {args[0]}: Connection refused\n", exit_code=1)
    if serving:
        mode = four_letter.parse_mode(reply)
        return CommandResult(exit_code=0) if mode in four_letter.SERVING_MODES else CommandResult(reply, exit_code=1)
    return CommandResult(exit_code=0) if reply else CommandResult(exit_code=1)


async def _run_zk_server(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `zkServer.sh [--config DIR] status`."""
    path = container.server.config_path if container.server is not None else ""
    if args[:1] == ["--config"]:
        path = "".join(args[1:2]) + "/zoo.cfg"
        args = args[2:]
    if args[:1] != ["status"] or container.server is None:
        return CommandResult(stderr="zkServer.sh: the demo cluster supports only status\n", exit_code=1)

    config_line = f"Using config: {path}\n"
    if not container.files.to_host_path(container.spec, path).is_file():
        return CommandResult(stderr=f"{config_line}grep: {path}: No such file or directory\n", exit_code=1)
    try:
        mode = four_letter.parse_mode(await four_letter.send_command(container.ip, container.client_port, "srvr"))
    except OSError:
        mode = ""
    if not mode:
        return CommandResult(
            stderr=config_line + "Error contacting service. It is probably not running.\n", exit_code=1
        )
    return CommandResult(f"Client port found: {container.client_port}. Mode: {mode}\n", config_line)


async def _run_true(_container: RunningContainer, _args: list[str]) -> CommandResult:
    return CommandResult()


async def _run_false(_container: RunningContainer, _args: list[str]) -> CommandResult:
    return CommandResult(exit_code=1)


EMULATED_COMMANDS: dict[str, Callable[[RunningContainer, list[str]], Awaitable[CommandResult]]] = {
    "cp": _run_cp,
    "df": exec_coreutils.run_df,
    "du": exec_coreutils.run_du,
    "echo": _run_echo,
    "false": _run_false,
    "getent": exec_coreutils.run_getent,
    "hostname": _run_hostname,
    "id": exec_coreutils.run_id,
    "kill": _run_kill,
    "ls": _run_ls,
    "pkill": _run_pkill,
    "ps": exec_coreutils.run_ps,
    "readlink": _run_readlink,
    "rm": _run_rm,
    "stat": _run_stat,
    "test": _run_test,
    "timeout": exec_netcat.run_socket_test,
    "touch": _run_touch,
    "true": _run_true,
    "wait": _run_true,
    "zkServer.sh": _run_zk_server,
    "zookeeper-ready": _run_zookeeper_ready,
}
