"""A screen that stays open while members, nodes, the API server and the way to it come and go."""

from __future__ import annotations

import random
import re
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tests.chaos.faults import FAULTS, Storm
from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.fault_proxy import Between
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import serving
from zktui.demo import fault_client
from zktui.demo.kubelet.container_runner import MAX_BACKOFF

BREAKS = ("cut-member", "freeze-member", "kill-member", "stop-node", "restart-api", "stall-api")
"""What happens to the cluster, by the rehearsal's own names."""
STORM, QUIET = 6.0, 8.0
"""Seconds of each in turn."""
KEYS = ("Down", "Up", "Tab", "?", "Escape")
GROWS, MORE_OPEN = 1.05, 3
"""The last third may hold so much of the second's memory, and end with so many file descriptors more than any other."""
REST = 90
"""Seconds with all members serving after each third. Descriptors are compared there, as each member takes several."""


@dataclass(frozen=True)
class Sample:
    """What the program held after a while of quiet."""

    seconds: float
    megabytes: float
    descriptors: int
    threads: int


@dataclass(frozen=True)
class Soaked:
    """What came of it."""

    seed: int
    seconds: float
    storms: int
    breaks: int
    samples: tuple[Sample, ...]
    at_rest: tuple[int, ...]
    """File descriptors after each third."""
    wrong: tuple[str, ...]

    def __str__(self) -> str:
        third = max(1, len(self.samples) // 3)
        rows = ["| | first third | second | last |", "|---|--:|--:|--:|"]
        parts = (self.samples[:third], self.samples[third:-third], self.samples[-third:])
        for name, unit in (("megabytes", "MB"), ("descriptors", "file descriptors"), ("threads", "threads")):
            cells = [f"{statistics.median(getattr(s, name) for s in part or self.samples):.0f}" for part in parts]
            rows.append(f"| {unit} | {' | '.join(cells)} |")
        rows.append(f"| file descriptors after it, all members serving | {' | '.join(map(str, self.at_rest))} |")
        what = f"{self.storms} storms on the wire and {self.breaks} of members, nodes and the API server itself"
        end = "; ".join(self.wrong) or "The picture was right after each third, and the program left with 0."
        return (
            f"{self.seconds:.0f} s under one screen (seed {self.seed}): {what}.\n\n" + "\n".join(rows) + f"\n\n{end}\n"
        )


def soak(folder: Path, seconds: float, seed: int) -> Soaked:
    rng = random.Random(seed)
    stage = Stage(folder)
    samples: list[Sample] = []
    at_rest: list[int] = []
    wrong: list[str] = []
    storm: Storm | None = None
    storms = breaks = 0
    took = 0.0
    try:
        stage.ready()
        with Between(stage.kubeconfig, folder / "way", storm=lambda line: storm(line) if storm else "") as way:
            environment = {**stage.environment(), "KUBECONFIG": str(way.kubeconfig)}
            terminal = Terminal([sys.executable, "-m", "zktui"], environment, folder)
            try:
                terminal.wait("quorum 3/3", deadline=CLUSTER_DEADLINE)
                while len(at_rest) < 3:
                    began = time.monotonic()
                    storm = Storm(rng.choice(sorted(FAULTS)), STORM, rng)
                    storms += 1
                    if rng.random() < 0.7:
                        _break(stage, rng)
                        breaks += 1
                    for _ in range(3):
                        terminal.press(rng.choice(KEYS))
                        time.sleep(STORM / 3)
                    fault_client.call_fault_api(stage.kubeconfig, {"mend": True})
                    time.sleep(QUIET)
                    took += time.monotonic() - began
                    samples.append(_sample(terminal.pid, took))
                    sys.stdout.write(f"{samples[-1]}\n")
                    sys.stdout.flush()
                    if took >= seconds * (len(at_rest) + 1) / 3:
                        storm = None
                        wrong += _recovered(stage, terminal)
                        at_rest.append(_resting(terminal.pid))
                wrong += _left(stage, terminal)
            finally:
                terminal.close()
    finally:
        stage.strike()
    return Soaked(seed, took, storms, breaks, tuple(samples), tuple(at_rest), (*wrong, *_grown(samples, at_rest)))


def _break(stage: Stage, rng: random.Random) -> None:
    """One thing, of what there is now."""
    there = fault_client.call_fault_api(stage.kubeconfig)
    name = rng.choice(BREAKS)
    targets = {"member": there["members"], "node": there["nodes"], "seconds": ["3"]}
    kind = next(fault["target"] for fault in there["faults"] if fault["name"] == name)
    with suppress(fault_client.FaultApiError):  # it has ended by itself meanwhile
        fault_client.call_fault_api(stage.kubeconfig, {"break": name, "target": rng.choice(targets[kind] or [""])})


def _sample(pid: int, seconds: float) -> Sample:
    """As Linux counts it."""
    told = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    held = int(told["VmRSS"].split()[0]) / 1024
    return Sample(round(seconds), round(held, 1), len([*Path(f"/proc/{pid}/fd").iterdir()]), int(told["Threads"]))


def _resting(pid: int) -> int:
    """The descriptors that stay once all is connected again. On a busy machine those dialled ahead come and go."""
    counts: list[int] = []
    for second in range(REST):
        time.sleep(1.0)
        counts.append(_sample(pid, second).descriptors)
    sys.stdout.write(f"At rest: {counts}\n")
    return min(counts[15:])


def _recovered(stage: Stage, terminal: Terminal) -> Iterator[str]:
    """The trouble is over: the screen tells each member as the cluster does."""
    try:
        members = serving(stage, MAX_BACKOFF + CLUSTER_DEADLINE)["members"]  # one may be in CrashLoopBackOff
    except AssertionError as error:
        yield f"the picture was not judged, as the ensemble did not recover: {error}\n{terminal.screen()}"
        return

    def right() -> bool:
        terminal.press("Escape")
        screen = terminal.screen()
        rows = all(re.search(rf"{m['pod']} .*{m['role']}", screen) for m in members)
        return rows and "quorum 3/3" in screen and "stale" not in screen

    try:
        eventually("the picture to be right", right, every=0.5)
    except AssertionError as error:
        yield f"{error}\n{terminal.screen()}"


def _left(stage: Stage, terminal: Terminal) -> Iterator[str]:
    terminal.press("q")
    if code := terminal.exit_code():
        yield f"it left with {code}"
    yield from (f"a fault of its own: {file.read_text()[-1500:]}" for file in stage.folder.glob("state/zktui/fault*"))


def _grown(samples: Sequence[Sample], at_rest: Sequence[int]) -> Iterator[str]:
    third = len(samples) // 3
    before, after = samples[third:-third], samples[-third:]
    held = [statistics.median(sample.megabytes for sample in part) for part in (before, after)]
    if held[1] > GROWS * held[0]:
        yield f"its memory grew from {held[0]:.0f} to {held[1]:.0f} MB"
    if at_rest[-1] > min(at_rest) + MORE_OPEN:
        yield f"its open files grew from {min(at_rest)} to {at_rest[-1]}"
