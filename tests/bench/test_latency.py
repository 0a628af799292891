"""How soon the screen tells, and how soon it answers a key."""

from __future__ import annotations

import time
from collections.abc import Callable

from tests.bench import tools
from tests.bench.page import Page
from tests.bench.terminal import Watched
from tests.scenarios.cluster import Stage
from zktui.demo import fault_client

ROUNDS = 4
KEYS = 20
DOWN, UP = "\x1b[B", "\x1b[A"
PART = "Reaction"


def row(screen: str, pod: str) -> str:
    """What a list says of a pod, without its age; the last column but one in zktui, the last in k9s."""
    return next((line.strip("│▸ ") for line in screen.splitlines() if line.strip("│▸ ").startswith(f"{pod} ")), "")


def test_reaction_to_a_death(small: Stage, beside: tools.Tools, page: Page) -> None:
    """A follower's process is killed, and its kubelet starts it again; then the leader is frozen."""
    where = tools.environment(small)
    ours = tools.zktui(where=where)
    theirs = None if isinstance(beside.k9s, str) else Watched([str(beside.k9s)], where)
    ours.wait("roles", tools.roles)
    if theirs is not None:
        theirs.wait("pods", tools.pods)
    dead, dead_in_k9s, frozen = list[float](), list[float](), list[float]()
    for number in range(1 + page.rounds(ROUNDS)):
        whole(ours)
        # In turns: a kubelet waits twice as long before each further start of the same container.
        follower = [pod for pod in ("zk-0", "zk-1", "zk-2") if "● follower" in row(ours.screen(), pod)][number % 2]
        counted = _counted(row(ours.screen(), follower))
        restarts = _restarts(theirs.screen(), follower) if theirs is not None else ""
        begun = time.monotonic()
        fault_client.call_fault_api(small.kubeconfig, {"break": "kill-member", "target": follower})

        def gone(screen: str, pod: str = follower, before: list[str] = counted) -> bool:
            """A first restart can be over between two questions: then its count shows it, as in k9s."""
            return bool(found := row(screen, pod)) and ("● follower" not in found or _counted(found) != before)

        dead.append(ours.wait("its death", gone) - begun)
        if theirs is not None:

            def restarted(screen: str, pod: str = follower, before: str = restarts) -> bool:
                return _restarts(screen, pod) not in ("", before)

            dead_in_k9s.append(theirs.wait("its restart", restarted) - begun)
    for _ in range(1 + page.rounds(ROUNDS // 2)):
        whole(ours)
        leader = next(pod for pod in ("zk-0", "zk-1", "zk-2") if "★ leader" in row(ours.screen(), pod))
        begun = time.monotonic()
        fault_client.call_fault_api(small.kubeconfig, {"break": "freeze-member", "target": leader})

        def silent(screen: str, pod: str = leader) -> bool:
            return bool(found := row(screen, pod)) and "★ leader" not in found

        frozen.append(ours.wait("its silence", silent) - begun)
        fault_client.call_fault_api(small.kubeconfig, {"mend": True})
    ours.close("q")
    if theirs is not None:
        theirs.close(tools.CTRL_C)
    in_k9s: dict[str, list[float] | str] = {"k9s": str(beside.k9s) if theirs is None else dead_in_k9s[1:]}
    page.add(PART, "a member's death on screen", "s", dead[1:], in_k9s)
    page.add(PART, "a frozen leader on screen", "s", frozen[1:])


def whole(ours: Watched) -> None:
    """Wait until all serve, for longer than a moment."""
    end = time.monotonic() + 90
    steady = 0
    while steady < 5:
        steady = steady + 1 if tools.roles(ours.screen()) else 0
        assert time.monotonic() < end, ours.screen()
        time.sleep(0.5)


def _counted(line: str) -> list[str]:
    """The column RST of zktui."""
    return line.partition("│")[0].split()[-3:-2]


def _restarts(screen: str, pod: str) -> str:
    """READY, STATUS and RESTARTS of a pod in k9s."""
    return " ".join(row(screen, pod).split()[2:5])


def test_reaction_to_a_key(small: Stage, beside: tools.Tools, page: Page) -> None:
    """The help, on and off the screen: it has the same key in both."""
    where = tools.environment(small)
    theirs: list[float] | str = beside.k9s if isinstance(beside.k9s, str) else []
    ours = tools.zktui(where=where)
    ours.wait("roles", tools.roles)
    time.sleep(5)
    shown = helped(ours, lambda screen: tools.HELP in screen, tools.roles)
    moved = list[float]()
    for number in range(KEYS):
        down = number % 2 == 0
        at = ours.press(DOWN if down else UP)
        under = "▸ zk-1" if down else "▸ zk-0"
        moved.append(ours.wait(under, lambda screen, text=under: text in screen, since=at) - at)
        time.sleep(0.2)
    ours.close("q")
    if not isinstance(beside.k9s, str):
        program = Watched([str(beside.k9s)], where)
        program.wait("pods", tools.pods)
        time.sleep(5)
        theirs = helped(program, lambda screen: tools.HELP_IN_K9S in screen, tools.pods)
        program.close(tools.CTRL_C)
    page.add(PART, "from a key to its paint: the help", "ms", shown, {"k9s": theirs})
    page.add(PART, "from a key to its paint: the next line", "ms", [one * 1000 for one in moved])


def helped(program: Watched, shown: Callable[[str], object], back: Callable[[str], object]) -> list[float]:
    """Milliseconds from the key to the whole help, several times."""
    taken = list[float]()
    for _ in range(KEYS // 2):
        at = program.press("?")
        taken.append((program.wait("the help", shown, since=at) - at) * 1000)
        time.sleep(0.3)
        at = program.press("\x1b")
        program.wait("the list", lambda screen: back(screen) and not shown(screen), since=at)
        time.sleep(0.3)
    return taken
