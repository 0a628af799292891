"""This checkout beside a released commit: the start, `zktui status`, and memory with 10,000 pods."""

from __future__ import annotations

import subprocess
import sys
import time
from collections import defaultdict
from pathlib import Path

import pytest

from tests.bench import resource_usage, tools
from tests.bench.page import Page
from tests.bench.test_idle import SETTLE
from tests.bench.test_start import add_costs
from tests.scenarios.cluster import Stage

RELEASE = "4ae89d2"
CHECKOUT = Path(__file__).parents[2]
PART = f"Beside the release at commit {RELEASE}"
ROUNDS, LARGE_ROUNDS = 21, 3


@pytest.fixture(scope="session")
def sources(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """The source directory of each version, byte-compiled. Both run with this interpreter and its libraries."""
    archive = subprocess.run(["git", "archive", RELEASE, "zktui"], cwd=CHECKOUT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this clone does not have commit {RELEASE}")
    released = tmp_path_factory.mktemp("release")
    subprocess.run(["tar", "-x"], cwd=released, input=archive.stdout, check=True)
    for source in (CHECKOUT, released):
        subprocess.run([sys.executable, "-m", "compileall", "-q", source / "zktui"], check=True)
        locate = [sys.executable, "-c", "import zktui; print(zktui.__file__)"]
        assert Path(subprocess.check_output(locate, env=import_from(source), text=True)).is_relative_to(source)
    return {"checkout": CHECKOUT, RELEASE: released}


def import_from(source: Path) -> dict[str, str]:
    return {"PYTHONPATH": str(source), "PYTHONSAFEPATH": "1"}


def test_release_start_and_status(small: Stage, sources: dict[str, Path], page: Page) -> None:
    wall, cpu, status = defaultdict(list), defaultdict(list), defaultdict(list)
    for _ in range(1 + page.rounds(ROUNDS)):
        for version, source in sources.items():
            environment = {**tools.environment(small), **import_from(source)}
            program = tools.zktui(where=environment)
            wall[version].append(program.wait("roles", tools.roles) - program.begun)
            cpu[version].append(resource_usage.processor(program.pid))
            program.close("q")
            status[version].append(resource_usage.command([*tools.ZKTUI, "status"], environment))
    page.add(PART, "the members with their roles on screen", "s", wall["checkout"][1:], {RELEASE: wall[RELEASE][1:]})
    page.add(PART, "processor time until then", "s", cpu["checkout"][1:], {RELEASE: cpu[RELEASE][1:]})
    add_costs(page, PART, "`zktui status`: ", status["checkout"][1:], {RELEASE: status[RELEASE][1:]})


def test_release_memory_with_many_pods(large: Stage, sources: dict[str, Path], page: Page) -> None:
    peak = defaultdict(list)
    for _ in range(page.rounds(LARGE_ROUNDS)):
        for version, source in sources.items():
            program = tools.zktui("--all-namespaces", where={**tools.environment(large), **import_from(source)})
            program.wait("roles", tools.roles)
            time.sleep(SETTLE)
            peak[version].append(resource_usage.memory(program.pid))
            program.close("q")
    page.add(PART, "the screen with 10,000 pods: memory", "MB", peak["checkout"], {RELEASE: peak[RELEASE]})
