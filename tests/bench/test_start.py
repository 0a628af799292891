"""Benchmarks for the time until the screen shows the members, and until a command prints them.

They run on the real cluster, because k9s starts much more slowly against the demo cluster's API server.
"""

import re
import sys
from collections import defaultdict
from collections.abc import Callable

from tests.bench import baseline_app, resource_usage, tools
from tests.bench.costs import add_cost_rows
from tests.bench.page import ResultsPage
from tests.bench.terminal import TerminalProgram
from tests.scenarios.cluster import ScenarioCluster

ROUNDS = 9
FLOOR = "a bare Textual app"
CTRL_Q = "\x11"
ZKTUI_LINE_PATTERN = re.compile(r"^\W*\d\d:\d\d:\d\d\.\d{3} zk-\d", re.MULTILINE)
"""Matches a server's log line in zktui's log pane."""

STERN_LINE_PATTERN = re.compile(r"^zk-\d \S+ \d{4}-\d\d-\d\d ", re.MULTILINE)
"""Matches a server's log line in stern's output."""


def get_section(cluster: ScenarioCluster) -> str:
    version = cluster.kubectl("get", "--raw", "/version").json()["gitVersion"].removeprefix("v")
    return f"Startup, on real Kubernetes {version}"


def test_start(real_nodes: ScenarioCluster, other_tools: tools.OtherTools, page: ResultsPage) -> None:
    """Measure the time until the members appear with their roles, and until the first log line appears."""
    env = tools.build_env(real_nodes)
    wall, cpu = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)

    def measure(name: str, program: TerminalProgram, is_ready: Callable[[str], object], quit_keys: str) -> None:
        wall[name].append(program.wait(name, is_ready) - program.started_at)
        cpu[name].append(resource_usage.read_cpu_time(program.pid))
        wall[f"{name}, first byte"].append(program.get_time_to_first_byte())
        if name == "zktui":
            wall["log"].append(program.wait("the first log line", ZKTUI_LINE_PATTERN.search) - program.started_at)
        program.close(quit_keys)

    for _ in range(1 + page.get_rounds(ROUNDS)):
        measure("zktui", tools.start_zktui(env=env), tools.shows_roles, "q")
        bare_app = TerminalProgram([sys.executable, baseline_app.__file__], env)
        measure(FLOOR, bare_app, lambda screen: baseline_app.TEXT in screen, CTRL_Q)
        if not isinstance(other_tools.k9s, str):
            measure(
                "k9s with its splash screen",
                TerminalProgram([str(other_tools.k9s)], env),
                tools.shows_pods,
                tools.CTRL_C,
            )
            measure(
                "k9s --splashless",
                TerminalProgram([str(other_tools.k9s), "--splashless"], env),
                tools.shows_pods,
                tools.CTRL_C,
            )
        if not isinstance(other_tools.stern, str):
            follow = [str(other_tools.stern), "zk-", "--tail", "20"]
            measure("stern", TerminalProgram(follow, env), STERN_LINE_PATTERN.search, tools.CTRL_C)

    section = get_section(real_nodes)
    shipped, splashless = "k9s with its splash screen", "k9s --splashless"

    def select_baselines(
        samples: dict[str, list[float]], *names: str, suffix: str = ""
    ) -> dict[str, list[float] | str]:
        binaries = {"k9s": other_tools.k9s, "stern": other_tools.stern}
        return {
            name: reason if isinstance(reason := binaries[name.split()[0]], str) else samples[name + suffix][1:]
            for name in names
        }

    page.add(
        section,
        "Time to the first byte",
        "s",
        wall["zktui, first byte"][1:],
        select_baselines(wall, shipped, splashless, suffix=", first byte"),
    )
    page.add(
        section,
        "Time until the members are shown",
        "s",
        wall["zktui"][1:],
        select_baselines(wall, shipped, splashless) | {FLOOR: wall[FLOOR][1:]},
    )
    page.add(
        section,
        "CPU time until then",
        "s",
        cpu["zktui"][1:],
        select_baselines(cpu, shipped, splashless) | {FLOOR: cpu[FLOOR][1:]},
    )
    page.add(section, "Time until a log line is shown", "s", wall["log"][1:], select_baselines(wall, "stern"))


def test_status(real_nodes: ScenarioCluster, other_tools: tools.OtherTools, page: ResultsPage) -> None:
    """`zktui status` also queries the members, which `kubectl get pods` cannot do."""
    env = tools.build_env(real_nodes)
    ours, theirs = list[resource_usage.Cost](), list[resource_usage.Cost]()
    for _ in range(1 + page.get_rounds(ROUNDS)):
        ours.append(resource_usage.measure_command([*tools.ZKTUI_COMMAND, "status"], env))
        if not isinstance(other_tools.kubectl, str):
            theirs.append(resource_usage.measure_command([str(other_tools.kubectl), "get", "pods"], env))
    baselines = {"kubectl get pods": theirs[1:] or str(other_tools.kubectl)}
    add_cost_rows(page, get_section(real_nodes), "`zktui status`", ours[1:], baselines)
