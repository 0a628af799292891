"""What is done while the wire is in trouble, and what has to be true whatever came of it."""

from __future__ import annotations

import random
import re
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.chaos.faults import Storm
from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.api import Api
from tests.scenarios.cluster import Stage
from tests.scenarios.fault_proxy import Between
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import PODS, is_ready, put_back, serving

OWN = ("fault of zktui's own", "Traceback", "zktui failed to")
CLIENTS = "/api/v1/namespaces/default/services/zk-cs"
CODES = (0, 1, 3, 4)
"""As docs/json.md has them, without those for wrong usage and for Ctrl-C."""
NEXT = r"(?i)not known|nothing (was|is left|had)|try |check |log in|ask for|look |see |kubectl |zktui (resume|rollout)"
"""What was not changed, what is not known, or what to do next."""


@dataclass(frozen=True)
class Play:
    command: str
    """`NODE` is that of a follower."""
    begins: str = ""
    """The request at which the trouble begins."""
    seconds: float = 3.0
    moves: int = 0
    """Members that may be moved."""
    lacks: str = ""
    """What is taken away before, for the command to make again."""
    mends: str = ""
    """What ends well once the trouble is over, if the command itself did not."""


PLAYS = {
    "start": Play("status"),
    "status": Play("status", "limit="),
    "diff": Play("deploy --diff", "/statefulsets/"),
    "deploy": Play("deploy --yes", "PATCH .*/statefulsets", lacks=CLIENTS, mends="deploy --yes"),
    "maintenance": Play(
        "maintain NODE --yes --dwell 2s --hold 1s --timeout 90s", "eviction", 6.0, 1, mends="resume --yes"
    ),
    "rollout": Play(
        "rollout restart --yes --dwell 2s --timeout 90s", "PATCH .*/statefulsets", 6.0, 3, mends="rollout resume --yes"
    ),
    "screen": Play("", r"watch=true", 6.0),
}


@dataclass(frozen=True)
class Seen:
    """What came of one play in one storm."""

    play: str
    fault: str
    seed: int
    seconds: float
    hit: int
    code: int
    said: str
    """Its last words."""
    wrong: tuple[str, ...]

    def __str__(self) -> str:
        head = f"{self.play}, {self.fault}, seed {self.seed}: {self.code} after {self.seconds:.0f} s, {self.hit} hit"
        return "\n  ".join((f"{head}: {self.said}", *self.wrong))


def play(stage: Stage, name: str, fault: str, seed: int, folder: Path) -> Seen:
    """One storm. Leaves the cluster as it was, whatever happens."""
    what, rng = PLAYS[name], random.Random(f"{seed} {name} {fault}")
    storm = Storm(fault, what.seconds, rng, what.begins)
    mine = folder / uuid.uuid4().hex[:8]
    mine.mkdir()
    state = mine / "state"
    before = serving(stage)
    node = next(member["node"] for member in before["members"] if member["role"] == "follower")
    with Between(stage.kubeconfig, mine / "config", storm=storm) as way, Witness(stage) as witness:
        if what.lacks:
            witness.api.delete(what.lacks)
        environment = {"KUBECONFIG": str(way.kubeconfig), "XDG_STATE_HOME": str(state)}
        began = time.monotonic()
        if what.command:
            words = what.command.replace("NODE", node).split()
            ended = stage.zktui(*words, **environment)
            code, said = ended.code, f"{ended.out}\n{ended.err}"
        else:
            code, said = _look(stage, environment, storm, mine)
        took = time.monotonic() - began
        wrong = [*_words(code, said, state), *_promises(stage, witness, what, said, code, state)]
        if code and fault == "429":
            wrong.append("it did not wait for a busy server")
        if code and what.mends:
            wrong += _mended(stage, what, state)
    if wrong:
        wrong.append(said[-3000:])
    put_back(stage)
    lines = [line.strip() for line in said.splitlines() if line.strip()]
    return Seen(name, fault, seed, took, storm.hit.total(), code, lines[-1] if lines else "", tuple(wrong))


def _words(code: int, said: str, state: Path) -> Iterator[str]:
    yield from (word for word in OWN if word in said)
    yield from (f"a fault file: {file.read_text()[-1500:]}" for file in state.glob("zktui/fault*"))
    if code not in CODES:
        yield f"exit code {code}"
    if code and not re.search(NEXT, said):
        yield "it does not say what to do next"


def _promises(stage: Stage, witness: Witness, what: Play, said: str, code: int, state: Path) -> Iterator[str]:
    """No member beyond those that had to go, none twice, never two at once; what it leaves is as it says."""
    if len(witness.born) > what.moves:
        yield f"{len(witness.born)} pods were made anew, and {what.moves} had to be"
    if witness.lowest < witness.members - 1:
        yield f"only {witness.lowest} members were Ready at once"
    if not witness.looks:
        yield "nobody has watched the members"
    nodes = witness.api.get("/api/v1/nodes")["items"]
    cordoned = {node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable")}
    yield from (f"{node} is cordoned, and it does not say so" for node in cordoned if f"cordon {node}" not in said)
    if any(state.glob("zktui/runs/*.jsonl")):
        told = stage.zktui("runs", "last", "-o", "json", XDG_STATE_HOME=str(state)).json()
        if (told["status"] == "done") != (code == 0) or not cordoned <= {*told["cordoned"]}:
            yield f"its journal says {told['status']}, {told['cordoned']}; it ended with {code}, cordoned: {cordoned}"


def _mended(stage: Stage, what: Play, state: Path) -> Iterator[str]:
    """The trouble is over: whatever was left half done can be ended."""
    if what.moves == 1 and stage.zktui("where", XDG_STATE_HOME=str(state)).code == 0:
        return
    ended = stage.zktui(*what.mends.split(), XDG_STATE_HOME=str(state))
    if ended.code:
        yield f"zktui {what.mends} ends with {ended.code} later: {ended.out[-1500:]}{ended.err[-1500:]}"


class Witness:
    """Looks at the members' pods while it is open, past the wire in trouble."""

    def __init__(self, stage: Stage) -> None:
        self.api = Api(stage.kubeconfig)
        self.born = set[str]()
        """UIDs of pods that were made since."""
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)

    @property
    def looks(self) -> bool:
        return self._thread.is_alive()

    def __enter__(self) -> Witness:
        self._old = {pod["metadata"]["uid"] for pod in self._pods()}
        self.members = self.lowest = len(self._old)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        self._thread.join(DEADLINE)
        self.api.close()

    def _pods(self) -> list[Any]:
        return self.api.get(f"{PODS}?labelSelector=app%3Dzk")["items"]

    def _watch(self) -> None:
        while not self._over.wait(0.2):
            pods = self._pods()
            self.born |= {pod["metadata"]["uid"] for pod in pods} - self._old
            well = sum(is_ready(pod) and "deletionTimestamp" not in pod["metadata"] for pod in pods)
            self.lowest = min(self.lowest, well)


def _look(stage: Stage, environment: dict[str, str], storm: Storm, folder: Path) -> tuple[int, str]:
    """The screen, until the storm is over and all is told rightly again."""
    terminal = Terminal([sys.executable, "-m", "zktui"], {**stage.environment(), **environment}, folder, 100, 30)
    seen: list[str] = []
    try:
        end = time.monotonic() + CLUSTER_DEADLINE
        while time.monotonic() < end:
            seen.append(terminal.screen())
            stormy = storm.since is None or time.monotonic() - storm.since < storm.seconds
            if "EXIT-CODE" in seen[-1] or (not stormy and "quorum 3/3" in seen[-1] and "stale" not in seen[-1]):
                break
            time.sleep(0.1)
        else:
            return 1, "\n".join((*seen[-1:], "the picture is not right 60 s later"))
        if "EXIT-CODE" not in seen[-1]:
            terminal.press("q")
        code = terminal.exit_code()
        told = next((line for text in seen for line in text.splitlines() if "stale" in line), "quorum 3/3")
        return code, "\n".join((terminal.screen(), " ".join(told.split())))
    finally:
        terminal.close()
