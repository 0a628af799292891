"""Random schedules of faults. A failure prints its seed and the command that replays it.

`make test` runs the same seeds on every machine, and `make test-all` also explores new ones. `SCHEDULES=10 pytest …`
explores ten times as many; `SEED=stormy:17 pytest … -s` replays one and prints its log.
"""

from __future__ import annotations

import os
import random
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.maintenance.schedules.coverage import Reached, Tally
from tests.unit.maintenance.schedules.directed import WAYS, DiskFull, FullInHold, NoRoom, TakenAway
from tests.unit.maintenance.schedules.runner import Faults, Schedule
from zktui.core.zookeeper import types
from zktui.maintenance.engine import commands, cordon, finish, lease_renewal, node_steps, observe, state_machine
from zktui.maintenance.gates import evaluate as gates
from zktui.maintenance.model.run import Gate, GateName, GateStatus, RunStatus
from zktui.maintenance.snapshot import cluster_snapshot as facts
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot

SEED = os.environ.get("SEED", "")
FACTOR = float(os.environ.get("SCHEDULES", "1"))
FIXED_SEEDS = range(20)
MOST = 2000
"""Schedules in which something must be found where the seeds known for it no longer do."""
DIRECTED = "directed"
MIXES = {
    "calm": Faults(),
    "aimed": Faults(lose=0.02, aims=1),
    "lossy": Faults(refuse=0.15, lose=0.15, slow=0.05, unread=0.05),
    "stormy": Faults(refuse=0.05, lose=0.05, slow=0.05, unread=0.02, events=3, aims=2, rival=0.2),
    "worst": Faults(refuse=0.15, lose=0.15, slow=0.15, unread=0.05, journal=0.003, events=6, aims=2, rival=0.4),
}
EXPLORED = {"calm": 5, "aimed": 10, "lossy": 15, "stormy": 20, "worst": 20, DIRECTED: 10}
"""Number of new seeds that are explored for each mix."""


def schedule(mix: str, seed: int) -> Schedule:
    if mix == DIRECTED:
        return WAYS[seed % len(WAYS)](seed)
    return Schedule(seed, MIXES[mix], nodes=1 + seed % 3, horizon=90, varied=True)


def play(mix: str, seed: int, tally: Tally) -> Schedule:
    """Raises AssertionError with the seed, the last lines of the log, and the command that plays it again."""
    made = schedule(mix, seed)
    made.judge.on_step = tally.step
    try:
        made.play()
    except Exception as error:
        tail = "\n".join(made.log[-60:])
        again = f"SEED={mix}:{seed} .venv/bin/pytest {os.path.relpath(__file__)} -k replayed -s"
        raise AssertionError(f"{type(error).__name__}: {error}\n{tail}\nAgain: {again}") from error
    return made


@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.parametrize("mix", EXPLORED)
def test_promises_hold_whatever_happens(mix: str) -> None:
    tally = Tally()
    for seed in FIXED_SEEDS:
        play(mix, seed, tally)
    assert tally.ends[RunStatus.DONE] >= len(FIXED_SEEDS) // 20, f"hardly any run came to its end: {tally.ends}"
    if mix == DIRECTED:
        for reached, way in LAID_OUT.items():
            count = tally.seen[reached]
            assert count >= len(FIXED_SEEDS) // 10, f"{way} leads to {reached} only {count} times"


@pytest.mark.explore
@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.timeout(CLUSTER_DEADLINE * max(1, FACTOR))
@pytest.mark.parametrize("mix", EXPLORED)
def test_promises_hold_for_new_seeds(mix: str, record_property: Callable[[str, object], None]) -> None:
    first = random.SystemRandom().randrange(MOST, 10**9)
    seeds = range(first, first + round(EXPLORED[mix] * FACTOR))
    record_property("told", f"random schedules: {mix}, seeds {seeds.start} to {seeds.stop - 1}")
    for seed in seeds:
        play(mix, seed, Tally())


if SEED:  # without it there is nothing to play, and on a machine that judges nothing is skipped

    def test_replayed() -> None:
        mix, _, seed = SEED.rpartition(":")
        made = play(mix or "stormy", int(seed), Tally())
        sys.stdout.write("\n".join(made.log) + "\n")


LAID_OUT: dict[Reached, str] = {
    ("input", "rejoin", "unrecorded"): DiskFull.__name__,
    ("input", "hold", "unrecorded"): FullInHold.__name__,
    ("gate", "settled", "blocked"): NoRoom.__name__,
    ("overridden", "alone"): TakenAway.__name__,
}
"""What random schedules come by only at times, and the way that leads there."""


REACHING = {
    "aimed": (40, 41, 43, 53, 126, 136, 156, 218),
    "directed": (17, 20, 21, 38),
    "lossy": (11, 12, 17, 24, 37, 40, 44, 47, 55, 58, 69, 82, 85, 276),
    "stormy": (5, 8, 14, 24, 27, 29, 30, 34, 48, 49, 61, 75, 80, 84, 92, 103, 107, 109, 111, 114, 130, 200, 203, 207),
    "worst": (14, 15, 19, 36, 40, 45, 48, 50, 51, 78, 82, 84, 88, 95, 109),
}
"""Seeds of each mix that together reach all that schedules must reach."""


def _others() -> Iterator[tuple[str, int]]:
    return ((mix, seed) for seed in range(MOST) for mix in EXPLORED)


@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.slow
def test_every_step_is_met_by_every_input_and_every_gate_and_reply_is_seen(
    record_property: Callable[[str, object], None],
) -> None:
    """A generator that never brings a run somewhere proves nothing about it."""
    tally = Tally()
    for mix, seeds in REACHING.items():
        for seed in seeds:
            play(mix, seed, tally)
    found, others = list[str](), _others()
    while missing := set(tally.missing()):
        mix, seed = next(others, ("", 0))
        assert mix, f"never reached: {missing}"
        play(mix, seed, tally)
        if missing - set(tally.missing()):
            found.append(f"{mix}:{seed}")
    if found:  # the generator has changed, and what was reached by one seed now is by another
        record_property("told", f"REACHING can have {' '.join(found)} too: looking for them takes long")


# -- the judge is judged: a rule that is broken is found ---------------------------------------------------------------


def _open(name: GateName) -> Callable[..., Gate]:
    def gate(facts: ClusterSnapshot, *_: Any, **__: Any) -> Gate:
        return Gate(name, GateStatus.OK, "broken for this test", facts.at)

    return gate


def _says(answer: Any) -> Callable[..., Any]:
    def say(*_: Any, **__: Any) -> Any:
        return answer

    return say


def _broken_rules() -> dict[str, list[tuple[Any, str, Any]]]:
    """What is broken: where, and by what."""
    return {
        "quorum": [(gates, "quorum_gate", _open(GateName.QUORUM))],
        "settled": [(gates, "settled_gate", _open(GateName.SETTLED))],
        "return": [(gates, "return_gate", _open(GateName.RECOVERY))],
        "old evidence": [(module, "EVIDENCE_MAX_AGE", 1e9) for module in (facts, types)],
        "lease": [(lease_renewal, "ready", _says(True))],
        "abort": [(commands, "_abort", _says(None))],
        "cordon of a gateway": [(node_steps, "perhaps_done", _says(False))],
        "another node of the name": [(module, "vanished", _says(False)) for module in (observe, node_steps)],
        "whose cordon": [(module, "run_of", _says("run-1")) for module in (cordon, node_steps)],
        "what is left at the end": [(finish, "words_left_behind", _says(""))],
        "what is left without a journal": [(state_machine, "left_behind", _says(""))],
    }


FOUND_BY = {
    "quorum": 27,
    "settled": 17,
    "return": 6,
    "old evidence": 89,
    "lease": 0,
    "abort": 4,
    "cordon of a gateway": 74,
    "another node of the name": 37,
    "whose cordon": 44,
    "what is left at the end": 2,
    "what is left without a journal": 0,
}
"""The seed that is played first for each."""

TO_FIND_IT = {
    "quorum": Faults(events=6, kinds=("freeze", "freeze-long")),
    "return": Faults(events=4, kinds=("roll",)),
    "another node of the name": Faults(events=3, kinds=("node-replaced",)),
    "whose cordon": Faults(lose=0.5, events=30, kinds=("cordon-other",)),
    "what is left at the end": Faults(events=2, kinds=("abort",)),
    "what is left without a journal": Faults(journal=0.02),
}
"""What goes wrong in the schedules that are to find a rule broken; in turn all that goes wrong in any mix, if empty."""


def _to_find(rule: str, seed: int) -> Schedule:
    if rule in TO_FIND_IT:
        return Schedule(seed, TO_FIND_IT[rule], nodes=1 + seed % 3, horizon=90, varied=True)
    return schedule(tuple(EXPLORED)[seed % len(EXPLORED)], seed)


@pytest.mark.skipif(bool(SEED), reason="one seed is replayed")
@pytest.mark.parametrize("rule", _broken_rules())
def test_a_broken_rule_is_found(
    rule: str, monkeypatch: pytest.MonkeyPatch, record_property: Callable[[str, object], None]
) -> None:
    for broken in _broken_rules()[rule]:
        monkeypatch.setattr(*broken)
    for seed in (FOUND_BY[rule], *range(MOST)):
        try:
            _to_find(rule, seed).play()
        except AssertionError:
            if seed != FOUND_BY[rule]:
                record_property("told", f"FOUND_BY can have {seed} for {rule!r}: looking for it takes long")
            return
    pytest.fail(f"{MOST} schedules did not find that the rule is broken: {rule}")
