"""Runs the demo cluster in a separate process, so that neither it nor zktui can block the other.

zktui connects to it as to any cluster, with a kubeconfig and HTTP. The user's own kubeconfig is never touched.
"""

import asyncio
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any

from zktui.core.interfaces import FaultChoice
from zktui.core.kube.unstructured import get_mapping
from zktui.util.errors import EXIT_USAGE, UsageError, ZktuiError
from zktui.util.progress_line import ProgressLine
lazy from zktui.demo.fault_client import FaultApiError, call_fault_api

LEADER_TARGET = "leader"
SECONDS_TARGET = "20"
REPAIR_ALL = "nothing"
REPAIRED_STATES = {"start-node": "stopped", "join-member": "cut", "thaw-member": "frozen"}
"""For each repair action, the key under which the demo lists the broken objects that the action repairs."""
MAX_NODE_CHOICES = 12
"""The maximum number of nodes offered as targets, which keeps the menu usable."""
ZKTUI_COMMAND = shlex.join([sys.executable, "-m", "zktui"])
"""A shell command that runs this installation of zktui, whether or not it is on the PATH."""
STOP_TIMEOUT = 20.0
"""Seconds to wait for the demo's servers to stop. After that the demo is killed, and its servers die with it."""


class DemoFaultInjector:
    """A `FaultInjector` for the demo cluster that a kubeconfig points to."""

    def __init__(self, kubeconfig: Path) -> None:
        self._kubeconfig = kubeconfig

    async def list_choices(self) -> tuple[tuple[FaultChoice, ...], str]:
        reply = await self._request(None)
        broken: dict[str, str | list[str]] = reply["broken"]
        summaries = {state: names if isinstance(names, str) else ", ".join(names) for state, names in broken.items()}
        targets = {
            "node": reply["nodes"][:MAX_NODE_CHOICES],
            "member": [LEADER_TARGET, *reply["members"]],
            "seconds": [SECONDS_TARGET],
        }
        choices = [FaultChoice(REPAIR_ALL, "", "Clear all faults")]
        for fault in reply["faults"]:
            repaired_state = REPAIRED_STATES.get(fault["name"])
            names = broken.get(repaired_state, []) if repaired_state else targets[fault["target"]]
            choices += [FaultChoice(fault["name"], name, fault["words"]) for name in names]
        return tuple(choices), "; ".join(f"{state} {summary}" for state, summary in summaries.items() if summary)

    async def apply(self, choice: FaultChoice) -> str:
        body = {"mend": True} if choice.name == REPAIR_ALL else {"break": choice.name, "target": choice.target}
        return str((await self._request(body))["done"])

    def build_node_command(self, fault: str) -> str:
        if shutil.which("zktui") == str(_get_wrapper_path(self._kubeconfig)):
            return f"zktui demo --break {fault}={{node}}"
        # The wrapper cannot be run if the temporary directory is mounted noexec.
        return f"{ZKTUI_COMMAND} demo --break {fault}={{node}}"

    async def _request(self, body: dict[str, Any] | None) -> dict[str, Any]:
        try:
            return await asyncio.to_thread(call_fault_api, self._kubeconfig, body)
        except FaultApiError as error:
            raise ZktuiError(f"{error}.") from error


@contextmanager
def launch_demo(options: Sequence[str]) -> Generator[Path]:
    """Start a demo with these options, wait until it is ready, yield its kubeconfig, and stop it on exit.

    Its startup output is printed. Raises ZktuiError if it cannot start. The demo reads from a pipe that closes when
    this process ends, so it never outlives zktui.
    """
    with tempfile.TemporaryDirectory(prefix="zktui-demo-") as folder:
        kubeconfig = Path(folder) / "kubeconfig"
        command = [sys.executable, "-m", "zktui.demo", "--serve", "--until-eof", "--jsonl"]
        process = subprocess.Popen(  # noqa: S603  # runs zktui itself, with options that the parser validated
            [*command, "--write-kubeconfig", str(kubeconfig), *options],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            # Ctrl-C must reach only zktui, which stops the demo when it has finished with it.
            start_new_session=True,
        )
        try:
            with ProgressLine("Starting the demo cluster") as progress:
                _wait_until_ready(process, kubeconfig, progress)
            yield kubeconfig
        finally:
            _stop_process(process)


@contextmanager
def export_demo_environment(kubeconfig: Path) -> Generator[None]:
    """Within the block, point child processes at the demo from `launch_demo`, and put this zktui on their PATH.

    A maintenance command that calls `kubectl` or `zktui` then reaches the demo, and not the user's current cluster.
    """
    # Command hints omit --kubeconfig if it equals $KUBECONFIG, but they are pasted into shells that have another one.
    alias = kubeconfig.with_name("exported-kubeconfig")
    alias.symlink_to(kubeconfig)
    wrapper = _get_wrapper_path(kubeconfig)
    wrapper.parent.mkdir()
    wrapper.write_bytes(os.fsencode(f'#!/bin/sh\nexec {ZKTUI_COMMAND} "$@"\n'))
    wrapper.chmod(0o700)
    exported = {"KUBECONFIG": str(alias), "PATH": os.pathsep.join([str(wrapper.parent), *os.get_exec_path()])}
    previous = {name: os.environ[name] for name in exported if name in os.environ}
    os.environ.update(exported)
    try:
        yield
    finally:
        for name in exported:
            del os.environ[name]
        os.environ.update(previous)


def _get_wrapper_path(kubeconfig: Path) -> Path:
    return kubeconfig.parent / "bin" / "zktui"


def _wait_until_ready(process: subprocess.Popen[str], kubeconfig: Path, progress: ProgressLine) -> None:
    failure = ""
    for line in _read_lines(process.stdout):
        event = _parse_event(line)
        if event.get("state") == "failed":
            failure = event["text"]  # reported once, as zktui's own error
        elif event.get("path") != str(kubeconfig):  # the user did not ask for this temporary file
            progress.write(event["text"] + "\n")
        if event.get("state") in ("ready", "late"):
            return
    code = process.wait()
    if code == EXIT_USAGE and failure:
        raise UsageError(failure)
    raise ZktuiError(f"The demo cluster exited during startup (exit code {code}).", "See its output above.")


def _parse_event(line: str) -> dict[str, str]:
    """Parse a line of the demo's `--jsonl` output. Any other line becomes an event with that text."""
    try:
        parsed: object = json.loads(line)
    except ValueError:
        parsed = None
    event = {key: str(value) for key, value in get_mapping(parsed).items()}
    return event if "text" in event else {"text": line}


def _read_lines(stream: IO[str] | None) -> Generator[str]:
    if stream is not None:
        for line in stream:
            yield line.rstrip("\n")


def _stop_process(process: subprocess.Popen[str]) -> None:
    if process.stdin is not None:
        process.stdin.close()
    try:
        process.wait(STOP_TIMEOUT)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
    if process.stdout is not None:
        process.stdout.close()
