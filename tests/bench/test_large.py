"""Benchmarks on a cluster of 10,000 pods and 1,000 nodes, of which zktui shows three members and the nodes."""

import re
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

from tests.bench import resource_usage, tools
from tests.bench.costs import IdleCost, add_idle_rows, measure_idle, parse_verb
from tests.bench.page import ResultsPage
from tests.bench.terminal import TerminalProgram
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.fault_proxy import FaultProxy

ROUNDS, COMMAND_ROUNDS = 3, 7
ALL_NAMESPACES = "--all-namespaces"
SECTION = "10,000 pods on 1,000 nodes"
RUN_SIZES = (50, 500)
RUN_SECTION = f"{SECTION}: a maintenance of 500 nodes"
BASELINE_COMMAND = (sys.executable, "-m", "tests.bench.baseline_pods")
"""A command that only reads the list, to measure the server's own time."""


def shows_all_pods_in_k9s(screen: str) -> bool:
    """Return whether the count in k9s's title includes all the pods."""
    match = re.search(r"pods\(all\)\[([\d,]+)", screen)
    return match is not None and int(match[1].replace(",", "")) >= 10_000


def test_large_cluster_start_and_idle(
    large_cluster: ScenarioCluster, other_tools: tools.OtherTools, page: ResultsPage
) -> None:
    env = tools.build_env(large_cluster)
    ours, theirs, kubectl_times, baseline_times = list[float](), list[float](), list[float](), list[float]()
    cpu_times = defaultdict[str, list[float]](list)
    for _ in range(1 + page.get_rounds(ROUNDS)):
        baseline_times.append(resource_usage.measure_command(BASELINE_COMMAND, env).wall)
        program = tools.start_zktui(ALL_NAMESPACES, env=env)
        ours.append(program.wait("roles", tools.shows_roles) - program.started_at)
        cpu_times["zktui"].append(resource_usage.read_cpu_time(program.pid))
        program.close("q")
        if not isinstance(other_tools.kubectl, str):
            argv = [str(other_tools.kubectl), "get", "pods", ALL_NAMESPACES]
            kubectl_times.append(resource_usage.measure_command(argv, env).wall)
        if not isinstance(other_tools.k9s, str):
            program = TerminalProgram([str(other_tools.k9s), ALL_NAMESPACES], env)
            theirs.append(program.wait("all pods", shows_all_pods_in_k9s, 120) - program.started_at)
            cpu_times["k9s"].append(resource_usage.read_cpu_time(program.pid))
            program.close(tools.CTRL_C)
    page.add(
        SECTION,
        "Time until the members are shown",
        "s",
        ours[1:],
        {
            "paginated list, not decoded": baseline_times[1:],
            "kubectl get pods": kubectl_times[1:] or str(other_tools.kubectl),
            "k9s": theirs[1:] or str(other_tools.k9s),
        },
    )
    page.add(
        SECTION,
        "CPU time at startup",
        "s",
        cpu_times["zktui"][1:],
        {"k9s": cpu_times["k9s"][1:] or str(other_tools.k9s)},
    )
    our_idle = measure_idle(tools.start_zktui(ALL_NAMESPACES, env=env), tools.shows_roles, "q")
    their_idle: IdleCost | str = str(other_tools.k9s)
    if not isinstance(other_tools.k9s, str):
        their_idle = measure_idle(
            TerminalProgram([str(other_tools.k9s), ALL_NAMESPACES], env), shows_all_pods_in_k9s, tools.CTRL_C
        )
    add_idle_rows(page, f"{SECTION}: idle UI", our_idle, {"k9s": their_idle})


def test_large_cluster_commands(
    small_cluster: ScenarioCluster, large_cluster: ScenarioCluster, page: ResultsPage
) -> None:
    """Time the same commands on both clusters. The run drains an empty node and uncordons it."""
    commands: dict[str, tuple[Sequence[str], tuple[int, ...]]] = {
        "`zktui status`": (("status",), (0,)),
        "Plan for an empty node": (("maintain", "node-4", "--plan"), (0,)),
        "Drain and uncordon an empty node": (("maintain", "node-4", "--yes", "--hold", "0s"), (0,)),
    }
    for label, (args, expected_codes) in commands.items():
        argv = [*tools.ZKTUI_COMMAND, *args]
        large_times, small_times = list[float](), list[float]()
        for _ in range(1 + page.get_rounds(COMMAND_ROUNDS)):
            for cluster, times in ((large_cluster, large_times), (small_cluster, small_times)):
                times.append(resource_usage.measure_command(argv, tools.build_env(cluster), expected_codes).wall)
                time.sleep(0.5)
        page.add(f"{SECTION}: commands", label, "s", large_times[1:], {"zktui on four nodes": small_times[1:]})


def test_run_over_many_nodes(large_cluster: ScenarioCluster, page: ResultsPage, tmp_path: Path) -> None:
    """Plan and run a maintenance of 50 and of 500 nodes. Only the plans include the nodes of the members."""
    member_nodes = [member["node"] for member in large_cluster.read_ensemble()["members"]]
    plans = defaultdict[int, list[float]](list)
    for _ in range(page.get_rounds(ROUNDS)):
        for count in RUN_SIZES:
            argv = [*tools.ZKTUI_COMMAND, "maintain", *member_nodes, *list_nodes_with_pods(count - 3), "--plan"]
            plans[count].append(resource_usage.measure_command(argv, tools.build_env(large_cluster)).wall)
    small, large = RUN_SIZES
    page.add(RUN_SECTION, "Plan: time", "s", plans[large], {f"{small} nodes": plans[small]})
    runs = {count: measure_run(large_cluster, count, tmp_path / f"proxy-{count}") for count in RUN_SIZES}
    for (label, unit), value in runs[large].items():
        page.add(
            RUN_SECTION,
            f"Run without evictions: {label}",
            unit,
            [value],
            {f"{small} nodes": [runs[small][label, unit]]},
        )


def list_nodes_with_pods(count: int) -> list[str]:
    """Return the last nodes of the large cluster, each of which has 13 or 14 pods."""
    return [f"node-{1000 - index}" for index in range(count)]


def measure_run(cluster: ScenarioCluster, count: int, folder: Path) -> dict[tuple[str, str], float]:
    """Cordon, drain and uncordon each node. The selector matches no pod, because 6,700 evictions would take 30 min."""
    argv = [*tools.ZKTUI_COMMAND, "maintain", *list_nodes_with_pods(count), "--yes", "--pod-selector", "app=none"]
    with FaultProxy(cluster.kubeconfig, folder) as proxy:
        cost = resource_usage.measure_command(argv, tools.build_env(cluster, proxy.kubeconfig))
    verbs = Counter(map(parse_verb, proxy.requests))
    forwards = verbs.pop("portforward")
    return {
        ("API requests for each node", ""): verbs.total() / count,
        ("port-forwards for each node", ""): forwards / count,
        ("time for each node", "s"): cost.wall / count,
        ("memory", "MB"): cost.megabytes,
    }
