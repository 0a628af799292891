"""Benchmarks against a released commit: startup, `zktui status`, the help, and memory with 10,000 pods."""

import time
from collections import defaultdict
from pathlib import Path

from tests.bench import resource_usage, tools
from tests.bench.costs import SETTLE_SECONDS, add_cost_rows
from tests.bench.page import ResultsPage
from tests.release import RELEASE, build_import_env
from tests.scenarios.cluster import ScenarioCluster

SECTION = "Comparison with an earlier release"
ROUNDS, LARGE_ROUNDS = 21, 3
HELP_ROUNDS = 3
HELP_PRESSES = 7


def test_release_start_and_status(small_cluster: ScenarioCluster, sources: dict[str, Path], page: ResultsPage) -> None:
    wall, cpu, status = defaultdict(list), defaultdict(list), defaultdict(list)
    for _ in range(1 + page.get_rounds(ROUNDS)):
        for version, source in sources.items():
            environment = {**tools.build_env(small_cluster), **build_import_env(source)}
            program = tools.start_zktui(env=environment)
            wall[version].append(program.wait("roles", tools.shows_roles) - program.started_at)
            cpu[version].append(resource_usage.read_cpu_time(program.pid))
            program.close("q")
            status[version].append(resource_usage.measure_command([*tools.ZKTUI_COMMAND, "status"], environment))
    page.add(SECTION, "Time until the members are shown", "s", wall["checkout"][1:], {RELEASE: wall[RELEASE][1:]})
    page.add(SECTION, "CPU time at startup", "s", cpu["checkout"][1:], {RELEASE: cpu[RELEASE][1:]})
    add_cost_rows(page, SECTION, "`zktui status`", status["checkout"][1:], {RELEASE: status[RELEASE][1:]})


def test_release_help(small_cluster: ScenarioCluster, sources: dict[str, Path], page: ResultsPage) -> None:
    cpu = defaultdict(list)
    for _ in range(page.get_rounds(HELP_ROUNDS)):
        for version, source in sources.items():
            cpu[version] += measure_help_cpu({**tools.build_env(small_cluster), **build_import_env(source)})
    page.add(SECTION, "CPU time to open the help", "ms", cpu["checkout"], {RELEASE: cpu[RELEASE]})


def measure_help_cpu(environment: dict[str, str]) -> list[float]:
    """Return the milliseconds of CPU time for each opening of the help, including the work just after its paint."""
    program = tools.start_zktui(env=environment)
    program.wait("roles", tools.shows_roles)
    time.sleep(3)
    samples = []
    for _ in range(HELP_PRESSES):
        before = resource_usage.read_cpu_time(program.pid)
        program.wait("the help", lambda screen: tools.ZKTUI_HELP_TEXT in screen, since=program.press("?"))
        time.sleep(0.2)
        samples.append((resource_usage.read_cpu_time(program.pid) - before) * 1000)
        program.wait("the members", lambda screen: tools.ZKTUI_HELP_TEXT not in screen, since=program.press("\x1b"))
        time.sleep(0.3)
    program.close("q")
    return samples


def test_release_memory_with_many_pods(
    large_cluster: ScenarioCluster, sources: dict[str, Path], page: ResultsPage
) -> None:
    peak = defaultdict(list)
    for _ in range(page.get_rounds(LARGE_ROUNDS)):
        for version, source in sources.items():
            program = tools.start_zktui(
                "--all-namespaces", env={**tools.build_env(large_cluster), **build_import_env(source)}
            )
            program.wait("roles", tools.shows_roles)
            time.sleep(SETTLE_SECONDS)
            peak[version].append(resource_usage.read_peak_memory(program.pid))
            program.close("q")
    page.add(SECTION, "UI with 10,000 pods: memory", "MB", peak["checkout"], {RELEASE: peak[RELEASE]})
