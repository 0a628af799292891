"""Random schedules through the whole program: real adapters, the real engine, real ZooKeeper servers, real time.

Each is judged from outside (audit.py). `SCHEDULES=100 pytest …` explores that many new seeds. `ZKTUI_SEED=17 pytest …`
replays one: the same faults in the same order, though not at the very same instants.
"""

from __future__ import annotations

import asyncio
import os
import random
import traceback
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.embedded.cluster import Place, clocks_that_can_be_set, opened
from tests.embedded.schedule import FATES, HAPPENINGS, ROUND, Schedule

SEED = os.environ.get("ZKTUI_SEED", "")
EXPLORED = int(os.environ.get("SCHEDULES", "3"))
CLUSTERS = 3
"""Clusters that run concurrently: most of the time a schedule waits for its members."""
REQUIRED = {*HAPPENINGS, *FATES, "killed", "taken up"}
"""Faults that the schedules must cause between them. A schedule in which nothing goes wrong proves nothing."""
MAX_ROUNDS = 4
"""On a busy machine some runs do not get far, so a fault may need another round of seeds to occur."""
SAMPLE_SEEDS = (0, 1, 2)


@dataclass
class Results:
    seeds: list[int] = field(default_factory=list[int])
    failures: list[str] = field(default_factory=list[str])
    """Each with its log and the command that replays it."""
    faults: Counter[str] = field(default_factory=Counter[str])


async def run_schedules(seeds: Iterable[int], clusters: int, directory: Path, results: Results) -> None:
    """Run the seeds in order, each on the next cluster that is free."""
    remaining = iter(seeds)

    async def run_cluster(cluster_directory: Path) -> None:
        async with opened(cluster_directory) as place:
            for seed in remaining:
                await run_schedule(place, seed, results)

    with clocks_that_can_be_set():
        async with asyncio.TaskGroup() as tasks:
            for number in range(clusters):
                (directory / f"{number}").mkdir()
                tasks.create_task(run_cluster(directory / f"{number}"))


async def run_schedule(place: Place, seed: int, results: Results) -> None:
    results.seeds.append(seed)
    schedule = Schedule(place, seed)
    try:
        await schedule.play()
    except Exception as error:  # noqa: BLE001  # any failure is reported with its seed
        where = "".join(traceback.format_tb(error.__traceback__)[-2:])
        replay = f"ZKTUI_SEED={seed} .venv/bin/pytest tests/embedded/test_schedules.py"
        log = "\n".join([*schedule.log, *schedule.audit.broken])
        results.failures.append(f"seed {seed}: {type(error).__name__}: {error}\n{where}{log}\nAgain: {replay}")
    results.faults.update(schedule.weather.seen)


@pytest.mark.sample
async def test_promises_hold_for_fixed_seeds(tmp_path: Path) -> None:
    results = Results()
    await run_schedules([int(SEED)] if SEED else SAMPLE_SEEDS, 1, tmp_path, results)
    assert not results.failures, "\n\n".join(results.failures)


@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.timeout(CLUSTER_DEADLINE * (MAX_ROUNDS * ROUND + EXPLORED) / CLUSTERS)
@pytest.mark.explore
async def test_promises_hold_for_every_fault_and_new_seeds(
    tmp_path: Path, record_property: Callable[[str, object], None]
) -> None:
    results = Results()

    def seeds() -> Iterator[int]:
        yield from random.SystemRandom().sample(range(MAX_ROUNDS * ROUND, 10**9), EXPLORED)
        for seed in range(MAX_ROUNDS * ROUND):
            if seed < ROUND or not results.faults.keys() >= REQUIRED:
                yield seed

    await run_schedules(seeds(), CLUSTERS, tmp_path, results)
    record_property("told", f"random schedules on clusters: seeds {results.seeds}")
    assert not results.failures, "\n\n".join(results.failures)
    missing = REQUIRED - results.faults.keys()
    assert not missing, f"never happened: {missing}"
