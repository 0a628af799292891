"""What a program costs in CPU time, memory and requests, and the rows that show it on the results page."""

import time
from collections.abc import Callable, Mapping
from typing import NamedTuple
from urllib.parse import parse_qsl, urlsplit

from tests.bench import resource_usage
from tests.bench.page import ResultsPage
from tests.bench.terminal import TerminalProgram
from zktui.demo.apiserver.request_info import parse_request

SETTLE_SECONDS = 10.0
"""The time to wait until the startup work is over."""
ROUNDS = 2
WINDOW_COUNT = 2
WINDOW_SECONDS = 11.0
"""A window is one cycle of the UI's full polls, which cost more than the rest."""


class IdleCost(NamedTuple):
    cpu: list[float]
    """The CPU usage in percent of one core."""
    written: list[float]
    """The output to the terminal in kB/s."""
    memory: list[float]


def measure_idle(program: TerminalProgram, is_ready: Callable[[str], object], quit_keys: str) -> IdleCost:
    """Measure the program from the time its screen is ready, and then close it."""
    program.wait("the members", is_ready)
    time.sleep(SETTLE_SECONDS)
    cost = IdleCost([], [], [])
    for _ in range(WINDOW_COUNT):
        start, cpu_before = time.monotonic(), resource_usage.read_cpu_time(program.pid)
        time.sleep(WINDOW_SECONDS)
        elapsed = time.monotonic() - start
        cost.cpu.append((resource_usage.read_cpu_time(program.pid) - cpu_before) / elapsed * 100)
        cost.written.append(program.count_bytes_since(start) / elapsed / 1000)
    cost.memory.append(resource_usage.read_peak_memory(program.pid))
    program.close(quit_keys)
    return cost


def add_idle_rows(page: ResultsPage, section: str, ours: IdleCost, others: Mapping[str, IdleCost | str]) -> None:
    for index, (label, unit) in enumerate(
        (("CPU, share of one core", "%"), ("Terminal output", "kB/s"), ("Memory", "MB"))
    ):
        baselines = {tool: cost if isinstance(cost, str) else cost[index] for tool, cost in others.items()}
        page.add(section, label, unit, ours[index], baselines)


def add_cost_rows(
    page: ResultsPage,
    section: str,
    label: str,
    ours: list[resource_usage.Cost],
    theirs: dict[str, list[resource_usage.Cost] | str],
) -> None:
    """Add three rows for the commands: wall time, CPU time and memory."""
    for index, (name, unit) in enumerate((("time", "s"), ("CPU time", "s"), ("memory", "MB"))):
        baselines = {
            tool: costs if isinstance(costs, str) else [cost[index] for cost in costs] for tool, costs in theirs.items()
        }
        page.add(section, f"{label}: {name}", unit, [cost[index] for cost in ours], baselines)


def parse_verb(line: str) -> str:
    method, _, url = line.split(" [", maxsplit=1)[0].partition(" ")
    parts = urlsplit(url)
    request = parse_request(method, parts.path, dict(parse_qsl(parts.query)))
    if request is None:
        return "document"
    return request.subresource if request.subresource == "portforward" else request.verb
