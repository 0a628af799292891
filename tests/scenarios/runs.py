"""Starts and kills commands in the background, and reads the Lease and the journal that a run leaves."""

import json
import signal
import subprocess
import sys
import uuid
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.deadline import DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import LEASE_PATH

RUNS_DIR = Path("state") / "zktui" / "runs"


@contextmanager
def start_maintenance(
    cluster: ScenarioCluster, *arguments: str, **environment: str
) -> Generator[subprocess.Popen[bytes]]:
    """Run `zktui maintain` in a background process that the test may kill. It is killed when the block ends.

    A failure in the block includes the end of the process's output.
    """
    command = [sys.executable, "-m", "zktui", "maintain", *arguments, "--yes", "--dwell", "2s", "-o", "jsonl"]
    log = cluster.folder / f"maintain-{uuid.uuid4().hex[:8]}.log"
    with log.open("wb") as out:
        process = subprocess.Popen(
            command, env={**cluster.build_env(), **environment}, stdin=subprocess.DEVNULL, stdout=out, stderr=out
        )
        try:
            yield process
        except AssertionError as error:
            status = "is still running" if process.poll() is None else f"exited with code {process.returncode}"
            error.add_note(f"zktui maintain {status}. Its output ends with:\n{log.read_text()[-6000:]}")
            raise
        finally:
            if process.poll() is None:
                process.kill()
            process.wait(DEADLINE)


def read_journal(folder: Path, run_id: str, part: int = 1) -> list[dict[str, Any]]:
    """Return the entries of a run's journal so far, without an incomplete last line."""
    path = folder / RUNS_DIR / (f"{run_id}.jsonl" if part == 1 else f"{run_id}.{part}.jsonl")
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


def find_newest_run(folder: Path) -> str:
    """Return the ID of the newest run in a state folder, or "" if there is none."""
    return max((path.name.split(".")[0] for path in (folder / RUNS_DIR).glob("*.jsonl")), default="")


def find_holding_run(api: RawApiClient, previous_run: str = "") -> str:
    """Return the ID of a run other than `previous_run` that holds a node according to the Lease, or "".

    The Lease can lag the screen by up to a second.
    """
    response = api.send("GET", LEASE_PATH)
    state: Any = json.loads(response.body["metadata"]["annotations"]["zktui/state"]) if response.code == 200 else {}
    is_new = state.get("run", previous_run) != previous_run
    return state["run"] if is_new and any(node["step"] == "hold" for node in state["nodes"]) else ""


def kill_during_hold(
    cluster: ScenarioCluster, api: RawApiClient, process: subprocess.Popen[bytes], previous_run: str
) -> str:
    """Kill the process once the Lease shows that the new run holds a node, and return the run's ID."""
    run_id = wait_for("the Lease to record the hold", lambda: find_holding_run(api, previous_run))
    kill(process)
    return run_id


def shorten_lease(api: RawApiClient) -> None:
    """Shorten the 40 s Lease of a dead run, because others wait for the duration that the Lease states."""
    api.patch(LEASE_PATH, {"spec": {"leaseDurationSeconds": 12}})


def kill(process: subprocess.Popen[bytes]) -> None:
    process.send_signal(signal.SIGKILL)
    process.wait(DEADLINE)
    assert process.returncode == -signal.SIGKILL, "the process exited before it was killed"


def run_where(cluster: ScenarioCluster, code: int = 3, state_dir: str = "") -> Any:
    """Return the document of `zktui where`. Another `state_dir` simulates another machine."""
    result = cluster.zktui("where", "-o", "json", XDG_STATE_HOME=state_dir or cluster.build_env()["XDG_STATE_HOME"])
    assert result.code == code, result
    return result.json()


def list_evicted_uids(lines: list[dict[str, Any]]) -> list[str]:
    """Return the UID of each pod whose eviction was sent."""
    return [line["uid"] for line in lines if line["kind"] == "evict"]


@contextmanager
def start_probe(cluster: ScenarioCluster, *arguments: str) -> Generator[subprocess.Popen[str]]:
    command = [sys.executable, "-m", "zktui", "probe", "-o", "jsonl", *arguments]
    process = subprocess.Popen(
        command,
        env=dict(cluster.build_env()),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        yield process
    finally:
        if process.poll() is None:
            process.kill()
            process.communicate()
