"""Logs by the half million, and 20,000 lines a second, beside stern, kubectl and k9s on the same server."""

from __future__ import annotations

import json
import re
import statistics
import subprocess
import sys
import time
from contextlib import contextmanager

from tests.bench import resource_usage, tools
from tests.bench.terminal import Watched
from tests.bench.test_start import add_costs

PART = "Logs of three members, from a server that makes them up"
ROUNDS, KEYS = 5, 100
FIRST, THREE = "0x100000000000000", re.compile(r"\d of 3\b|\b3 matches")


@contextmanager
def chattering(stage, lines, rate=0):
    command = [sys.executable, "-m", "tests.bench.log_server", str(stage.kubeconfig), str(lines), str(rate)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as server:
        clusters = [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{int(server.stdout.readline())}"}}]
        config = {
            "current-context": "c",
            "clusters": clusters,
            "contexts": [{"name": "c", "context": {"cluster": "c"}}],
        }
        (file := stage.folder / "chatter").write_text(json.dumps({"apiVersion": "v1", "kind": "Config", **config}))
        yield tools.environment(stage, file)


def held(screen):
    found = re.search(r"([\d,]+) lines", screen)
    return int(found[1].replace(",", "")) if found else 0


def following(where):
    program = tools.zktui(where=where)
    program.wait("the first lines", lambda screen: held(screen) >= 6000)
    program.press("2")
    program.wait("the keys of the logs", lambda screen: "space pause" in screen)
    return program


def on_screen(where, lines):
    """From the key that asks for the last hour; and the seconds of a search afterwards."""
    program = following(where)
    used, asked = resource_usage.processor(program.pid), program.press("g1h\r")
    shown = program.wait("all of them", lambda screen: held(screen) >= lines - 3, 180)
    cost = resource_usage.Cost(
        shown - asked, resource_usage.processor(program.pid) - used, resource_usage.memory(program.pid)
    )
    asked = program.press(f"\x06{FIRST}\r")
    found = program.wait("the oldest line of each", THREE.search, since=asked) - asked
    program.close("q")
    return cost, found


def test_history(small, beside, page):
    with chattering(small, 500_000) as where:

        def printed(tool, *words):
            return None if isinstance(tool, str) else resource_usage.command([str(tool), *words], where)

        rounds = [
            (
                *on_screen(where, 500_000),
                printed(beside.stern, "zk-", "--no-follow"),
                printed(beside.kubectl, "logs", "-l", "app=zk", "--tail=-1"),
                resource_usage.command([*tools.ZKTUI, "logs"], where),
            )
            for _ in range(1 + page.rounds(ROUNDS))
        ]
    shown, found, stern, kubectl, ours = zip(*rounds[1:], strict=True)
    theirs = {"stern": stern if all(stern) else beside.stern}
    add_costs(page, PART, "500,000 lines on screen: ", shown, theirs)
    page.add(PART, "a search through all of them", "s", found, {"k9s": "reads only the end of a log"})
    theirs["kubectl logs, unmerged"] = kubectl if all(kubectl) else beside.kubectl
    add_costs(page, PART, "printed: ", ours, theirs)
    with chattering(small, 2_000_000) as where:
        page.add(PART, "2,000,000 lines held: memory", "MB", [on_screen(where, 2_000_000)[0].megabytes])


def toggling(program, key, words, leave):
    """Share of a core, each answer, and their 99th percentile. The key shows and hides the words in turn."""
    used, begun, answers = resource_usage.processor(program.pid), time.monotonic(), []
    for number in range(KEYS):
        time.sleep(0.1)
        pressed, on = program.press(key), number % 2 == 0
        shown = program.wait(words, lambda screen, on=on: (words in screen) == on, since=pressed)
        answers.append(1000 * (shown - pressed))
    share = 100 * (resource_usage.processor(program.pid) - used) / (time.monotonic() - begun)
    program.close(leave)
    return [share], answers, statistics.quantiles(answers, n=100, method="inclusive")[-1:]


def test_flood(small, beside, page):
    with chattering(small, 6000, 20_000) as where:
        ours, theirs = toggling(following(where), "x", "[myid:1]", "q"), [beside.k9s] * 3
        if not isinstance(beside.k9s, str):
            program = Watched([str(beside.k9s), "--splashless", "-c", "sts"], where)
            program.wait("the StatefulSet", lambda screen: "3/3" in screen)
            program.press("l")
            program.wait("its logs", lambda screen: "[myid:1]" in screen)
            theirs = toggling(program, "t", "Timestamps:On", tools.CTRL_C)
    page.add(PART, "following 20,000 lines a second: share of a core", "%", ours[0], {"k9s": theirs[0]})
    page.add(PART, "from a key to its paint meanwhile", "ms", ours[1], {"k9s": theirs[1]})
    page.add(PART, "its 99th percentile", "ms", ours[2], {"k9s": theirs[2]})
