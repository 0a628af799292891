"""The program where it is not at home: locales, closed and full outputs, no home, no room, and signals.

Nothing that a user or a machine did is a fault of zktui's own.
"""

from __future__ import annotations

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
from tests.scenarios.cluster import CLUSTER, Ended, Stage, eventually, on_terminal

pytestmark = pytest.mark.no_nodes

ZKTUI = f"{sys.executable} -m zktui"
ASCII: Mapping[str, str] = {"LC_ALL": "C", "PYTHONUTF8": "0"}
STATELESS: Mapping[str, str] = {"XDG_STATE_HOME": "/proc"}


class Case(NamedTuple):
    line: str
    code: int
    said: str
    """In what it printed, on either output."""
    environment: Mapping[str, str] = {}


CASES = {
    "no terminal": Case("zktui > out; code=$?; test ! -s out && exit $code", 2, "no terminal, and"),
    "no terminal for the demo": Case("zktui demo > out", 2, "zktui demo --serve"),
    "ascii": Case("zktui check deploy", 0, "  ok ", {"PYTHONIOENCODING": "ascii"}),
    "ascii locale": Case("zktui check deploy", 0, "  ok ", ASCII),
    "latin-1": Case("zktui check deploy", 0, "  ok ", {"PYTHONIOENCODING": "latin-1"}),
    "umlauts": Case("zktui --kubeconfig jürgen --context küche where", 0, "küche"),
    "umlauts in an ascii locale": Case("zktui --kubeconfig jürgen --context küche where", 0, "k\\xfcche", ASCII),
    "a file that the locale can't name": Case(
        "sed 's/authority-data:.*/authority: ł.pem/' jürgen > named; zktui --kubeconfig named where",
        2,
        "Set LC_ALL=C.UTF-8",
        ASCII,
    ),
    "a note in another encoding": Case("zktui maintain node-4 --plan --note $'\\xf6'", 2, "encoding of your terminal"),
    "a kubeconfig whose name is no text": Case("zktui --kubeconfig $'\\xfc' maintain node-4 --yes", 0, "Done"),
    "closed input": Case("zktui status <&-", 0, "quorum"),
    "closed output": Case("zktui status >&-", 0, ""),
    "all closed": Case("zktui status <&- >&- 2>&-", 0, ""),
    "closed output of a question": Case("zktui maintain node-4 <&- >&-", 2, "no terminal to ask"),
    "full output": Case("zktui status > /dev/full", 1, "No space left on device"),
    "full output of help": Case("zktui --help > /dev/full", 1, "No space left on device"),
    "nobody reads": Case("set -o pipefail; zktui status | true", 1, ""),
    "nobody reads on": Case("set -o pipefail; zktui probe | head -n 1", 1, "3 sessions"),
    "a run whose reader has gone": Case(
        "set -o pipefail; zktui maintain node-4 --yes | true; zktui runs last", 0, "done"
    ),
    "no temporary folder": Case("zktui status", 0, "quorum", {"TMPDIR": "/proc"}),
    "no state folder": Case("zktui where", 0, "Nothing is unfinished", STATELESS),
    "no state folder to plan": Case("zktui maintain node-4 --plan", 0, "go: ", STATELESS),
    "no state folder for a run": Case(
        "zktui maintain node-4 --yes", 3, "set XDG_STATE_HOME", {"XDG_STATE_HOME": "/proc"}
    ),
    "a file for a state folder": Case("XDG_STATE_HOME=$PWD/jürgen zktui maintain node-4 --yes", 3, "Not a directory"),
    "a full disk": Case("ulimit -f 0; zktui maintain node-4 --yes", 1, "Nothing is left cordoned"),
    "a folder for a kubeconfig": Case("zktui --kubeconfig . status", 2, "Is a directory"),
    "a folder that is gone": Case("mkdir a; cd a; rmdir ../a; zktui status", 0, "quorum"),
}


@pytest.fixture(scope="module")
def place(stage: Stage) -> Path:
    """A folder with kubeconfigs by all kinds of names."""
    folder = stage.folder / "places"
    folder.mkdir()
    text = stage.kubeconfig.read_text()
    config = yaml.safe_load(text)
    config["current-context"] = config["contexts"][0]["name"] = "küche"
    (folder / "jürgen").write_text(yaml.safe_dump(config, allow_unicode=True), encoding="utf-8")
    Path(os.fsdecode(os.fsencode(folder) + b"/\xfc")).write_text(text)
    return folder


@pytest.mark.parametrize("name", CASES)
def test_what_a_machine_lacks(stage: Stage, place: Path, name: str) -> None:
    case = CASES[name]
    if CLUSTER == "real" and name == "a full disk":
        pytest.skip("not on real nodes: their kubeconfig has a client certificate, which takes room for a file")
    ended = played(stage, place, case.line, case.environment)
    assert ended.code == case.code, ended
    assert case.said in ended.out + ended.err, ended
    assert_no_fault(stage, ended)


def played(stage: Stage, folder: Path, line: str, environment: Mapping[str, str]) -> Ended:
    script = f'zktui() {{ {ZKTUI} "$@"; }}; {line}'
    done = subprocess.run(
        ["bash", "-c", script],
        env={**stage.environment(), **environment},
        cwd=folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=CLUSTER_DEADLINE,
        check=False,
    )
    return Ended(done.returncode, done.stdout.decode(), done.stderr.decode())


def assert_no_fault(stage: Stage, ended: Ended) -> None:
    for word in ("Traceback", "fault of zktui", "Exception ignored", "UnicodeEncodeError"):
        assert word not in ended.out + ended.err, ended
    assert [file.read_text() for file in (stage.folder / "state" / "zktui").glob("fault-*")] == []


@pytest.mark.parametrize("term", ["", "dumb"])
def test_a_terminal_that_can_not_be_drawn_on(stage: Stage, term: str) -> None:
    ended = on_terminal([sys.executable, "-m", "zktui"], {**stage.environment(), "TERM": term})
    assert (ended.code, len(ended.err.splitlines())) == (2, 1), ended
    assert "TERM" in ended.err
    assert "zktui status" in ended.err


@pytest.mark.parametrize("command", ["status", "where", "check"])
def test_ctrl_c_at_any_moment_is_one_line(stage: Stage, command: str) -> None:
    """From the first imports on; before them Python itself is starting."""
    for moment in range(12):
        process = subprocess.Popen(
            [sys.executable, "-X", "importtime", "-m", "zktui", command],
            env=stage.environment(),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        with process:
            assert process.stderr is not None
            # Ours has begun once its first modules are there.
            said = ""
            while "zktui.util.terminal" not in said:
                said = process.stderr.readline()
            time.sleep(moment * 0.06)
            process.send_signal(signal.SIGINT)
            left = [line for line in process.stderr if not line.startswith("import time:")]
        assert process.returncode in (0, 3, 130, -signal.SIGINT), left
        assert left in ([], ["zktui: interrupted.\n"]), (moment, left)


@pytest.fixture
def screen(stage: Stage) -> Generator[tuple[subprocess.Popen[bytes], int]]:
    """The interactive program with its screen drawn, and its terminal."""
    ours, theirs = os.openpty()
    environment = {**stage.environment(), "TERM": "xterm"}
    command = [sys.executable, "-m", "zktui"]
    with subprocess.Popen(command, env=environment, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        said = b""
        while b"quorum 3/3" not in said:
            said += os.read(ours, 65536)
        yield process, ours
        if process.poll() is None:
            process.kill()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGINT])
def test_a_signal_gives_the_terminal_back(
    stage: Stage, screen: tuple[subprocess.Popen[bytes], int], number: signal.Signals
) -> None:
    process, terminal = screen
    process.send_signal(number)
    said = b""
    while b"\x1b[?1049l" not in said:
        said += os.read(terminal, 65536)
    assert eventually("its end", lambda: process.poll() is not None, DEADLINE)
    assert process.returncode == 130
    assert_no_fault(stage, Ended(process.returncode, "", said.decode(errors="replace")))


def test_a_terminal_that_is_closed_ends_it(stage: Stage, screen: tuple[subprocess.Popen[bytes], int]) -> None:
    process, terminal = screen
    os.close(terminal)  # which sends SIGHUP to its own session alone
    assert eventually("its end", lambda: process.poll() is not None, DEADLINE)
    assert_no_fault(stage, Ended(0, "", ""))
