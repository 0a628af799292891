"""The commands to run under network faults, and the invariants that must hold whatever their outcome."""

import random
import re
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from tests.chaos.faults import FaultStorm
from tests.chaos.screen import find_alert, is_healthy
from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.fault_proxy import FaultProxy
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import PODS_PATH, clear_leftovers, is_ready, wait_for_serving

CRASH_PATTERN = re.compile(r"[Ii]nternal error(?! occurred)|Traceback")
"""Matches a defect in zktui. An API server's own failure reads "Internal error occurred"."""
CLIENT_SERVICE_PATH = "/api/v1/namespaces/default/services/zk-cs"
ALLOWED_EXIT_CODES = (0, 1, 3, 4)
"""The codes of docs/reference/json.md, except those for a usage error and for Ctrl-C."""
GUIDANCE_PATTERN = (
    r"(?i)(quorum|outcome|state) unknown|nothing was |no (object was applied|nodes left cordoned)"
    r"|\b(try|check|ask|see) |log in|safe to run|kubectl |zktui (resume|rollout)"
)
"""Matches output that states what was not changed, what is unknown, or what to do next."""


@dataclass(frozen=True)
class ChaosWorkload:
    command: str
    """The zktui arguments, or "" for the TUI. `NODE` is replaced with a follower's node."""
    trigger: str = ""
    """A pattern for the request at which the faults start."""
    seconds: float = 3.0
    max_moves: int = 0
    """The number of members that the command may replace."""
    delete_first: str = ""
    """The API path of an object to delete beforehand, for the command to recreate."""
    recovery_command: str = ""
    """The command that must succeed after the faults end, if `command` failed."""


WORKLOADS = {
    "start": ChaosWorkload("status"),
    "status": ChaosWorkload("status", "limit="),
    "diff": ChaosWorkload("deploy --diff", "/statefulsets/"),
    "deploy": ChaosWorkload(
        "deploy --yes", "PATCH .*/statefulsets", delete_first=CLIENT_SERVICE_PATH, recovery_command="deploy --yes"
    ),
    "maintenance": ChaosWorkload(
        "maintain NODE --yes --dwell 2s --hold 1s --timeout 90s", "eviction", 6.0, 1, recovery_command="resume --yes"
    ),
    "rollout": ChaosWorkload(
        "rollout restart --yes --dwell 2s --timeout 90s",
        "PATCH .*/statefulsets",
        6.0,
        3,
        recovery_command="rollout resume --yes",
    ),
    "screen": ChaosWorkload("", r"watch=true", 6.0),
}


@dataclass(frozen=True)
class WorkloadResult:
    """The result of one workload under one fault."""

    workload: str
    fault: str
    seed: int
    seconds: float
    hits: int
    code: int
    outcome: str
    """The line of the command's output that says how it ended."""
    problems: tuple[str, ...]

    def __str__(self) -> str:
        case = f"{'FAILED' if self.problems else 'ok':6}  {self.workload:11}  {self.fault:18}  seed {self.seed}"
        result = f"hits {self.hits:3}  exit code {self.code}  {self.seconds:3.0f} s"
        return "\n  ".join((f"{case}  {result}  {self.outcome}", *self.problems))


class TuiResult(NamedTuple):
    code: int
    output: str
    """The last screens. If the TUI recovered, the last line is the first alert that it showed."""
    problem: str


def run_workload(cluster: ScenarioCluster, name: str, fault: str, seed: int, folder: Path) -> WorkloadResult:
    """Run one workload under one fault, check the invariants, and clear its leftovers from the cluster."""
    workload, rng = WORKLOADS[name], random.Random(f"{seed} {name} {fault}")
    storm = FaultStorm(fault, workload.seconds, rng, workload.trigger)
    work_dir = folder / uuid.uuid4().hex[:8]
    work_dir.mkdir()
    state_dir = work_dir / "state"
    before = wait_for_serving(cluster)
    node = next(member["node"] for member in before["members"] if member["role"] == "follower")
    with (
        FaultProxy(cluster.kubeconfig, work_dir / "config", choose_fault=storm) as proxy,
        PodWatcher(cluster) as watcher,
    ):
        if workload.delete_first:
            watcher.api.delete(workload.delete_first)
        environment = {"KUBECONFIG": str(proxy.kubeconfig), "XDG_STATE_HOME": str(state_dir)}
        started_at = time.monotonic()
        if workload.command:
            args = workload.command.replace("NODE", node).split()
            result = cluster.zktui(*args, **environment)
            code, output, tui_problem = result.code, f"{result.out}\n{result.err}", ""
        else:
            code, output, tui_problem = _run_tui(cluster, environment, storm, work_dir)
        elapsed = time.monotonic() - started_at
        problems = [
            *_check_output(code, output, state_dir),
            *_check_invariants(cluster, watcher, workload, output, code, state_dir),
        ]
        if tui_problem:
            problems.append(tui_problem)
        if not storm.hits:
            problems.append("no request was hit by the fault")
        if code and fault == "429":
            problems.append("the command failed instead of retrying after a 429")
        if code and workload.recovery_command:
            problems += _check_recovery(cluster, workload, state_dir)
    if problems:
        problems.append(output[-3000:])
    clear_leftovers(cluster)
    return WorkloadResult(name, fault, seed, elapsed, storm.hits.total(), code, find_outcome(output), tuple(problems))


def find_outcome(output: str) -> str:
    """Return the last line that is neither an indented detail nor the title of the next steps."""
    lines = [line.rstrip() for line in output.splitlines() if line[:1].strip() and line != "Next steps"]
    return lines[-1] if lines else ""


def _check_output(code: int, output: str, state_dir: Path) -> Iterator[str]:
    yield from (line.strip() for line in output.splitlines() if CRASH_PATTERN.search(line))
    yield from (f"crash report: {file.read_text()[-1500:]}" for file in state_dir.glob("zktui/fault*"))
    if code not in ALLOWED_EXIT_CODES:
        yield f"exit code {code}"
    if code and not re.search(GUIDANCE_PATTERN, output):
        yield "the output does not say what to do next"


def _check_invariants(
    cluster: ScenarioCluster, watcher: PodWatcher, workload: ChaosWorkload, output: str, code: int, state_dir: Path
) -> Iterator[str]:
    """Yield a problem if too many members were replaced, two were down at once, or the end state is misreported."""
    if len(watcher.new_uids) > workload.max_moves:
        yield f"{len(watcher.new_uids)} pods were replaced, expected at most {workload.max_moves}"
    if watcher.min_ready < watcher.members - 1:
        yield f"only {watcher.min_ready} members were Ready at once"
    if not watcher.is_running:
        yield "the pod watcher stopped early"
    nodes = watcher.api.get("/api/v1/nodes")["items"]
    cordoned = {node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable")}
    yield from (f"the cordon of {node} is not reported" for node in cordoned if f"uncordon {node}" not in output)
    if any(state_dir.glob("zktui/runs/*.jsonl")):
        report = cluster.zktui("runs", "last", "-o", "json", XDG_STATE_HOME=str(state_dir)).json()
        if (report["status"] == "done") != (code == 0) or not cordoned <= {*report["cordoned"]}:
            recorded = f"status {report['status']} and cordons {report['cordoned']}"
            yield f"the journal records {recorded}, but the exit code is {code} and the cordons are {cordoned}"


def _check_recovery(cluster: ScenarioCluster, workload: ChaosWorkload, state_dir: Path) -> Iterator[str]:
    """Yield a problem unless the unfinished work can be completed once the faults have ended."""
    if workload.max_moves == 1 and cluster.zktui("where", XDG_STATE_HOME=str(state_dir)).code == 0:
        return
    result = cluster.zktui(*workload.recovery_command.split(), XDG_STATE_HOME=str(state_dir))
    if result.code:
        output = result.out[-1500:] + result.err[-1500:]
        yield f"zktui {workload.recovery_command} exited with code {result.code} after the faults ended: {output}"


class PodWatcher:
    """Polls the members' pods while it is open, bypassing the fault proxy."""

    def __init__(self, cluster: ScenarioCluster) -> None:
        self.api = RawApiClient(cluster.kubeconfig)
        self.new_uids = set[str]()
        """The UIDs of the pods created since the watcher was opened."""
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)

    @property
    def is_running(self) -> bool:
        return self._thread.is_alive()

    def __enter__(self) -> PodWatcher:
        self._initial_uids = {pod["metadata"]["uid"] for pod in self._list_pods()}
        self.members = self.min_ready = len(self._initial_uids)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        self._thread.join(DEADLINE)
        self.api.close()

    def _list_pods(self) -> list[Any]:
        return self.api.get(f"{PODS_PATH}?labelSelector=app%3Dzk")["items"]

    def _watch(self) -> None:
        while not self._stopped.wait(0.2):
            pods = self._list_pods()
            self.new_uids |= {pod["metadata"]["uid"] for pod in pods} - self._initial_uids
            ready = sum(is_ready(pod) and "deletionTimestamp" not in pod["metadata"] for pod in pods)
            self.min_ready = min(self.min_ready, ready)


def _run_tui(cluster: ScenarioCluster, environment: dict[str, str], storm: FaultStorm, folder: Path) -> TuiResult:
    """Run the TUI until the storm has ended and the screen shows a healthy ensemble again, and then quit it."""
    terminal = Terminal([sys.executable, "-m", "zktui"], {**cluster.build_env(), **environment}, folder, 100, 30)
    alert = ""
    try:
        end = time.monotonic() + CLUSTER_DEADLINE
        while True:
            has_storm_ended = storm.has_ended
            screen = terminal.read_screen()
            if "EXIT-CODE" in screen:
                return TuiResult(terminal.wait_for_exit(), screen, "the UI exited by itself")
            if has_storm_ended and is_healthy(screen):
                break
            if time.monotonic() > end:
                return TuiResult(1, screen, f"the screen did not recover within {CLUSTER_DEADLINE:.0f}s")
            alert = alert or find_alert(screen)
            time.sleep(0.1)
        terminal.press("q")
        code = terminal.wait_for_exit()
        output = "\n".join((screen, terminal.read_screen(), alert or "No alert"))
        return TuiResult(code, output, f"the UI exited with code {code}" if code else "")
    finally:
        terminal.close()
