"""Benchmarks for 500,000 log lines and for 20,000 lines per second, against stern, kubectl and k9s on one server."""

import json
import re
import statistics
import subprocess
import sys
import time
from contextlib import contextmanager

from tests.bench import resource_usage, tools
from tests.bench.costs import add_cost_rows
from tests.bench.terminal import TerminalProgram
from tests.release import RELEASE, build_import_env

SECTION = "Logs of three members, from a synthetic log server"
ROUNDS, KEY_PRESSES = 5, 100
OLDEST_SESSION_ID, THREE_MATCHES_PATTERN = "0x100000000000000", re.compile(r"\d of 3\b|\b3 matches")


@contextmanager
def run_log_server(cluster, lines, rate=0):
    command = [sys.executable, "-m", "tests.bench.log_server", str(cluster.kubeconfig), str(lines), str(rate)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as server:
        clusters = [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{int(server.stdout.readline())}"}}]
        config = {
            "current-context": "c",
            "clusters": clusters,
            "contexts": [{"name": "c", "context": {"cluster": "c"}}],
        }
        (file := cluster.folder / "log-server.kubeconfig").write_text(
            json.dumps({"apiVersion": "v1", "kind": "Config", **config})
        )
        yield tools.build_env(cluster, file)


def parse_line_count(screen):
    match = re.search(r"([\d,]+) lines", screen)
    return int(match[1].replace(",", "")) if match else 0


def open_log_pane(env):
    program = tools.start_zktui(env=env)
    program.wait("the first lines", lambda screen: parse_line_count(screen) >= 6000)
    program.press("2")
    program.wait("the log pane's key hints", lambda screen: "space pause" in screen)
    return program


def measure_history(env, lines):
    """Return the cost of loading the last hour, measured from the key press, and the seconds of a later search."""
    program = open_log_pane(env)
    cpu_before, pressed_at = resource_usage.read_cpu_time(program.pid), program.press("g1h\r")
    shown_at = program.wait("all log lines", lambda screen: parse_line_count(screen) >= lines - 3, 180)
    cost = resource_usage.Cost(
        shown_at - pressed_at,
        resource_usage.read_cpu_time(program.pid) - cpu_before,
        resource_usage.read_peak_memory(program.pid),
    )
    pressed_at = program.press(f"\x06{OLDEST_SESSION_ID}\r")
    search_seconds = program.wait("one match per member", THREE_MATCHES_PATTERN.search, since=pressed_at) - pressed_at
    program.close("q")
    return cost, search_seconds


def test_log_history(small_cluster, other_tools, sources, page):
    with run_log_server(small_cluster, 500_000) as env:

        def measure_tool(tool, *args):
            return None if isinstance(tool, str) else resource_usage.measure_command([str(tool), *args], env)

        rounds = [
            (
                *measure_history(env, 500_000),
                measure_tool(other_tools.stern, "zk-", "--no-follow"),
                measure_tool(other_tools.kubectl, "logs", "-l", "app=zk", "--tail=-1"),
                resource_usage.measure_command([*tools.ZKTUI_COMMAND, "logs"], env),
                resource_usage.measure_command(
                    [*tools.ZKTUI_COMMAND, "logs"], env | build_import_env(sources[RELEASE])
                ),
            )
            for _ in range(1 + page.get_rounds(ROUNDS))
        ]
    load_costs, search_times, stern, kubectl, ours, released = zip(*rounds[1:], strict=True)
    theirs = {"stern": stern if all(stern) else other_tools.stern}
    add_cost_rows(page, SECTION, "Load 500,000 lines in the UI", load_costs, theirs)
    page.add(SECTION, "Search 500,000 lines", "s", search_times, {"k9s": "reads only the end of a log"})
    theirs["kubectl logs, unmerged"] = kubectl if all(kubectl) else other_tools.kubectl
    add_cost_rows(page, SECTION, "Print 500,000 lines", ours, theirs | {RELEASE: released})
    with run_log_server(small_cluster, 2_000_000) as env:
        page.add(
            SECTION, "Load 2,000,000 lines in the UI: memory", "MB", [measure_history(env, 2_000_000)[0].megabytes]
        )


def measure_toggling(program, key, text, quit_keys):
    """Press a key that shows and hides `text`. Return the CPU share, the latencies and their 99th percentile."""
    cpu_before, start, latencies = resource_usage.read_cpu_time(program.pid), time.monotonic(), []
    for number in range(KEY_PRESSES):
        time.sleep(0.1)
        pressed_at, visible = program.press(key), number % 2 == 0
        shown_at = program.wait(text, lambda screen, visible=visible: (text in screen) == visible, since=pressed_at)
        latencies.append(1000 * (shown_at - pressed_at))
    share = 100 * (resource_usage.read_cpu_time(program.pid) - cpu_before) / (time.monotonic() - start)
    program.close(quit_keys)
    return [share], latencies, statistics.quantiles(latencies, n=100, method="inclusive")[-1:]


def test_log_flood(small_cluster, other_tools, page):
    with run_log_server(small_cluster, 6000, 20_000) as env:
        ours, theirs = measure_toggling(open_log_pane(env), "x", "[myid:1]", "q"), [other_tools.k9s] * 3
        if not isinstance(other_tools.k9s, str):
            program = TerminalProgram([str(other_tools.k9s), "--splashless", "-c", "sts"], env)
            program.wait("the StatefulSet", lambda screen: "3/3" in screen)
            program.press("l")
            program.wait("the StatefulSet's logs", lambda screen: "[myid:1]" in screen)
            theirs = measure_toggling(program, "t", "Timestamps:On", tools.CTRL_C)
    page.add(SECTION, "Follow 20,000 lines/s: CPU, share of one core", "%", ours[0], {"k9s": theirs[0]})
    page.add(SECTION, "Follow 20,000 lines/s: key press", "ms", ours[1], {"k9s": theirs[1]})
    page.add(SECTION, "Follow 20,000 lines/s: key press, 99th percentile", "ms", ours[2], {"k9s": theirs[2]})
