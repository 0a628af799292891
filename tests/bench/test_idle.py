"""What a screen costs that nobody touches."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Generator
from typing import Any, NamedTuple

import pytest

from tests.bench import resource_usage, tools
from tests.bench.page import Page
from tests.bench.terminal import Watched
from tests.scenarios.cluster import Stage, eventually, run
from zktui.demo.cluster import load_manifest, with_members

SETTLE = 10.0
"""Seconds that the start still costs."""
WINDOWS, WINDOW = 4, 5.0


class Rest(NamedTuple):
    processor: list[float]
    """Percent of one core."""
    written: list[float]
    """Kilobytes a second, to the terminal."""
    memory: list[float]


def at_rest(program: Watched, shown: Callable[[str], object], leave: str) -> Rest:
    """Watch it from when it shows what it is to show, and end it."""
    program.wait("the members", shown)
    time.sleep(SETTLE)
    rest = Rest([], [], [])
    for _ in range(WINDOWS):
        begun, used = time.monotonic(), resource_usage.processor(program.pid)
        time.sleep(WINDOW)
        took = time.monotonic() - begun
        rest.processor.append((resource_usage.processor(program.pid) - used) / took * 100)
        rest.written.append(program.written(begun) / took / 1000)
    rest.memory.append(resource_usage.memory(program.pid))
    program.close(leave)
    return rest


def add_rest(page: Page, part: str, ours: Rest, theirs: Rest | str, tool: str = "k9s") -> None:
    for place, (what, unit) in enumerate(
        (("share of a core", "%"), ("written to the terminal", "kB/s"), ("memory", "MB"))
    ):
        page.add(part, what, unit, ours[place], {tool: theirs if isinstance(theirs, str) else theirs[place]})


def test_rest(small: Stage, beside: tools.Tools, page: Page) -> None:
    where = tools.environment(small)
    ours = at_rest(tools.zktui(where=where), tools.roles, "q")
    theirs = beside.k9s
    if not isinstance(theirs, str):
        theirs = at_rest(Watched([str(theirs)], where), tools.pods, tools.CTRL_C)
    add_rest(page, "A quiet ensemble on screen", ours, theirs)


@pytest.fixture
def stuck(small: Stage) -> Generator[None]:
    """Five more members, of another ensemble, that no node can take: nobody makes volumes of their storage class."""
    objects: Any = json.loads(json.dumps(with_members(load_manifest(), 5)).replace('"zk', '"zkstuck'))
    for entry in objects:
        if entry["kind"] == "StatefulSet":
            for claim in entry["spec"]["volumeClaimTemplates"]:
                claim["spec"]["storageClassName"] = "none"
    path = small.folder / "stuck.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    kubectl = tools.build("kubectl")
    if isinstance(kubectl, str):
        pytest.skip(f"kubectl {kubectl}")
    where = tools.environment(small)
    made = run([str(kubectl), "apply", "-f", str(path)], where)
    assert made.code == 0, made

    def pending() -> bool:
        return run([str(kubectl), "get", "pods"], where).out.count("Pending") == 5

    try:
        eventually("five pods that wait for volumes", pending)
        yield
    finally:
        run([str(kubectl), "delete", "-f", str(path)], where)
        claims = [f"pvc/datadir-zkstuck-{ordinal}" for ordinal in range(5)]
        run([str(kubectl), "delete", "--ignore-not-found", *claims], where)


@pytest.mark.usefixtures("stuck")
def test_rest_beside_trouble(small: Stage, beside: tools.Tools, page: Page) -> None:
    where = tools.environment(small)
    ours = at_rest(tools.zktui(where=where), tools.roles, "q")
    theirs = beside.k9s
    if not isinstance(theirs, str):
        theirs = at_rest(Watched([str(theirs)], where), tools.pods, tools.CTRL_C)
    add_rest(page, "The same with five members of another ensemble that no node can take", ours, theirs)
