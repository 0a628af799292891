"""How long one waits: a screen with the members, and a command that prints them."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable

from tests.bench import resource_usage, tools
from tests.bench.page import Page
from tests.bench.terminal import Watched
from tests.scenarios.cluster import Stage

ROUNDS = 5
COMMANDS = 9
A_LINE = re.compile(r"^\d\d:\d\d:\d\d\.\d{3} zk-\d", re.MULTILINE)
"""Of a server's log, as zktui's log pane shows it."""

THEIR_LINE = re.compile(r"^zk-\d \S+ \d{4}-\d\d-\d\d ", re.MULTILINE)
"""As stern shows it."""


def test_start(small: Stage, beside: tools.Tools, page: Page) -> None:
    """From the command to the members with their roles, and to the first line of their logs."""
    where = tools.environment(small)
    wall, used = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)

    def watch(name: str, program: Watched, shown: Callable[[str], object], leave: str) -> None:
        wall[name].append(program.wait(name, shown) - program.begun)
        used[name].append(resource_usage.processor(program.pid))
        wall[f"{name}, first byte"].append(program.first())
        if name == "zktui":
            wall["log"].append(program.wait("a line of a log", A_LINE.search) - program.begun)
        program.close(leave)

    for _ in range(1 + page.rounds(ROUNDS)):
        watch("zktui", tools.zktui(where=where), tools.roles, "q")
        if not isinstance(beside.k9s, str):
            watch("k9s as shipped", Watched([str(beside.k9s)], where), tools.pods, tools.CTRL_C)
            watch("k9s --splashless", Watched([str(beside.k9s), "--splashless"], where), tools.pods, tools.CTRL_C)
        if not isinstance(beside.stern, str):
            follow = [str(beside.stern), "zk-", "--tail", "20"]
            watch("stern", Watched(follow, where), THEIR_LINE.search, tools.CTRL_C)

    part = "Start"
    shipped, splashless = "k9s as shipped", "k9s --splashless"

    def theirs(taken: dict[str, list[float]], *names: str, ending: str = "") -> dict[str, list[float] | str]:
        found = {"k9s": beside.k9s, "stern": beside.stern}
        return {n: why if isinstance(why := found[n.split()[0]], str) else taken[n + ending][1:] for n in names}

    page.add(part, "first byte", "s", wall["zktui, first byte"][1:], theirs(wall, shipped, ending=", first byte"))
    page.add(part, "the members with their roles on screen", "s", wall["zktui"][1:], theirs(wall, shipped, splashless))
    page.add(part, "processor time until then", "s", used["zktui"][1:], theirs(used, shipped, splashless))
    page.add(part, "a line of their logs on screen", "s", wall["log"][1:], theirs(wall, "stern"))


def test_status(small: Stage, beside: tools.Tools, page: Page) -> None:
    """`zktui status` asks the members too; `kubectl get pods` can't."""
    where = tools.environment(small)
    ours, theirs = list[resource_usage.Cost](), list[resource_usage.Cost]()
    for _ in range(1 + page.rounds(COMMANDS)):
        ours.append(resource_usage.command([*tools.ZKTUI, "status"], where))
        if not isinstance(beside.kubectl, str):
            theirs.append(resource_usage.command([str(beside.kubectl), "get", "pods"], where))
    add_costs(page, "`zktui status`", "", ours[1:], {"kubectl get pods": theirs[1:] or str(beside.kubectl)})


def add_costs(
    page: Page,
    part: str,
    what: str,
    ours: list[resource_usage.Cost],
    theirs: dict[str, list[resource_usage.Cost] | str],
) -> None:
    """Three rows: time, processor time and memory of commands."""
    for place, (name, unit) in enumerate((("time", "s"), ("processor time", "s"), ("memory", "MB"))):
        found = {t: cs if isinstance(cs, str) else [c[place] for c in cs] for t, cs in theirs.items()}
        page.add(part, f"{what}{name}", unit, [cost[place] for cost in ours], found)
