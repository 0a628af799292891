"""Two invariants of progress, in virtual time: a slow but healthy run finishes, and --timeout ends every wait.

These schedules drive the whole engine, because the order and duration of its reads and execs decide both.
"""

import random
from itertools import pairwise

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.schedules.helpers import SCHEDULE_MULTIPLIER
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.interfaces import NoResponse, Rejection
from zktui.maintenance.model.options import NO_HOLD, Options
from zktui.safety.lease.run_header import RunStatus

YES = Options(ignore_daemonsets=True, hold=NO_HOLD, acknowledged=frozenset({"elections", "no-landing"}))
TIMEOUT = 60.0
SLOW_READ = 6.0
MAX_OVERRUN = 3 + 6 * SLOW_READ
"""An overdue step gets 3 s more, and a run acts only between snapshots, each of up to three reads in a row."""
REQUESTS = (
    "get_node",
    "list_nodes",
    "list_pods",
    "list_pods_on_node",
    "list_budgets",
    "list_statefulsets",
    "get_lease",
    "update_lease",
    "cordon",
    "evict",
)


def list_seeds(count):
    return range(round(count * SCHEDULE_MULTIPLIER))


def make_random_harness(state_dir, rng):
    return make_harness(
        state_dir,
        rng.randrange(10**6),
        replicas=rng.choice((3, 3, 5)),
        spare_nodes=rng.choice((0, 1, 2)),
        local_volumes=rng.random() < 0.2,
        recreate_web_pods=rng.random() < 0.5,
        random_placement=True,
    )


def pick_nodes(harness, rng):
    return tuple(rng.sample(sorted(harness.world.nodes), rng.randint(1, 3)))


def delay_replies(client, method, get_seconds):
    request = getattr(client, method)

    async def delayed(*args, **kwargs):
        reply = await request(*args, **kwargs)
        await client.clock.sleep(get_seconds())
        return reply

    setattr(client, method, delayed)


def break_for_good(harness, method, fault):
    async def fail(*_, **__):
        sent_at = harness.clock.now()
        await harness.clock.sleep(0.1)
        if fault == "throttled":
            return Rejection(429, "TooManyRequests", "too many requests", sent_at)
        return NoResponse("connection reset", sent_at)

    if fault == "slow":
        delay_replies(harness.cluster, method, lambda: SLOW_READ)
    else:
        setattr(harness.cluster, method, fail)


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("seed", list_seeds(20))
async def test_healthy_run_finishes_with_slow_reads_and_execs(tmp_path, seed):
    rng = random.Random(seed)
    harness = make_random_harness(tmp_path, rng)
    harness.cluster.delay = rng.uniform(0.1, 0.6)
    disk_seconds = rng.uniform(2, 6)
    path_seconds = rng.uniform(0, 12)
    delay_replies(harness.members, "read_storage", lambda: disk_seconds * rng.uniform(0.8, 1))
    delay_replies(harness.members, "try_paths", lambda: path_seconds * rng.uniform(0.8, 1))

    await start_run(harness, pick_nodes(harness, rng), replace(YES, timeout=120))
    run = await wait_for_run_end(harness, 900)

    assert run.status is RunStatus.DONE, run.message


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("seed", list_seeds(40))
async def test_no_wait_outlasts_the_timeout(tmp_path, seed):
    rng = random.Random(seed)
    harness = make_random_harness(tmp_path, rng)
    engine = await start_run(harness, pick_nodes(harness, rng), replace(YES, timeout=TIMEOUT, dwell=2))
    engine.continue_without_terminal()
    event_count = rng.randrange(40)
    await harness.clock.advance_until(lambda: len(engine.journal.events) > event_count or engine.run.status.has_ended)

    break_for_good(harness, REQUESTS[seed % len(REQUESTS)], rng.choice(("throttled", "lost", "slow")))
    run = await wait_for_run_end(harness, 900)

    first_times = {}
    for event in engine.journal.events:  # A repeated event is a retry, and no progress.
        first_times.setdefault((event.kind, event.node, event.pod), event.timestamp)
    longest_wait = max(end - start for start, end in pairwise(first_times.values()))
    assert longest_wait <= TIMEOUT + MAX_OVERRUN, run.message
    assert run.status is RunStatus.DONE or run.reason_code in ("timeout", "cordon-failed"), run.message
