"""Benchmarks for how soon the screen shows a failure, and how soon it responds to a key."""

import time
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path

from tests.bench import tools
from tests.bench.page import ResultsPage
from tests.bench.screen import find_row, make_failure_check, wait_for_stable_quorum
from tests.bench.terminal import TerminalProgram
from tests.release import RELEASE, build_import_env
from tests.scenarios.cluster import ScenarioCluster
from zktui.demo import fault_client

ROUNDS = 4
KEY_PRESSES = 20
DOWN, UP = "\x1b[B", "\x1b[A"
SECTION = "Responsiveness"


def test_member_failure_latency(
    small_cluster: ScenarioCluster, other_tools: tools.OtherTools, sources: dict[str, Path], page: ResultsPage
) -> None:
    """Kill a follower's process, which its kubelet restarts, and then freeze the leader."""
    env = tools.build_env(small_cluster)
    # At the default width, the long status of a crashed member hides the RST column.
    programs = {
        version: TerminalProgram(tools.ZKTUI_COMMAND, {**env, **build_import_env(source)}, columns=160)
        for version, source in sources.items()
    }
    ours = programs["checkout"]
    theirs = None if isinstance(other_tools.k9s, str) else TerminalProgram([str(other_tools.k9s)], env)
    ours.wait("roles", tools.shows_roles)
    if theirs is not None:
        theirs.wait("pods", tools.shows_pods)
    killed, frozen = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)
    for number in range(1 + page.get_rounds(ROUNDS)):
        wait_for_stable_quorum(*programs.values())
        # Alternate the followers, because the kubelet doubles its back-off for each restart of one container.
        followers = [pod for pod in ("zk-0", "zk-1", "zk-2") if "● follower" in find_row(ours.read_screen(), pod)]
        follower = followers[number % 2]
        shows_failure = make_failure_check(ours.read_screen(), follower)
        k9s_status = _parse_k9s_status(theirs.read_screen(), follower) if theirs is not None else ""
        start = time.monotonic()
        fault_client.call_fault_api(small_cluster.kubeconfig, {"break": "kill-member", "target": follower})

        for version, program in programs.items():
            killed[version].append(program.wait("the killed follower", shows_failure, since=start) - start)
        if theirs is not None:

            def shows_restart(screen: str, pod: str = follower, before: str = k9s_status) -> bool:
                return _parse_k9s_status(screen, pod) not in ("", before)

            killed["k9s"].append(theirs.wait("the restart in k9s", shows_restart) - start)
    for _ in range(1 + page.get_rounds(2 * ROUNDS)):
        wait_for_stable_quorum(*programs.values())
        leader = next(pod for pod in ("zk-0", "zk-1", "zk-2") if "★ leader" in find_row(ours.read_screen(), pod))
        start = time.monotonic()
        fault_client.call_fault_api(small_cluster.kubeconfig, {"break": "freeze-member", "target": leader})

        def shows_leader_lost(screen: str, pod: str = leader) -> bool:
            return bool(row := find_row(screen, pod)) and "★ leader" not in row

        for version, program in programs.items():
            frozen[version].append(program.wait("the frozen leader", shows_leader_lost, since=start) - start)
        fault_client.call_fault_api(small_cluster.kubeconfig, {"mend": True})
    for program in programs.values():
        program.close("q")
    if theirs is not None:
        theirs.close(tools.CTRL_C)
    baselines = {"k9s": killed["k9s"][1:] or str(other_tools.k9s), RELEASE: killed[RELEASE][1:]}
    page.add(SECTION, "Killed member shown", "s", killed["checkout"][1:], baselines)
    page.add(SECTION, "Frozen leader shown", "s", frozen["checkout"][1:], {RELEASE: frozen[RELEASE][1:]})


def _parse_k9s_status(screen: str, pod: str) -> str:
    """Return the READY, STATUS and RESTARTS columns of a pod in k9s."""
    return " ".join(find_row(screen, pod).strip("│ ").split()[2:5])


def test_key_latency(small_cluster: ScenarioCluster, other_tools: tools.OtherTools, page: ResultsPage) -> None:
    """Open and close the help, which has the same key in zktui and k9s."""
    env = tools.build_env(small_cluster)
    theirs: list[float] | str = other_tools.k9s if isinstance(other_tools.k9s, str) else []
    ours = tools.start_zktui(env=env)
    ours.wait("roles", tools.shows_roles)
    time.sleep(5)
    help_latencies = measure_help_latency(ours, lambda screen: tools.ZKTUI_HELP_TEXT in screen, tools.shows_roles)
    move_latencies = list[float]()
    for number in range(KEY_PRESSES):
        down = number % 2 == 0
        pressed_at = ours.press(DOWN if down else UP)
        cursor_text = "▸ zk-1" if down else "▸ zk-0"
        move_latencies.append(
            ours.wait(cursor_text, lambda screen, text=cursor_text: text in screen, since=pressed_at) - pressed_at
        )
        time.sleep(0.2)
    ours.close("q")
    if not isinstance(other_tools.k9s, str):
        program = TerminalProgram([str(other_tools.k9s)], env)
        program.wait("pods", tools.shows_pods)
        time.sleep(5)
        theirs = measure_help_latency(program, lambda screen: tools.K9S_HELP_TEXT in screen, tools.shows_pods)
        program.close(tools.CTRL_C)
    page.add(SECTION, "Key press: open the help", "ms", help_latencies, {"k9s": theirs})
    page.add(SECTION, "Key press: move the cursor", "ms", [seconds * 1000 for seconds in move_latencies])


def measure_help_latency(
    program: TerminalProgram, shows_help: Callable[[str], object], shows_list: Callable[[str], object]
) -> list[float]:
    """Return several samples of the milliseconds from the key press to the complete help."""
    latencies = list[float]()
    for _ in range(KEY_PRESSES // 2):
        pressed_at = program.press("?")
        latencies.append((program.wait("the help", shows_help, since=pressed_at) - pressed_at) * 1000)
        time.sleep(0.3)
        pressed_at = program.press("\x1b")
        program.wait("the list", lambda screen: shows_list(screen) and not shows_help(screen), since=pressed_at)
        time.sleep(0.3)
    return latencies
