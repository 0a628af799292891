"""Over a slow line: 100 ms and 1 Mbit/s in each direction."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from tests.bench import resource_usage, tools
from tests.bench.page import Page
from tests.bench.terminal import Watched
from tests.scenarios.cluster import Stage
from tests.scenarios.latency_proxy import Distance, Line

SECONDS, BITS = 0.1, 1e6
ROUNDS = 2
REST = 5.0
TO_THE_SERVER = "Over a line of 100 ms and 1 Mbit/s each way to the API server"
TO_THE_TERMINAL = "Over such a line to the terminal"


def test_line_to_the_api_server(small: Stage, beside: tools.Tools, page: Page, tmp_path: Path) -> None:
    """Start, then browse: a znode's children in zktui, a pod's description in k9s."""
    taken = defaultdict[str, list[float]](list)

    def watch(name: str, program: Callable[[Mapping[str, str]], Watched], shown: Callable[[str], object]) -> None:
        with Distance(small.kubeconfig, tmp_path / "far", 2 * SECONDS, bits=BITS) as far:
            found = program(tools.environment(small, far.kubeconfig))
            taken[f"{name} start"].append(found.wait("the members", shown) - found.begun)
            taken[f"{name} sent"].append(far.there.carried / 1000)
            taken[f"{name} received"].append(far.back.carried / 1000)
            if name == "zktui":
                found.wait("the root's children", lambda screen: "▸ zookeeper" in screen)
                at = found.press("3")
                found.wait("the tree's keys", lambda screen: "go to" in screen, since=at)
                found.press("\x1b[B")
                time.sleep(1)  # the cursor is only a colour there
                at = found.press("\x1b[C")
                seen = found.wait("its children", lambda screen: "quota" in screen, since=at)
            else:
                at = found.press("d")
                seen = found.wait("a description", lambda screen: "Namespace:" in screen, since=at)
            taken[f"{name} browse"].append(seen - at)
            carried, at = far.there.carried + far.back.carried, time.monotonic()
            time.sleep(REST)
            taken[f"{name} rest"].append((far.there.carried + far.back.carried - carried) / 1000 / REST)
            found.close("q" if name == "zktui" else tools.CTRL_C)

    for _ in range(page.rounds(ROUNDS)):
        watch("zktui", lambda where: tools.zktui(where=where), tools.roles)
        if not isinstance(beside.k9s, str):
            watch("k9s", lambda where: Watched([str(beside.k9s)], where), tools.pods)
    for what, key, unit in (
        ("the members on screen", "start", "s"),
        ("sent until then", "sent", "kB"),
        ("received until then", "received", "kB"),
        ("browse: a znode's children; a pod's description", "browse", "s"),
        ("both ways at rest", "rest", "kB/s"),
    ):
        page.add(TO_THE_SERVER, what, unit, taken[f"zktui {key}"], {"k9s": taken[f"k9s {key}"] or str(beside.k9s)})


def test_line_drain(small: Stage, beside: tools.Tools, page: Page, tmp_path: Path) -> None:
    """A follower's node, drained and taken back into service, until the member is Ready again."""
    ours, theirs = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)

    def note(taken: dict[str, list[float]], work: Callable[[Mapping[str, str], str, str], float]) -> None:
        member = small.member("follower")
        with Distance(small.kubeconfig, tmp_path / "far", 2 * SECONDS, bits=BITS) as far:
            where = tools.environment(small, far.kubeconfig)
            taken["took"].append(work(where, member["node"], member["pod"]))
            taken["sent"].append(far.there.carried / 1000)
            taken["received"].append(far.back.carried / 1000)
        small.ready()

    def by_kubectl(where: Mapping[str, str], node: str, pod: str) -> float:
        kubectl = str(beside.kubectl)
        took = resource_usage.command(
            [kubectl, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data"], where
        ).wall
        took += resource_usage.command([kubectl, "uncordon", node], where).wall
        return took + resource_usage.command([kubectl, "wait", "--for=condition=Ready", f"pod/{pod}"], where).wall

    def by_zktui(where: Mapping[str, str], node: str, pod: str) -> float:
        return resource_usage.command(
            [*tools.ZKTUI, "maintain", node, "--yes", "--hold", "0s", "--dwell", "0s"], where
        ).wall

    for _ in range(page.rounds(ROUNDS)):
        note(ours, by_zktui)
        if not isinstance(beside.kubectl, str):
            note(theirs, by_kubectl)
    for what, key, unit in (
        ("drain a member's node and take it back", "took", "s"),
        ("sent", "sent", "kB"),
        ("received", "received", "kB"),
    ):
        name = "kubectl drain, uncordon, wait"
        page.add(TO_THE_SERVER, what, unit, ours[key], {name: theirs[key] or str(beside.kubectl)})


def test_line_to_the_terminal(small: Stage, beside: tools.Tools, page: Page) -> None:
    where = tools.environment(small)
    taken = defaultdict[str, list[float]](list)

    def watch(name: str, command: list[str], shown: Callable[[str], object], help_shown: str, leave: str) -> None:
        program = Watched(command, where, lines=(Line(SECONDS, BITS), Line(SECONDS, BITS)))
        taken[f"{name} start"].append(program.wait("the members", shown) - program.begun)
        taken[f"{name} received"].append(program.written(program.begun) / 1000)
        time.sleep(3)
        at = program.press("?")
        taken[f"{name} help"].append(program.wait("the help", lambda screen: help_shown in screen, since=at) - at)
        program.press("\x1b")
        with suppress(AssertionError):
            program.wait("the list", shown)
        program.close(leave)

    for _ in range(1 + page.rounds(ROUNDS)):
        watch("zktui", [*tools.ZKTUI], tools.roles, tools.HELP, "q")
        if not isinstance(beside.k9s, str):
            watch("k9s", [str(beside.k9s)], tools.pods, tools.HELP_IN_K9S, tools.CTRL_C)
    for what, key, unit in (
        ("the members on screen", "start", "s"),
        ("written until then", "received", "kB"),
        ("from a key to its paint: the help", "help", "s"),
    ):
        theirs = taken[f"k9s {key}"][1:] or str(beside.k9s)
        page.add(TO_THE_TERMINAL, what, unit, taken[f"zktui {key}"][1:], {"k9s": theirs})
