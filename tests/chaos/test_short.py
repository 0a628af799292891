"""The short form of `make chaos`: some plays, each in one storm. ZKTUI_SEED=17 chooses others."""

from __future__ import annotations

import os
import random
from pathlib import Path

import pytest

from tests.chaos.faults import FAULTS
from tests.chaos.workloads import play
from tests.scenarios.cluster import Stage

SEED = int(os.environ.get("ZKTUI_SEED", "1"))
PLAYS = ("status", "deploy", "maintenance")
SLOW = "no answer"
"""Each takes as long as the program's patience: for `make chaos`."""
FATES = random.Random(SEED).sample(sorted(FAULTS.keys() - {SLOW}), len(PLAYS))


@pytest.mark.parametrize(("name", "fault"), list(zip(PLAYS, FATES, strict=True)))
@pytest.mark.sample
def test_a_wire_in_trouble(stage: Stage, folder: Path, name: str, fault: str) -> None:
    seen = play(stage, name, fault, SEED, folder)
    assert seen.hit
    assert not seen.wrong, f"{seen}\nAgain: ZKTUI_SEED={SEED} .venv/bin/pytest tests/chaos"
