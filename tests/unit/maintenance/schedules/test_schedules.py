"""Random schedules of faults. A failure prints its seed and the command that replays it.

`make test` and `make test-slow` run the same seeds on every machine, and `make test-all` also explores new ones.
`SCHEDULES=10 pytest …` explores ten times as many. `SEED=stormy:17 pytest … -s` replays one schedule with its log.
"""

import os
import random
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.maintenance.schedules.busy import BusySchedule
from tests.unit.maintenance.schedules.coverage import Coverage, CoveragePoint
from tests.unit.maintenance.schedules.directed import (
    AutoscalerTaint,
    DiskFullInHold,
    DiskFullInRejoin,
    NoCapacity,
    ProcessSuspension,
)
from tests.unit.maintenance.schedules.helpers import SCHEDULE_MULTIPLIER, make_stub
from tests.unit.maintenance.schedules.mixes import BUSY, DIRECTED, make_schedule
from tests.unit.maintenance.schedules.runner import FaultProfile, Schedule
from zktui.core.zookeeper import types
from zktui.maintenance.engine import node_steps, state_machine
from zktui.maintenance.engine.drain import members_first
from zktui.maintenance.engine.ensembles import observe
from zktui.maintenance.engine.lifecycle import lease_renewal, outcome
from zktui.maintenance.engine.nodes import cordon_owner
from zktui.maintenance.engine.requests import commands
from zktui.maintenance.state import node_annotations, run_state
from zktui.safety.gates import evaluate, restart_checks
from zktui.safety.gates.request import Verdict
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot import cluster_snapshot
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot

SEED = os.environ.get("SEED", "")
FIXED_SEEDS = range(20)
MAX_SEARCH_SEEDS = 2000
"""The number of seeds to search when the recorded seeds no longer reach their target."""
NEW_SEED_COUNTS = {"calm": 5, "aimed": 10, "lossy": 15, "stormy": 20, "worst": 20, DIRECTED: 10, BUSY: 15}
"""The number of new seeds that are explored for each mix."""


def run_schedule(mix: str, seed: int, coverage: Coverage) -> Schedule:
    """Run one schedule. On failure, raise AssertionError with the end of the log and a replay command."""
    schedule = make_schedule(mix, seed)
    schedule.checker.on_step = coverage.record_step
    try:
        schedule.run()
        unplanned = [event for engine in schedule.engines for event in engine.state.run.unplanned]
        assert mix != "calm" or not unplanned, f"a run without faults reported {unplanned}"
    except Exception as error:
        tail = "\n".join(schedule.log[-60:])
        replay_command = f"SEED={mix}:{seed} .venv/bin/pytest {os.path.relpath(__file__)} -k replayed -s"
        raise AssertionError(f"{type(error).__name__}: {error}\n{tail}\nReplay: {replay_command}") from error
    return schedule


@pytest.mark.sweep(keep=3)
@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.parametrize("mix", NEW_SEED_COUNTS)
def test_invariants_hold_for_one_seed(mix: str) -> None:
    run_schedule(mix, FIXED_SEEDS[0], Coverage())


@pytest.mark.slow
@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.parametrize("mix", NEW_SEED_COUNTS)
def test_invariants_hold_for_fixed_seeds(mix: str) -> None:
    coverage = Coverage()
    for seed in FIXED_SEEDS:
        run_schedule(mix, seed, coverage)
    assert coverage.final_statuses[RunStatus.DONE] >= len(FIXED_SEEDS) // 20, (
        f"too few runs completed: {coverage.final_statuses}"
    )
    if mix == DIRECTED:
        for point, schedule_name in DIRECTED_TARGETS.items():
            count = coverage.hits[point]
            assert count >= len(FIXED_SEEDS) // 10, f"{schedule_name} reached {point} only {count} times"


@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.slow
def test_refused_pod_never_leaves_a_member_without_its_node() -> None:
    endings = set()
    for seed in range(40):
        schedule = BusySchedule(seed, FaultProfile(), horizon=220, unknown_server_rate=0.0).run()
        world = schedule.world
        guards = (guard for guard in world.guards.values() if guard.pod.uid in world.pods and guard.is_closed)
        is_drain_stuck = any(world.nodes[guard.pod.node].unschedulable for guard in guards)
        world.advance(world.now + 30)
        pending = [pod.name for pod in world.pods.values() if pod.is_member and not pod.node]
        assert not (is_drain_stuck and pending), f"seed {seed} leaves {pending} Pending"
        endings.update(engine.state.run.reason_code or engine.state.run.status for engine in schedule.engines)
    assert {"done", "timeout", "node-given-back"} <= endings


@pytest.mark.explore
@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.timeout(CLUSTER_DEADLINE * max(1, SCHEDULE_MULTIPLIER))
@pytest.mark.parametrize("mix", NEW_SEED_COUNTS)
def test_invariants_hold_for_new_seeds(mix: str, record_property: Callable[[str, object], None]) -> None:
    first = random.SystemRandom().randrange(MAX_SEARCH_SEEDS, 10**9)
    seeds = range(first, first + round(NEW_SEED_COUNTS[mix] * SCHEDULE_MULTIPLIER))
    record_property("summary", f"random schedules: {mix}, seeds {seeds.start} to {seeds.stop - 1}")
    for seed in seeds:
        run_schedule(mix, seed, Coverage())


if SEED:  # Defined conditionally, because a full test run must not skip any test.

    def test_replayed() -> None:
        mix, _, seed = SEED.rpartition(":")
        schedule = run_schedule(mix or "stormy", int(seed), Coverage())
        sys.stdout.write("\n".join(schedule.log) + "\n")


DIRECTED_TARGETS: dict[CoveragePoint, str] = {
    ("input", "rejoin", "JournalFailureInput"): DiskFullInRejoin.__name__,
    ("input", "hold", "JournalFailureInput"): DiskFullInHold.__name__,
    ("gate", "settled", "blocked"): NoCapacity.__name__,
    ("overridden", "alone"): AutoscalerTaint.__name__,
}
"""The coverage points that random schedules rarely reach, and the directed schedule that reaches each."""


COVERING_SEEDS = {
    "aimed": (10, 40, 41, 43, 53, 120, 126, 136, 156, 218),
    "busy": (2, 18, 26, 35),
    "directed": (0, 1, 2, 3, 6),
    "lossy": (5, 9, 11, 12, 14, 16, 22, 26, 37, 61, 63, 82, 111, 168),
    "stormy": (2, 5, 8, 16, 24, 27, 32, 36, 48, 49, 80, 92, 107, 111, 114, 125),
    "worst": (3, 14, 15, 19, 22, 24, 29, 35, 40, 45, 50, 51, 65, 95, 150, 220),
}
"""The seeds of each mix that together reach every required coverage point."""


def _iter_fallback_seeds() -> Iterator[tuple[str, int]]:
    return ((mix, seed) for seed in range(MAX_SEARCH_SEEDS) for mix in NEW_SEED_COUNTS)


@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.slow
def test_schedules_cover_every_input_gate_status_and_reply(
    record_property: Callable[[str, object], None],
) -> None:
    """A generator that never brings a run into a state proves nothing about that state."""
    coverage = Coverage()
    for mix, seeds in COVERING_SEEDS.items():
        for seed in seeds:
            run_schedule(mix, seed, coverage)
    new_seeds, fallback_seeds = list[str](), _iter_fallback_seeds()
    while missing := set(coverage.list_missing()):
        mix, seed = next(fallback_seeds, ("", 0))
        assert mix, f"never reached: {missing}"
        run_schedule(mix, seed, coverage)
        if missing - set(coverage.list_missing()):
            new_seeds.append(f"{mix}:{seed}")
    if new_seeds:  # the generator changed, so different seeds reach some of the points
        record_property("summary", f"add {' '.join(new_seeds)} to COVERING_SEEDS to avoid a slow search")


# -- mutation tests: the checker detects a broken rule -----------------------------------------------------------------


OPEN_NO_ROLLOUT_GATE = Gate(GateName.NO_ROLLOUT, GateStatus.OK, "broken for this test", 0.0)


def _make_open_gate_stub(name: GateName) -> Callable[..., Gate]:
    def gate(snapshot: ClusterSnapshot, *_: Any, **__: Any) -> Gate:
        return Gate(name, GateStatus.OK, "broken for this test", snapshot.at)

    return gate


def _make_mutations() -> dict[str, list[tuple[Any, str, Any]]]:
    """Return the patches that break each rule, as tuples of module, attribute and replacement."""
    return {
        "quorum": [(evaluate, "evaluate_quorum_gate", _make_open_gate_stub(GateName.QUORUM))],
        "election paths": [(restart_checks, "find_link_stop", make_stub(None))],
        "ready without quorum": [(node_steps, "missing_quorum_reason", make_stub(""))],
        "settled": [(evaluate, "evaluate_settled_gate", _make_open_gate_stub(GateName.SETTLED))],
        "no-rollout": [(evaluate, "iter_no_rollout_verdicts", make_stub([Verdict(None, OPEN_NO_ROLLOUT_GATE)]))],
        "stale evidence": [(module, "EVIDENCE_MAX_AGE", 1e9) for module in (cluster_snapshot, types)],
        "lease": [(lease_renewal, "announce_intent", make_stub(True))],
        "batch": [(lease_renewal, "announce_batch", make_stub(True))],
        "members last": [(members_first, "is_due", make_stub(True))],
        "abort": [(commands, "_abort", make_stub(None))],
        "unknown cordon outcome": [(node_steps, "is_outcome_unknown", make_stub(False))],
        "replaced node": [(module, "is_node_gone", make_stub(False)) for module in (observe, node_steps)],
        "cordon owner": [
            (module, "get_cordon_run_id", make_stub("run-1"))
            for module in (cordon_owner, node_steps, run_state, node_annotations)
        ],
        "leftovers at end": [(outcome, "describe_cordons", make_stub(""))],
        "leftovers after journal failure": [(state_machine, "set_outcome", make_stub(None))],
    }


DETECTING_SEEDS = {
    "quorum": 22,
    "election paths": 8,
    "ready without quorum": 65,
    "settled": 12,
    "no-rollout": 16,
    "stale evidence": 20,
    "lease": 0,
    "batch": 1,
    "members last": 5,
    "abort": 7,
    "unknown cordon outcome": 16,
    "replaced node": 61,
    "cordon owner": 44,
    "leftovers at end": 2,
    "leftovers after journal failure": 0,
}
"""The seed that is tried first for each mutation."""

DETECTING_FAULTS = {
    "quorum": FaultProfile(events=6, kinds=("freeze", "freeze-long")),
    "election paths": FaultProfile(lost_path_rate=1.0),
    "ready without quorum": FaultProfile(events=6, kinds=("freeze", "freeze-long")),
    "no-rollout": FaultProfile(events=4, kinds=("roll",)),
    "replaced node": FaultProfile(events=3, kinds=("node-replaced",)),
    "cordon owner": FaultProfile(loss_rate=0.5, events=30, kinds=("cordon-other",)),
    "leftovers at end": FaultProfile(events=2, kinds=("abort",)),
    "leftovers after journal failure": FaultProfile(journal_error_rate=0.02),
}
"""The faults of the schedules that detect each mutation. Mutations without an entry cycle through all mixes."""


def _make_detecting_schedule(rule: str, seed: int) -> Schedule:
    if rule == "stale evidence":
        return ProcessSuspension(seed)
    if rule in DETECTING_FAULTS:
        return Schedule(seed, DETECTING_FAULTS[rule], node_count=1 + seed % 3, horizon=90, randomized=True)
    return make_schedule(tuple(NEW_SEED_COUNTS)[seed % len(NEW_SEED_COUNTS)], seed)


@pytest.mark.sweep(keep=3)
@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.parametrize("rule", _make_mutations())
def test_schedules_detect_broken_rule(
    rule: str, monkeypatch: pytest.MonkeyPatch, record_property: Callable[[str, object], None]
) -> None:
    for patch in _make_mutations()[rule]:
        monkeypatch.setattr(*patch)
    for seed in (DETECTING_SEEDS[rule], *range(MAX_SEARCH_SEEDS)):
        try:
            _make_detecting_schedule(rule, seed).run()
        except AssertionError:
            if seed != DETECTING_SEEDS[rule]:
                record_property("summary", f"set DETECTING_SEEDS[{rule!r}] to {seed} to avoid a slow search")
            return
    pytest.fail(f"none of {MAX_SEARCH_SEEDS} schedules detected the broken rule: {rule}")
