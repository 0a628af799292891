"""Runs that are not over as far as the journals of this machine tell, whichever cluster they are of.

A lease has the last word on a run, and can't be asked everywhere: it is another cluster's, or it may not be read. What
was seen to be over there is noted beside the journal (`RUN.over`), so that it is not brought up again.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from zktui.core.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.maintenance.model.run import Event, JsonValue, NodeRun, RunStatus
from zktui.maintenance.resume.restore import is_ours
from zktui.maintenance.state.journal import from_json, is_written, journals, part_of
from zktui.maintenance.state.journal_header import PLACE, place_of, reach_of
from zktui.maintenance.state.lease_payload import Record, RecordError, from_record

OVER = ".over"


class Remembered(Struct, frozen=True):
    """One such run."""

    run_id: str
    place: ClusterContext | None
    """None: its journal was written by a zktui that did not say."""
    who: str
    status: RunStatus
    nodes: tuple[NodeRun, ...]
    cordoned: tuple[str, ...]
    """By this run, when its journal ended."""
    namespaces: frozenset[str]
    """Of its ensembles: one of them has its lease."""
    told: float
    """Wall seconds of the journal's last line."""
    under_way: bool
    """A program on this machine is at it."""
    over: Path
    """A file that, once it is there, says that the run is over whatever its journal says."""
    here: bool = False
    """It is of the cluster that was looked at, where its lease could not be read."""

    @property
    def reach(self) -> ConnectionFlags:
        """What a command line needs to lead to its cluster, whatever the shell's own context is."""
        return reach_of(self.place)

    @property
    def namespace(self) -> str:
        """Where `zktui where` is to look; it finds the other ones from there."""
        own = self.place.namespace if self.place is not None else ""
        return own if own in self.namespaces else min(self.namespaces, default=own)


def remembered(folder: Path) -> tuple[Remembered, ...]:
    """Newest first. Raises nothing: a file that is no journal is none."""
    runs: dict[str, list[Path]] = {}
    with contextlib.suppress(OSError):
        for path in journals(folder):
            runs.setdefault((part_of(path) or ("", 0))[0], []).append(path)
    found = (_one(run, runs[run]) for run in sorted(runs, reverse=True))
    return tuple(each for each in found if each is not None)


def forget(which: Remembered) -> None:
    """It was seen to be over. Where that can't be noted, it is looked for once more."""
    with contextlib.suppress(OSError):
        which.over.touch(mode=0o600)


def _one(run: str, paths: Sequence[Path]) -> Remembered | None:
    over = paths[0].with_name(f"{run}{OVER}")
    if over.exists():
        return None
    lines = [line for path in paths for line in _lines(path)]
    states = (event for line in reversed(lines) if b'"state"' in line and (event := _event(line)) is not None)
    record = next((found for event in states if (found := _record_in(event)) is not None), None)
    if record is None:
        return None  # it never held a lease, or what it wrote is not for us to read
    cordoned = tuple(node.name for node in record.nodes if is_ours(record, node, None))
    if record.status is RunStatus.DONE or (record.status.ended and not cordoned):
        return None
    places = (event for line in lines if PLACE_KEY in line and (event := _event(line)) is not None)
    last = _event(lines[-1])
    return Remembered(
        run,
        place_of([*places]),
        record.who,
        record.status,
        record.nodes,
        cordoned,
        frozenset(key.namespace for key in record.ensembles),
        last.wall if last is not None else record.started,
        any(is_written(path) for path in paths),
        over,
    )


PLACE_KEY = f'"{PLACE}"'.encode()


def _lines(path: Path) -> list[bytes]:
    """Without what follows the last newline, which is torn or nothing."""
    try:
        return path.read_bytes().split(b"\n")[:-1] if path.is_file() else []
    except OSError:
        return []


def _event(line: bytes) -> Event | None:
    """A journal has thousands of lines: only those that are needed are decoded."""
    try:
        found: JsonValue = json.loads(line)
        return from_json(found) if isinstance(found, dict) else None
    except (ValueError, RecursionError):
        return None


def _record_in(event: Event) -> Record | None:
    if "state" not in event.data:
        return None
    try:
        return from_record(json.dumps(event.data["state"], ensure_ascii=False))
    except RecordError:
        return None
