"""The journals of runs: their files, and what they show about a run's evictions and its Lease."""

import enum
import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from zktui.maintenance.state.migrate import upgrade_journal
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import (
    read_events,
)


def read_journal(path: Path) -> tuple[JournalEvent, ...]:
    """Read the events of one journal file in the current format. Raises as `read_events` does."""
    return upgrade_journal(read_events(path))


_FILENAME_PATTERN = re.compile(r"(?P<run>[^.]+)(\.(?P<part>\d+))?\.jsonl")


class JournalName(NamedTuple):
    run_id: str
    part: int


def parse_journal_name(path: Path) -> JournalName | None:
    """Parse the file name, or return None for other files. `RUN.jsonl` is part 1; `RUN.2.jsonl` follows a resume."""
    match = _FILENAME_PATTERN.fullmatch(path.name)
    if match is None:
        return None
    return JournalName(run_id=match["run"], part=int(match["part"] or 1))


def get_journal_path(folder: Path, run_id: str, part: int = 1) -> Path:
    """Return the path of one part of a run's journal under the state folder."""
    return folder / "runs" / (f"{run_id}.jsonl" if part == 1 else f"{run_id}.{part}.jsonl")


def iter_journals(folder: Path) -> Iterator[Path]:
    """Yield the journals under the state folder, oldest run first and parts in order. A run id starts with its date."""
    journals: list[tuple[JournalName, Path]] = []
    for path in (folder / "runs").glob("*.jsonl"):
        name = parse_journal_name(path)
        if name is not None:
            journals.append((name, path))
    for _, path in sorted(journals):
        yield path


def _get_run_id(path: Path) -> str:
    name = parse_journal_name(path)
    return name.run_id if name is not None else ""


def group_journals(folder: Path) -> list[tuple[str, tuple[Path, ...]]]:
    """Return each run's id with its journals in order, newest run first. An unreadable folder has none."""
    paths_by_run: dict[str, list[Path]] = {}
    try:
        for path in iter_journals(folder):
            paths_by_run.setdefault(_get_run_id(path), []).append(path)
    except OSError:
        return []
    return [(run_id, tuple(paths_by_run[run_id])) for run_id in sorted(paths_by_run, reverse=True)]


def list_run_journals(folder: Path, run_id: str) -> tuple[Path, ...]:
    """Return the journals of one run in order. There are none if it only ran on other machines."""
    return tuple(path for path in iter_journals(folder) if _get_run_id(path) == run_id)


IN_DOUBT_OUTCOME = "in-doubt"
"""The `outcome` that a resumed run records for an earlier eviction that may still reach the server."""


class EvictionStatus(enum.StrEnum):
    """The status of a pod's latest eviction according to the journal."""

    NOT_SENT = "never"
    """The eviction was never announced, so it was not sent."""
    UNKNOWN = "unknown"
    """The eviction was announced, but no later event shows its outcome."""
    GRANTED = "granted"
    REFUSED = "refused"


def get_eviction_status(events: Sequence[JournalEvent], uid: str) -> EvictionStatus:
    """Return the status of the pod's latest eviction. `events` must be all parts of the run's own journal, in order."""
    status = EvictionStatus.NOT_SENT
    for event in events:
        if event.uid != uid:
            continue
        if event.kind == JournalKind.EVICT or event.data.get("outcome") == IN_DOUBT_OUTCOME:
            status = EvictionStatus.UNKNOWN
        elif event.kind == JournalKind.REPLY and status in (EvictionStatus.UNKNOWN, EvictionStatus.REFUSED):
            # The retry for an ordinary pod has no `evict` event of its own.
            status = _STATUS_BY_OUTCOME.get(event.data.get("outcome"), EvictionStatus.UNKNOWN)
        elif event.kind == JournalKind.DELETED:
            status = EvictionStatus.GRANTED
    return status


def find_last_state(events: Sequence[JournalEvent]) -> tuple[str, str]:
    """Return (holder, record) from the journal's last Lease write that includes the state, or empty strings."""
    for event in reversed(events):
        if "state" in event.data:
            return str(event.data.get("holder", "")), json.dumps(event.data["state"], ensure_ascii=False)
    return "", ""


def has_holder(events: Sequence[JournalEvent], holder: str) -> bool:
    """Return whether this holder journaled its Lease writes here. A later process may have failed to take over."""
    return bool(holder) and any(event.data.get("holder") == holder for event in reversed(events))


_STATUS_BY_OUTCOME: dict[object, EvictionStatus] = {
    "granted": EvictionStatus.GRANTED,
    "replan": EvictionStatus.REFUSED,
    "closed": EvictionStatus.REFUSED,
    "throttled": EvictionStatus.REFUSED,
    "held": EvictionStatus.REFUSED,
    "forbidden": EvictionStatus.REFUSED,
    "broken": EvictionStatus.REFUSED,
    "not-sent": EvictionStatus.REFUSED,
}
"""Keyed by a reply event's `EvictionOutcome`. The outcomes "unknown" and "gone" are resolved by a later read."""
