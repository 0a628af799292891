"""The child processes of the demo cluster's containers, which cannot outlive this process.

On Linux, the kernel kills a child when its parent dies for any reason (`PR_SET_PDEATHSIG`). On other systems, a
watchdog process reads PIDs from a pipe, and kills those that are still registered when the pipe closes.
"""

import asyncio
import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import time
from asyncio.subprocess import DEVNULL, PIPE, STDOUT, Process
from collections.abc import AsyncIterator, Callable, Sequence
from pathlib import Path

PR_SET_PDEATHSIG = 1  # <sys/prctl.h>
MAX_LINE_BYTES = 1 << 20
"""Longer output lines are split, as container runtimes do at 16 KiB."""

SIGTERM_INTERVAL = 0.25
"""The seconds between repeated SIGTERMs to a stopping container."""

WATCHDOG_SCRIPT = """
import os, signal, sys
pids = set()
for line in sys.stdin:
    (pids.add if line[0] == "+" else pids.discard)(int(line[1:]))
for pid in pids:
    try: os.kill(pid, signal.SIGKILL)
    except OSError: pass
"""

IS_LINUX = sys.platform.startswith("linux")
_libc = ctypes.CDLL(None, use_errno=True) if IS_LINUX else None


def _die_with_parent(parent_pid: int) -> None:
    """Arrange to be killed when the parent dies.

    This runs in the child between fork and exec, so it may make system calls but must not take any lock.
    """
    if _libc is not None:
        _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        if os.getppid() != parent_pid:  # the parent died before the prctl call
            os._exit(128 + signal.SIGKILL)


def list_child_pids(pid: int) -> list[int]:
    """Return the PIDs of a process's children, oldest first, or an empty list if the kernel does not expose them."""
    try:
        return [int(word) for word in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    except OSError:
        return []


class ProcessSupervisor:
    """Starts and tracks the child processes of one demo cluster. `close` kills those that remain."""

    def __init__(self) -> None:
        self._children: set[ChildProcess] = set()
        self._watchdog: subprocess.Popen[str] | None = None

    async def spawn(
        self,
        command: Sequence[str],
        *,
        cwd: Path | None = None,
        env: dict[str, str] | None = None,
        stdin: bool = False,
        merge_stderr: bool = True,
        ignores_sigterm: bool = False,
        sandboxed: bool = False,
        linger: float = 0.0,
    ) -> ChildProcess:
        """Start `command` in its own session, so that a terminal's Ctrl-C reaches only this process.

        `ignores_sigterm` imitates a program behind a PID 1 that does not forward SIGTERM, so `terminate` has no effect.
        `linger` imitates a PID 1 that forwards SIGTERM, and then outlives the program by this many seconds.
        `sandboxed` means that `command` only waits for a PID 1 in new namespaces (see `sandbox.py`). Raise `OSError`
        if the program cannot be started.
        """
        parent_pid = os.getpid()
        process = await asyncio.create_subprocess_exec(
            *command,
            stdin=PIPE if stdin else DEVNULL,
            stdout=PIPE,
            stderr=STDOUT if merge_stderr else PIPE,
            cwd=cwd,
            env=env,
            start_new_session=True,
            preexec_fn=(lambda: _die_with_parent(parent_pid)) if IS_LINUX else None,
            limit=MAX_LINE_BYTES,
        )
        child = ChildProcess(
            process, self._on_child_exit, ignores_sigterm=ignores_sigterm, sandboxed=sandboxed, linger=linger
        )
        self._children.add(child)
        self._notify_watchdog("+", child)
        return child

    def _on_child_exit(self, child: ChildProcess) -> None:
        self._children.discard(child)
        self._notify_watchdog("-", child)

    def _notify_watchdog(self, sign: str, child: ChildProcess) -> None:
        if _libc is not None:
            return
        if self._watchdog is None:
            self._watchdog = subprocess.Popen(  # noqa: S603 - this interpreter and a constant script
                [sys.executable, "-c", WATCHDOG_SCRIPT], stdin=subprocess.PIPE, text=True, start_new_session=True
            )
        assert self._watchdog.stdin is not None
        self._watchdog.stdin.write(f"{sign}{child.session_id}\n")
        self._watchdog.stdin.flush()

    async def close(self) -> None:
        """Kill every running child, and wait until all have exited."""
        remaining = list(self._children)
        for child in remaining:
            child.send_signal(signal.SIGKILL)
        await asyncio.gather(*(child.wait() for child in remaining))
        if self._watchdog is not None:
            self._watchdog.communicate()


class ChildProcess:
    """A running child process. It is awaited from the start, so that it never remains a zombie."""

    def __init__(
        self,
        process: Process,
        on_exit: Callable[[ChildProcess], None],
        ignores_sigterm: bool,
        sandboxed: bool,
        linger: float,
    ) -> None:
        self._process = process
        self._ignores_sigterm = ignores_sigterm
        self._sandboxed = sandboxed
        self._on_exit = on_exit
        self._linger = linger
        self._terminated = False
        self._killed = asyncio.Event()
        self._waiter = asyncio.ensure_future(self._reap())

    async def _reap(self) -> int:
        code = await self._process.wait()
        if self._linger and self._terminated:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._killed.wait(), self._linger)
                code = -signal.SIGKILL
        self._on_exit(self)
        return code if code >= 0 else 128 - code

    @property
    def session_id(self) -> int:
        """The ID of the session and the process group, which is the PID of the process that was started."""
        return self._process.pid

    @property
    def init_pid(self) -> int | None:
        """The host PID of the container's PID 1, or None before it starts and after it exits.

        The value is never cached, because the process may exit at any time.
        """
        if not self._sandboxed:
            return self.session_id
        return next(iter(list_child_pids(self.session_id)), None)

    @property
    def pid(self) -> int:
        """The PID of the process that does the work, below any shells that only wait for it."""
        pid = self.session_id
        while self._sandboxed and (child_pids := list_child_pids(pid)):
            pid = child_pids[0]
        return pid

    @property
    def is_running(self) -> bool:
        return self._process.returncode is None

    async def wait(self) -> int:
        """Wait for the exit code, in a container runtime's convention: 137 for SIGKILL and 143 for SIGTERM."""
        return await asyncio.shield(self._waiter)

    def send_signal(self, signum: int) -> None:
        """Send a signal to the process that does the work. Do nothing if it has exited."""
        if signum != signal.SIGKILL:
            self._send_if_running(os.kill, self.pid, signum)
            return

        self._killed.set()
        if self._sandboxed and (init_pid := self.init_pid) is not None:
            # The kernel kills the rest of the namespace, and the waiting shell reaps PID 1.
            self._send_if_running(os.kill, init_pid, signum)
        else:
            self._send_if_running(os.killpg, self.session_id, signum)  # include its children, which nothing else kills

    def _send_if_running(self, send: Callable[[int, int], None], target: int, signum: int) -> None:
        if self.is_running:
            with contextlib.suppress(ProcessLookupError):
                send(target, signum)

    def terminate(self) -> None:
        """Send SIGTERM to the container's PID 1."""
        if not self._ignores_sigterm and (init_pid := self.init_pid) is not None:
            self._terminated = True
            self._send_if_running(os.kill, init_pid, signal.SIGTERM)

    async def stop(self, grace: float) -> int:
        """Send SIGTERM, then SIGKILL after `grace` seconds. Return the exit code."""
        deadline = time.monotonic() + grace
        return await self.stop_by(lambda: deadline)

    async def stop_by(self, get_deadline: Callable[[], float]) -> int:
        """Stop the process as `stop` does, by a monotonic deadline that may still change. Return the exit code."""
        while (remaining := get_deadline() - time.monotonic()) > 0 and not self._waiter.done():
            # Repeat the signal: PID 1 ignores it until it has installed a handler, and a JVM is slow to do so.
            self.terminate()
            await asyncio.wait({self._waiter}, timeout=min(remaining, SIGTERM_INTERVAL))
        self.send_signal(signal.SIGKILL)
        return await self.wait()

    async def iter_lines(self) -> AsyncIterator[bytes]:
        """Yield the lines of stdout without their line endings, until EOF."""
        stream = self._process.stdout
        assert stream is not None
        while True:
            try:
                line = await stream.readuntil(b"\n")
            except asyncio.IncompleteReadError as exc:
                if exc.partial:
                    yield exc.partial
                return
            except asyncio.LimitOverrunError:
                line = await stream.read(MAX_LINE_BYTES)
            yield line.rstrip(b"\r\n")

    async def iter_chunks(self, *, stderr: bool = False) -> AsyncIterator[bytes]:
        """Yield stdout as it arrives, or stderr if that is requested and not merged."""
        stream = self._process.stderr if stderr else self._process.stdout
        while stream is not None and (chunk := await stream.read(65536)):
            yield chunk

    async def feed_stdin(self, source: AsyncIterator[bytes]) -> None:
        """Write `source` to the child's stdin, and then close stdin."""
        stream = self._process.stdin
        assert stream is not None
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):
            async for chunk in source:
                stream.write(chunk)
                await stream.drain()
        stream.close()
