"""zktui in difficult environments: unusual locales, closed or full outputs, no state folder, a full disk, and signals.

No problem that the user or the machine causes may be reported as a crash of zktui.
"""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Generator, Mapping
from pathlib import Path
from typing import NamedTuple

import pytest
import yaml

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.cluster import CLUSTER_KIND, CommandResult, ScenarioCluster, run_in_pty, wait_for

pytestmark = pytest.mark.no_nodes

ZKTUI_COMMAND = f"{sys.executable} -m zktui"
ASCII_LOCALE: Mapping[str, str] = {"LC_ALL": "C", "PYTHONUTF8": "0"}
UNWRITABLE_STATE_DIR: Mapping[str, str] = {"XDG_STATE_HOME": "/proc"}


class ShellCase(NamedTuple):
    line: str
    code: int
    expected_text: str
    """Text that must appear on stdout or stderr."""
    environment: Mapping[str, str] = {}


CASES = {
    "no terminal": ShellCase("zktui > out; code=$?; test ! -s out && exit $code", 2, "needs a terminal"),
    "no terminal for the demo": ShellCase("zktui demo > out", 2, "zktui demo --serve"),
    "C locale": ShellCase("zktui check deploy -v", 0, "  ✓ ", {"LC_ALL": "C"}),
    "non-ascii names": ShellCase("zktui --kubeconfig jürgen --context küche where", 0, "küche"),
    "non-ascii names in an ascii locale": ShellCase(
        "zktui --kubeconfig jürgen --context küche where", 0, "k\\xfcche", ASCII_LOCALE
    ),
    "file name not encodable in the locale": ShellCase(
        "sed 's/authority-data:.*/authority: ł.pem/' jürgen > named; zktui --kubeconfig named where",
        2,
        "Set LC_ALL=C.UTF-8",
        ASCII_LOCALE,
    ),
    "note in another encoding": ShellCase(
        "zktui maintain node-4 --plan --note $'\\xf6'", 2, "encoding of your terminal"
    ),
    "undecodable kubeconfig name": ShellCase("zktui --kubeconfig $'\\xfc' maintain node-4 --yes", 0, "Done"),
    "closed stdin": ShellCase("zktui status <&-", 0, "3/3 up"),
    "closed stdout": ShellCase("zktui status >&-", 0, ""),
    "all streams closed": ShellCase("zktui status <&- >&- 2>&-", 0, ""),
    "prompt with closed streams": ShellCase("zktui maintain node-4 <&- >&-", 2, "no terminal"),
    "stdout full": ShellCase("zktui status > /dev/full", 1, "No space left on device"),
    "stdout full for help": ShellCase("zktui --help > /dev/full", 1, "No space left on device"),
    "broken pipe": ShellCase("set -o pipefail; zktui status | true", 1, ""),
    "broken pipe after one line": ShellCase("set -o pipefail; zktui probe | head -n 1", 1, "3 sessions"),
    "broken pipe during a run": ShellCase(
        "set -o pipefail; zktui maintain node-4 --yes | true; zktui runs last", 0, "done"
    ),
    "unwritable temp directory": ShellCase("zktui status", 0, "3/3 up", {"TMPDIR": "/proc"}),
    "unwritable state directory": ShellCase("zktui where", 0, "No unfinished runs", UNWRITABLE_STATE_DIR),
    "unwritable state directory for a plan": ShellCase(
        "zktui maintain node-4 --plan", 0, "OK to drain", UNWRITABLE_STATE_DIR
    ),
    "unwritable state directory for a run": ShellCase(
        "zktui maintain node-4 --yes", 3, "set XDG_STATE_HOME", {"XDG_STATE_HOME": "/proc"}
    ),
    "state directory is a file": ShellCase(
        "XDG_STATE_HOME=$PWD/jürgen zktui maintain node-4 --yes", 3, "Not a directory"
    ),
    "disk full": ShellCase("ulimit -f 0; zktui maintain node-4 --yes", 1, "No nodes left cordoned"),
    "kubeconfig is a directory": ShellCase("zktui --kubeconfig . status", 2, "Is a directory"),
    "deleted working directory": ShellCase("mkdir a; cd a; rmdir ../a; zktui status", 0, "3/3 up"),
}


@pytest.fixture(scope="module")
def work_dir(cluster: ScenarioCluster) -> Path:
    """A folder with kubeconfigs whose names are not ASCII or not valid UTF-8."""
    folder = cluster.folder / "places"
    folder.mkdir()
    text = cluster.kubeconfig.read_text()
    config = yaml.safe_load(text)
    config["current-context"] = config["contexts"][0]["name"] = "küche"
    (folder / "jürgen").write_text(yaml.safe_dump(config, allow_unicode=True))
    Path(os.fsdecode(os.fsencode(folder) + b"/\xfc")).write_text(text)
    return folder


@pytest.mark.parametrize("name", CASES)
def test_command_handles_difficult_environment(cluster: ScenarioCluster, work_dir: Path, name: str) -> None:
    case = CASES[name]
    if CLUSTER_KIND == "real" and name == "disk full":
        pytest.skip("not on real nodes: the kubeconfig's client certificate must be written to a file")
    result = run_shell(cluster, work_dir, case.line, case.environment)
    assert result.code == case.code, result
    assert case.expected_text in result.out + result.err, result
    assert_no_crash(cluster, result)


def run_shell(cluster: ScenarioCluster, folder: Path, line: str, environment: Mapping[str, str]) -> CommandResult:
    script = f'zktui() {{ {ZKTUI_COMMAND} "$@"; }}; {line}'
    completed = subprocess.run(
        ["bash", "-c", script],
        env={**cluster.build_env(), **environment},
        cwd=folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=CLUSTER_DEADLINE,
        check=False,
    )
    return CommandResult(completed.returncode, completed.stdout.decode(), completed.stderr.decode())


def assert_no_crash(cluster: ScenarioCluster, result: CommandResult) -> None:
    for marker in ("traceback", "internal error", "exception ignored", "unicodeencodeerror"):
        assert marker not in (result.out + result.err).lower(), result
    assert [file.read_text() for file in (cluster.folder / "state" / "zktui").glob("fault-*")] == []


@pytest.mark.parametrize("term", ["", "dumb"])
def test_tui_rejects_unsupported_term(cluster: ScenarioCluster, term: str) -> None:
    result = run_in_pty([sys.executable, "-m", "zktui"], {**cluster.build_env(), "TERM": term})
    assert (result.code, len(result.err.splitlines())) == (2, 1), result
    assert "TERM" in result.err
    assert "zktui status" in result.err


@pytest.mark.parametrize("command", ["status", "where", "check"])
def test_ctrl_c_at_any_moment_prints_at_most_one_line(cluster: ScenarioCluster, command: str) -> None:
    """This holds from zktui's first imports on. Before them, Python itself is still starting."""
    for step in range(12):
        process = subprocess.Popen(
            [sys.executable, "-X", "importtime", "-m", "zktui", command],
            env=cluster.build_env(),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        with process:
            assert process.stderr is not None
            # zktui's own code is running once its first modules are imported.
            import_line = ""
            while "zktui.util.terminal" not in import_line:
                import_line = process.stderr.readline()
            time.sleep(step * 0.06)
            process.send_signal(signal.SIGINT)
            messages = [line for line in process.stderr if not line.startswith("import time:")]
        assert process.returncode in (0, 3, 130, -signal.SIGINT), messages
        assert messages in ([], ["zktui: interrupted.\n"]), (step, messages)


@pytest.fixture
def running_tui(cluster: ScenarioCluster) -> Generator[tuple[subprocess.Popen[bytes], int]]:
    """The TUI's process after it has drawn its screen, and the master side of its terminal."""
    master, slave = os.openpty()
    environment = {**cluster.build_env(), "TERM": "xterm"}
    command = [sys.executable, "-m", "zktui"]
    with subprocess.Popen(command, env=environment, stdin=slave, stdout=slave, stderr=slave) as process:
        os.close(slave)
        output = b""
        while b"quorum 3/3" not in output:
            output += os.read(master, 65536)
        yield process, master
        if process.poll() is None:
            process.kill()


@pytest.mark.parametrize("signum", [signal.SIGTERM, signal.SIGHUP, signal.SIGINT])
def test_signal_restores_terminal(
    cluster: ScenarioCluster, running_tui: tuple[subprocess.Popen[bytes], int], signum: signal.Signals
) -> None:
    process, terminal = running_tui
    process.send_signal(signum)
    output = b""
    while b"\x1b[?1049l" not in output:
        output += os.read(terminal, 65536)
    assert wait_for("the process to exit", lambda: process.poll() is not None, DEADLINE)
    assert process.returncode == 130
    assert_no_crash(cluster, CommandResult(process.returncode, "", output.decode(errors="replace")))


def test_tui_exits_when_terminal_closes(
    cluster: ScenarioCluster, running_tui: tuple[subprocess.Popen[bytes], int]
) -> None:
    process, terminal = running_tui
    os.close(terminal)  # SIGHUP goes only to the terminal's own session
    assert wait_for("the process to exit", lambda: process.poll() is not None, DEADLINE)
    assert_no_crash(cluster, CommandResult(0, "", ""))


def test_ctrl_c_in_a_callback_of_the_interpreter_is_not_lost() -> None:
    script = """
import sys, time, weakref
from zktui import __main__
from zktui.cli import main as cli

def interrupt():
    raise KeyboardInterrupt

def run():
    target = type("Target", (), {})()
    reference = weakref.ref(target, lambda _: interrupt())
    del target
    for _ in range(1000):
        time.sleep(0.01)
    return 0

cli.main = run
sys.exit(__main__.main())
"""
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    assert (result.returncode, result.stderr) == (130, "zktui: interrupted.\n")
