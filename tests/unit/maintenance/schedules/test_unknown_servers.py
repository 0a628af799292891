"""Random schedules beside ZooKeeper servers of no known ensemble; each rule about them is found when broken."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any

import pytest

from tests.unit.maintenance.schedules.runner import Schedule
from tests.unit.maintenance.schedules.test_schedules import MIXES
from zktui.maintenance.engine import unknown_servers
from zktui.maintenance.snapshot import drain_filters

FACTOR = float(os.environ.get("SCHEDULES", "1"))
PLAYED = round(60 * FACTOR)


def beside(seed: int) -> Schedule:
    """A world that has such servers, whatever goes wrong."""
    mix = tuple(MIXES.values())[seed % len(MIXES)]
    return Schedule(seed, mix, nodes=1 + seed % 3, horizon=90, varied=True, crews=1.0)


@pytest.mark.slow
def test_never_without_their_word_and_never_two_at_once() -> None:
    kinds: set[tuple[str, bool]] = set()
    refused = 0
    for seed in range(PLAYED):
        played = beside(seed)
        try:
            played.play()
        except AssertionError as error:
            tail = "\n".join(played.log[-60:])
            raise AssertionError(f"seed {seed}: {error}\n{tail}") from error
        gone = [pod for pods in played.judge.crews.gone.values() for pod in pods]
        kinds |= {(pod.crew.kind, pod.crew.askable) for pod in gone if pod.crew is not None}
        refused += not played.accepts and not gone
    assert {kind for kind, _ in kinds} == {"ReplicaSet", "StrimziPodSet", ""}, f"evicted were only {kinds}"
    assert {askable for _, askable in kinds} == {True, False}
    assert refused > PLAYED // 10, "somebody always accepts them"


def _says(answer: Any) -> Callable[..., Any]:
    return lambda *_, **__: answer


BROKEN: dict[str, tuple[Any, str, Any, str]] = {
    "their word": (drain_filters, "looks_like_a_server", _says(()), "accepted"),
    "one at a time": (unknown_servers, "gate", _says(None), "goes, and"),
    "a successor": (unknown_servers, "_missing", _says(None), "is not replaced"),
    "that serves": (unknown_servers, "_lacks", _says(""), "goes, and"),
    "that is Ready for long": (unknown_servers, "DWELL", 0.0, "is not replaced"),
}
"""What is broken, by what, and what the judge says of it."""


@pytest.mark.parametrize("rule", BROKEN)
@pytest.mark.slow
def test_a_broken_rule_is_found(rule: str, monkeypatch: pytest.MonkeyPatch) -> None:
    module, name, wrong, words = BROKEN[rule]
    monkeypatch.setattr(module, name, wrong)
    for seed in range(400):
        played = beside(seed)
        if name == "DWELL" and any(crew.askable for crew in played.world.crews):
            continue  # whoever can be asked is
        try:
            played.play()
        except AssertionError as found:
            assert words in str(found)
            return
    pytest.fail(f"400 schedules did not find that the rule is broken: {rule}")
