"""Run zktui commands in forked processes, which saves the imports: half of the cost of a short command.

A server process keeps the modules loaded and forks for each command. The child runs `cli.main.main` with its own
command line, environment, output and exit code. Commands that get signals or keys are started normally.
"""

import atexit
import multiprocessing
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from multiprocessing.context import ForkServerContext
from pathlib import Path
from tempfile import TemporaryDirectory

PRELOADED_MODULES = (
    "zktui.cli.main",
    "zktui.cli.bootstrap",
    "zktui.clients.kube.connect",
    "zktui.clients.zookeeper.status.member_client",
    "zktui.clients.zookeeper.client_probe",
    "zktui.clients.zookeeper.write_check",
    "zktui.clients.zookeeper.znode_connect",
    "zktui.clients.zookeeper.status.watcher",
    "zktui.cli.handlers.check",
    "zktui.cli.handlers.maintain",
    "zktui.cli.handlers.status",
    "zktui.cli.handlers.where",
    "zktui.maintenance.service",
    "urllib3",
    "yaml",
    "tests.scenarios.fork_server",
)


def run_forked(arguments: Sequence[str], environment: Mapping[str, str], timeout: float) -> tuple[int, str, str]:
    """Run one command and return its exit code, stdout and stderr.

    Raises subprocess.TimeoutExpired, with the end of the output as a note.
    """
    with TemporaryDirectory(prefix="zktui-command-") as name:
        folder = Path(name)
        process = _get_fork_context().Process(
            target=_run_child, args=(tuple(arguments), dict(environment), folder), daemon=True
        )
        process.start()
        try:
            process.join(timeout)
            if process.exitcode is None:
                error = subprocess.TimeoutExpired(["zktui", *arguments], timeout)
                error.add_note("".join(path.read_text()[-8000:] for path in sorted(folder.iterdir())))
                raise error
            return process.exitcode, (folder / "out").read_text(), (folder / "err").read_text()
        finally:
            # No command may outlive the tests, even if they are interrupted.
            if process.exitcode is None:
                process.kill()
                process.join()
            process.close()


def can_fork(environment: Mapping[str, str]) -> bool:
    """Return whether a fork can honor this environment. Python reads some variables only at startup."""
    return not any(name.startswith("PYTHON") and name != "PYTHONPATH" for name in environment)


def _get_fork_context() -> ForkServerContext:
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload([*PRELOADED_MODULES])
    return context


def _run_child(arguments: tuple[str, ...], environment: dict[str, str], folder: Path) -> None:
    from zktui.cli.main import main

    for descriptor, name in ((1, "out"), (2, "err")):
        file = os.open(folder / name, os.O_WRONLY | os.O_CREAT, 0o600)
        os.dup2(file, descriptor)
        os.close(file)
    os.environ.clear()
    os.environ.update(environment)
    sys.argv = ["zktui", *arguments]
    try:
        code = main()
    finally:
        # multiprocessing exits without running the atexit handlers, which close ZooKeeper sessions.
        atexit._run_exitfuncs()  # pyright: ignore[reportPrivateUsage]
    sys.exit(code)
