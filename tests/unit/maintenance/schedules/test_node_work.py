"""Seeded random schedules of user commands, faults and resumes around --exec and --until.

The simulated cluster and the fake processes judge the engine.
"""

import os

import pytest

from tests.unit.maintenance.schedules.node_work import WorkSchedule


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("seed", range(12 * int(os.environ.get("SCHEDULES", "1"))))
async def test_command_runs_only_where_and_when_it_may(tmp_path, seed):
    schedule = WorkSchedule(tmp_path, seed)
    await schedule.run()
    assert not schedule.violations
