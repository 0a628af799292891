"""`make chaos`: every play in every storm, and a soak; docs/faults.md tells what was tried and seen."""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.chaos import table
from tests.chaos.faults import FAULTS
from tests.chaos.soak import soak
from tests.chaos.workloads import PLAYS, Seen, play
from tests.scenarios.cluster import Stage
from tests.scenarios.waits import restore

LANES = 4
"""Clusters side by side: most of the time a play waits for its members."""


def main() -> int:
    parser = argparse.ArgumentParser(prog="make chaos ARGS=")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--play", action="append", choices=PLAYS, help="only this one")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="only this one")
    parser.add_argument("--soak", type=float, metavar="SECONDS", help="instead: one screen for so long")
    chosen = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="zktui-chaos-"))
    if chosen.soak:
        soaked = soak(folder, chosen.soak, chosen.seed)
        table.keep_soak(soaked)
        sys.stdout.write(str(soaked))
        return 1 if soaked.wrong else 0
    began = time.monotonic()
    # Those that take longest stand last.
    work = iter([(name, fault) for name in reversed(chosen.play or [*PLAYS]) for fault in chosen.fault or FAULTS])
    with ThreadPoolExecutor(LANES) as lanes:
        lane = [lanes.submit(_lane, folder / f"{number}", work, chosen.seed) for number in range(LANES)]
        seen = [each for done in lane for each in done.result()]
    wrong = [each for each in seen if each.wrong]
    table.keep(seen)
    sys.stdout.write(f"{len(seen)} storms in {time.monotonic() - began:.0f} s, {len(wrong)} with something wrong\n")
    return 1 if wrong else 0


def _lane(folder: Path, work: Iterator[tuple[str, str]], seed: int) -> list[Seen]:
    """What is next, one after another, on a cluster of its own. Where that does not come up, others do it."""
    folder.mkdir()
    stage = Stage(folder)
    seen: list[Seen] = []
    try:
        try:
            stage.ready()
        except AssertionError as error:
            sys.stdout.write(f"{error}\n")
            return seen
        while (following := next(work, None)) is not None:
            name, fault = following
            try:
                seen.append(play(stage, name, fault, seed, folder))
            except (AssertionError, subprocess.TimeoutExpired) as error:
                seen.append(Seen(name, fault, seed, 0.0, 0, 1, "", (f"it could not be judged: {error}",)))
                restore(stage)
            sys.stdout.write(f"{seen[-1]}\n")
            sys.stdout.flush()
    finally:
        stage.strike()
    return seen


if __name__ == "__main__":
    sys.exit(main())
