"""What the benchmarks read from a screen: whether members serve, and whether one has failed."""

import time
from collections.abc import Callable

from tests.bench import tools
from tests.bench.terminal import TerminalProgram


def find_row(screen: str, pod: str) -> str:
    """Return the screen's row for the pod, or "" if there is none."""
    return next((line for line in screen.splitlines() if line.lstrip("│┃▸ ").startswith(f"{pod} ")), "")


def make_failure_check(healthy_screen: str, pod: str) -> Callable[[str], bool]:
    """Return a test of whether a screen shows that this follower has failed since `healthy_screen`."""
    restart_count = _parse_restart_count(healthy_screen, pod)

    def shows_failure(screen: str) -> bool:
        # A first restart can finish between two polls. The restart count then shows it, as in k9s.
        row = find_row(screen, pod)
        return bool(row) and ("● follower" not in row or _parse_restart_count(screen, pod) != restart_count)

    return shows_failure


def wait_for_stable_quorum(*programs: TerminalProgram) -> None:
    """Wait until all members are shown as serving in five consecutive polls."""
    deadline = time.monotonic() + 90
    steady = 0
    while steady < 5:
        screens = [program.read_screen() for program in programs]
        steady = steady + 1 if all(map(tools.shows_roles, screens)) else 0
        assert time.monotonic() < deadline, screens
        time.sleep(0.5)


def _parse_restart_count(screen: str, pod: str) -> str:
    """Return zktui's RST column of a pod. It is right-aligned with its header."""
    end = next(line.index(" RST") for line in screen.splitlines() if " RST" in line) + len(" RST")
    return find_row(screen, pod)[:end].split()[-1]
