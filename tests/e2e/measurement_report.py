"""Stores the measured runs and generates docs/measurements.md from them.

``python -m tests.e2e.measurement_report`` regenerates the page from the data file.
"""

import dataclasses
import json
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from tests.e2e import drain_methods, shapes
from tests.e2e.clients.stats import ClientStats
from zktui import __version__

DATA_PATH = Path(__file__).parent / "measured.jsonl"
PAGE_PATH = Path(__file__).parents[2] / "docs" / "measurements.md"
ZKTUI_METHODS = ("keys", "headless", "reboot")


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
    """One entry per kind of client."""
    kubernetes: str = ""
    """The API server's version."""
    zktui: str = __version__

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
    unit: str = ""


METRICS = (
    Metric("Evictions", lambda run: run.evictions),
    Metric("Elections", lambda run: run.elections),
    Metric("Without quorum", lambda run: run.below_majority, 1, " s"),
    Metric("Without a leader", lambda run: run.without_leader, 1, " s"),
    Metric("Longest write gap", lambda run: run.longest_gap, 1, " s"),
    Metric("Lost writes", lambda run: run.lost + run.unchecked),
    Metric("Duration", lambda run: run.seconds, 0, " s"),
    Metric("Without stabilization", lambda run: run.seconds_without_stabilization, 0, " s"),
)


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
        lines += [f"| Method | Runs | {metric_names} |"]
        lines += ["|---" * (len(METRICS) + 2) + "|"]
        for method in drain_methods.METHODS:
            method_runs = [run for run in shape_runs if run.way == method]
            if method_runs:
                method_successes = [run for run in method_runs if not run.failed]
                failure_count = len(method_runs) - len(method_successes)
                count = f"{len(method_runs)}, of which {failure_count} failed" if failure_count else len(method_runs)
                cells = [_format_cell(metric, method_successes) for metric in METRICS]
                lines.append(f"| {drain_methods.METHOD_LABELS[method]} | {count} | " + " | ".join(cells) + " |")
        successes = [run for run in shape_runs if not run.failed]
        lines += [*_render_client_table(successes), *_describe_conditions(successes)]
    return "\n".join(lines) + "\n"


def _format_cell(metric: Metric, runs: Sequence[MeasuredRun]) -> str:
    values = [metric.value(run) for run in runs]
    if not values:
        return "–"
    median, worst = (f"{value:.{metric.digits}f}" for value in (statistics.median(values), max(values)))
    return f"{median}{metric.unit}" if median == worst else f"{median}{metric.unit} ({worst})"


def _render_client_table(runs: Sequence[MeasuredRun]) -> list[str]:
    """Return a row for each kind of client and a column for each method, over the clients of all its runs."""
    kinds: dict[str, dict[str, list[ClientStats]]] = {}
    for run in runs:
        for stats in run.clients:
            by_method = kinds.setdefault(f"{stats.library}, {stats.settings} | {stats.address}", {})
            by_method.setdefault(run.way, []).append(stats)
    methods = [method for method in drain_methods.METHODS if any(method in found for found in kinds.values())]
    header = " | ".join(["Client | Address", *(drain_methods.METHOD_LABELS[method] for method in methods)])
    rows = [
        f"| {kind} | {' | '.join(_format_clients(by_method.get(method, [])) for method in methods)} |"
        for kind, by_method in kinds.items()
    ]
    return ["", f"| {header} |", f"{'|---' * (len(methods) + 2)}|", *rows] if rows else []


def _format_clients(results: Sequence[ClientStats]) -> str:
    seconds = [value for stats in results for value in stats.disconnected]
    if not seconds:
        return "–"
    expired = sum(stats.expired for stats in results)
    return f"{statistics.median(seconds):.1f} s ({max(seconds):.1f})" + (f", **{expired} expired**" if expired else "")


def _describe_conditions(runs: Sequence[MeasuredRun]) -> list[str]:
    """Describe the versions, and the machine load and sampling intervals, which limit the accuracy."""
    if not runs:
        return []
    versions = " and ".join(sorted({run.kubernetes for run in runs}))
    own_versions = " and ".join(sorted({run.zktui for run in runs}))
    cpu_usages, max_interval = [run.busy for run in runs], max(run.blind for run in runs)
    return [
        "",
        f"Measured with zktui {own_versions} on Kubernetes {versions}. CPU usage before a run was "
        f"{statistics.median(cpu_usages):.0%} ({max(cpu_usages):.0%} at most),",
        f"including the idle cluster. The monitor's samples were at most {max_interval:.2f} s apart.",
    ]


PAGE_HEADER = """\
# Measurements

This page shows what draining every node costs a ZooKeeper ensemble and its clients, with zktui and with a
`kubectl drain` loop. For zktui's own speed and memory, see [Benchmarks](benchmarks.md).

## Method

```sh
python -m tests.e2e.measure   # these two generate this page
python -m tests.e2e.measure --shape ours --way reboot
```

The [real cluster](../tests/e2e/README.md) has four nodes, three members of ZooKeeper 3.9, and a PDB with
`maxUnavailable: 1`. Each node is drained and uncordoned once, with a reboot in between only where the method says so.
The methods without reboots run in turn. The loop drains the nodes in name order, and obeys the PDB. Everything runs on
two cores, whose speed varies from one command to the next, so compare the methods that run in turn, not the absolute
times. A cell shows the median, and the worst value in parentheses if it differs.

The nodes also run [48 other pods](../tests/e2e/busy_cluster.py), which are created again for each run. Twelve belong to
DaemonSets, and the rest to six Deployments and a StatefulSet. Four of these workloads have a PDB, and one takes 15 s to
stop. All methods use `--ignore-daemonsets` and `--delete-emptydir-data`. CoreDNS caches its answers for 30 s.

A monitor that is independent of zktui sends `srvr` to every member ten times a second. A kazoo client with default
settings creates twenty znodes a second.

| Column | Meaning |
|---|---|
| Evictions | ZooKeeper pods that came back with a new UID. |
| Elections | The increase of the epoch. |
| Without quorum | Total time with fewer than two members up. No member is up during an election. |
| Without a leader | Total time in which no member reported that it was the leader. |
| Longest write gap | The longest time between two acknowledged writes, including the client's search for a member. |
| Lost writes | Acknowledged writes that are missing at the end, checked on each member after a `sync`. |
| Duration | Time until the last node is uncordoned and every member is up. |
| Without stabilization | The duration minus zktui's 10 s stabilization period for each moved member. |

Other kazoo and Java clients hold sessions on one more machine, which has its own kube-proxy in nftables mode and is not
drained. They connect through the ClusterIP Service `zk-cs` with default settings, and by the pods' DNS names with
default and with [tuned settings](guides/clients.md#set-a-short-connect-timeout). Each member starts with two clients of
each kind. They have a session timeout of 10 s, and read ten times a second. Their tables show each client's longest
time between two replies in a run, and the sessions that expired in all runs, if any. One client can lose several.
"""


def render_page(runs: Sequence[MeasuredRun]) -> str:
    return PAGE_HEADER + render_tables(runs)


if __name__ == "__main__":
    PAGE_PATH.write_text(render_page(load_runs()))
