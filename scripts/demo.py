"""`make demo`: open the UI on a demo cluster or, without a terminal, drain the leader's node with the commands."""

import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile

from scripts.progress import run_with_progress
from zktui.cli.demo_launcher import export_demo_environment, launch_demo
from zktui.util import terminal
from zktui.util.errors import EXIT_FAILED, EXIT_INTERRUPTED, ZktuiError

ZKTUI = (sys.executable, "-m", "zktui")
COMMAND_TIMEOUT = 300.0


def main(arguments: list[str]) -> int:
    if arguments or not terminal.find_terminal_error():
        os.execv(sys.executable, [*ZKTUI, "demo", *arguments])  # noqa: S606  # runs zktui itself

    terminal.init_streams()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    terminal.write_stdout("There is no terminal for the UI, so this demo drains a node with zktui's commands.\n\n")
    try:
        show_commands()
    except (ZktuiError, subprocess.SubprocessError) as error:
        terminal.write_stderr(f"The demo failed: {error}\n")
        return EXIT_FAILED
    except KeyboardInterrupt:
        return EXIT_INTERRUPTED
    terminal.write_stdout("To use the UI, run make demo in a terminal.\n")
    return 0


def show_commands() -> None:
    """Run the commands on a new demo cluster. Neither the user's configuration nor their runs are touched."""
    with (
        tempfile.TemporaryDirectory(prefix="zktui-demo-") as folder,
        launch_demo(["--clients"]) as kubeconfig,
        export_demo_environment(kubeconfig),
    ):
        os.environ.update(XDG_STATE_HOME=folder, XDG_CONFIG_HOME=folder)
        show_command("status")
        show_command("maintain", find_leader_node(), "--ignore-daemonsets", "--hold", "0", "--yes")
        show_command("runs", "last")
        terminal.write_stdout("\nStopping the demo cluster...\n")


def show_command(*arguments: str) -> None:
    terminal.write_stdout(f"\n$ zktui {shlex.join(arguments)}\n")
    command = [*ZKTUI, *arguments]
    if code := run_with_progress("Waiting for the cluster", command, timeout=COMMAND_TIMEOUT):
        raise subprocess.CalledProcessError(code, command)


def find_leader_node() -> str:
    status = subprocess.check_output([*ZKTUI, "status", "-o", "json"], timeout=COMMAND_TIMEOUT)  # noqa: S603
    (ensemble,) = json.loads(status)["ensembles"]
    for member in ensemble["members"]:
        if member["role"] == "leader":
            return member["node"]
    raise ZktuiError("The ensemble has no leader.")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
