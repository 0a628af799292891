"""A large cluster: 10,000 pods on 1,000 nodes, of which zktui shows three members and the nodes."""

from __future__ import annotations

import re
import sys
import time
from collections import defaultdict
from collections.abc import Sequence

from tests.bench import resource_usage, tools
from tests.bench.page import Page
from tests.bench.terminal import Watched
from tests.bench.test_idle import Rest, add_rest, at_rest
from tests.scenarios.cluster import Stage

ROUNDS, COMMANDS = 3, 7
EVERYWHERE = "--all-namespaces"
PART = "10,000 pods on 1,000 nodes"
BARE = (sys.executable, "-m", "tests.bench.baseline_pods")
"""Reads the list and nothing more: what the server needs."""


def in_k9s(screen: str) -> bool:
    """All of them, by the title's count."""
    found = re.search(r"pods\(all\)\[([\d,]+)", screen)
    return found is not None and int(found[1].replace(",", "")) >= 10_000


def test_large_start_and_rest(large: Stage, beside: tools.Tools, page: Page) -> None:
    where = tools.environment(large)
    ours, theirs, lists, bare = list[float](), list[float](), list[float](), list[float]()
    used = defaultdict[str, list[float]](list)
    for _ in range(1 + page.rounds(ROUNDS)):
        bare.append(resource_usage.command(BARE, where).wall)
        program = tools.zktui(EVERYWHERE, where=where)
        ours.append(program.wait("roles", tools.roles) - program.begun)
        used["zktui"].append(resource_usage.processor(program.pid))
        program.close("q")
        if not isinstance(beside.kubectl, str):
            lists.append(resource_usage.command([str(beside.kubectl), "get", "pods", EVERYWHERE], where).wall)
        if not isinstance(beside.k9s, str):
            program = Watched([str(beside.k9s), EVERYWHERE], where)
            theirs.append(program.wait("all pods", in_k9s, 120) - program.begun)
            used["k9s"].append(resource_usage.processor(program.pid))
            program.close(tools.CTRL_C)
    page.add(
        PART,
        "the members with their roles on screen",
        "s",
        ours[1:],
        {
            "a bare paged list": bare[1:],
            "kubectl get pods": lists[1:] or str(beside.kubectl),
            "k9s": theirs[1:] or str(beside.k9s),
        },
    )
    page.add(PART, "processor time until then", "s", used["zktui"][1:], {"k9s": used["k9s"][1:] or str(beside.k9s)})
    rest = at_rest(tools.zktui(EVERYWHERE, where=where), tools.roles, "q")
    other: Rest | str = str(beside.k9s)
    if not isinstance(beside.k9s, str):
        other = at_rest(Watched([str(beside.k9s), EVERYWHERE], where), in_k9s, tools.CTRL_C)
    add_rest(page, f"{PART}, at rest", rest, other)


def test_large_commands(small: Stage, large: Stage, page: Page) -> None:
    """The same commands there and on four nodes; the run drains an empty node and takes it back into service."""
    commands: dict[str, tuple[Sequence[str], tuple[int, ...]]] = {
        "`zktui status`": (("status",), (0,)),
        "a plan": (("maintain", "node-4", "--plan"), (0,)),
        "a run": (("maintain", "node-4", "--yes", "--hold", "0s"), (0,)),
    }
    for what, (words, expected) in commands.items():
        there, here = list[float](), list[float]()
        for _ in range(1 + page.rounds(COMMANDS)):
            for stage, taken in ((large, there), (small, here)):
                taken.append(resource_usage.command([*tools.ZKTUI, *words], tools.environment(stage), expected).wall)
                time.sleep(0.5)
        page.add(f"{PART}, beside four nodes", what, "s", there[1:], {"on four nodes": here[1:]})
