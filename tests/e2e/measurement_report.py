"""Stores the measured runs and generates docs/measurements.md from them.

``python -m tests.e2e.measurement_report`` regenerates the page from the data file.
"""

from __future__ import annotations

import dataclasses
import json
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from tests.e2e import drain_methods, shapes
from tests.e2e.clients.stats import ClientStats

DATA_PATH = Path(__file__).parent / "measured.jsonl"
PAGE_PATH = Path(__file__).parents[2] / "docs" / "measurements.md"
ZKTUI_METHODS, MANUAL_METHOD = ("keys", "headless"), "by-hand"
REBOOT_METHOD = "reboot"
"""The only method that also reboots the nodes, so its duration is not compared with the manual order."""
MAX_DISCONNECTED_SECONDS = 3.0
"""The goal for every client over a whole run, along with no expired session."""


@dataclass(frozen=True, slots=True)
class MeasuredRun:
    """The measurements of one maintenance of all nodes, with times in seconds. The fields are the data file's keys."""

    shape: str
    way: str
    evictions: int
    elections: int
    below_majority: float
    without_leader: float
    acknowledged: int
    lost: int
    """The number of acknowledged writes missing at the end, summed over all members."""
    unchecked: int
    """The number of members that could not be checked for lost writes."""
    longest_gap: float
    seconds: float
    """The time until the last node was done and every member was serving."""
    dwell: float
    """The part of `seconds` that zktui spent in stabilization periods."""
    blind: float
    """The longest interval between two samples of the monitor."""
    busy: float
    """The machine's CPU usage just before the run, including the idle cluster, from 0 to 1."""
    trouble: list[list[float]] = field(default_factory=list[list[float]])
    """One entry per period below majority or without a leader.

    Each holds the number of members serving just before, the epoch increase, and the duration. An increase of zero
    means that the members were unresponsive but held no election.
    """
    failed: str = ""
    """The reason the run failed, or "". The other fields of a failed run are meaningless."""
    clients: list[ClientStats] = field(default_factory=list[ClientStats])
    """One entry per kind of client. It is empty for a run without neighbour pods, session clients and linger."""
    kubernetes: str = "1.37"
    """The API server's version."""

    @property
    def seconds_without_stabilization(self) -> float:
        return self.seconds - self.dwell


def make_failed_run(shape: str, method: str, reason: str) -> MeasuredRun:
    """Return a failed run without measurements."""
    return MeasuredRun(shape, method, 0, 0, 0.0, 0.0, 0, 0, 0, 0.0, 0.0, 0.0, 0.0, 0.0, failed=reason)


@dataclass(frozen=True, slots=True)
class Metric:
    name: str
    value: Callable[[MeasuredRun], float]
    digits: int = 0


METRICS = (
    Metric("evictions", lambda run: run.evictions),
    Metric("elections", lambda run: run.elections),
    Metric("below majority", lambda run: run.below_majority, 1),
    Metric("without a leader", lambda run: run.without_leader, 1),
    Metric("longest gap in writes", lambda run: run.longest_gap, 1),
    Metric("acknowledged writes lost", lambda run: run.lost + run.unchecked),
    Metric("total", lambda run: run.seconds, 0),
    Metric("total without dwell", lambda run: run.seconds_without_stabilization, 0),
)
METRICS_IN_SECONDS = ("below majority", "without a leader", "longest gap in writes", "total", "total without dwell")


def save_runs(new_runs: Sequence[MeasuredRun]) -> None:
    """Replace the stored runs that have the same shape and method as `new_runs`, and regenerate the page."""
    replaced = {(run.shape, run.way) for run in new_runs}
    runs = [run for run in load_runs() if (run.shape, run.way) not in replaced] + list(new_runs)
    DATA_PATH.write_text("".join(json.dumps(dataclasses.asdict(run)) + "\n" for run in runs))
    PAGE_PATH.write_text(render_page(runs))


def load_runs() -> list[MeasuredRun]:
    if not DATA_PATH.exists():
        return []
    return [msgspec.json.decode(line, type=MeasuredRun) for line in DATA_PATH.read_text().splitlines()]


def render_tables(runs: Sequence[MeasuredRun]) -> str:
    """Return a table per shape with a row per method. Cells show the median, and the worst value if it differs."""
    lines: list[str] = []
    for shape in shapes.SHAPES:
        shape_runs = [run for run in runs if run.shape == shape]
        if not shape_runs:
            continue
        lines += ["", f"## {shapes.SHAPE_TITLES[shape]}", "", shapes.SHAPE_DESCRIPTIONS[shape], ""]
        metric_names = " | ".join(metric.name for metric in METRICS)
        lines += [f"| rolling maintenance of four nodes | runs | {metric_names} |"]
        lines += ["| --- " * (len(METRICS) + 2) + "|"]
        for method in drain_methods.METHODS:
            method_runs = [run for run in shape_runs if run.way == method]
            if method_runs:
                method_successes = [run for run in method_runs if not run.failed]
                failure_count = len(method_runs) - len(method_successes)
                count = f"{len(method_runs)}, of which {failure_count} failed" if failure_count else len(method_runs)
                cells = [_format_cell(metric, method_successes) for metric in METRICS]
                lines.append(f"| {drain_methods.METHOD_LABELS[method]} | {count} | " + " | ".join(cells) + " |")
        successes = [run for run in shape_runs if not run.failed]
        lines += [*_describe_ratio(successes), *_describe_noise(successes), *_describe_setup(successes)]
        lines += _render_client_table(successes)
    return "\n".join(lines) + "\n"


def _format_cell(metric: Metric, runs: Sequence[MeasuredRun]) -> str:
    values = [metric.value(run) for run in runs]
    if not values:
        return "–"
    unit = " s" if metric.name in METRICS_IN_SECONDS else ""
    median, worst = (f"{value:.{metric.digits}f}" for value in (statistics.median(values), max(values)))
    return f"{median}{unit}" if median == worst else f"{median}{unit} ({worst})"


def _render_client_table(runs: Sequence[MeasuredRun]) -> list[str]:
    """Return a row for each method and kind of client, over the clients of all its runs."""
    rows: list[str] = []
    for method, label in drain_methods.METHOD_LABELS.items():
        kinds: dict[str, list[ClientStats]] = {}
        for stats in (stats for run in runs if run.way == method for stats in run.clients):
            kinds.setdefault(f"{stats.library}, {stats.settings}", []).append(stats)
        for kind, results in kinds.items():
            seconds = [value for stats in results for value in stats.disconnected]
            expired = sum(stats.expired for stats in results)
            goal = "met" if not expired and max(seconds) <= MAX_DISCONNECTED_SECONDS else "missed"
            disconnected = f"{statistics.median(seconds):.1f} s ({max(seconds):.1f})"
            rows.append(f"| {kind} | {label} | {len(seconds)} | {expired} | {disconnected} | {goal} |")
    header = "| client | maintenance | clients | expired sessions | longest time disconnected | goal |"
    return ["", header, "| --- " * 6 + "|", *rows] if rows else []


def _describe_setup(runs: Sequence[MeasuredRun]) -> list[str]:
    """Describe the Kubernetes version and the conditions of the runs, and name the methods if these differ."""
    labels: dict[str, set[str]] = {}
    for run in runs:
        conditions = "with neighbour pods" if run.clients else "on otherwise empty nodes, with pods that do not linger"
        setup = f"Measured on Kubernetes {run.kubernetes}, {conditions}"
        labels.setdefault(setup, set()).add(drain_methods.METHOD_LABELS[run.way])
    lines: list[str] = []
    for setup, names in labels.items():
        lines += ["", f"{setup}: {'; '.join(sorted(names))}." if len(labels) > 1 else f"{setup}."]
    return lines


def _describe_ratio(runs: Sequence[MeasuredRun]) -> list[str]:
    """Describe how much longer zktui takes than the manual order, excluding stabilization periods."""
    manual_seconds = [run.seconds for run in runs if run.way == MANUAL_METHOD]
    ratios: list[str] = []
    for method in ZKTUI_METHODS:
        zktui_seconds = [run.seconds_without_stabilization for run in runs if run.way == method]
        if manual_seconds and zktui_seconds:
            ratio = statistics.median(zktui_seconds) / statistics.median(manual_seconds)
            ratios.append(f"{drain_methods.METHOD_LABELS[method]} {ratio:.2f} times")
    return ["", f"Without the dwell, beside the careful order by hand: {'; '.join(ratios)}."] if ratios else []


PAGE_HEADER = """\
# What a rolling maintenance costs, measured

The cluster has four real nodes, three members of ZooKeeper 3.9 and a PDB with `maxUnavailable: 1`. Each node is drained
and uncordoned once. A cell shows the median, and the worst value in brackets.

```sh
python -m tests.e2e.measure --shape all --way all --runs 5
```

Everything runs on one machine with two cores, so compare the rows of one table, not machines. Other load makes every
time longer, and is stated below each table.

A monitor that is independent of zktui sends `srvr` to every member ten times a second. Meanwhile, a kazoo client with
default settings creates twenty znodes a second.

- **evictions**: pods that came back with another UID.
- **elections**: the increase of the epoch.
- **below majority**: fewer than two of the three members were serving. No member serves during an election, so a run
  that moves the leader costs at least that long.
- **without a leader**: no member reported that it was the leader.
- **longest gap in writes**: the time between two acknowledged writes, which includes the client's search for a member.
- **acknowledged writes lost**: checked at the end through each member, after a `sync`.
- **total**: until the last node is uncordoned and every member is serving.
- **total without dwell**: less the 10 s (syncLimit x tickTime) for which zktui lets each moved member serve before it
  evicts the next. The other methods do not wait.

In the runs with neighbour pods, every node has a DaemonSet's pod, so a deleted member's address does not respond, and
zktui runs with `--ignore-daemonsets`. Those runs also have kazoo and Java clients, with default settings and with the
[tuned settings](guides/clients.md). Each member starts with two clients of each kind. They resolve the members' pod names
through the cluster's DNS, have a session timeout of 10 s, and read ten times a second. The path through a ClusterIP
Service is not measured.

- **longest time disconnected**: each client's longest time between two replies in a whole run.
- **goal**: no expired session, and no client disconnected for more than 3 s.
"""


def render_page(runs: Sequence[MeasuredRun]) -> str:
    return PAGE_HEADER + render_tables(runs)


def _describe_noise(runs: Sequence[MeasuredRun]) -> list[str]:
    """Describe the machine load and the sampling intervals, which limit the accuracy of the results."""
    if not runs:
        return []
    cpu_usages, max_interval = [run.busy for run in runs], max(run.blind for run in runs)
    return [
        "",
        f"Before a run {statistics.median(cpu_usages):.0%} of the processors were in use, the idle cluster included, "
        f"and {max(cpu_usages):.0%} at most; the judge never looked away for longer than {max_interval:.2f} s.",
    ]


if __name__ == "__main__":
    PAGE_PATH.write_text(render_page(load_runs()))
