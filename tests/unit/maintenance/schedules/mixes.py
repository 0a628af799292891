"""The named mixes of faults, and the schedule for a mix and a seed."""

from tests.unit.maintenance.schedules.busy import BusySchedule
from tests.unit.maintenance.schedules.directed import DIRECTED_SCHEDULES
from tests.unit.maintenance.schedules.runner import FaultProfile, Schedule

DIRECTED = "directed"
BUSY = "busy"
MIXES = {
    "calm": FaultProfile(),
    "aimed": FaultProfile(loss_rate=0.02, targeted_events=1),
    "lossy": FaultProfile(reject_rate=0.15, loss_rate=0.15, slow_rate=0.05, read_error_rate=0.05, lost_path_rate=0.2),
    "stormy": FaultProfile(
        reject_rate=0.05,
        loss_rate=0.05,
        slow_rate=0.05,
        read_error_rate=0.02,
        events=3,
        targeted_events=2,
        rival_rate=0.2,
        lost_path_rate=0.2,
    ),
    "worst": FaultProfile(
        reject_rate=0.15,
        loss_rate=0.15,
        slow_rate=0.15,
        read_error_rate=0.05,
        journal_error_rate=0.003,
        events=6,
        targeted_events=2,
        rival_rate=0.4,
        lost_path_rate=0.2,
    ),
}


def make_schedule(mix: str, seed: int) -> Schedule:
    if mix == DIRECTED:
        return DIRECTED_SCHEDULES[seed % len(DIRECTED_SCHEDULES)](seed)
    if mix == BUSY:
        return BusySchedule(seed)
    return Schedule(seed, MIXES[mix], node_count=1 + seed % 3, horizon=90, randomized=True)
