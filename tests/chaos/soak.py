"""A soak test that keeps the TUI open while members, nodes, the API server and the network fail and recover."""

import random
import re
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tests.chaos.faults import FAULTS, FaultStorm
from tests.chaos.screen import HEALTHY_QUORUM, is_healthy
from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.fault_proxy import FaultProxy
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import wait_for_serving
from zktui.demo import fault_client
from zktui.demo.kubelet.container_runner import MAX_BACKOFF

CLUSTER_FAULTS = ("cut-member", "freeze-member", "kill-member", "stop-node", "restart-api", "stall-api")
"""The faults to inject into the cluster, by their names in the demo's fault API."""
STORM_SECONDS, QUIET_SECONDS = 6.0, 8.0
"""Storms and quiet periods alternate."""
KEYS = ("Down", "Up", "Tab", "?", "Escape")
MAX_MEMORY_RATIO, MAX_EXTRA_DESCRIPTORS = 1.05, 3
"""Limits on the last third: its memory relative to the second, and its final descriptors above any other third's."""
IDLE_SECONDS = 90
"""Seconds with all members serving after each third. Descriptors are compared then, as each member takes several."""


@dataclass(frozen=True)
class ResourceSample:
    """The program's resource usage after a quiet period."""

    seconds: float
    megabytes: float
    descriptors: int
    threads: int


@dataclass(frozen=True)
class SoakResult:
    seed: int
    seconds: float
    storms: int
    cluster_faults: int
    samples: tuple[ResourceSample, ...]
    idle_descriptors: tuple[int, ...]
    """The number of file descriptors after each third."""
    problems: tuple[str, ...]

    def __str__(self) -> str:
        third = max(1, len(self.samples) // 3)
        rows = ["| | first third | second | last |", "|---|--:|--:|--:|"]
        thirds = (self.samples[:third], self.samples[third:-third], self.samples[-third:])
        for name, unit in (("megabytes", "memory (MB)"), ("descriptors", "file descriptors"), ("threads", "threads")):
            cells = [f"{statistics.median(getattr(s, name) for s in part or self.samples):.0f}" for part in thirds]
            rows.append(f"| {unit} | {' | '.join(cells)} |")
        rows.append(f"| idle file descriptors, all members up | {' | '.join(map(str, self.idle_descriptors))} |")
        fault_summary = f"{self.storms} network faults, and {self.cluster_faults} member, node or API server faults"
        outcome = "; ".join(self.problems) or "The screen was correct after each third, and zktui exited with code 0."
        return (
            f"The UI ran for {self.seconds:.0f}s (seed {self.seed}): {fault_summary}.\n\n"
            + "\n".join(rows)
            + f"\n\n{outcome}\n"
        )


def run_soak(folder: Path, seconds: float, seed: int) -> SoakResult:
    rng = random.Random(seed)
    cluster = ScenarioCluster(folder)
    samples: list[ResourceSample] = []
    idle_descriptors: list[int] = []
    problems: list[str] = []
    storm: FaultStorm | None = None
    storms = cluster_faults = 0
    elapsed = 0.0
    try:
        cluster.wait_for_quorum()
        with FaultProxy(
            cluster.kubeconfig, folder / "proxy", choose_fault=lambda line: storm(line) if storm else ""
        ) as proxy:
            environment = {**cluster.build_env(), "KUBECONFIG": str(proxy.kubeconfig)}
            terminal = Terminal([sys.executable, "-m", "zktui"], environment, folder)
            try:
                terminal.wait_for_text(HEALTHY_QUORUM, deadline=CLUSTER_DEADLINE)
                while len(idle_descriptors) < 3:
                    started_at = time.monotonic()
                    storm = FaultStorm(rng.choice(sorted(FAULTS)), STORM_SECONDS, rng)
                    storms += 1
                    if rng.random() < 0.7:
                        _inject_cluster_fault(cluster, rng)
                        cluster_faults += 1
                    for _ in range(3):
                        terminal.press(rng.choice(KEYS))
                        time.sleep(STORM_SECONDS / 3)
                    fault_client.call_fault_api(cluster.kubeconfig, {"mend": True})
                    time.sleep(QUIET_SECONDS)
                    elapsed += time.monotonic() - started_at
                    samples.append(_sample_resources(terminal.pid, elapsed))
                    sys.stdout.write(f"{samples[-1]}\n")
                    sys.stdout.flush()
                    if elapsed >= seconds * (len(idle_descriptors) + 1) / 3:
                        storm = None
                        problems += _check_recovery(cluster, terminal)
                        idle_descriptors.append(_count_idle_descriptors(terminal.pid))
                problems += _check_exit(cluster, terminal)
            finally:
                terminal.close()
    finally:
        cluster.stop()
    return SoakResult(
        seed,
        elapsed,
        storms,
        cluster_faults,
        tuple(samples),
        tuple(idle_descriptors),
        (*problems, *_check_leaks(samples, idle_descriptors)),
    )


def _inject_cluster_fault(cluster: ScenarioCluster, rng: random.Random) -> None:
    """Inject one random fault into a random target that currently exists."""
    state = fault_client.call_fault_api(cluster.kubeconfig)
    name = rng.choice(CLUSTER_FAULTS)
    targets = {"member": state["members"], "node": state["nodes"], "seconds": ["3"]}
    kind = next(fault["target"] for fault in state["faults"] if fault["name"] == name)
    with suppress(fault_client.FaultApiError):  # the target is already gone
        fault_client.call_fault_api(cluster.kubeconfig, {"break": name, "target": rng.choice(targets[kind] or [""])})


def _sample_resources(pid: int, seconds: float) -> ResourceSample:
    """Read the process's resource usage from Linux's /proc."""
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    megabytes = int(status["VmRSS"].split()[0]) / 1024
    return ResourceSample(
        round(seconds), round(megabytes, 1), len([*Path(f"/proc/{pid}/fd").iterdir()]), int(status["Threads"])
    )


def _count_idle_descriptors(pid: int) -> int:
    """Return the lowest descriptor count after reconnecting. On a busy machine, pre-dialed connections vary it."""
    counts: list[int] = []
    for second in range(IDLE_SECONDS):
        time.sleep(1.0)
        counts.append(_sample_resources(pid, second).descriptors)
    sys.stdout.write(f"Idle file descriptors: {counts}\n")
    return min(counts[15:])


def _check_recovery(cluster: ScenarioCluster, terminal: Terminal) -> Iterator[str]:
    """Yield a problem unless the screen shows every member's actual role once the faults have ended."""
    try:
        members = wait_for_serving(cluster, MAX_BACKOFF + CLUSTER_DEADLINE)["members"]  # one may be in CrashLoopBackOff
    except AssertionError as error:
        yield f"the screen was not checked, because the ensemble did not recover: {error}\n{terminal.read_screen()}"
        return

    def is_screen_current() -> bool:
        terminal.press("Escape")
        screen = terminal.read_screen()
        roles_match = all(re.search(rf"{m['pod']} .*{m['role']}", screen) for m in members)
        return roles_match and is_healthy(screen)

    try:
        wait_for("the screen to show the current roles", is_screen_current, interval=0.5)
    except AssertionError as error:
        yield f"{error}\n{terminal.read_screen()}"


def _check_exit(cluster: ScenarioCluster, terminal: Terminal) -> Iterator[str]:
    terminal.press("q")
    if code := terminal.wait_for_exit():
        yield f"zktui exited with code {code}"
    yield from (f"crash report: {file.read_text()[-1500:]}" for file in cluster.folder.glob("state/zktui/fault*"))


def _check_leaks(samples: Sequence[ResourceSample], idle_descriptors: Sequence[int]) -> Iterator[str]:
    third = len(samples) // 3
    before, after = samples[third:-third], samples[-third:]
    medians = [statistics.median(sample.megabytes for sample in part) for part in (before, after)]
    if medians[1] > MAX_MEMORY_RATIO * medians[0]:
        yield f"memory grew from {medians[0]:.0f} to {medians[1]:.0f} MB"
    if idle_descriptors[-1] > min(idle_descriptors) + MAX_EXTRA_DESCRIPTORS:
        yield f"file descriptors grew from {min(idle_descriptors)} to {idle_descriptors[-1]}"
