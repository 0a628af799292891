"""Random schedules with ZooKeeper servers of no known ensemble, and tests that they detect each broken rule."""

from typing import Any

import pytest

from tests.unit.maintenance.schedules.helpers import SCHEDULE_MULTIPLIER, make_stub
from tests.unit.maintenance.schedules.mixes import MIXES
from tests.unit.maintenance.schedules.runner import Schedule
from zktui.maintenance.engine.drain import unknown_servers
from zktui.maintenance.rules import drain_filters

SCHEDULE_COUNT = round(60 * SCHEDULE_MULTIPLIER)


def make_schedule(seed: int) -> Schedule:
    """Return a schedule that has unknown servers, with any mix of faults."""
    mix = tuple(MIXES.values())[seed % len(MIXES)]
    return Schedule(seed, mix, node_count=1 + seed % 3, horizon=90, randomized=True, unknown_server_rate=1.0)


@pytest.mark.slow
def test_unknown_servers_are_evicted_only_if_acknowledged_and_one_at_a_time() -> None:
    kinds: set[tuple[str, bool]] = set()
    declined_count = 0
    for seed in range(SCHEDULE_COUNT):
        schedule = make_schedule(seed)
        try:
            schedule.run()
        except AssertionError as error:
            tail = "\n".join(schedule.log[-60:])
            raise AssertionError(f"seed {seed}: {error}\n{tail}") from error
        evicted = [pod for pods in schedule.checker.unknown_servers.evicted.values() for pod in pods]
        kinds |= {
            (pod.unknown_group.kind, pod.unknown_group.reachable) for pod in evicted if pod.unknown_group is not None
        }
        declined_count += not schedule.accepts_unknown_servers and not evicted
    assert {kind for kind, _ in kinds} == {"ReplicaSet", "StrimziPodSet", ""}, f"only these kinds were evicted: {kinds}"
    assert {reachable for _, reachable in kinds} == {True, False}
    assert declined_count > SCHEDULE_COUNT // 10, "too few schedules declined the acknowledgment"


MUTATIONS: dict[str, tuple[Any, str, Any, str]] = {
    "acknowledgment": (drain_filters, "find_server_evidence", make_stub(()), "accepted"),
    "one at a time": (unknown_servers, "check_gate", make_stub(None), "goes, and"),
    "successor exists": (unknown_servers, "_find_shortfall", make_stub(None), "is not replaced"),
    "successor is serving": (unknown_servers, "_not_serving_reason", make_stub(""), "goes, and"),
    "successor is Ready long enough": (unknown_servers, "MIN_READY_SECONDS", 0.0, "is not replaced"),
}
"""The module, attribute and replacement that break each rule, and the text expected in the checker's error."""


@pytest.mark.parametrize("rule", MUTATIONS)
@pytest.mark.slow
def test_schedules_detect_broken_unknown_server_rule(rule: str, monkeypatch: pytest.MonkeyPatch) -> None:
    module, name, replacement, expected_message = MUTATIONS[rule]
    monkeypatch.setattr(module, name, replacement)
    for seed in range(400):
        schedule = make_schedule(seed)
        if name == "MIN_READY_SECONDS" and any(group.reachable for group in schedule.world.unknown_groups):
            continue  # a reachable server is polled instead
        try:
            schedule.run()
        except AssertionError as error:
            assert expected_message in str(error)
            return
    pytest.fail(f"none of 400 schedules detected the broken rule: {rule}")
