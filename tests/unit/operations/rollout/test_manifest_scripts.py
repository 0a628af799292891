"""Runs the manifest's scripts with bash, and checks that the demo cluster generates the same files."""

import contextlib
import os
import shlex
import signal
import socket
import subprocess
import threading
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from zktui.demo.kubelet.zk_start_script import LOGBACK_TEMPLATE, StartScriptConfig, parse_start_command
from zktui.operations.rollout.manifest import DeploySpec, render_manifest

HOSTNAME_STUB = '#!/bin/sh\n[ "$1" = -s ] && echo zk-1 || echo zk-hs.default.svc.cluster.local\n'
ZK_SERVER_STUB = '#!/bin/sh\necho "$@" "$ZOOCFGDIR" "$ZK_SERVER_HEAP"\n'
POD = {"metadata": {"name": "zk-1", "namespace": "default"}, "spec": {"hostname": "zk-1", "subdomain": "zk-hs"}}


@pytest.fixture
def scripts_dir(tmp_path: Path) -> Path:
    """The mounted ConfigMap, with stubs for the image's programs."""
    (config_map,) = (d for d in render_manifest(DeploySpec("default")) if d["kind"] == "ConfigMap")
    data: Any = config_map["data"]
    for name, text in {**data, "bin/hostname": HOSTNAME_STUB, "bin/zkServer.sh": ZK_SERVER_STUB}.items():
        path = tmp_path / "scripts" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    return tmp_path / "scripts"


def run_script(scripts_dir: Path, *argv: str) -> subprocess.CompletedProcess[str]:
    path = f"{scripts_dir / 'bin'}:{os.environ['PATH']}"
    return subprocess.run(
        argv, env={**os.environ, "PATH": path}, capture_output=True, text=True, timeout=DEADLINE, check=False
    )


def make_start_flags(folder: Path, **overrides: str) -> list[str]:
    """Return the flags of the manifest's command, with its directories moved under `folder`."""
    (statefulset,) = (d for d in render_manifest(DeploySpec("default")) if d["kind"] == "StatefulSet")
    spec: Any = statefulset["spec"]
    args = shlex.split(spec["template"]["spec"]["containers"][0]["command"][2].removeprefix("exec "))[1:]
    flags = dict(arg.removeprefix("--").split("=", 1) for arg in args)
    directories = {"data_dir": folder / "data", "data_log_dir": folder / "data/log", "conf_dir": folder / "conf"}
    return [f"--{name}={value}" for name, value in {**flags, **directories, **overrides}.items()]


def test_start_script_writes_config_and_starts_server(scripts_dir: Path, tmp_path: Path) -> None:
    flags = make_start_flags(tmp_path, log_level="WARN", heap="1G")
    completed = run_script(scripts_dir, str(scripts_dir / "start-zookeeper"), *flags)
    conf = tmp_path / "conf"
    assert (completed.returncode, completed.stdout.split()) == (
        0,
        ["--config", str(conf), "start-foreground", str(conf), "1024"],
    )
    expected: StartScriptConfig = parse_start_command(POD, ["start-zookeeper", *flags])
    assert (conf / "zoo.cfg").read_text() == expected.render_zoo_cfg()
    assert "server.2=zk-1.zk-hs.default.svc.cluster.local:2888:3888" in (conf / "zoo.cfg").read_text()
    assert (conf / "logback.xml").read_text() == LOGBACK_TEMPLATE.format(level="WARN")
    assert (tmp_path / "data" / "myid").read_text() == "2\n"


def test_start_script_preserves_shell_metacharacters(scripts_dir: Path, tmp_path: Path) -> None:
    run_script(
        scripts_dir,
        str(scripts_dir / "start-zookeeper"),
        *make_start_flags(tmp_path, commands_whitelist="*, a&b$(c)\\1"),
    )
    assert "4lw.commands.whitelist=*, a&b$(c)\\1\n" in (tmp_path / "conf" / "zoo.cfg").read_text()


# Each stub reports that it has started, and then blocks on a FIFO until the test lets it continue. Each has
# its own, because closing a shared one after the write would also end the next stub's read.
BLOCKING_STUBS = {
    "zkServer.sh": """#!/usr/bin/env bash
trap 'echo stopping; read -r _ < "$FIFO.server"; exit 7' TERM
echo "server $$"
while :; do read -r -t 0.05 _ <> "$FIFO.idle"; done
""",
    "sleep": '#!/bin/sh\necho "sleep $1"\nread -r _ < "$FIFO.sleep"\n',
}


class RunningScript:
    def __init__(self, process: subprocess.Popen[str], fifo: Path) -> None:
        self.process, self._fifo = process, fifo

    def read_line(self) -> str:
        assert self.process.stdout is not None
        return self.process.stdout.readline().strip()

    def read_server_pid(self) -> int:
        return int(self.read_line().removeprefix("server "))

    def unblock_stub(self, name: str) -> None:
        self._fifo.with_suffix(f".{name}").write_text("\n")

    def finish(self) -> tuple[int, str]:
        """Return the exit code and the remaining output."""
        output, _ = self.process.communicate(timeout=DEADLINE)
        return self.process.returncode, output


@contextlib.contextmanager
def start_script(scripts_dir: Path, linger: str | None, **stubs: str) -> Generator[RunningScript]:
    for name, text in {**BLOCKING_STUBS, **stubs}.items():
        (scripts_dir / "bin" / name).write_text(text)
        (scripts_dir / "bin" / name).chmod(0o755)
    fifo = scripts_dir / "fifo"
    for name in ("server", "sleep", "idle"):
        os.mkfifo(f"{fifo}.{name}")
    env = {"PATH": f"{scripts_dir / 'bin'}:{os.environ['PATH']}", "FIFO": str(fifo)}
    env |= {} if linger is None else {"ZK_LINGER_SECONDS": linger}
    argv = [str(scripts_dir / "start-zookeeper"), *make_start_flags(scripts_dir.parent)]
    with subprocess.Popen(
        argv, env=env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, start_new_session=True
    ) as process:
        try:
            yield RunningScript(process, fifo)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def test_sigterm_stops_server_then_lingers_and_returns_its_exit_code(scripts_dir: Path) -> None:
    with start_script(scripts_dir, "5") as script:
        server = script.read_server_pid()
        assert server != script.process.pid
        script.process.terminate()
        assert script.read_line() == "stopping"
        script.process.terminate()
        script.unblock_stub("server")
        assert script.read_line() == "sleep 5"
        with pytest.raises(ProcessLookupError):
            os.kill(server, 0)
        os.killpg(script.process.pid, signal.SIGTERM)
        script.unblock_stub("sleep")
        assert script.finish() == (7, "")


@pytest.mark.parametrize(("number", "exit_code"), [(signal.SIGTERM, 7), (signal.SIGKILL, 137)])
def test_script_does_not_linger_when_only_the_server_is_killed(scripts_dir: Path, number: int, exit_code: int) -> None:
    with start_script(scripts_dir, "5") as script:
        os.kill(script.read_server_pid(), number)
        if number == signal.SIGTERM:
            assert script.read_line() == "stopping"
            script.unblock_stub("server")
        assert script.finish() == (exit_code, "")


def test_sigterm_before_server_starts_is_not_lost(scripts_dir: Path) -> None:
    blocked_mkdir = '#!/bin/sh\necho preparing\nexec > /dev/null\nread -r _ <> "$FIFO.idle"\n'
    with start_script(scripts_dir, "5", mkdir=blocked_mkdir) as script:
        assert script.read_line() == "preparing"
        script.process.terminate()
        assert script.read_line() == "sleep 5"
        script.unblock_stub("sleep")
        assert script.finish() == (143, "")


@pytest.mark.parametrize("linger", [None, "", "0", "05", "-5", "2.5", "5s", " 5", "5\n", "10000", "$(id)"])
def test_server_replaces_script_without_valid_linger(scripts_dir: Path, linger: str | None) -> None:
    """A pod from before the upgrade has no variable, and runs the new script when its container restarts."""
    with start_script(scripts_dir, linger) as script:
        assert script.read_server_pid() == script.process.pid


@pytest.mark.parametrize(
    ("reply", "liveness_code", "readiness_code"),
    [
        ("Zookeeper version: 3.9.4\nMode: follower\n", 0, 0),
        ("Zookeeper version: 3.9.4\nMode: read-only\n", 0, 1),
        ("This ZooKeeper instance is not currently serving requests\n", 0, 1),
        ("", 1, 1),
    ],
)
def test_readiness_requires_serving_and_liveness_does_not(
    scripts_dir: Path, reply: str, liveness_code: int, readiness_code: int
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = str(listener.getsockname()[1])

        def serve() -> None:
            for _ in range(2):
                connection, _ = listener.accept()
                with connection:
                    assert connection.recv(16) == b"srvr"
                    connection.sendall(reply.encode())

        server = threading.Thread(target=serve)
        server.start()
        probe_script = str(scripts_dir / "zookeeper-ready")
        assert run_script(scripts_dir, probe_script, port).returncode == liveness_code
        assert run_script(scripts_dir, probe_script, port, "serving").returncode == readiness_code
        server.join(DEADLINE)
    assert run_script(scripts_dir, probe_script, port).returncode == 1, "the probe must fail when the port is closed"
