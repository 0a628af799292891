"""Isolation with Linux namespaces, so that a container's processes can see and signal only each other.

As in Kubernetes, each run of a container gets its own PID namespace and a matching `/proc`. A user namespace maps the
current user to the container's user. `unshare` and `nsenter` (util-linux) create and enter the namespaces, and the
kernel kills everything in them when their PID 1 exits. The network and the file system remain the host's (see
`network.py` and `volumes.py`).
"""

import asyncio
import os
import shlex
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from zktui.demo.kubelet import container_init
from zktui.demo.kubelet.linger import build_parent_script
from zktui.demo.kubelet.process import IS_LINUX, ChildProcess, ProcessSupervisor

USER_NAMES = {0: "root", 1000: "zookeeper"}
"""The users and groups that have a name in the official image, by ID."""

REAL_PROGRAMS = ("kill", "pgrep", "pkill", "ps")
"""The programs that really run in a container, if the host has them."""

CONTAINER_ENV = {"PATH": os.defpath, "LC_ALL": "C.UTF-8", "TZ": "UTC"}
"""A container's environment. With the host's, `ps` would truncate its lines to the width of the host's terminal."""

UNSHARE_FLAGS = ["--keep-caps", "--mount", "--pid"]
NSENTER_FLAGS = ["--user", "--preserve-credentials", "--mount", "--pid", "--"]

WAIT_SCRIPT = 'python=$1 first=$2; shift 2; exec 3>&2 2>/dev/null; "$python" -I -S "$first" $$ "$@" 2>&3 3>&-; exit $?'
"""A shell script that waits for PID 1 and exits with its code. Its own stderr is muted, to hide "Killed"."""

EXEC_AS_SCRIPT = "import os, sys; os.execvp(sys.argv[2], sys.argv[1:2] + sys.argv[3:])"
"""A Python script that runs a program under another argv[0], which is the name that `ps` shows."""

SELF_TEST_SCRIPT = """
for file do [ -r "$file" ] || { echo "the container user cannot read $file"; exit 1; }; done
other=$(find "$0" ! -writable | head -n 1)
[ -z "$other" ] || { echo "the container user cannot write $other"; exit 1; }
echo ready
exec sleep 60
"""
SELF_TEST_TIMEOUT = 20.0


@dataclass(frozen=True)
class NamespaceSandbox:
    """Builds the commands that create and enter namespaces. `passwd` is the user list that a container sees."""

    unshare: str
    nsenter: str
    passwd: Path

    def wrap_command(self, command: Sequence[str], uid: int, gid: int, title: str = "") -> list[str]:
        """Return a command that runs `command` as PID 1 of new namespaces, and exits with its code."""
        id_flags = [f"--map-user={uid}", f"--map-group={gid}"]
        unshare_argv = [self.unshare, *id_flags, *UNSHARE_FLAGS, "sh", "-c", WAIT_SCRIPT, "sh"]
        return [*unshare_argv, sys.executable, container_init.__file__, str(self.passwd), title or command[0], *command]

    def wrap_exec(self, init_pid: int, command: Sequence[str]) -> list[str]:
        """Return a command that runs `command` in the namespaces of the PID 1 whose host PID is `init_pid`."""
        return [self.nsenter, f"--target={init_pid}", *NSENTER_FLAGS, *command]

    def wrap_server(
        self,
        command: Sequence[str],
        title: str,
        shell: Sequence[str],
        private_dir: Path,
        uid: int,
        gid: int,
        linger: int = 0,
    ) -> list[str]:
        """Wrap a JVM command as `wrap_command` does, so that `ps` shows it as `title`.

        The real arguments go into a file in `private_dir`. `shell` is the command line of a shell that remains PID 1,
        and is empty if there is none. The shell forwards SIGTERM only if `linger` is set.
        """
        args_file = private_dir / "java.args"
        args_file.write_text("".join(f'"{_escape_java_arg(arg)}"\n' for arg in command[1:]))
        java_argv = [command[0], f"@{args_file}"]
        if not shell:
            return self.wrap_command(java_argv, uid, gid, title)
        script = private_dir / "command.sh"
        java = shlex.join([sys.executable, "-I", "-S", "-c", EXEC_AS_SCRIPT, title, *java_argv])
        script.write_text(build_parent_script(java, linger) if linger else f"{java}\nexit $?\n")
        return self.wrap_command(["sh", str(script)], uid, gid, " ".join(shell))


def _escape_java_arg(arg: str) -> str:
    """Escape an argument for use inside double quotes in a Java argument file."""
    return arg.replace("\\", "\\\\").replace('"', '\\"')


async def detect_sandbox(
    supervisor: ProcessSupervisor, state_dir: Path, required_paths: Sequence[Path]
) -> NamespaceSandbox | str:
    """Start a test container, and return the sandbox or the reason why this machine does not support one.

    The container's user must be able to write `state_dir` and read `required_paths`. That can fail even for root, which
    is an ordinary user inside the namespace.
    """
    unshare, nsenter, ps = (shutil.which(name) for name in ("unshare", "nsenter", "ps"))
    if not IS_LINUX or unshare is None or nsenter is None or ps is None:
        return "Linux, util-linux and procps are required"

    passwd = state_dir / "run" / "passwd"
    passwd.parent.mkdir(exist_ok=True)
    passwd.write_text("".join(f"{name}:x:{number}:{number}::/:/bin/sh\n" for number, name in USER_NAMES.items()))
    sandbox = NamespaceSandbox(unshare, nsenter, passwd)

    uid = 1000
    command = sandbox.wrap_command(["sh", "-c", SELF_TEST_SCRIPT, str(state_dir), *map(str, required_paths)], uid, uid)
    process = await supervisor.spawn(command, sandboxed=True)
    try:
        async with asyncio.timeout(SELF_TEST_TIMEOUT):
            lines = [line.decode(errors="replace") async for line in _read_until_ready(process)]
            if lines[-1:] != ["ready"]:
                return lines[-1] if lines else "unshare failed"
            return await _find_isolation_error(supervisor, sandbox, process) or sandbox
    except TimeoutError:
        return f"the self-test timed out after {SELF_TEST_TIMEOUT:g}s"
    finally:
        await process.stop(0)


async def _read_until_ready(process: ChildProcess):
    async for line in process.iter_lines():
        yield line
        if line == b"ready":
            return


async def _find_isolation_error(supervisor: ProcessSupervisor, sandbox: NamespaceSandbox, process: ChildProcess) -> str:
    """Return what is wrong with the process list inside the test container, or "" if it is correct."""
    if process.init_pid is None:
        return "cannot find the container's PID 1, because /proc does not list child processes"
    ps_process = await supervisor.spawn(sandbox.wrap_exec(process.init_pid, ["ps", "-ef"]), env=CONTAINER_ENV)
    lines = [line.decode(errors="replace") async for line in ps_process.iter_lines()]

    rows = [line.split()[:3] for line in lines]
    # The rows are the header, PID 1 and ps itself.
    if len(rows) == 3 and rows[0] == ["UID", "PID", "PPID"] and rows[1] == ["zookeep+", "1", "0"]:
        return ""
    return lines[-1] if await ps_process.wait() and lines else "ps shows processes from outside the container"
