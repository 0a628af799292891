"""Benchmarks over a slow link, with 100 ms of delay and 1 Mbit/s in each direction."""

import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from tests.bench import resource_usage, tools
from tests.bench.page import ResultsPage
from tests.bench.terminal import TerminalProgram
from tests.bench.tools import BITS_PER_SECOND, DELAY_SECONDS
from tests.release import RELEASE, build_import_env
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.latency_proxy import LatencyProxy, SimulatedLink

ROUNDS = 2
IDLE_SECONDS = 60.0
"""The longest cycle of the UI's polls, that of `mntr`."""
SERVER_SECTION = "Slow link to the API server (100 ms and 1 Mbit/s each way)"
TERMINAL_SECTION = "Slow link to the terminal (100 ms and 1 Mbit/s each way)"


def test_slow_link_to_api_server(
    small_cluster: ScenarioCluster,
    other_tools: tools.OtherTools,
    sources: dict[str, Path],
    page: ResultsPage,
    tmp_path: Path,
) -> None:
    """Start, and then open a znode's children in zktui or a pod's description in k9s."""
    samples = defaultdict[str, list[float]](list)

    def measure(
        name: str, launch: Callable[[Mapping[str, str]], TerminalProgram], is_ready: Callable[[str], object]
    ) -> None:
        with LatencyProxy(
            small_cluster.kubeconfig, tmp_path / "proxy", 2 * DELAY_SECONDS, bits_per_second=BITS_PER_SECOND
        ) as proxy:
            program = launch(tools.build_env(small_cluster, proxy.kubeconfig))
            samples[f"{name} start"].append(program.wait("the members", is_ready) - program.started_at)
            samples[f"{name} sent"].append(proxy.uplink.bytes_carried / 1000)
            samples[f"{name} received"].append(proxy.downlink.bytes_carried / 1000)
            if name in sources:
                program.wait("the root's children", lambda screen: "▸ zookeeper" in screen)
                start = program.press("3")
                program.wait("the tree's key hints", lambda screen: "go to" in screen, since=start)
                start = program.press("\x1b[B\x1b[C")  # Selecting a znode without data already lists its children.
                shown_at = program.wait("the znode's children", lambda screen: "quota" in screen, since=start)
            else:
                start = program.press("d")
                shown_at = program.wait("the pod's description", lambda screen: "Namespace:" in screen, since=start)
            samples[f"{name} browse"].append(shown_at - start)
            bytes_before, start = proxy.uplink.bytes_carried + proxy.downlink.bytes_carried, time.monotonic()
            time.sleep(IDLE_SECONDS)
            samples[f"{name} idle"].append(
                (proxy.uplink.bytes_carried + proxy.downlink.bytes_carried - bytes_before) / 1000 / IDLE_SECONDS
            )
            program.close("q" if name in sources else tools.CTRL_C)

    for _ in range(page.get_rounds(ROUNDS)):
        for version, source in sources.items():
            extra = build_import_env(source)
            measure(version, lambda env, extra=extra: tools.start_zktui(env={**env, **extra}), tools.shows_roles)
        if not isinstance(other_tools.k9s, str):
            measure("k9s", lambda env: TerminalProgram([str(other_tools.k9s)], env), tools.shows_pods)
    for label, key, unit in (
        ("Time until the members are shown", "start", "s"),
        ("Sent at startup", "sent", "kB"),
        ("Received at startup", "received", "kB"),
        ("List a znode's children (k9s: describe a pod)", "browse", "s"),
        ("Idle traffic, both directions", "idle", "kB/s"),
    ):
        baselines = {"k9s": samples[f"k9s {key}"] or str(other_tools.k9s), RELEASE: samples[f"{RELEASE} {key}"]}
        page.add(SERVER_SECTION, label, unit, samples[f"checkout {key}"], baselines)


def test_drain_over_slow_link(
    small_cluster: ScenarioCluster, other_tools: tools.OtherTools, page: ResultsPage, tmp_path: Path
) -> None:
    """Drain and uncordon a follower's node, and wait until the member is Ready again."""
    ours, theirs = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)

    def measure(samples: dict[str, list[float]], drain: Callable[[Mapping[str, str], str, str], float]) -> None:
        member = small_cluster.find_member("follower")
        with LatencyProxy(
            small_cluster.kubeconfig, tmp_path / "proxy", 2 * DELAY_SECONDS, bits_per_second=BITS_PER_SECOND
        ) as proxy:
            env = tools.build_env(small_cluster, proxy.kubeconfig)
            samples["duration"].append(drain(env, member["node"], member["pod"]))
            samples["sent"].append(proxy.uplink.bytes_carried / 1000)
            samples["received"].append(proxy.downlink.bytes_carried / 1000)
        small_cluster.wait_for_quorum()

    def drain_with_kubectl(env: Mapping[str, str], node: str, pod: str) -> float:
        kubectl = str(other_tools.kubectl)
        commands = (
            [kubectl, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data"],
            [kubectl, "uncordon", node],
            [kubectl, "wait", "--for=condition=Ready", f"pod/{pod}"],
        )
        return sum(resource_usage.measure_command(argv, env).wall for argv in commands)

    def drain_with_zktui(env: Mapping[str, str], node: str, pod: str) -> float:
        argv = [*tools.ZKTUI_COMMAND, "maintain", node, "--yes", "--hold", "0s", "--dwell", "0s"]
        return resource_usage.measure_command(argv, env).wall

    for _ in range(page.get_rounds(ROUNDS)):
        measure(ours, drain_with_zktui)
        if not isinstance(other_tools.kubectl, str):
            measure(theirs, drain_with_kubectl)
    for label, key, unit in (
        ("Drain and uncordon a member's node, with `--dwell 0s`", "duration", "s"),
        ("Sent during the drain", "sent", "kB"),
        ("Received during the drain", "received", "kB"),
    ):
        name = "kubectl drain, uncordon, wait"
        page.add(SERVER_SECTION, label, unit, ours[key], {name: theirs[key] or str(other_tools.kubectl)})


def test_slow_link_to_terminal(
    small_cluster: ScenarioCluster, other_tools: tools.OtherTools, page: ResultsPage
) -> None:
    env = tools.build_env(small_cluster)
    samples = defaultdict[str, list[float]](list)

    def measure(
        name: str, command: list[str], is_ready: Callable[[str], object], help_text: str, quit_keys: str
    ) -> None:
        program = TerminalProgram(
            command,
            env,
            links=(SimulatedLink(DELAY_SECONDS, BITS_PER_SECOND), SimulatedLink(DELAY_SECONDS, BITS_PER_SECOND)),
        )
        samples[f"{name} start"].append(program.wait("the members", is_ready) - program.started_at)
        samples[f"{name} received"].append(program.count_bytes_since(program.started_at) / 1000)
        time.sleep(3)
        start = program.press("?")
        samples[f"{name} help"].append(
            program.wait("the help", lambda screen: help_text in screen, since=start) - start
        )
        program.press("\x1b")
        with suppress(AssertionError):
            program.wait("the list", is_ready)
        program.close(quit_keys)

    for _ in range(1 + page.get_rounds(ROUNDS)):
        measure("zktui", [*tools.ZKTUI_COMMAND], tools.shows_roles, tools.ZKTUI_HELP_TEXT, "q")
        if not isinstance(other_tools.k9s, str):
            measure("k9s", [str(other_tools.k9s)], tools.shows_pods, tools.K9S_HELP_TEXT, tools.CTRL_C)
    for label, key, unit in (
        ("Time until the members are shown", "start", "s"),
        ("Terminal output at startup", "received", "kB"),
        ("Key press: open the help", "help", "s"),
    ):
        theirs = samples[f"k9s {key}"][1:] or str(other_tools.k9s)
        page.add(TERMINAL_SECTION, label, unit, samples[f"zktui {key}"][1:], {"k9s": theirs})
