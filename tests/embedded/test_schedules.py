"""Random fault schedules run through all of zktui: real clients, the real engine, real ZooKeeper servers, real time.

audit.py checks each schedule from outside. `SCHEDULES=100 pytest …` explores that many new seeds.
`ZKTUI_SEED=17 pytest …` replays one seed, with the same faults in the same order but not at exactly the same times.
"""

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
from tests.embedded.schedule import CLUSTER_FAULTS, REQUEST_FAULTS, ROUND_SIZE, Schedule
from tests.embedded.schedule_env import ScheduleEnv, open_env, patch_clocks

SEED = os.environ.get("ZKTUI_SEED", "")
NEW_SEED_COUNT = int(os.environ.get("SCHEDULES", "3"))
CLUSTER_COUNT = 3
"""The number of concurrent clusters. A schedule spends most of its time waiting for its members."""
REQUIRED_FAULTS = {*CLUSTER_FAULTS, *REQUEST_FAULTS, "killed", "taken over"}
"""Faults that the schedules must cause between them. A schedule in which nothing goes wrong proves nothing."""
MAX_ROUNDS = 4
"""On a busy machine some runs do not get far, so a fault may need another round of seeds to occur."""
SAMPLE_SEEDS = (0, 1, 2)


@dataclass
class ScheduleResults:
    seeds: list[int] = field(default_factory=list[int])
    failures: list[str] = field(default_factory=list[str])
    """The failure reports, each with its log and the command that replays it."""
    faults: Counter[str] = field(default_factory=Counter[str])


async def run_schedules(seeds: Iterable[int], clusters: int, directory: Path, results: ScheduleResults) -> None:
    """Run the seeds in order, each on the next cluster that is free."""
    remaining = iter(seeds)

    async def run_cluster(cluster_directory: Path) -> None:
        async with open_env(cluster_directory) as env:
            for seed in remaining:
                await run_schedule(env, seed, results)

    with patch_clocks():
        async with asyncio.TaskGroup() as tasks:
            for number in range(clusters):
                (directory / f"{number}").mkdir()
                tasks.create_task(run_cluster(directory / f"{number}"))


async def run_schedule(env: ScheduleEnv, seed: int, results: ScheduleResults) -> None:
    results.seeds.append(seed)
    schedule = Schedule(env, seed)
    try:
        await schedule.run()
    except Exception as error:  # noqa: BLE001  # any failure is reported with its seed
        frames = "".join(traceback.format_tb(error.__traceback__)[-2:])
        replay = f"ZKTUI_SEED={seed} .venv/bin/pytest tests/embedded/test_schedules.py"
        log = "\n".join([*schedule.log, *schedule.audit.violations])
        results.failures.append(f"seed {seed}: {type(error).__name__}: {error}\n{frames}{log}\nReplay with: {replay}")
    results.faults.update(schedule.injector.injected)


@pytest.mark.sample
async def test_guarantees_hold_for_fixed_seeds(tmp_path: Path) -> None:
    results = ScheduleResults()
    await run_schedules([int(SEED)] if SEED else SAMPLE_SEEDS, 1, tmp_path, results)
    assert not results.failures, "\n\n".join(results.failures)


@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.timeout(CLUSTER_DEADLINE * (MAX_ROUNDS * ROUND_SIZE + NEW_SEED_COUNT) / CLUSTER_COUNT)
@pytest.mark.explore
async def test_guarantees_hold_for_every_fault_and_new_seeds(
    tmp_path: Path, record_property: Callable[[str, object], None]
) -> None:
    results = ScheduleResults()

    def iter_seeds() -> Iterator[int]:
        yield from random.SystemRandom().sample(range(MAX_ROUNDS * ROUND_SIZE, 10**9), NEW_SEED_COUNT)
        for seed in range(MAX_ROUNDS * ROUND_SIZE):
            if seed < ROUND_SIZE or not results.faults.keys() >= REQUIRED_FAULTS:
                yield seed

    await run_schedules(iter_seeds(), CLUSTER_COUNT, tmp_path, results)
    record_property("summary", f"random schedules on clusters: seeds {results.seeds}")
    assert not results.failures, "\n\n".join(results.failures)
    missing = REQUIRED_FAULTS - results.faults.keys()
    assert not missing, f"faults that never occurred: {missing}"
