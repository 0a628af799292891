"""Stores the measured runs and generates docs/measured.md from them.

``python -m tests.e2e.measurement_report`` regenerates the page from the data file.
"""

from __future__ import annotations

import dataclasses
import json
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tests.e2e import drain_methods, shapes

DATA_PATH = Path(__file__).parent / "measured.jsonl"
PAGE_PATH = Path(__file__).parents[2] / "docs" / "measured.md"
ZKTUI_METHODS, MANUAL_METHOD = ("keys", "headless"), "by-hand"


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
    return [MeasuredRun(**json.loads(line)) for line in DATA_PATH.read_text().splitlines()]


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
        lines += [*_describe_ratio(successes), *_describe_noise(successes)]
    return "\n".join(lines) + "\n"


def _format_cell(metric: Metric, runs: Sequence[MeasuredRun]) -> str:
    values = [metric.value(run) for run in runs]
    if not values:
        return "–"
    unit = " s" if metric.name in METRICS_IN_SECONDS else ""
    median, worst = (f"{value:.{metric.digits}f}" for value in (statistics.median(values), max(values)))
    return f"{median}{unit}" if median == worst else f"{median}{unit} ({worst})"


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

Four real nodes, three members of ZooKeeper 3.9 on Kubernetes 1.37, a budget of `maxUnavailable: 1`; each node is
drained and given back once. Figures are the median of the runs, and in brackets the worst. Made by

```sh
python -m tests.e2e.measure --shape all --way all --runs 5
```

on one machine with two cores, so compare the lines of one table, not machines: how busy it was with other work, which
makes every time longer, is told below each table.

A program that knows nothing of zktui judges each run from outside: ten times a second it asks every member for its
`srvr`, and all the while an ordinary client (kazoo, its settings untouched) makes twenty znodes a second.

- **evictions**: pods that came back with another UID. **Elections**: by how much the epoch grew.
- **below majority**: fewer than two of the three members said that they serve. In an election nobody does, so one
  election is the least that a run can cost in which the leader has to move.
- **without a leader**: no member said that it leads.
- **longest gap in writes**: from one acknowledged write to the next, as that client felt it: the election, and its
  own search for a member that serves.
- **acknowledged writes lost**: looked for in the end through each member, after a `sync`.
- **total**: until the last node is given back and every member serves. **Without dwell**: less the 10 s (syncLimit x
  tickTime) for which zktui lets each member that it moved serve before it takes the next; the others do not wait so.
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
